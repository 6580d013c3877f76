//! Unix users on a login node, and jobs that submit jobs.

use crate::security::{
    cluster::{Cluster, Role},
    support::{delivered, mailbox, output, words},
};
use anyhow::{Context, Result};
use e2e::{
    cluster::manual::{ManualCluster, says},
    process::Process,
};
use nix::{sys::signal::Signal, unistd::User};
use std::{fs, os::unix::fs::PermissionsExt};
use tokio::process::Command;

/// Runs a line of the shell as a Unix user who has no home, no login and no address of a master.
async fn run_as(site: &ManualCluster, user: &str, line: &str) -> Result<String> {
    let (user, home) = (User::from_name(user)?.context("no such user")?, site.home().display());
    let mut command = Command::new("/bin/sh");
    command.args(["-c", line]).uid(user.uid.as_raw()).gid(user.gid.as_raw()).current_dir(mailbox(site)?).env_clear();
    command.env("PROFFER_LOGIN_NODE_SOCKET", format!("{home}/run/socket")).env("HOME", "/nonexistent");
    output(command.env("PATH", format!("{home}/bin:/usr/bin:/bin")).env("PROFFER", site.binary())).await
}

fn start(site: &ManualCluster, name: &str) -> Result<Process> {
    let (home, masters) = (site.home().display(), &site.masters);
    let line =
        format!("login-node --token-file {home}/node.token --master {masters} --socket {home}/run/socket --min-uid 1");
    Process::start(name, site.home(), site.binary(), &words(&line))
}

#[harness::test]
async fn unix_users_and_their_jobs_need_no_login() -> Result<()> {
    e2e::require!(Root);
    let cluster = Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Batch], |_| String::new()).await?;
    let (site, file) = (&cluster.site, cluster.site.home().join("node.token"));
    site.run("slurm link bin").await?;
    let token = site.run("token create login-node --quiet").await?;
    fs::write(&file, format!("\u{feff}{token}\r\n"))?;
    says(&start(site, "open")?, "other users can open it").await?;
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    let mut killed = start(site, "killed")?;
    says(&killed, "Unix users are logged in").await?;
    says(&start(site, "twice")?, "another process listens there").await?;
    killed.signal(Signal::SIGKILL)?;
    killed.ended().await?;
    let node = start(site, "node")?;
    says(&node, "Unix users are logged in").await?;

    let whoami = format!("$PROFFER whoami --master {}", site.masters);
    assert!(run_as(site, "daemon", "$PROFFER whoami").await?.contains("view,jobs"));
    assert!(run_as(site, "root", &whoami).await.is_err() && run_as(site, "nobody", &whoami).await.is_err());

    // Agents are no login nodes.
    let child = r#"sbatch -o child.out --wrap \"printenv PROFFER_JOB_USER\""#;
    let parent = format!(r#"sbatch -o parent.out --wrap "unset PROFFER_LOGIN_NODE_SOCKET; {child}""#);
    run_as(site, "daemon", &parent).await?;
    assert_eq!(delivered(&mailbox(site)?.join("parent.out")).await?, "Submitted batch job 2");
    assert_eq!(delivered(&mailbox(site)?.join("child.out")).await?, "daemon");
    let held = run_as(site, "daemon", "sbatch --parsable --hold --wrap true").await?;
    let refusal = run_as(site, "bin", &format!("$PROFFER job cancel {held}")).await.unwrap_err().to_string();
    assert!(refusal.contains("user:bin lacks the permission jobs:all"), "{refusal}");

    site.run(&format!("token withdraw {token}")).await?;
    let refusal = run_as(site, "daemon", &whoami).await.unwrap_err().to_string();
    assert!(refusal.contains("proffer token create login-node"), "{refusal}");
    Ok(())
}
