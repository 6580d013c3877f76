//! The files in `packaging`, with a real Prometheus that scrapes a real cluster.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{
        all_roles::{AllRoles, add_viewer, crash_loop},
        manual::address,
        running::Running,
    },
    process::Process,
    wait::until,
};
use regex::Regex;
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    path::{Path, PathBuf},
    process::Command,
};

/// The example targets in the shipped configuration, by role.
const EXAMPLES: [(&str, &str); 6] = [
    ("master", "master1:5050"),
    ("agent", "agent1:5051"),
    ("marathon", "master1:8080"),
    ("batch", "master1:8081"),
    ("haproxy-gen", "balancer1:9092"),
    ("dns", "balancer1:8123"),
];

fn packaged(file: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../packaging").join(file)
}

/// A Prometheus with the shipped configuration and alerts.
struct Prometheus {
    listen: String,
    http: reqwest::Client,
    process: Process,
}

impl Prometheus {
    async fn start(roles: &AllRoles) -> Result<Self> {
        harness::require!(Program("prometheus"));
        let cluster = &roles.services.cluster;
        let listen = address()?;
        let home = cluster.home();
        let mut settings = fs::read_to_string(packaged("prometheus/prometheus.yml"))?.replace("15s", "1s");
        for (role, address) in roles.servers().await? {
            let (_, example) = EXAMPLES.iter().find(|(name, _)| *name == role).context("a role without an example")?;
            settings = settings.replace(example, &address);
        }
        fs::write(home.join("prometheus.yml"), settings)?;
        fs::copy(packaged("prometheus/alerts.yml"), home.join("alerts.yml"))?;
        fs::write(home.join("proffer-ca.pem"), &cluster.auth.tokens().context("it is secured")?.authorities)?;
        fs::write(home.join("proffer.token"), add_viewer(cluster, "prometheus").await?)?;
        let listening = format!("--web.listen-address={listen}");
        let flags = ["--config.file=prometheus.yml", "--storage.tsdb.path=samples", &listening].map(str::to_owned);
        let process = Process::start("prometheus", home, Path::new("prometheus"), &flags)?.watched();
        Ok(Self { listen, http: reqwest::Client::builder().no_proxy().tls_certs_only([]).build()?, process })
    }

    async fn ask(&self, path: &str, parameters: &[(&str, &str)]) -> Result<Value> {
        let url = reqwest::Url::parse_with_params(&format!("http://{}/api/v1/{path}", self.listen), parameters)?;
        let mut answer: Value = serde_json::from_slice(&self.http.get(url).send().await?.bytes().await?)?;
        ensure!(answer["status"] == "success", "{parameters:?}: {answer}");
        Ok(answer["data"].take())
    }

    /// The labels of each series that a query finds now.
    async fn query(&self, query: &str) -> Result<Vec<Value>> {
        let found = self.ask("query", &[("query", query)]).await?;
        Ok(found["result"].as_array().into_iter().flatten().map(|series| series["metric"].clone()).collect())
    }

    async fn finds(&self, query: &str) -> Result<()> {
        let found = until(query, async || self.query(query).await.ok().filter(|series| !series.is_empty())).await;
        found.map(drop).with_context(|| self.process.printed())
    }

    /// The dashboard's queries that find nothing, or lack a label that their legend shows.
    async fn empty_panels(&self, dashboard: &Value) -> Result<Vec<String>> {
        let mut empty = Vec::new();
        let placeholder = Regex::new(r"\{\{(\w+)\}\}")?;
        for target in objects_with("expr", dashboard) {
            let text = |field: &str| target[field].as_str().unwrap_or_default();
            let labels: Vec<_> = placeholder.captures_iter(text("legendFormat")).map(|one| one[1].to_owned()).collect();
            let series = self.query(&text("expr").replace("$__rate_interval", "1m")).await?;
            if !series.first().is_some_and(|first| labels.iter().all(|label| first[label].is_string())) {
                empty.push(format!("{target}: {series:?}"));
            }
        }
        Ok(empty)
    }
}

/// All objects with this field, at any depth.
fn objects_with<'a>(field: &str, value: &'a Value) -> Vec<&'a Value> {
    match value {
        Value::Object(object) if object.contains_key(field) => vec![value],
        Value::Object(object) => object.values().flat_map(|inner| objects_with(field, inner)).collect(),
        Value::Array(items) => items.iter().flat_map(|inner| objects_with(field, inner)).collect(),
        _ => Vec::new(),
    }
}

fn promtool(command: &mut Command) -> Result<()> {
    let ended = command.output().context("run promtool")?;
    let printed = [ended.stdout, ended.stderr].concat();
    ensure!(ended.status.success(), "{}", String::from_utf8_lossy(&printed));
    Ok(())
}

/// Every metric has the prefix and follows the naming rules, unless its help says that it is an old name.
async fn check_names(roles: &AllRoles) -> Result<()> {
    harness::require!(Program("promtool"));
    let cluster = &roles.services.cluster;
    let name = Regex::new(r"^(?:# \w+ )?(\w+)")?;
    for (role, address) in roles.servers().await? {
        let request = cluster.auth.http().get(&address, "/metrics")?.header("accept", "text/plain");
        let text = request.send().await?.error_for_status()?.text().await?;
        let families = text.split("# HELP ").filter(|family| !family.is_empty() && !family.contains(" Old name of "));
        let current: String = families.map(|family| format!("# HELP {family}")).collect();
        ensure!(!current.is_empty(), "{role} has no metrics");
        for line in current.lines() {
            ensure!(name.captures(line).is_some_and(|found| found[1].starts_with("proffer_")), "{role}: {line}");
        }
        let file = cluster.home().join("metrics.txt");
        fs::write(&file, current)?;
        promtool(Command::new("promtool").args(["check", "metrics"]).stdin(File::open(file)?)).context(role)?;
    }
    Ok(())
}

#[harness::test]
async fn prometheus_fills_the_dashboard_and_alerts_on_a_crash_loop() -> Result<()> {
    let roles = AllRoles::start(1).await?;
    let prometheus = Prometheus::start(&roles).await?;
    let marathon = &roles.services.marathon.api;
    let batch = &roles.batch.api;
    let web = json!({"id": "/shop/web", "cmd": "sleep 600", "cpus": 0.1, "mem": 16, "portDefinitions": []});
    marathon.post("/v2/apps", &web).await?;
    batch.post("/v1/jobs", &json!({"command": ["sleep", "600"], "cpus": 0.5})).await?;
    prometheus.finds(&format!("sum(up) == {}", EXAMPLES.len())).await?;
    prometheus.finds(r#"proffer_problems{kind="crash_loop",severity="critical"} == 0"#).await?;
    assert_eq!(prometheus.query(r#"ALERTS{alertstate="firing"}"#).await?, [] as [Value; 0]);

    marathon.post("/v2/apps", &crash_loop()).await?;
    prometheus.finds(r#"ALERTS{alertname="ProfferCriticalProblem",alertstate="firing",kind="crash_loop"}"#).await?;
    prometheus.finds(r#"proffer_problem_subject{kind="crash_loop",subject=~"/.+"}"#).await?;

    let dashboard = fs::read_to_string(packaged("grafana/proffer.json"))?;
    let panels: Value = serde_json::from_str(&dashboard)?;
    let filled =
        until("all panels have data", async || prometheus.empty_panels(&panels).await.ok()?.is_empty().then_some(()));
    if let Err(error) = filled.await {
        return Err(error.context(prometheus.empty_panels(&panels).await?.join("\n")));
    }
    // A query can find series although one of its metrics does not exist.
    let known: BTreeSet<String> = serde_json::from_value(prometheus.ask("label/__name__/values", &[]).await?)?;
    let shipped = dashboard + &fs::read_to_string(packaged("prometheus/alerts.yml"))?;
    for used in Regex::new(r"proffer_\w+")?.find_iter(&shipped) {
        assert!(known.contains(used.as_str()), "{} does not exist", used.as_str());
    }
    let clashing = prometheus.query(r#"{exported_job!=""} or {exported_instance!=""}"#).await?;
    assert!(clashing.is_empty(), "Prometheus owns the labels job and instance: {clashing:?}");
    check_names(&roles).await
}

#[harness::test]
fn alerts_report_outages_and_outlast_a_change_of_leader() -> Result<()> {
    harness::require!(Program("promtool"));
    let cases = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/console/metrics/outages.yml");
    promtool(Command::new("promtool").args(["test", "rules"]).arg(cases))
}
