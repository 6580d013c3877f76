//! Clients that were given one address find the other servers of their cluster, and no others.

use anyhow::Result;
use e2e::{
    cluster::manual::{ManualCluster, address, says},
    external::zookeeper::Ensemble,
    process::Process,
    wait::until,
};
use harness::hosts;
use nix::sys::signal::Signal;
use serde_json::{Value, json};
use std::os::unix::{fs::PermissionsExt, process::ExitStatusExt};
use tokio::process::Command;

/// Starts a command without waiting for it.
fn begin(site: &ManualCluster, name: &str, line: &str) -> Result<Process> {
    let arguments: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
    Process::start_with(name, site.home(), site.binary(), &arguments, &site.environment())
}

async fn kill(process: &mut Process) -> Result<()> {
    process.signal(Signal::SIGKILL)?;
    process.ended().await.map(drop)
}

/// Waits until a server has stored these addresses.
async fn stores(site: &ManualCluster, server: &str, addresses: &[&String]) -> Result<()> {
    let file = site.home().join(server).join("clusters.json");
    until(&format!("{server} has stored {addresses:?}"), || async {
        let stored = std::fs::read_to_string(&file).ok()?;
        addresses.iter().all(|address| stored.contains(*address)).then_some(())
    })
    .await
}

/// Waits until the name server at this address knows an app.
async fn resolves(server: &str, app: &str) -> Result<()> {
    harness::require!(Program("dig"));
    let port = server.rsplit(':').next().unwrap_or_default();
    until(&format!("{app} has an address"), || async {
        let question = ["@127.0.0.1", "-p", port, "+short", &format!("{app}.marathon.proffer")].map(str::to_owned);
        let answer = Command::new("dig").args(question).output().await.ok()?;
        (answer.status.success() && !answer.stdout.is_empty()).then_some(())
    })
    .await
}

#[harness::test]
async fn everybody_finds_the_standbys_when_the_first_machine_freezes() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let site = ManualCluster::new()?;
    let zk = |path: &str| format!("--zk {} --zk-session-timeout 4s", ensemble.address(path));
    let mut first = vec![site.found(&zk("/proffer")).await?];
    let joining = format!("--hostname {} --join {}", hosts::name(1), site.run("token create agent --quiet").await?);
    let mut agent = site.agent("agent", &joining)?;
    let service = site.run("token create service --quiet").await?;
    let framework = |role: &str, name: &str, address: &str| {
        site.start(name, &format!("{role} --listen {address} --join {service} {}", zk(&format!("/{role}"))))
    };
    let marathon = address()?;
    let names = address()?;
    first.extend([framework("marathon", "marathon1", &marathon)?, framework("batch", "batch1", &address()?)?]);
    let dns = format!("dns --listen {names} --http-port 0 --forward none --marathon {marathon} --join {service}");
    let _dns = site.start("dns", &dns)?;
    site.eventually("frameworks", |output| output.contains("marathon") && output.contains("batch")).await?;

    let [master2, marathon2, batch2] = [address()?, address()?, address()?];
    let token = site.run("token create master --quiet").await?;
    let _second = [
        site.start("master2", &format!("master --secure --listen {master2} --join {token} {}", zk("/proffer")))?,
        framework("marathon", "marathon2", &marathon2)?,
        framework("batch", "batch2", &batch2)?,
    ];
    for server in ["agent", "dns", "marathon2", "batch2"] {
        stores(&site, server, &[&master2, &marathon2, &batch2]).await?;
    }
    // The job has only its own credential, and the address of the instance that started it.
    let home = site.home().display();
    let binary = site.binary().display();
    let script = format!(
        "#!/bin/sh\ntouch {home}/started\nuntil [ -e {home}/go ]; do sleep 0.1; done\n\
         unset PROFFER_MASTER; XDG_CONFIG_HOME=/dev/null squeue -h -j $SLURM_JOB_ID -o %T > {home}/seen 2>&1\n"
    );
    std::fs::write(site.home().join("job.sh"), script)?;
    // It runs as another user.
    std::fs::set_permissions(site.home(), PermissionsExt::from_mode(0o777))?;
    let mut sbatch = Command::new("sh");
    sbatch.args(["-c", &format!("{binary} slurm link bin && bin/sbatch --mem 64 job.sh")]);
    let submitted = sbatch.envs(site.environment()).current_dir(site.home()).output().await?;
    assert!(submitted.status.success(), "{submitted:?}");
    until("the job runs", || async { site.home().join("started").exists().then_some(()) }).await?;
    site.run(&format!("app list --marathon {marathon}")).await?;

    for process in &first {
        process.stop().await?;
    }
    std::fs::write(site.home().join("go"), "")?;
    std::fs::write(site.home().join("web.json"), json!({"id": "/web", "cmd": "sleep 600", "cpus": 0.1}).to_string())?;
    // None of these commands is repeated: each waits for the failover by itself.
    let (agents, applied, job) =
        tokio::join!(site.run("agents"), site.run("apply -f web.json"), site.run("job submit --mem 64 -- true"));
    agents.and(applied).and(job)?;
    assert!(site.run(&format!("app list --marathon {marathon}")).await?.contains("/web"));
    resolves(&names, "web").await?;
    let seen = || std::fs::read_to_string(site.home().join("seen")).ok().filter(|text| text.ends_with('\n'));
    assert_eq!(until("the job has asked for the queue", || async { seen() }).await?, "RUNNING\n");

    for process in first.iter_mut().chain([&mut agent]) {
        kill(process).await?;
    }
    let _agent = site.agent("agent", &joining)?;
    site.run("run -- true").await.map(drop)
}

#[harness::test]
async fn a_frozen_master_is_skipped_and_named() -> Result<()> {
    let site = ManualCluster::new()?;
    let frozen = address()?;
    let closed = address()?;
    let mut other = site.start("other", &format!("master --listen {frozen}"))?;
    let _master = site.start("master", &format!("master --listen {}", site.masters))?;
    says(&other, "listens").await?;
    site.connected(0).await?;
    other.stop().await?;
    let status = site.run(&format!("status --master {frozen},{}", site.masters)).await?;
    assert!(status.contains(&site.masters), "{status}");

    let mut run = begin(&site, "run", &format!("run --master {closed} true"))?;
    says(&run, "waiting for a leader").await?;
    run.signal(Signal::SIGTERM)?;
    assert_eq!(run.ended().await?.signal(), Some(Signal::SIGTERM as i32));

    let refusal = site.refusal("", &format!("agents --master {frozen},{closed}")).await?;
    assert!(refusal.contains(&format!("{frozen}: no answer in time; {closed}: Connection refused")), "{refusal}");
    kill(&mut other).await
}

#[harness::test]
async fn a_submission_waits_for_a_restart_and_stored_addresses_lead_to_no_other_cluster() -> Result<()> {
    harness::require!(Program("curl"));
    let site = ManualCluster::new()?;
    let listen = address()?;
    let elsewhere = address()?;
    let mut master = site.start("master", &format!("master --listen {}", site.masters))?;
    let start = || site.start("batch", &format!("batch --listen {listen}"));
    let mut batch = start()?;
    site.eventually("status", |output| output.contains(&listen)).await?;
    kill(&mut batch).await?;
    let mut submit = begin(&site, "submit", "job submit true")?;
    says(&submit, "waiting for the batch framework").await?;
    batch = start()?;
    assert!(submit.ended().await?.success(), "{}", submit.printed());
    let repeat = async || {
        let mut curl = Command::new("curl");
        curl.args(["-sS", "--noproxy", "*", "-H", "content-type: application/json", "-d", r#"{"command": ["true"]}"#]);
        let answer = curl.arg(format!("http://{listen}/v1/jobs?request_id=a")).output().await?;
        anyhow::Ok(serde_json::from_slice::<Value>(&answer.stdout)?["id"].clone())
    };
    assert_eq!([repeat().await?, repeat().await?], [2, 2]);

    // Another cluster takes over the addresses of the batch framework and of a standby.
    kill(&mut batch).await?;
    kill(&mut master).await?;
    let file = site.home().join("config/proffer/clusters.json");
    let mut stored: Value = serde_json::from_slice(&std::fs::read(&file)?)?;
    stored[0]["masters"] = json!([site.masters, elsewhere]);
    std::fs::write(&file, stored.to_string())?;
    let _master = site.start("other", &format!("master --listen {elsewhere}"))?;
    let _batch = site.start("other-batch", &format!("batch --listen {listen} --master {elsewhere}"))?;
    stores(&site, "other-batch", &[&listen]).await?;
    let (agents, jobs) = tokio::join!(site.refusal("", "agents"), site.refusal("", "job list"));
    for (refusal, address) in [(agents?, &elsewhere), (jobs?, &listen)] {
        assert!(refusal.contains(&format!("{address}: it belongs to another cluster")), "{refusal}");
    }
    Ok(())
}
