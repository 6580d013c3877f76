//! Control machines are lost in each way. The printed remedies work, and the cluster keeps its state.

use super::run;
use anyhow::{Context, Result};
use e2e::{
    site::{Shell, Site},
    wait::eventually,
};

pub(super) async fn status_shows(site: &Site, text: &str) -> Result<String> {
    status_shows_to(&site.shell("ann", "laptop"), text).await
}

pub(super) async fn status_shows_to(shell: &Shell, text: &str) -> Result<String> {
    let line = format!("status=$(proffer status 2>&1); grep -o '{text}' <<<$status || ! echo \"$status\"");
    eventually(async || shell.run(&line).await).await
}

/// Runs the remedy that `status` prints for an address, and then the command that the remedy prints on `replacement`.
async fn follow_remedy(site: &Site, address: &str, replacement: &Shell) -> Result<()> {
    let remedy = status_shows(site, &format!("ssh -- .* control remove {address}")).await?;
    let (host, command) = remedy.trim_start_matches("ssh -- ").split_once(' ').context("no command")?;
    assert_eq!(host, "10.0.0.5");
    let status = site.shell("ann", "laptop").run("proffer status 2>&1 || true").await?;
    assert!(!status.contains("Start `proffer master`"), "{status}");
    let printed = site.shell("root", "control1").run(command).await?;
    join(replacement, &printed).await?;
    status_shows(site, "3 machines; the cluster survives the loss of 1").await?;
    run(site, &[("ann", "laptop", "state.sh check")]).await
}

pub(super) async fn join(machine: &Shell, printed: &str) -> Result<()> {
    let setup = printed.lines().find(|line| line.starts_with("proffer setup control"));
    machine.run(setup.with_context(|| format!("no command in {printed}"))?).await.map(drop)
}

#[harness::test]
async fn the_remedies_for_lost_control_machines_keep_all_state() -> Result<()> {
    let site = Site::with_cluster(3).await?;
    run(&site, &[("ann", "laptop", "state.sh create")]).await?;
    status_shows(&site, "3 machines; the cluster survives the loss of 1").await?;

    site.control("power-off control3").await?;
    status_shows(&site, "survives no loss").await?;
    let survivor = site.add("control4", "10.0.0.8").await?;
    follow_remedy(&site, "10.0.0.7", &survivor).await.context("a dead machine")?;

    site.control("power-off control2").await?;
    follow_remedy(&site, "10.0.0.6", &site.add("control5", "10.0.0.6").await?).await.context("a new installation")?;

    site.control("readdress control4 10.0.0.9").await?;
    site.control("reboot control4").await?;
    follow_remedy(&site, "10.0.0.8", &survivor).await.context("a new address")?;

    survivor
        .run("! proffer control reset --yes 2>said && grep 'majority of the control machines answers' said")
        .await?;
    for machine in ["control1", "control5"] {
        site.control(&format!("power-off {machine}")).await?;
    }
    let printed = survivor.run("proffer control reset --yes").await?;
    run(&site, &[("ann", "laptop", "state.sh check")]).await.context("a lost majority")?;
    // This is bob's first command, and the login node was only given a master that is gone.
    eventually(async || site.shell("bob", "login").run("squeue").await).await?;

    // A former member stops by itself, and joins like a new machine.
    site.control("boot control1").await?;
    let former = site.shell("root", "control1");
    eventually(async || former.run("systemctl is-failed proffer-control").await).await?;
    join(&former, &printed).await?;
    status_shows(&site, "2 machines").await?;
    run(&site, &[("ann", "laptop", "state.sh check")]).await
}

#[harness::test]
async fn closed_ports_and_a_reverted_disk_are_noticed() -> Result<()> {
    let site = Site::start().await?;
    let (first, second, third) = tokio::try_join!(
        site.add("control1", "10.0.0.5"),
        site.add("control2", "10.0.0.6"),
        site.add("control3", "10.0.0.7")
    )?;
    let printed = first.run("proffer setup control").await?;
    let token = first.run("cat /var/lib/proffer/master/security/administrator.token").await?;
    first
        .run("systemctl stop proffer-control && tar -cf /early.tar /var/lib/proffer && systemctl start proffer-control")
        .await?;
    // A machine can only join once the frameworks have reported again.
    eventually(async || join(&second, &printed).await).await?;
    join(&third, &printed).await?;
    second.run(&format!("echo {token} | proffer login 10.0.0.6:5050")).await?;
    status_shows_to(&second, "survives the loss of 1").await?;

    // The links that are open stay so, and the first machine still reaches both.
    third.run("iptables -A INPUT -s 10.0.0.6 -p tcp --syn -j DROP").await?;
    status_shows_to(&second, "Control machine 10.0.0.7 has closed ports").await?;
    status_shows_to(&second, "survives no loss").await?;
    third.run("iptables -F INPUT").await?;
    status_shows_to(&second, "survives the loss of 1").await?;

    first.run("systemctl stop proffer-control && rm -r /var/lib/proffer/* && tar -C / -xf /early.tar").await?;
    eventually(async || second.run("proffer role set later --weight 2").await).await?;
    // The start fails if the others stop the machine before its roles run.
    first.run("systemctl start --no-block proffer-control").await?;
    eventually(async || first.run("systemctl is-failed proffer-control").await).await?;
    status_shows_to(&second, "outdated copy").await?;
    second.run("proffer role list | grep later").await.map(drop)
}
