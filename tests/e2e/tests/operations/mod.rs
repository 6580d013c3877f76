//! Operates a full, secured cluster of six separate machines under load, and checks what its users see.
//!
//! The cluster is set up with the manual's commands. `histories` mixes operations and faults at random. The test in
//! this file has the operations that need the manual's web application, and performs each once in a round.
//! `PROFFER_OPERATIONS_SEED` chooses the seed, and `PROFFER_OPERATIONS_MINUTES` adds rounds until that time is over.

mod changes;
mod cluster;
mod database;
mod histories;
mod jobs;
mod joining;
mod long_run;
mod machine;
mod named_ensemble;
mod own_zookeeper;
mod planned;
mod record;
mod refused_joins;
mod setup;
mod shop;
mod usage;
mod visitors;

use anyhow::{Context, Result, bail};
use cluster::Cluster;
use rand::{RngExt, SeedableRng, rngs::StdRng, seq::SliceRandom};
use shop::Shop;
use std::{
    rc::Rc,
    time::{Duration, Instant},
};
use tokio::time::{Interval, MissedTickBehavior};

#[derive(Debug, Clone, Copy)]
enum Operation {
    Deploy,
    Scale,
    Autoscale,
    Rebalance,
    ChangeConfiguration,
    AddOrRemoveApp,
    RenewCertificate,
    BreakCertificate,
    BadReleaseAndReboot,
    LostDatabaseAndRestore,
}

impl Operation {
    const ALL: [Self; 10] = [
        Self::Deploy,
        Self::Scale,
        Self::Autoscale,
        Self::Rebalance,
        Self::ChangeConfiguration,
        Self::AddOrRemoveApp,
        Self::RenewCertificate,
        Self::BreakCertificate,
        Self::BadReleaseAndReboot,
        Self::LostDatabaseAndRestore,
    ];

    async fn perform(self, cluster: &mut Cluster, random: &mut StdRng) -> Result<()> {
        match self {
            Self::Deploy => cluster.deploy().await,
            Self::Scale => cluster.scale((cluster.instances + random.random_range(0..3)) % 4 + 1).await,
            Self::Autoscale => cluster.autoscale().await,
            Self::Rebalance => cluster.rebalance().await,
            Self::ChangeConfiguration => cluster.change_configuration().await,
            Self::AddOrRemoveApp => cluster.add_or_remove_app().await,
            Self::RenewCertificate => cluster.renew_certificate().await,
            Self::BreakCertificate => cluster.break_certificate(random).await,
            Self::BadReleaseAndReboot => cluster.release_badly_and_reboot().await,
            Self::LostDatabaseAndRestore => cluster.lose_database_and_restore().await,
        }
    }
}

/// Ticks at this distance, and does not catch up after a delay.
fn pace(milliseconds: u64) -> Interval {
    let mut pace = tokio::time::interval(Duration::from_millis(milliseconds));
    pace.set_missed_tick_behavior(MissedTickBehavior::Delay);
    pace
}

fn setting(name: &str, default: u64) -> Result<u64> {
    std::env::var(name).map_or(Ok(default), |text| text.trim().parse().with_context(|| format!("{name} is no number")))
}

fn seed() -> Result<u64> {
    setting("PROFFER_OPERATIONS_SEED", 1)
}

fn duration() -> Result<Duration> {
    setting("PROFFER_OPERATIONS_MINUTES", 0).map(Duration::from_mins)
}

async fn operate(cluster: &mut Cluster) -> Result<()> {
    let start = Instant::now();
    let duration = duration()?;
    let mut random = StdRng::seed_from_u64(seed()?);
    let shop = Shop::of(cluster)?;
    Box::pin(shop.serves_during("an agent joins", cluster.add_last_agent())).await?;
    cluster.jobs.submit_backlog().await?;
    cluster.wait_for_recovery().await?;
    cluster.jobs.keep_busy().await?;
    // Every other machine and the user were given only this machine's address.
    Box::pin(shop.serves_during("the first machine is replaced", cluster.replace_first_machine())).await?;
    cluster.user.run("proffer group rm /shop --no-wait").await?;
    for round in 0.. {
        let mut operations = Operation::ALL;
        operations.shuffle(&mut random);
        for operation in operations {
            cluster.record.borrow().check_traffic()?;
            if round > 0 && start.elapsed() >= duration {
                cluster.jobs.change_backlog("cancel").await?;
                return cluster.jobs.wait_for_all().await;
            }
            println!("{:4} s  {operation:?} at {}", start.elapsed().as_secs(), proffer_client::datetime::now());
            cluster.jobs.keep_busy().await?;
            operation.perform(cluster, &mut random).await.with_context(|| format!("{operation:?}"))?;
            cluster.wait_for_recovery().await.with_context(|| format!("after {operation:?}"))?;
            cluster.add_row().await.with_context(|| format!("the database after {operation:?}"))?;
        }
    }
    Ok(())
}

/// Sets up a cluster, operates it while visitors use it, and checks what they and the jobs have seen.
async fn with_visitors(operate: impl AsyncFnOnce(&mut Cluster) -> Result<()>) -> Result<Cluster> {
    println!("seed {}", seed()?);
    let mut cluster = Box::pin(Cluster::start()).await.context("set up the cluster")?;
    let visitors = Rc::clone(&cluster.visitors);
    let record = Rc::clone(&cluster.record);
    let user = cluster.user.clone();
    let evidence = cluster.evidence.clone();
    let load = async {
        tokio::join!(
            visitors.send_requests(&record),
            visitors.hold_connection(&record, &evidence),
            visitors::watch_status(&user, &record),
        )
    };
    tokio::select! {
        operated = Box::pin(operate(&mut cluster)) => operated?,
        _ = Box::pin(load) => bail!("the load has ended"),
    }
    cluster.check_logs()?;
    let record = record.take();
    record.check_traffic()?;
    let elements = cluster.jobs.check(&record)?;
    println!("{} requests, {} failed during faults; {elements} elements", record.requests, record.failures.len());
    Ok(cluster)
}

#[harness::test]
async fn services_and_jobs_stay_safe_through_operations() -> Result<()> {
    Box::pin(with_visitors(operate)).await?.make_agents_load_balancers().await
}
