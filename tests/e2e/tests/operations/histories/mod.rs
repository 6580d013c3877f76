//! Random histories: users' operations, routine work and machines' faults happen at the same time, in rounds.
//!
//! After each round, everything is repaired, and the cluster has to reach a state that the history allows. The seed
//! decides what is tried and when, but not how long it takes. So a violation prints its round, which may not repeat.

mod evidence;
mod faults;
mod model;
mod operations;
mod plan;
mod routine;
mod state;
mod traffic;

use super::{cluster::install_programs, duration, seed};
use anyhow::{Context, Result, bail, ensure};
use e2e::site::{Shell, Site};
use futures::future::try_join_all;
use model::Model;
use operations::{App, Operation, Quality};
use plan::{Action, Round};
use proffer_client::datetime::now;
use rand::{SeedableRng, rngs::StdRng};
use serde_json::Value;
use std::{
    cell::RefCell,
    collections::BTreeMap,
    path::PathBuf,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;
use traffic::Traffic;

const CONTROLS: [&str; 3] = ["control1", "control2", "control3"];
const NODES: [&str; 3] = ["node1", "node2", "node3"];

/// The rounds of a run without `PROFFER_OPERATIONS_MINUTES`.
const ROUNDS_MIN: usize = 3;

/// The time that the cluster gets after a round.
const RECOVERY_MAX: Duration = Duration::from_mins(5);

struct History {
    site: Site,
    /// The administrator, on the login node.
    admin: Shell,
    /// A developer there.
    user: Shell,
    /// The test's path to the directory in which tasks leave their evidence.
    evidence: PathBuf,
    model: RefCell<Model>,
    traffic: Traffic,
    /// One fault or routine at a time has each machine.
    machines: BTreeMap<&'static str, Mutex<()>>,
}

impl History {
    async fn start() -> Result<Self> {
        let site = Site::with_agents(CONTROLS.len(), NODES.len()).await?;
        let history = Self {
            admin: site.shell("root", "login"),
            user: site.shell("ann", "login"),
            evidence: install_programs(&site)?,
            model: RefCell::default(),
            traffic: Traffic::new()?,
            machines: CONTROLS.into_iter().chain(NODES).map(|name| (name, Mutex::new(()))).collect(),
            site,
        };
        history
            .admin
            .run(&format!("cd {} && touch rows work.log && chmod 666 rows work.log", super::cluster::PROGRAMS))
            .await?;
        history.user.run("setsid -f proffer docker connect --socket docker.sock &>connect.log").await?;
        history.insist(&Operation::SetSecret).await?;
        for app in App::ALL {
            history.insist(&Operation::Apply { app, quality: Quality::Good, instances: app.instances_min() }).await?;
        }
        history.recover(&Round::default()).await?;
        Ok(history)
    }

    async fn json(&self, command: &str) -> Result<Vec<Value>> {
        Ok(serde_json::from_str(&self.admin.run(&format!("proffer {command} --json")).await?)?)
    }

    async fn perform(&self, action: &Action) -> Result<()> {
        match action {
            Action::Operation(operation) => self.operate(operation, false).await.map(drop),
            Action::Fault(fault) => self.inject(fault).await,
            Action::Routine(routine) => self.do_routine(*routine).await,
        }
    }

    async fn play(&self, round: &Round) -> Result<()> {
        let began = tokio::time::Instant::now();
        let steps = round.steps.iter().map(|step| async move {
            tokio::time::sleep_until(began + step.at).await;
            Box::pin(self.perform(&step.action)).await.with_context(|| format!("{:?}", step.action))
        });
        try_join_all(steps).await?;
        let repaired = Instant::now();
        self.recover(round).await?;
        println!("recovered after {} s", repaired.elapsed().as_secs());
        self.traffic.end_faults(now());
        self.traffic.check()?;
        self.check_evidence(round).await?;
        self.check_journals()
    }

    /// Repeats a check or a repair until it succeeds, for as long as a recovery may take.
    async fn repeat<T>(&self, attempt: impl AsyncFn() -> Result<T>) -> Result<T> {
        let began = Instant::now();
        let mut pace = super::pace(3_000);
        loop {
            pace.tick().await;
            match attempt().await {
                Err(_) if began.elapsed() < RECOVERY_MAX => {}
                result => return result,
            }
        }
    }

    fn check_journals(&self) -> Result<()> {
        for machine in self.machines.keys() {
            let journal = self.site.shell("root", machine).journal()?;
            let panic = journal.lines().find(|line| line.contains("panicked at"));
            ensure!(panic.is_none(), "{machine}: {panic:?}");
        }
        Ok(())
    }

    async fn play_rounds(&self) -> Result<()> {
        let began = Instant::now();
        let duration = duration()?;
        let mut random = StdRng::seed_from_u64(seed()?);
        let mut number = 0;
        while number < ROUNDS_MIN || began.elapsed() < duration {
            number += 1;
            let round = Round::draw(&mut random);
            println!("{} s: round {number}", began.elapsed().as_secs());
            self.play(&round).await.with_context(|| format!("round {number} of seed {}", seed().unwrap_or(0)))?;
        }
        println!("{number} rounds in {} s; {}", began.elapsed().as_secs(), self.traffic.summary());
        Ok(())
    }
}

/// One line of the history that a violation is read with.
fn note(text: std::fmt::Arguments<'_>) {
    println!("{} {text}", proffer_client::datetime::show(now()));
}

#[harness::test]
async fn random_histories_keep_the_rules() -> Result<()> {
    let history = Box::pin(History::start()).await.context("set up the cluster")?;
    tokio::select! {
        played = Box::pin(history.play_rounds()) => played,
        () = Box::pin(history.traffic.run(&history.admin)) => bail!("the visitors have stopped"),
    }
}
