//! Standby masters get the authority and the audit log, and both survive the leader and the registry.

use crate::certificates::{join_agent, json, kill, running_task, start_lasting};
use anyhow::Result;
use e2e::{
    cluster::manual::{ManualCluster, address, says},
    external::zookeeper::Ensemble,
};
use nix::sys::signal::Signal;

#[harness::test]
async fn a_standby_takes_over_with_users_certificates_and_the_audit_log() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let mut site = ManualCluster::new()?;
    let second = address()?;
    let zk = format!("--zk {} --zk-session-timeout 8s", ensemble.address("/proffer"));
    let mut first = site.found(&zk).await?;
    let line = format!("master --secure --listen {second} {zk}");
    let mut stranger = site.start("second", &line)?;
    assert_eq!(stranger.ended().await?.code(), Some(2));
    says(&stranger, "proffer token create master").await?;

    let mut standby =
        site.start("second", &format!("{line} --join {}", site.run("token create master --quiet").await?))?;
    site.eventually("token create agent", |command| command.ends_with(&format!(",{second}"))).await?;
    site.masters = format!("{},{second}", site.masters);
    let _agent = join_agent(&site, "agent").await?;
    let joe = site.run("user add joe --may view --quiet").await?;
    let (_run, task) = start_lasting(&site).await?;
    let has_entry = || std::fs::read(site.home().join("second/history/history.sqlite-wal")).ok();
    let is_there = |bytes: &Vec<u8>| bytes.windows(12).any(|part| part == b"joe may view");
    e2e::wait::until("the standby has the entry", || async { has_entry().filter(is_there) }).await?;
    kill(&mut first).await?;

    site.connected(1).await?;
    assert_eq!(site.run_as(&joe, "agents").await?.code, Some(0));
    assert_eq!(site.run("audit --action add --json").await?.lines().count(), 1);
    let _another = join_agent(&site, "another").await?;
    site.connected(2).await?;

    // The registry is lost, and a new one is begun at another path.
    let cluster = json(&site, "status").await?["cluster"]["cluster_id"].as_str().unwrap().to_owned();
    standby.signal(Signal::SIGTERM)?;
    standby.ended().await?;
    let anew = ensemble.address("/anew");
    site.run(&format!("master adopt {cluster} --zk {anew}")).await?;
    let _master = site.start("second", &format!("master --secure --listen {second} --zk {anew}"))?;
    site.connected(2).await?;
    assert_eq!(site.run_as(&joe, "agents").await?.code, Some(0));
    assert_eq!(running_task(&site).await?, task);
    Ok(())
}
