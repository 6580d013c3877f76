//! The pages and streams of every role behind a real nginx, with the configuration from the manual.

use crate::security::{
    cluster::{Cluster, Role},
    support::{output, task_user, words},
};
use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::manual::{ManualCluster, address, says},
    external::zookeeper::Ensemble,
    ports::own_port,
    process::Process,
    wait::until,
};
use regex::Regex;
use reqwest::Url;
use serde_json::json;
use std::{collections::BTreeSet, fs, path::Path};
use tokio::process::Command;

/// The path of each role at the proxy.
fn prefix(role: Role) -> &'static str {
    match role {
        Role::Master => "cluster",
        Role::Marathon => "services",
        Role::Batch => "jobs",
        other => other.name(),
    }
}

/// The manual's example with this cluster's addresses. The standby master comes first.
fn configuration(cluster: &Cluster, standby: &str, port: u16) -> Result<String> {
    let page = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../docs/reference/operate/console.md");
    let manual = fs::read_to_string(page)?;
    let example = manual.split("```nginx\n").nth(1).and_then(|rest| rest.split("```").next()).context("no example")?;
    let named = |role| cluster.address(role).replace("127.0.0.1", "localhost");
    let last = example.find("    location /jobs/").and_then(|start| example[start..].strip_suffix("}\n"));
    let last = last.context("the example ends with another location")?;
    let like_last =
        |role| last.replace("jobs.example.com:8081", &named(role)).replace("/jobs", &format!("/{}", prefix(role)));
    let home = cluster.site.home().display();
    let example = example
        .replace(last, &[Role::Batch, Role::Agent, Role::HaproxyGen, Role::Dns].map(like_last).concat())
        .replace("m1.example.com:5050", standby)
        .replace("m2.example.com:5050", cluster.address(Role::Master))
        .replace("services.example.com:8080", &named(Role::Marathon))
        .replace("listen 443", &format!("listen 127.0.0.1:{port}"))
        .replace("/etc/nginx", &home.to_string());
    let temporary =
        ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|kind| format!("{kind}_temp_path {home}/{kind};"));
    Ok(format!(
        "daemon off; master_process off; pid {home}/nginx.pid; error_log stderr; events {{}}\n\
         http {{ access_log off; {}\n{example}}}",
        temporary.concat()
    ))
}

/// The administrator, who only reaches the proxy.
struct Visitor<'a> {
    cluster: &'a Cluster,
    base: String,
}

impl Visitor<'_> {
    fn arguments(&self, url: &str, accept: &str) -> Vec<String> {
        let home = self.cluster.site.home().display();
        let token = &self.cluster.tokens[0];
        words(&format!("-fsSLN --noproxy * --cacert {home}/site.pem -u any:{token} -H Accept:{accept} {url}"))
    }

    async fn get(&self, url: &str, more: &[&str]) -> Result<String> {
        let page = output(Command::new("curl").args(self.arguments(url, "text/html")).args(more)).await;
        Ok(page.with_context(|| url.to_owned())?.replace("&#x2f;", "/").replace("&amp;", "&"))
    }

    async fn sees(&self, path: &str, text: &str) -> Result<String> {
        let url = format!("{}{path}", self.base);
        let shown = until(text, async || self.get(&url, &[]).await.ok().filter(|page| page.contains(text))).await;
        shown.context(format!("{:?}", self.get(&url, &[]).await))
    }

    /// Opens a stream. What arrives is in the log of the process.
    fn listen(&self, name: &str, url: &str) -> Result<Process> {
        Process::start(name, self.cluster.site.home(), Path::new("curl"), &self.arguments(url, "text/event-stream"))
    }

    /// Follows all links from the first pages, and returns the streams of output that it has found.
    async fn crawl(&self) -> Result<BTreeSet<String>> {
        let link = Regex::new(r##" (href|src|action|data-follow)="([^"#]+)""##)?;
        let starts = Role::ALL.map(|role| format!("{}/{}/", self.base, prefix(role)));
        let mut open = starts.to_vec();
        let mut seen = BTreeSet::new();
        let mut streams = BTreeSet::new();
        while let Some(url) = open.pop() {
            let page = self.get(&url, &[]).await?;
            let from = Url::parse(&url)?;
            for (_, [attribute, target]) in link.captures_iter(&page).map(|found| found.extract::<2>()) {
                let target = from.join(target)?;
                let is_inside = starts.iter().any(|start| target.as_str().starts_with(start));
                let is_agents_master = url == starts[1] && target.authority() == self.cluster.address(Role::Master);
                ensure!(is_inside || is_agents_master, "{url} leads to {target}");
                if attribute == "data-follow" {
                    streams.insert(target.to_string());
                } else if is_inside && attribute != "action" && seen.insert(target.path().to_owned()) {
                    open.push(target.to_string());
                }
            }
        }
        ensure!(seen.contains("/cluster/ui/roles/team/web"), "{seen:?}");
        Ok(streams)
    }
}

#[harness::test]
async fn pages_and_streams_work_behind_the_manuals_nginx() -> Result<()> {
    harness::require!(Program("/usr/sbin/nginx"), Program("curl"), Program("openssl"));
    let zookeeper = Ensemble::start(1).await?;
    let port = own_port()?;
    let standby = address()?;
    let base = format!("https://localhost:{port}");
    let flags = |role: Role| {
        let zk = if role == Role::Master { format!("--zk {}", zookeeper.address("/proffer")) } else { String::new() };
        format!("--console-url {base}/{}/ {zk}", prefix(role))
    };
    let cluster = Cluster::start(ManualCluster::new()?, &Role::ALL[1..], flags).await?;
    let site = &cluster.site;
    let user = task_user()?;
    let token = site.run(Role::Master.token_command()).await?;
    let _standby =
        site.start("standby", &format!("master --secure --listen {standby} --join {token} {}", flags(Role::Master)))?;
    site.run("role set team/web --weight 2").await?;
    let job = json!({"command": ["sh", "-c", "echo said $((6 * 7)); exec sleep 600"], "run_as": user});
    cluster.administrator.ask("POST", &cluster.at(Role::Batch, "/v1/jobs"), &job).await?;
    fs::write(site.home().join("proffer-ca.pem"), site.run("ca show").await?)?;
    let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout site.key -out site.pem -subj /CN=localhost";
    output(Command::new("openssl").args(request.split(' ')).current_dir(site.home())).await?;
    fs::write(site.home().join("nginx.conf"), configuration(&cluster, &standby, port)?)?;
    site.eventually("server list", |servers| servers.contains(&standby)).await?;
    let arguments = words(&format!("-e stderr -c {}/nginx.conf", site.home().display()));
    let nginx = Process::start("nginx", site.home(), Path::new("/usr/sbin/nginx"), &arguments)?.watched();
    let visitor = Visitor { cluster: &cluster, base: base.clone() };
    visitor.sees("/cluster/", "Largest roles").await.with_context(|| nginx.printed())?;

    let events = visitor.listen("events", &format!("{base}/services/v2/events"))?;
    says(&events, "event_stream_attached").await?;
    let app = json!({"id": "/shop/web", "cmd": "echo said $((6 * 7)); exec sleep 600", "cpus": 0.1, "user": user, "portDefinitions": []});
    cluster.administrator.ask("POST", &cluster.at(Role::Marathon, "/v2/apps"), &app).await?;
    says(&events, "deployment_success").await?;
    for role in Role::ALL {
        says(
            &visitor.listen(&format!("changes-of-{}", role.name()), &format!("{base}/{}/ui/changes", prefix(role)))?,
            "data: changed",
        )
        .await?;
    }
    visitor.sees("/jobs/ui/jobs/1", "said 42").await?;
    visitor.sees("/cluster/login?next=/ui/agents", "<h1>Agents").await?;
    let streams = visitor.crawl().await?;
    for role in [Role::Master, Role::Marathon, Role::Batch] {
        let stream = streams.iter().find(|url| url.starts_with(&format!("{base}/{}/", prefix(role))));
        let name = format!("output-of-{}", role.name());
        says(&visitor.listen(&name, stream.context(name.clone())?)?, "said 42").await?;
    }

    let form = [
        "-H",
        &format!("Origin: {base}"),
        "-H",
        "Sec-Fetch-Site: same-origin",
        "-d",
        "app=/shop/web&instances=0&force=true",
    ];
    let page = visitor.get(&format!("{base}/services/ui/actions/scale"), &form).await?;
    assert!(page.contains("<h1>/shop/web") && page.contains("of 0 running"), "{page}");
    Ok(())
}
