//! Keeps every kind of long session open while the cluster changes in planned ways.
//!
//! Each kind runs twice: one is used all the time, and the other only at the start and at the end.

use crate::{
    operations::{
        Operation,
        cluster::{Cluster, PROGRAMS},
        duration, pace, seed,
        usage::Usage,
        with_visitors,
    },
    site::SCRIPTS,
};
use anyhow::{Context, Result};
use e2e::{site::Session, workloads::database::url};
use futures::future::try_join_all;
use proffer_client::datetime::now;
use rand::{SeedableRng, rngs::StdRng};
use std::{
    cell::Cell,
    time::{Duration, Instant},
};

const SQUARES: &str = "sh -c 'while read n; do echo $((n * n)); done'";

const CHANGES: [Operation; 5] = [
    Operation::Deploy,
    Operation::AddOrRemoveApp,
    Operation::Scale,
    Operation::RenewCertificate,
    Operation::ChangeConfiguration,
];

/// Opens one session of each kind. The session with the database connects from `agent` to this address.
async fn open_sessions(cluster: &Cluster, name: &str, agent: &str, database: &str) -> Result<Vec<Session>> {
    let site = &cluster.user.site;
    let laptop = site.shell("ann", "laptop");
    let login = site.shell("ann", "login");
    laptop.run(&format!("proffer app add /{name} cmd='touch input; exec tail -f input' cpus=0.1 mem=32")).await?;
    let append = format!("proffer exec /{name} -- sh -c \"echo $((n * n)) >>input\" </dev/null");
    let follow = format!("proffer logs -f /{name} > >(sed -u 's/.* | //')");
    let kinds = [
        ("pool", &login, format!("python {PROGRAMS}/pool.py")),
        ("dask", &login, format!("python {PROGRAMS}/shuffle.py")),
        ("scheduler", &laptop, format!("python {SCRIPTS}/containers.py")),
        ("exec", &laptop, format!("proffer exec /{name} -- {SQUARES}")),
        ("logs", &laptop, format!("{follow} & while read n; do {append} || exit; done; kill $!")),
        ("srun", &site.shell("bob", "login"), format!("srun -c 0.1 --mem 64 {SQUARES}")),
        (
            "database",
            &site.shell("ann", agent),
            format!("sed -u 's/.*/select & * &;/' | psql -XAtq '{}'", url(database)),
        ),
    ];
    let open = kinds
        .iter()
        .map(|(kind, shell, line)| async move { Session::open(&format!("{name}-{kind}"), shell, line).await });
    try_join_all(open).await
}

async fn keep_using(session: &mut Session, is_over: &Cell<bool>) -> Result<()> {
    let mut pace = pace(5_000);
    while !is_over.get() {
        pace.tick().await;
        session.check().await?;
    }
    Ok(())
}

/// Keeps an agent drained for this time. The cluster must have no problem meanwhile.
async fn drain(cluster: &mut Cluster, index: usize, time: Duration) -> Result<()> {
    let began = now();
    let host = cluster.machines[index].host().clone();
    cluster.user.run(&format!("proffer agent drain {host} --wait")).await?;
    watch(cluster, time).await?;
    cluster.user.run(&format!("proffer agent reactivate {host}")).await?;
    cluster.record.borrow_mut().reruns.push((cluster.machines[index].number, began..now()));
    Ok(())
}

/// Keeps jobs running and checks the cluster for this time.
async fn watch(cluster: &mut Cluster, time: Duration) -> Result<()> {
    let start = Instant::now();
    let mut pace = pace(10_000);
    while start.elapsed() < time {
        pace.tick().await;
        cluster.jobs.keep_busy().await?;
        cluster.wait_for_health().await?;
    }
    Ok(())
}

async fn make_changes(cluster: &mut Cluster, drainable: &[usize], usage: &mut Usage) -> Result<()> {
    let start = Instant::now();
    let duration = duration()?;
    let mut random = StdRng::seed_from_u64(seed()?);
    // A run of 90 minutes has drains of three minutes.
    let drain_time = (duration / 30).max(Duration::from_secs(10));
    usage.sample(start.elapsed(), &cluster.machines).await?;
    for round in (0..).take_while(|round| *round < drainable.len() || start.elapsed() < duration) {
        let change = CHANGES[round % CHANGES.len()];
        println!("{:4} s  a new user, a drain and {change:?}", start.elapsed().as_secs());
        cluster.user.run(&format!("proffer user add user{round} --may jobs")).await?;
        drain(cluster, drainable[round % drainable.len()], drain_time).await?;
        Box::pin(change.perform(cluster, &mut random)).await.with_context(|| format!("{change:?}"))?;
        watch(cluster, drain_time / 3).await?;
        cluster.add_row().await?;
        cluster.record.borrow().check_traffic()?;
        usage.sample(start.elapsed(), &cluster.machines).await?;
    }
    Ok(())
}

async fn operate(cluster: &mut Cluster, usage: &mut Usage) -> Result<()> {
    cluster.add_last_agent().await?;
    cluster.user.run("proffer group rm /shop").await?;
    cluster.user.site.add_users().await?;

    // Some sessions end with their task. They start on the database's agent, which is never drained.
    let fixed = cluster.database_machine().await?;
    let drainable =
        (0..cluster.machines.len()).filter(|index| *index != fixed && cluster.machines[*index].runs("agent"));
    let drainable: Vec<usize> = drainable.collect();
    let hosts = drainable.iter().map(|index| cluster.machines[*index].host().as_str()).collect::<Vec<_>>().join(" ");
    cluster.user.run(&format!("proffer agent deactivate {hosts}")).await?;
    let agent = &cluster.machines[fixed];
    let stable = agent.shell.run("dig @198.18.0.0 +short orders.vip.proffer").await?;
    let mut busy = open_sessions(cluster, "busy", agent.host(), &format!("{stable}:5433")).await?;
    // A stable address closes a connection that is idle for an hour.
    let idle = open_sessions(cluster, "idle", agent.host(), &cluster.database_address().await?).await?;
    cluster.user.run(&format!("proffer agent reactivate {hosts}")).await?;

    let is_over = Cell::new(false);
    let changes = async { make_changes(cluster, &drainable, usage).await.map(|()| is_over.set(true)) };
    tokio::try_join!(Box::pin(changes), try_join_all(busy.iter_mut().map(|session| keep_using(session, &is_over))))?;
    for mut session in idle.into_iter().chain(busy) {
        session.check().await?;
        println!("{}: {} right answers", session.name, session.answers);
        session.close().await?;
    }
    cluster.jobs.wait_for_all().await
}

#[harness::test]
async fn sessions_stay_open_while_users_are_added_and_agents_drain() -> Result<()> {
    let mut usage = Usage::default();
    let result = Box::pin(with_visitors(async |cluster| operate(cluster, &mut usage).await)).await;
    println!("{usage}");
    result.map(drop)
}
