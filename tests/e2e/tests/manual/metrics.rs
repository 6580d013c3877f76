//! The reference of metrics, made from the `/metrics` of a real cluster.

use crate::manual::markdown::check_generated;
use anyhow::{Context, Result};
use e2e::{
    clients::scheduler::Scheduler,
    cluster::{all_roles::AllRoles, manual::address, running::Running},
    docker::start_front,
    wait::until,
};
use proffer_proto::v1::Usage;
use regex::Regex;
use serde_json::json;
use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
};

const INTRODUCTION: &str = "# Metrics

Every server has these metrics at `/metrics`. [Health and alerts](../operate/monitoring.md) shows how to collect them. \
A test generates this page from a running cluster.
";

/// The amounts of usage differ with the machine and the kind of task. This one exists everywhere and stands for all.
const TYPICAL_AMOUNT: &str = "cpu_used_cores";

/// This metric only has a value while a framework holds an offer.
const OFFERED: &str = "proffer_master_resources_offered";

/// Metrics that only appear after the first task, request or measurement.
const LATE: [&str; 22] = [
    "proffer_agent_USAGE",
    "proffer_agent_disk_size_bytes",
    "proffer_agent_executors",
    "proffer_agent_executors_USAGE",
    "proffer_agent_resources",
    "proffer_agent_tasks",
    "proffer_agent_tasks_USAGE",
    "proffer_agent_tasks_ended_total",
    "proffer_app_USAGE",
    "proffer_batch_job_elements",
    "proffer_cluster_USAGE",
    "proffer_dns_answer_seconds",
    "proffer_dns_answers_total",
    "proffer_docker_containers",
    "proffer_framework_USAGE",
    "proffer_haproxy_gen_app_response_seconds_total",
    "proffer_haproxy_gen_servers",
    "proffer_job_USAGE",
    "proffer_marathon_app_problem",
    "proffer_marathon_http_responses_total",
    "proffer_problem_subject",
    "proffer_problems",
];

#[derive(Default)]
struct Metric {
    kind: String,
    help: String,
    /// Unknown until the metric has a value.
    labels: Option<BTreeSet<String>>,
}

/// The metrics seen so far, by role and name.
#[derive(Default)]
struct Catalog(BTreeMap<&'static str, BTreeMap<String, Metric>>);

impl Catalog {
    fn add(&mut self, role: &'static str, text: &str, label: &Regex) {
        for family in text.split("# HELP ").filter(|family| !family.contains(" Old name of ")) {
            let mut lines = family.lines();
            let Some((name, help)) = lines.next().and_then(|line| line.split_once(' ')) else { continue };
            let amount = Usage::METRICS.into_iter().find(|amount| name.ends_with(&format!("_{}", amount.name)));
            let (name, help) = match amount {
                None => (name.to_owned(), help.to_owned()),
                Some(amount) if amount.name == TYPICAL_AMOUNT => {
                    (name.replace(amount.name, "USAGE"), help.replace(amount.help, "[Usage](#usage)"))
                }
                Some(_) => continue,
            };
            let metric = self.0.entry(role).or_default().entry(name).or_default();
            metric.help = format!("{}.", help.trim_end_matches('.'));
            metric.kind = lines.next().and_then(|line| line.rsplit(' ').next()).unwrap_or_default().to_owned();
            for sample in lines {
                let names = label.captures_iter(sample).map(|found| found[1].to_owned());
                metric.labels.get_or_insert_default().extend(names.filter(|name| name != "le"));
            }
        }
    }

    /// The metrics that have not had a value yet.
    fn missing(&self) -> Vec<&str> {
        let all = || self.0.values().flatten();
        let unseen = LATE.into_iter().filter(|late| all().all(|(name, _)| name != late));
        all().filter(|(_, metric)| metric.labels.is_none()).map(|(name, _)| name.as_str()).chain(unseen).collect()
    }

    fn markdown(&self) -> Result<String> {
        let mut page = INTRODUCTION.to_owned();
        for (role, metrics) in &self.0 {
            writeln!(page, "\n## {role}\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|")?;
            for (name, Metric { kind, help, labels }) in metrics {
                let labels: Vec<_> = labels.iter().flatten().map(|label| format!("`{label}`")).collect();
                writeln!(page, "| `{name}` | {kind} | {} | {help} |", labels.join(", "))?;
            }
        }
        page.push_str(
            "\n## Usage\n\n`USAGE` in a name stands for each of these amounts. An unknown amount has no series.\n",
        );
        page.push_str("\n| Amount | Meaning |\n|---|---|\n");
        for amount in Usage::METRICS {
            writeln!(page, "| `{}` | {} |", amount.name, amount.help)?;
        }
        Ok(page)
    }
}

/// Starts an app and a job that keep running, ends a job, and asks the name server.
async fn give_work(roles: &AllRoles) -> Result<()> {
    let marathon = &roles.services.marathon.api;
    let batch = &roles.batch.api;
    let app = json!({"id": "/web", "cmd": "sleep 600", "cpus": 0.1, "mem": 16, "labels": {"HAPROXY_0_BIND_ADDR": "127.0.0.1"}});
    marathon.post("/v2/apps", &app).await?;
    // The wrong label is a problem, which has a subject.
    let labels = json!({"HAPROXY_0_PORT": "none"});
    marathon.post("/v2/apps", &json!({"id": "/wrong", "cmd": "true", "instances": 0, "labels": labels})).await?;
    for seconds in ["600", "0"] {
        batch.post("/v1/jobs", &json!({"command": ["sleep", seconds], "cpus": 0.1, "mem": 16})).await?;
    }
    roles.names.dig(&["leader.proffer"]).map(drop)
}

async fn scrape(roles: &AllRoles, front: &str, catalog: &RefCell<Catalog>, label: &Regex) -> Result<()> {
    for (role, address) in roles.servers().await?.into_iter().chain([("docker", front.to_owned())]) {
        let request = roles.services.cluster.auth().http().get(&address, "/metrics")?;
        let text = request.send().await?.error_for_status()?.text().await?;
        catalog.borrow_mut().add(role, &text, label);
    }
    Ok(())
}

/// Scrapes until every metric except these has had a value.
async fn gather(roles: &AllRoles, front: &str, catalog: &RefCell<Catalog>, except: &[&str]) -> Result<()> {
    let label = Regex::new(r#"[{,](\w+)=""#)?;
    let complete = until("every metric has had a value", async || {
        scrape(roles, front, catalog, &label).await.ok()?;
        catalog.borrow().missing().iter().all(|name| except.contains(name)).then_some(())
    });
    complete.await.with_context(|| catalog.borrow().missing().join(", "))
}

#[harness::test]
async fn the_reference_of_metrics_is_up_to_date() -> Result<()> {
    let roles = AllRoles::start(1).await?;
    let front = address()?;
    let _front = start_front(&roles.services.cluster, "docker", &front, &[])?;
    let catalog = RefCell::new(Catalog::default());
    give_work(&roles).await?;
    gather(&roles, &front, &catalog, &[OFFERED]).await?;
    // This comes last, because the offer takes all free resources.
    let mut scheduler = Scheduler::subscribe(&roles.services.cluster.address, "holder").await?;
    scheduler.offer().await?;
    gather(&roles, &front, &catalog, &[]).await?;
    check_generated("docs/reference/metrics.md", &catalog.into_inner().markdown()?)
}
