//! The sample work queue.

use anyhow::Result;
use e2e::{
    binary::sample,
    cluster::{Cluster, Plan},
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal;
use std::{fs, path::Path};

fn start(cluster: &Cluster, name: &str, flags: &[&str]) -> Result<Process> {
    let arguments: Vec<_> = flags.iter().chain(&["queue", &cluster.address]).map(ToString::to_string).collect();
    let environment = cluster.auth.environment().map(|(name, value)| (name.to_owned(), value));
    Process::start_with(name, cluster.directory.path(), &sample("work-queue")?, &arguments, &environment)
}

fn submit(home: &Path, job: &str, script: &str) -> Result<()> {
    let waiting = home.join("queue/waiting");
    fs::create_dir_all(&waiting)?;
    fs::write(waiting.join(".new"), script)?;
    Ok(fs::rename(waiting.join(".new"), waiting.join(job))?)
}

fn jobs(home: &Path, state: &str) -> Vec<String> {
    let entries = fs::read_dir(home.join("queue").join(state)).into_iter().flatten().flatten();
    let mut names: Vec<_> = entries.map(|entry| entry.file_name().display().to_string()).collect();
    names.sort();
    names
}

/// The lines that the jobs have written, sorted.
fn evidence(home: &Path) -> Vec<String> {
    let text = fs::read_to_string(home.join("evidence")).unwrap_or_default();
    let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

#[harness::test]
async fn the_work_queue_grows_with_its_backlog_and_survives_a_kill() -> Result<()> {
    let cluster = Plan::agents(2, "cpus:2;mem:512").start().await?;
    let home = cluster.directory.path();
    let script =
        |job: &str| format!("cd {}; echo {job} >>evidence; until [ -e gate ]; do sleep 0.05; done", home.display());
    let started =
        |count: usize| until("the jobs run", move || async move { (evidence(home).len() == count).then_some(()) });
    let mut first = start(&cluster, "first", &[])?;
    submit(home, "a", &script("a"))?;
    started(1).await?;
    for job in ["b", "c", "d", "e", "f"] {
        submit(home, job, &script(job))?;
    }
    started(4).await?;
    assert_eq!(jobs(home, "waiting"), ["e", "f"], "both agents are full");

    let mut refused = start(&cluster, "refused", &[])?;
    assert!(!refused.ended().await?.success());
    assert!(refused.printed().contains("another scheduler uses this queue"), "{}", refused.printed());

    first.signal(Signal::SIGKILL)?;
    first.ended().await?;
    // A scheduler leaves this behind if it dies between storing a launch and sending it.
    let running = jobs(home, "running");
    let (_, agent) = running[0].split_once('@').expect("a launch is stored with its agent");
    fs::write(home.join(format!("queue/running/g.0000abcd@{agent}")), script("g"))?;
    submit(home, "empty", "")?;
    submit(home, "exits", "exit 3")?;
    fs::write(home.join("gate"), "")?;
    let mut second = start(&cluster, "second", &["--until-empty"])?;
    assert!(second.ended().await?.success(), "{}", second.printed());
    assert_eq!(evidence(home), ["a", "b", "c", "d", "e", "f", "g"]);
    assert_eq!(jobs(home, "done"), evidence(home));
    assert_eq!(jobs(home, "failed"), ["empty", "exits"]);
    Ok(())
}

#[harness::test]
async fn a_job_runs_again_after_its_room_was_reclaimed() -> Result<()> {
    let cluster = Plan::agents(1, "cpus:1;mem:512").start().await?;
    let home = cluster.directory.path();
    submit(home, "a", &format!("echo a >>{}/evidence; exec sleep 600", home.display()))?;
    let _queue = start(&cluster, "queue", &[])?;
    until("the job runs", async || (evidence(home) == ["a"]).then_some(())).await?;
    let [token] = cluster.auth.environment().map(|(name, value)| (name.to_owned(), value));
    let environment = [token, ("PROFFER_MASTER".to_owned(), cluster.address.clone())];
    for line in ["role set * --reclaimable 1s", "role set web --guarantee cpus:1", "run --role web --cpus 1 -- true"] {
        let arguments: Vec<_> = line.split(' ').map(str::to_owned).collect();
        let mut command = Process::start_with("command", home, cluster.binary(), &arguments, &environment)?;
        assert!(command.ended().await?.success(), "{}", command.printed());
    }
    until("the job runs again", async || (evidence(home) == ["a", "a"]).then_some(())).await
}
