//! `proffer control` in the foreground, with the operator's ZooKeeper.

use anyhow::{Context, Result};
use e2e::{
    binary::program,
    external::zookeeper::Ensemble,
    process::{Process, machine::Network},
    require,
    wait::until,
};
use nix::sys::signal::Signal;
use std::fs;

#[harness::test]
async fn a_control_machine_in_the_foreground_uses_the_operators_zookeeper_and_pauses() -> Result<()> {
    require!(Root, Mounts, NetworkNamespaces);
    let _network = Network::enter()?;
    let home = harness::directory("control")?;
    let zookeeper = Ensemble::start(1).await?;
    let home = home.path();
    let start = |line: &str| {
        let name = format!("command{}", fs::read_dir(home)?.count());
        let words = line.split(' ').map(str::to_owned).collect::<Vec<_>>();
        let environment = [("HOME", home), ("XDG_CONFIG_HOME", home), ("PROFFER_CONTROL_DIR", &home.join("state"))];
        Process::start_with(
            &name,
            home,
            &program(),
            &words,
            &environment.map(|(name, path)| (name.to_owned(), path.display().to_string())),
        )
    };
    let run = async |line: &str| {
        let mut process = start(line)?;
        anyhow::Ok((process.ended().await?.code(), process.printed()))
    };
    let line = format!("control --address 10.0.0.1 --zk {}", zookeeper.address("/site"));
    let mut control = start(&line)?.watched();
    until("it prints the commands", async || {
        control.printed().contains("proffer agent --network --join ").then_some(())
    })
    .await?;
    assert!(run("whoami").await?.1.contains("administrator"));
    assert!(run("control list").await?.1.contains("external"));
    let (_, said) = run("backup restore missing.backup --control").await?;
    assert!(said.contains("cannot restore missing.backup"), "{said}");
    let (code, said) = run(&line).await?;
    assert!(code == Some(2) && said.contains("another `proffer control` runs"), "{said}");

    let listens = async || tokio::net::TcpStream::connect("10.0.0.1:5050").await.is_ok();
    run("control pause").await?;
    until("the master has stopped", async || (!listens().await).then_some(())).await?;
    run("control resume").await?;
    until("the frameworks are back", async || run("app list").await.ok().filter(|ran| ran.0 == Some(0))).await?;
    control.signal(Signal::SIGINT)?;
    assert!(control.ended().await?.success() && !listens().await, "{}", control.printed());
    assert!(!control.printed().contains("restarting"), "{}", control.printed());
    let (code, said) = run("control --address 127.0.0.1").await?;
    assert_eq!(code.context("no exit code")?, 2, "{said}");
    Ok(())
}
