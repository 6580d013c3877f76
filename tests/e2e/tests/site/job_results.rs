//! Jobs end while the control machine is down, and then one of their agents dies for good.

use anyhow::{Result, ensure};
use e2e::{
    site::{Shell, Site},
    wait::eventually,
};

/// It exits with 0 once the file that its argument names exists.
const SCRIPT: &str = r#"#!/bin/sh
hostname >"$1.host"
until [ -e "$1" ]; do sleep 0.1; done"#;

/// Counts the processes that run a job's task on an agent without its script.
const SERVERS: &str = "pgrep -cf '[j]ob-supervisor|[s]tep-server' || true";

async fn prints(shell: &Shell, line: &str, wanted: &str) -> Result<()> {
    eventually(async || {
        let printed = shell.run(line).await?;
        ensure!(printed == wanted, "`{line}` prints {printed:?}");
        Ok(())
    })
    .await
}

async fn assert_only_a_loss_before_the_end_counts(submit: &str) -> Result<()> {
    let site = Site::with_cluster(1).await?;
    let ann = site.shell("ann", "login");
    ann.run(&format!("cat >job.sh <<'END'\n{SCRIPT}\nEND\nchmod +x job.sh")).await?;
    for name in ["early", "late"] {
        ann.run(&format!("{submit} -J {name} -N 2 -n 2 --mem 100 --no-requeue -D ~ ./job.sh {name}")).await?;
    }
    ann.run(&format!("{submit} -J next -d afterok:1 -D ~ ./job.sh early")).await?;
    prints(&ann, "cat early.host late.host | wc -l", "2").await?;
    let victim = if ann.run("cat early.host").await? == "node1" { "node2" } else { "node1" };
    let on_victim = site.shell("root", victim);
    let before: u32 = on_victim.run(SERVERS).await?.parse()?;

    site.control("power-off control1").await?;
    ann.run("touch early").await?;
    prints(&on_victim, SERVERS, &(before - 1).to_string()).await?;
    site.control(&format!("power-off {victim}")).await?;
    ann.run("touch late").await?;
    site.control("boot control1").await?;
    let root = site.shell("root", "login");
    eventually(async || root.run(&format!("proffer agent gone {victim} --yes")).await).await?;

    prints(&ann, "sacct -nPX -o JobName,State", "early|COMPLETED\nlate|NODE_FAIL\nnext|COMPLETED").await
}

#[harness::test]
async fn a_job_ends_with_its_script_while_name_lookups_hang() -> Result<()> {
    let site = Site::with_cluster(1).await?;
    let ann = site.shell("ann", "login");
    ann.run(&format!("cat >job.sh <<'END'\n{SCRIPT}\nEND\nsbatch -N 2 job.sh go")).await?;
    let first = site.shell("root", &eventually(async || ann.run("grep . go.host").await).await?);
    // A pipe without a writer makes each new lookup wait for ever.
    first.run("mkfifo /root/hosts && mount --bind /root/hosts /etc/hosts").await?;
    ann.run("touch go").await?;
    prints(&ann, "sacct -nPX -o State", "COMPLETED").await
}

#[harness::test]
async fn a_job_of_sbatch_only_fails_with_a_machine_that_it_loses_before_its_end() -> Result<()> {
    assert_only_a_loss_before_the_end_counts("sbatch").await
}

#[harness::test]
async fn a_job_of_proffer_only_fails_with_a_machine_that_it_loses_before_its_end() -> Result<()> {
    assert_only_a_loss_before_the_end_counts("proffer job submit").await
}
