//! Several masters of which one leads, and what becomes of work when it goes.

mod addresses;
mod advertising;
mod control_machine;
pub(crate) mod go;
mod identity;
mod links;
mod nemesis;
mod old_leaders;
mod setup;
mod strangers;
mod task_variables;
mod work;

use anyhow::{Result, ensure};
use e2e::{
    cluster::{
        elected::{Elected, Sessions},
        running::Running,
    },
    wait::{eventually, until},
};
use nix::sys::signal::Signal;
use tokio::process::Command;
use work::{begin_map, begun, came_right};

#[harness::test(multi_thread)]
async fn work_goes_on_while_leaders_are_killed_and_stopped() -> Result<()> {
    let mut cluster = Elected::start(3, 3, Sessions::Short).await?;
    let evidence = cluster.directory.path().join("evidence");
    let map = begin_map(&cluster, &evidence, 400, 0.05)?;
    until("work has begun", || async { (begun(&evidence) > 20).then_some(()) }).await?;
    let first = cluster.leader(&[]).await?;
    cluster.end_master(first, Signal::SIGKILL).await?;
    let second = cluster.leader(&[first]).await?;
    cluster.connected().await?;
    cluster.start_master(first)?;
    // A leader that stands still and wakes up when another leads: nothing that it still wanted to do happens.
    cluster.stop_master(second).await?;
    let third = cluster.leader(&[second]).await?;
    cluster.signal_master(second, Signal::SIGCONT)?;
    until("the old leader leads no more", || async {
        cluster.get_if_leading(second, "/api/v1/cluster").await.is_none().then_some(())
    })
    .await?;
    assert_ne!(second, third);
    came_right(map, &evidence, 400).await
}

#[harness::test(multi_thread)]
async fn a_standby_sends_programs_to_the_leader_and_shows_its_pages() -> Result<()> {
    let mut cluster = Elected::start(2, 1, Sessions::Default).await?;
    let leader = cluster.leader(&[]).await?;
    let standby = 1 - leader;
    let answer = until("the standby knows the leader", || async {
        let request = cluster.auth().http().get(cluster.master(standby), "/api/v1/agents?page_size=1").ok()?;
        request.send().await.ok().filter(|answer| answer.status() != 503)
    })
    .await?;
    assert_eq!(answer.status(), 307);
    let location = format!("https://{}/api/v1/agents?page_size=1", cluster.master(leader));
    assert_eq!(answer.headers()["location"], location);
    // A browser would ask for the login again at the leader's address.
    let page = cluster.auth().http().get(cluster.master(standby), "/ui/agents")?.send().await?;
    assert!(page.status() == 200 && page.headers().contains_key("content-security-policy"), "{page:?}");
    assert!(page.text().await?.contains("Agents"));
    let list = |master: String| {
        let mut command = Command::new(cluster.binary());
        command.args(["agents", "--json", "--master", &master]).envs(cluster.auth().environment());
        async move { command.output().await }
    };
    // The list contains the agent's usage, which a report can change between the two commands.
    eventually(|| async {
        let through_standby = list(cluster.master(standby).to_owned()).await?;
        assert!(through_standby.status.success(), "{through_standby:?}");
        let through_zookeeper = list(cluster.address()).await?;
        assert!(through_zookeeper.status.success(), "{through_zookeeper:?}");
        ensure!(through_zookeeper.stdout == through_standby.stdout, "{through_zookeeper:?}\n{through_standby:?}");
        anyhow::Ok(())
    })
    .await?;
    // Asked to end, a leader gives its place away at once.
    cluster.end_master(leader, Signal::SIGTERM).await?;
    assert_eq!(cluster.leader(&[leader]).await?, standby);
    cluster.connected().await?;
    Ok(())
}

#[harness::test(multi_thread)]
async fn a_leader_that_is_asked_to_end_twice_still_gives_its_place_away() -> Result<()> {
    let mut cluster = Elected::start(1, 0, Sessions::Default).await?;
    for signal in [Signal::SIGTERM, Signal::SIGINT, Signal::SIGHUP] {
        cluster.signal_master(0, signal)?;
    }
    let status = cluster.end_master(0, Signal::SIGTERM).await?;
    assert!(status.success(), "it ended in order: {status}");
    Ok(())
}

#[harness::test(multi_thread)]
async fn tasks_run_on_while_no_master_and_no_zookeeper_is_there() -> Result<()> {
    let mut cluster = Elected::start(2, 2, Sessions::Short).await?;
    let evidence = cluster.directory.path().join("evidence");
    let map = begin_map(&cluster, &evidence, 60, 0.05)?;
    until("work has begun", || async { (begun(&evidence) > 5).then_some(()) }).await?;
    for index in 0..3 {
        cluster.ensemble.kill_server(index).await?;
    }
    for index in 0..2 {
        until("nobody leads", || async {
            cluster.get_if_leading(index, "/api/v1/cluster").await.is_none().then_some(())
        })
        .await?;
    }
    for index in 0..2 {
        cluster.end_master(index, Signal::SIGKILL).await?;
    }
    for index in 0..3 {
        cluster.ensemble.start_server(index)?;
    }
    cluster.ensemble.serves().await?;
    for index in 0..2 {
        cluster.start_master(index)?;
    }
    cluster.connected().await?;
    came_right(map, &evidence, 60).await
}
