//! The history outlives leaders and agents, and shows each caller their part.

use anyhow::Result;
use e2e::{
    cluster::manual::{ManualCluster, address},
    external::zookeeper::Ensemble,
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal;
use serde_json::Value;

/// Prints more lines than the history keeps. The last one would clear a terminal.
const DOOMED: &str = r"seq 1 30; printf 'last \033[2Jwords\n' >&2; exit 3";

async fn end(process: &mut Process, signal: Signal) -> Result<()> {
    process.signal(signal)?;
    process.ended().await.map(drop)
}

async fn events(site: &ManualCluster, token: &str, arguments: &str) -> Result<Vec<Value>> {
    let ran = site.run_as(token, &format!("history --json {arguments}")).await?;
    anyhow::ensure!(ran.code == Some(0), "{arguments}: {ran:?}");
    Ok(serde_json::from_str(&ran.output)?)
}

/// Starts a master with an empty directory, and waits until its files contain these texts.
async fn standby(site: &ManualCluster, name: &str, flags: &str, texts: &[&str]) -> Result<Process> {
    let token = site.run("token create master --quiet").await?;
    let master = site.start(name, &format!("master --secure {flags} --join {token}"))?;
    let has_all = async || {
        let read = |file| std::fs::read(site.home().join(name).join("history").join(file)).unwrap_or_default();
        let bytes = ["events.sqlite", "events.sqlite-wal"].map(read).concat();
        let stored = String::from_utf8_lossy(&bytes);
        texts.iter().all(|text| stored.contains(text)).then_some(())
    };
    until("the standby has the events", has_all).await?;
    Ok(master)
}

#[harness::test]
async fn the_history_shows_a_task_that_ended_two_leaders_ago() -> Result<()> {
    let ensemble = Ensemble::start(1).await?;
    let mut site = ManualCluster::new()?;
    let addresses = [address()?, address()?];
    let zk = format!("--zk {} --zk-session-timeout 6s", ensemble.address("/proffer"));
    let mut first = site.found(&zk).await?;
    site.masters = format!("{},{}", site.masters, addresses.join(","));
    let joining = format!("--hostname node1 --join {}", site.run("token create agent --quiet").await?);
    let mut agent = site.agent("agent", &joining)?;
    let ann = site.run("user add ann --may framework:* --quiet").await?;
    let joe = site.run("user add joe --may framework:* --quiet").await?;
    let viewer = site.run("user add viewer --may view --quiet").await?;
    assert_eq!(site.run_as(&ann, &format!("run --name doomed -- {DOOMED}")).await?.code, Some(3));
    site.run("agent deactivate node1").await?;
    site.refusal(&joe, "agent reactivate node1").await?;
    site.eventually("history node1", |output| output.contains("words")).await?;

    // Without this file, the agent cannot tell a new leader of the task.
    end(&mut agent, Signal::SIGTERM).await?;
    std::fs::remove_file(site.home().join("agent/past"))?;
    let known = ["Jwords", "doomed failed", "lost its connection", "leader_elected"];
    let mut second = standby(&site, "second", &format!("--listen {} {zk}", addresses[0]), &known).await?;
    end(&mut first, Signal::SIGKILL).await?;
    site.eventually("history --kind leader_elected", |output| output.contains(&addresses[0])).await?;
    let known = [&known[..], &[addresses[0].as_str()]].concat();
    let _third = standby(&site, "third", &format!("--listen {} {zk}", addresses[1]), &known).await?;
    end(&mut second, Signal::SIGKILL).await?;
    site.eventually("history --kind leader_elected", |output| output.lines().count() == 3).await?;

    let shown = site.run("history --failed").await?;
    assert!(shown.contains("Task doomed failed on node1") && shown.ends_with("| 30\n    | last ␛[2Jwords"), "{shown}");
    let ended = &events(&site, &ann, "doomed --kind task_ended").await?[0];
    assert_eq!((&ended["details"]["state"], &ended["details"]["exit_code"]), (&"FAILED".into(), &"3".into()));
    assert!(ended["details"]["run_ms"].is_string(), "{ended}");
    assert!(ended["output"].as_str().is_some_and(|output| output.starts_with("21\n")), "{ended}");
    assert_eq!(events(&site, &viewer, "--failed").await?[0]["output"], "");
    assert_eq!(events(&site, &joe, "").await?, [] as [Value; 0]);
    assert_eq!(events(&site, &ann, "--kind agent_state,action,leader_elected").await?, [] as [Value; 0]);

    let stored = site.run_as(&ann, "logs doomed").await?;
    assert!(stored.output.starts_with("21\n") && stored.errors.contains("last lines from the history"), "{stored:?}");
    assert!(stored.code == Some(1) && stored.errors.contains("stdout is missing"), "{stored:?}");
    assert_eq!(site.run_as(&ann, "logs --stderr doomed").await?.output.trim_end(), "last \x1b[2Jwords");

    let _agent = site.agent("agent", "--hostname node1")?;
    site.connected(1).await?;
    let whole = site.run_as(&ann, "logs doomed").await?;
    assert!(whole.output.starts_with("1\n2\n"), "{whole:?}");
    assert!(site.run_as(&ann, "files doomed").await?.output.contains("stderr"));
    assert!(site.refusal(&viewer, "logs doomed").await?.contains("lacks the permission operate"));

    let of_agent = events(&site, "", "node1 --kind agent_state").await?;
    let states: Vec<_> = of_agent.iter().map(|event| &event["details"]["state"]).collect();
    assert_eq!(states, ["connected", "deactivated", "disconnected"], "coming back to a new leader is no event");
    let actions = events(&site, &viewer, "node1 --kind action").await?;
    let [action] = &actions[..] else { panic!("{actions:?}") };
    assert_eq!(action["details"]["action"], "deactivate agent");
    assert!(action["principal"].as_str().is_some_and(|principal| principal.starts_with("user:")), "{action}");
    Ok(())
}
