//! A join that is refused or interrupted starts nothing, and works after its remedy.

use crate::operations::{
    joining::{expect_untouched, refusal, token_in},
    machine::Machine,
};
use anyhow::{Context, Result, ensure};
use e2e::site::Site;
use harness::wait::eventually;
use std::{fs, os::unix::fs::PermissionsExt};

/// Kills `proffer setup` when the machine has joined, just before its unit starts.
const KILLING_SYSTEMCTL: &str = r#"#!/bin/sh
[ "$1" != restart ] || exec kill -KILL $PPID
PATH=${PATH#*:} exec systemctl "$@"
"#;

/// The command of `proffer setup` that a line prints.
pub(super) async fn printed_by(machine: &Machine, line: &str) -> Result<String> {
    let printed = machine.shell.run(line).await?;
    Ok(printed.lines().find(|line| line.starts_with("proffer setup")).context("no command")?.to_owned())
}

async fn interrupt(machine: &Machine, setup: &str) -> Result<()> {
    let program = machine.shell.home().join("killing/systemctl");
    fs::create_dir_all(machine.shell.home().join("killing"))?;
    fs::write(&program, KILLING_SYSTEMCTL)?;
    fs::set_permissions(program, PermissionsExt::from_mode(0o755))?;
    let ran = machine.shell.attempt(&format!("PATH=$HOME/killing:$PATH {setup}; exit $?")).await?;
    ensure!(ran.code == Some(137), "{ran:?}");
    Ok(())
}

/// Returns the token of another cluster.
async fn refuse_wrong_tokens(first: &Machine, new: &Machine, agent: &str) -> Result<String> {
    let other = "proffer master --secure --dir other --listen 127.0.0.1:5999 </dev/null >other.log 2>&1 & echo $!";
    let other = new.shell.run(other).await?;
    let create = "PROFFER_TOKEN_FILE=other/security/administrator.token PROFFER_MASTER=127.0.0.1:5999 \
                  proffer token create agent --quiet";
    let foreign = eventually(async || new.shell.run(create).await).await?;
    new.shell.run(&format!("kill {other}")).await?;
    refusal(new, &agent.replace(token_in(agent), &foreign), "another cluster").await?;

    let machines = async || first.shell.run("proffer token list --machines | wc -l").await;
    let before = machines().await?;
    for kind in ["control", "agent", "load-balancer"] {
        let setup = printed_by(first, &format!("proffer token create {kind}")).await?;
        first.shell.run(&format!("proffer token withdraw {}", token_in(&setup))).await?;
        refusal(new, &setup, "withdrawn").await?;
        if kind == "load-balancer" {
            refusal(new, &format!("{agent} --load-balancer {}", token_in(&setup)), "withdrawn").await?;
        }
    }
    expect_untouched(new).await?;
    ensure!(machines().await? == before, "a refusal has left a certificate");
    Ok(foreign)
}

async fn join_beside_name_server(first: &Machine, new: &Machine, agent: &str) -> Result<()> {
    new.shell.run("busybox httpd -p 53").await?;
    refusal(new, agent, "port 53 is in use on all addresses").await?;
    let forced = format!("{agent} --ignore-checks");
    interrupt(new, &forced).await?;
    new.shell.run(&forced).await?;
    eventually(async || {
        let status = first.shell.attempt("proffer status").await?.output;
        ensure!(status.contains("has no resolver"), "{status}");
        Ok(())
    })
    .await
}

async fn join_after_reinstallation(first: &Machine, new: &Machine) -> Result<()> {
    let control = printed_by(first, "proffer token create control").await?;
    new.shell.run("mount --bind /dev/null $(realpath /usr/bin/java)").await?;
    refusal(new, &control, "apt-get install default-jre-headless").await?;
    new.shell.run("umount $(realpath /usr/bin/java)").await?;

    interrupt(new, &control).await?;
    new.shell.run("rm -r /var/lib/proffer/control /var/lib/proffer/master").await?;
    refusal(new, &control, "first run `proffer control remove 10.0.0.6`").await?;
    let replacement = printed_by(first, "proffer control remove 10.0.0.6").await?;
    interrupt(new, &replacement).await?;
    new.shell.run(&replacement).await?;
    let listed = first.shell.run("proffer control list").await?;
    ensure!(listed.matches("10.0.0.6").count() == 1, "{listed}");
    Ok(())
}

#[harness::test]
async fn a_refused_or_interrupted_join_works_after_its_remedy() -> Result<()> {
    let site = Site::start().await?;
    let (first, new) = tokio::try_join!(Machine::add(&site, "10.0.0.5"), Machine::add(&site, "10.0.0.6"))?;
    first.shell.run("proffer setup control").await?;
    // Neither a check of the token nor a refusal may use it up.
    let agent = printed_by(&first, "proffer token create agent --uses 1").await?;
    let foreign = refuse_wrong_tokens(&first, &new, &agent).await?;
    join_beside_name_server(&first, &new, &agent).await?;
    refusal(&new, &agent.replace(token_in(&agent), &foreign), "is of another cluster than").await?;
    join_after_reinstallation(&first, &new).await
}
