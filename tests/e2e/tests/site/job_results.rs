//! Machines fail or reboot around the end of a job.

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

#[harness::test]
async fn a_step_ends_on_all_agents_when_the_first_one_reboots() -> Result<()> {
    let site = Site::with_cluster(1).await?;
    let ann = site.shell("ann", "login");
    // The shell ignores the SIGHUP of salloc, so only the job can tell srun.
    let step = r#"trap "" HUP; srun sh -c "echo \$SLURM_NODEID \$(hostname) >>hosts; exec sleep 600"; touch ended"#;
    ann.run(&format!("setsid --fork salloc -N 2 sh -c '{step}' &>salloc.log </dev/null")).await?;
    prints(&ann, "wc -l <hosts", "2").await?;
    let first = ann.run("sed -n 's/^0 //p' hosts").await?;

    site.control(&format!("reboot {first}")).await?;

    prints(&ann, "ls ended", "ended").await?;
    let printed = ann.run("cat salloc.log").await?;
    ensure!(!printed.contains("lost the connection"), "the job was killed after its grace period: {printed}");
    ensure!(printed.matches(": Terminated").count() == 2, "{printed}");
    Ok(())
}

#[harness::test]
async fn a_job_keeps_its_result_if_its_machine_loses_power_during_the_epilog() -> Result<()> {
    assert_the_result_outlasts_the_epilog(&["power-off node1", "boot node1"]).await
}

#[harness::test]
async fn a_job_keeps_its_result_if_its_machine_reboots_during_the_epilog() -> Result<()> {
    assert_the_result_outlasts_the_epilog(&["reboot node1"]).await
}

async fn assert_the_result_outlasts_the_epilog(faults: &[&str]) -> Result<()> {
    let site = Site::with_agents(1, 1).await?;
    let node = site.shell("root", "node1");
    let epilog = r"#!/bin/sh\nmkdir /root/epilog-began || exit 0\nexec sleep 600\n";
    node.run(&format!("printf '{epilog}' >/etc/proffer/epilog && chmod +x /etc/proffer/epilog")).await?;
    node.run(
        r#"sed -i '1i epilog = "/etc/proffer/epilog"' /etc/proffer/agent.toml && systemctl restart proffer-agent"#,
    )
    .await?;
    let ann = site.shell("ann", "login");
    ann.run("sbatch --wrap 'echo ran >>runs; exit 7'").await?;
    prints(&node, "ls -d epilog-began", "epilog-began").await?;

    for fault in faults {
        site.control(fault).await?;
    }

    prints(&ann, "sacct -nPX -o State,ExitCode", "FAILED|7:0").await?;
    prints(&ann, "cat runs", "ran").await
}
