//! An idle cluster as `proffer setup` builds it: with TLS, ZooKeeper, usage reports and the agents' networks.

use super::{CPUS, app, run_all};
use crate::{
    harness::{
        agents::{Agent, Agents, Lifetime},
        clusters::{Masters, size},
        enrolment,
        figures::{Figures, median},
    },
    idle::{mebibytes, processor_seconds},
};
use anyhow::{Context, Result};
use e2e::roles::marathon::{Api, Marathon};
use haproxy_gen_core::source::EVENT_TYPES;
use proffer_client::{credentials::Credential, datetime, requests::Sender};
use proffer_proto::v1::{self, usage_service_client::UsageServiceClient};
use reqwest::{Client, Method, Url, header};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};
use tokio::{sync::mpsc, task::JoinSet, time::sleep};

const AGENTS: usize = size(1_000);

/// There are as many apps as agents, each with so many instances.
const INSTANCES: u32 = 10;

/// How often an agent's network compares all apps. The idle cluster is watched for as long.
const RESYNC: Duration = Duration::from_secs(60);

const USAGE_INTERVAL_MS: u64 = 10_000;

pub(crate) async fn run(figures: &Figures, runs: usize) -> Result<()> {
    proffer_os::rlimits::raise_open_files();
    let masters = Masters::start_secured(&[]).await?;
    let leader = masters.auth.tokens().context("the cluster is not secured")?.master.clone();
    let credentials = enrolment::credentials(enrolment::enrol(&masters.auth, AGENTS).await?)?;
    let agent = |(index, credential): (usize, &Credential)| {
        Agent::new(index, CPUS).with_ports().with_credential(Some(credential.clone()))
    };
    let agents = Agents::register(&leader, credentials.iter().enumerate().map(agent), Lifetime::UntilKilled).await?;
    let marathon = deploy(&masters, &leader).await?;

    let mut tasks = tasks_by_agent(&marathon.api).await?;
    let mut background = JoinSet::new();
    let (seen, mut sightings) = mpsc::unbounded_channel();
    for (id, credential) in agents.ids.iter().zip(credentials) {
        background.spawn(report_usage(
            leader.clone(),
            id.clone(),
            credential.clone(),
            tasks.remove(id).unwrap_or_default(),
        ));
        let sender = Sender::new(Client::builder).with(credential);
        background.spawn(compare_apps(sender.clone(), marathon.api.address.clone()));
        background.spawn(follow_events(sender, marathon.api.address.clone(), seen.clone()));
    }
    let measure = async {
        // By then, every network has its first list.
        sleep(RESYNC).await;
        let servers =
            [("master", masters.pid(&leader)?), ("marathon", marathon.process.pid().as_raw().cast_unsigned())];
        let before = servers.map(|(_, pid)| processor_seconds(&[pid]));
        sleep(RESYNC).await;
        for ((name, pid), before) in servers.into_iter().zip(before) {
            let used = (processor_seconds(&[pid]) - before) / RESYNC.as_secs_f64();
            figures.print(&format!("site_idle_{name}_percent_of_a_core"), used * 100.0, "%");
            figures.print(&format!("site_{name}_memory"), mebibytes(pid), "MiB");
        }
        let mut times = Vec::new();
        for instances in (INSTANCES + 1..).take(runs) {
            let begun = Instant::now();
            marathon.api.put("/v2/apps/app0", &json!({"instances": instances})).await?;
            for _ in 0..AGENTS {
                sightings.recv().await;
            }
            times.push(begun.elapsed().as_secs_f64());
            marathon.api.settles().await?;
        }
        figures.print("site_new_instance_known_to_all", median(&mut times), "s");
        Ok(())
    };
    tokio::select! {
        measured = measure => measured,
        Some(failed) = background.join_next() => failed?.context("a simulated agent"),
    }
}

async fn deploy(masters: &Masters, leader: &str) -> Result<Marathon> {
    let flags = ["--zk", &format!("{}-marathon", masters.address), "--max-running-deployments", "10000"];
    masters.auth.note(leader);
    let marathon = Marathon::start("marathon", masters.directory(), masters.binary(), leader, &flags).await?;
    for number in 0..AGENTS {
        let mut app = app(&format!("/app{number}"), INSTANCES);
        app["labels"] = json!({"VIP_0": format!("/app{number}:80")});
        marathon.api.post("/v2/apps", &app).await?;
    }
    run_all(&marathon.api, AGENTS as u64 * u64::from(INSTANCES)).await?;
    marathon.api.settles().await?;
    Ok(marathon)
}

/// Reports the usage of the agent and of each of its tasks.
async fn report_usage(master: String, agent_id: String, credential: Credential, tasks: Vec<v1::Subject>) -> Result<()> {
    let mut client = UsageServiceClient::new(proffer_client::channel::to_master(&master, &credential).await?);
    let used = Some(v1::Usage { cpus_milli: Some(10), memory_bytes: Some(1 << 20), ..v1::Usage::default() });
    let own = v1::Subject { kind: "agent".to_owned(), id: agent_id.clone(), ..v1::Subject::default() };
    let record = |subject| v1::UsageRecord { subject: Some(subject), requested: used, used, ..Default::default() };
    let records = [own].into_iter().chain(tasks).map(record).collect();
    let report = v1::UsageReport { agent_id, records, interval_ms: USAGE_INTERVAL_MS, ..Default::default() };
    sleep(Duration::from_millis(rand::random_range(0..USAGE_INTERVAL_MS))).await;
    loop {
        let answer = client.report_usage(v1::UsageReport { now_ms: datetime::now(), ..report.clone() }).await?;
        sleep(Duration::from_millis(answer.get_ref().pause_ms.max(USAGE_INTERVAL_MS))).await;
    }
}

/// The tasks by the id of their agent.
async fn tasks_by_agent(api: &Api) -> Result<BTreeMap<String, Vec<v1::Subject>>> {
    let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
    let framework_id = text(&api.get("/v2/info").await?["frameworkId"]);
    let mut all = BTreeMap::<_, Vec<_>>::new();
    for task in api.get("/v2/tasks").await?["tasks"].as_array().context("a list of tasks")? {
        let kind = "task".to_owned();
        let id = text(&task["id"]);
        let framework_id = framework_id.clone();
        all.entry(text(&task["slaveId"])).or_default().push(v1::Subject {
            kind,
            id,
            framework_id,
            name: String::new(),
        });
    }
    Ok(all)
}

/// Makes the requests of an agent's network, but keeps no apps.
async fn compare_apps(sender: Sender, marathon: String) -> Result<()> {
    let url = Url::parse(&format!("http://{marathon}/v2/network/apps?changes=true"))?;
    let mut tag = header::HeaderValue::from_static("\"\"");
    sleep(RESYNC.mul_f64(rand::random())).await;
    loop {
        let answer = sender.send(&Method::GET, &url, |request| request.header(header::IF_NONE_MATCH, &tag)).await?;
        let answer = answer.error_for_status()?;
        tag = answer.headers().get(header::ETAG).context("an ETag")?.clone();
        answer.bytes().await?;
        sleep(RESYNC).await;
    }
}

/// Sends a message for each instance that begins to run.
async fn follow_events(sender: Sender, marathon: String, seen: mpsc::UnboundedSender<()>) -> Result<()> {
    let url = format!("http://{marathon}/v2/network/events?plan-format=light");
    let url = Url::parse_with_params(&url, EVENT_TYPES.map(|kind| ("event_type", kind)))?;
    loop {
        let stream = sender.send(&Method::GET, &url, |request| request.header(header::ACCEPT, "text/event-stream"));
        let mut stream = stream.await?.error_for_status()?;
        while let Some(piece) = stream.chunk().await? {
            if String::from_utf8_lossy(&piece).contains("TASK_RUNNING") {
                seen.send(())?;
            }
        }
    }
}
