//! Several instances of marathon-lite, of which one leads.

use crate::marathon::rolling::{self, Rolling};
use anyhow::{Context, Result, ensure};
use e2e::{
    clients::{
        events::{Event, Events},
        poller::Poller,
    },
    cluster::{Cluster, services},
    external::zookeeper::Ensemble,
    ports::Ports,
    roles::marathon::{Api, Marathon},
    wait::until,
    workloads::web::{RecordKind, Web},
};
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
    time::Duration,
};
use tokio::task::JoinHandle;

/// Three instances of marathon-lite.
struct Ring {
    instances: Vec<Marathon>,
    _cluster: Cluster,
    _ensemble: Ensemble,
    web: Web,
    ports: Ports,
}

/// What becomes of the leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fate {
    /// It is killed.
    Killed,
    /// It stands still, and wakes up when all is over.
    Stopped,
}

/// When that happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Moment {
    /// As soon as a deployment was promised.
    Promised,
    /// When the first new instance serves.
    Begun,
}

impl Ring {
    async fn start() -> Result<Self> {
        let ports = Ports::claim()?;
        let cluster = services::plan(2, &ports).start().await?;
        let ensemble = Ensemble::start(1).await?;
        let home = cluster.directory.path();
        let zk = ensemble.address("/marathon");
        let web = Web::new(&home.join("web"))?;
        let mut instances = Vec::new();
        for name in ["first", "second", "third"] {
            let flags = ["--zk", &zk, "--zk-session-timeout", "6s"];
            instances.push(Marathon::start(name, home, cluster.binary(), &cluster.address, &flags).await?);
        }
        Ok(Self { instances, _cluster: cluster, _ensemble: ensemble, web, ports })
    }

    /// Which one leads, and one that does not: it passes on what it is asked.
    async fn leader(&self) -> Result<(usize, Api)> {
        let address = self.instances[0].api.get("/v2/leader").await?["leader"].clone();
        let leader = self.instances.iter().position(|one| address == *one.api.address).context("one of them leads")?;
        Ok((leader, self.instances[(leader + 1) % self.instances.len()].api.clone()))
    }

    /// Loses the leader while the app comes to another version. There are never too few instances or too many, none runs
    /// twice, and nobody's health is forgotten.
    async fn lose_leader(&mut self, version: &str, fate: Fate, moment: Moment) -> Result<()> {
        let (leader, api) = self.leader().await?;
        let rolling = Rolling::watch(&self.web, "/front", Poller::start(&self.web, &self.ports));
        let answers = Arc::default();
        let watching = watch(api.clone(), Arc::clone(&answers));
        api.put("/v2/apps/front", &json!({"env": self.web.environment(version)})).await?;
        if moment == Moment::Begun {
            until("the first new one serves", || async {
                let wrote = self.web.wrote("/front");
                wrote.iter().any(|one| one.version == version && one.what == RecordKind::Up).then_some(())
            })
            .await?;
        }
        let lost = &mut self.instances[leader];
        match fate {
            Fate::Killed => lost.kill().await?,
            Fate::Stopped => lost.process.stop().await?,
        }
        api.settles().await?;
        watching.abort();
        let serving = tasks(&api).await?;
        match fate {
            Fate::Killed => lost.start_again().await?,
            Fate::Stopped => lost.process.signal(Signal::SIGCONT)?,
        }
        let follows = |answer: &Value| (answer["leader"] != *lost.api.address).then_some(());
        lost.api.shows("it knows that another leads", "/v2/leader", follows).await?;

        assert_eq!(rolling.end().await?, serving);
        assert_eq!(tasks(&api).await?, serving, "and nothing became of them since");
        let answers: Vec<Value> = answers.lock().expect("nobody panics with it").clone();
        stays_known(&answers)
    }
}

async fn tasks(api: &Api) -> Result<BTreeSet<String>> {
    let tasks = api.tasks("/front").await?;
    Ok(tasks.iter().filter_map(|task| task["id"].as_str().map(str::to_owned)).collect())
}

/// Writes down every answer about the app's tasks, until it is aborted.
fn watch(api: Api, answers: Arc<Mutex<Vec<Value>>>) -> JoinHandle<()> {
    tokio::spawn(async move {
        loop {
            if let Ok(answer) = api.get("/v2/apps/front/tasks").await {
                answers.lock().expect("nobody panics with it").push(answer["tasks"].clone());
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
}

/// Whoever was known to be healthy stays so for as long as it runs.
fn stays_known(answers: &[Value]) -> Result<()> {
    let mut healthy = BTreeSet::new();
    for task in answers.iter().filter_map(Value::as_array).flatten().filter(|task| task["state"] == "TASK_RUNNING") {
        let id = task["id"].to_string();
        let alive = task["healthCheckResults"][0]["alive"] == true;
        ensure!(alive || !healthy.contains(&id), "it was healthy before: {task}");
        if alive {
            healthy.insert(id);
        }
    }
    ensure!(healthy.len() >= 4, "all were seen: {healthy:?}");
    Ok(())
}

#[harness::test]
async fn another_finishes_what_a_lost_leader_began() -> Result<()> {
    let mut ring = Ring::start().await?;
    let (_, standby) = ring.leader().await?;
    standby.post("/v2/apps", &rolling::app(&ring.web, "/front")).await?;
    standby.settles().await?;
    ring.lose_leader("two", Fate::Killed, Moment::Begun).await?;
    ring.lose_leader("three", Fate::Stopped, Moment::Begun).await?;
    ring.lose_leader("four", Fate::Killed, Moment::Promised).await
}

#[harness::test]
async fn events_go_on_where_a_client_left_or_it_is_told_that_they_are_lost() -> Result<()> {
    let mut ring = Ring::start().await?;
    let (leader, api) = ring.leader().await?;
    let mut events = Events::open(&api, None).await?;
    let seen = events.next().await?.and_then(|event| event.id).context("an event with an id")?;
    drop(events);
    let app = json!({"cmd": "sleep 1000", "cpus": 0.1, "mem": 16});
    let deployed = |answer: Value| {
        move |event: &Event| event.kind == "deployment_success" && event.data["id"] == answer["deploymentId"]
    };
    let missed = deployed(api.put("/v2/apps/missed", &app).await?);
    api.settles().await?;
    let mut events = Events::open(&api, Some(&seen)).await?;
    let told = events.until("the deployment that it missed", missed).await?;
    let number = |id: &str| id.rsplit_once('-').and_then(|(_, number)| number.parse::<u64>().ok());
    let numbers: Vec<u64> = told.iter().filter_map(|event| number(event.id.as_deref()?)).collect();
    let first = number(&seen).context("a number")? + 1;
    assert_eq!(numbers, (first..first + told.len() as u64).collect::<Vec<_>>(), "none is missing");

    ring.instances[leader].kill().await?;
    while events.next().await?.is_some() {}
    let mut events = until("another leads", || async { Events::open(&api, Some(&seen)).await.ok() }).await?;
    assert_eq!(events.next().await?.map(|event| event.kind).as_deref(), Some("events_lost"));
    let next = deployed(api.put("/v2/apps/next", &app).await?);
    events.until("the stream goes on", next).await?;
    Ok(())
}
