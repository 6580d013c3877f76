//! Unix users on a login node, and jobs that submit jobs.

use crate::security::{
    cluster::{Cluster, Role},
    support::{delivered, mailbox, output, words},
};
use access::{directory::token_id, token::Token};
use anyhow::{Context, Result};
use e2e::{
    cluster::manual::{ManualCluster, says},
    process::Process,
};
use nix::{sys::signal::Signal, unistd::User};
use proffer_client::{
    credentials::{
        login_node::Claim,
        logins::{Addresses, Login},
    },
    datetime, secrets,
};
use std::{fs, os::unix::fs::PermissionsExt};
use tokio::{io::AsyncWriteExt, net::UnixListener, process::Command};

/// Runs a line of the shell as a Unix user who has no home, no login and no address of a master.
async fn run_as(site: &ManualCluster, user: &str, line: &str) -> Result<String> {
    let user = User::from_name(user)?.context("no such user")?;
    let home = site.home().display();
    let mut command = Command::new("/bin/sh");
    command.args(["-c", line]).uid(user.uid.as_raw()).gid(user.gid.as_raw()).current_dir(mailbox(site)?).env_clear();
    command.env("PROFFER_LOGIN_NODE_SOCKET", format!("{home}/run/socket")).env("HOME", "/nonexistent");
    output(command.env("PATH", format!("{home}/bin:/usr/bin:/bin")).env("PROFFER", site.binary())).await
}

fn start(site: &ManualCluster, name: &str) -> Result<Process> {
    let home = site.home().display();
    let masters = &site.masters;
    let line =
        format!("login-node --token-file {home}/node.token --master {masters} --socket {home}/run/socket --min-uid 1");
    Process::start(name, site.home(), site.binary(), &words(&line))
}

#[harness::test]
async fn unix_users_and_their_jobs_need_no_login() -> Result<()> {
    e2e::require!(Root);
    let cluster = Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Batch], |_| String::new()).await?;
    let site = &cluster.site;
    let file = cluster.site.home().join("node.token");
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
    let outage = run_as(site, "daemon", &format!("PROFFER_MASTER={} squeue 2>&1 || true", site.masters)).await?;
    assert!(outage.starts_with("slurm_load_jobs error: Unable to contact slurm controller"), "{outage}");
    assert!(outage.contains("`proffer login-node` of this machine does not answer"), "{outage}");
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

    site.run("user add sys --may jobs --quiet").await?;
    let refusal = run_as(site, "sys", "squeue").await.unwrap_err().to_string();
    assert!(refusal.contains("proffer user change sys --unix-user sys"), "{refusal}");
    site.run("user change sys --unix-user sys").await?;
    run_as(site, "sys", "squeue").await?;

    site.run(&format!("token withdraw {token}")).await?;
    let refusal = run_as(site, "daemon", &whoami).await.unwrap_err().to_string();
    assert!(refusal.contains("proffer token create login-node"), "{refusal}");
    Ok(())
}

#[harness::test]
async fn every_command_has_the_login_and_the_policy_of_its_user() -> Result<()> {
    e2e::require!(Root);
    let cluster = Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Batch], |_| String::new()).await?;
    let site = &cluster.site;
    let file = cluster.site.home().join("node.token");
    site.run("slurm link bin").await?;
    fs::write(&file, site.run("token create login-node --may developer --quiet").await?)?;
    fs::set_permissions(&file, fs::Permissions::from_mode(0o600))?;
    let node = start(site, "node")?;
    says(&node, "Unix users are logged in").await?;

    let home = User::from_name("daemon")?.context("no user")?.dir;
    let show = "sh -c 'echo $HOME $(umask)'";
    for command in [
        "$PROFFER run -- SHOW",
        "$PROFFER map -- SHOW ::: 1",
        "$PROFFER job logs $($PROFFER job submit --wait -- SHOW)",
    ] {
        let shown = run_as(site, "daemon", &format!("umask 027; {}", command.replace("SHOW", show))).await?;
        assert_eq!(shown, format!("{} 0027", home.display()), "{command}");
    }
    // The user has this group only on the login node.
    for command in ["$PROFFER run -- true", "srun true"] {
        let line = format!("setpriv --reuid daemon --regid 4242 --clear-groups {command} 2>&1 || true");
        let said = run_as(site, "root", &line).await?;
        assert!(said.contains("daemon is not in the group 4242"), "{command}: {said}");
    }

    let policy = "accounts.staff.users = ['daemon']\npartitions.all = { agents = 'ALL', allowed_accounts = ['staff'] }";
    fs::write(site.home().join("policy.toml"), policy)?;
    site.run("job policy apply policy.toml").await?;
    assert_eq!(run_as(site, "daemon", "$PROFFER run -- echo ran").await?, "ran");
    let first_word =
        "($PROFFER run -- echo ran >$$.log 2>&1 & until grep 'ran$\\|closes' $$.log; do sleep 0.1; done; kill $!)";
    let said = run_as(site, "bin", first_word).await?;
    assert!(said.contains("in the partition all, which the job policy closes"), "{said}");
    Ok(())
}

/// Like `proffer login-node`, whose tokens last for a day.
async fn give_short_tokens(listener: UnixListener, node: Token, addresses: Addresses) -> Result<()> {
    let key = secrets::hash(&node.secret);
    loop {
        let (mut stream, _) = listener.accept().await?;
        let claim =
            Claim { signer: token_id(&key).to_owned(), user: "daemon".to_owned(), expires_ms: datetime::now() + 8000 };
        let login = Login { token: Token { secret: claim.sign(&key), ..node.clone() }, addresses: addresses.clone() };
        stream.write_all(login.encode()?.as_bytes()).await?;
    }
}

#[harness::test]
async fn commands_outlast_their_first_token() -> Result<()> {
    e2e::require!(Root);
    let cluster = Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Batch], |_| String::new()).await?;
    let site = &cluster.site;
    let socket = cluster.site.home().join("run/socket");
    site.run("slurm link bin").await?;
    let node = site.run("token create login-node --may developer --quiet").await?.parse()?;
    fs::create_dir_all(site.home().join("run"))?;
    let listener = UnixListener::bind(&socket)?;
    fs::set_permissions(&socket, fs::Permissions::from_mode(0o666))?;
    tokio::spawn(give_short_tokens(listener, node, Addresses { master: site.masters.clone(), ..Addresses::default() }));

    let (run, ..) = tokio::try_join!(
        run_as(site, "daemon", "$PROFFER run --cpus 0.1 -- sh -c 'sleep 10; echo done'"),
        run_as(site, "daemon", "$PROFFER map --cpus 0.1 -- sleep ::: 9 18"),
        run_as(site, "daemon", "sbatch --wait --wrap 'sleep 10'"),
    )?;
    assert_eq!(run, "done");
    Ok(())
}
