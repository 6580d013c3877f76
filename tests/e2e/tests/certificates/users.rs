//! Users, their permissions and limits, and what the audit log says of them.

use crate::certificates::{Small, json};
use anyhow::{Context, Result};
use e2e::{
    cluster::manual::{ManualCluster, address, says},
    process::Process,
};
use serde_json::Value;

#[harness::test]
async fn a_user_does_what_they_may_and_is_recorded() -> Result<()> {
    e2e::require!(Root);
    let Small { site, master: _master, agent: _agent } = Small::start("").await?;
    let joe = site.run("user add joe --role research --unix-user daemon --quiet").await?;
    assert_eq!(site.run_as(&joe, "run -- id -un").await?.output, "daemon");
    assert!(site.run("run -- id -u").await?.parse::<u32>()? > 65535);
    let refused = site.refusal(&joe, "run --role shop -- true").await?;
    assert!(
        refused.contains("user:joe lacks the permission framework:shop; an administrator (admin) can grant it"),
        "{refused}"
    );
    assert!(site.refusal(&joe, "run --role research --user root -- true").await?.contains("run-as:root"));
    assert!(
        site.refusal(&joe, "run --role research --docker none --volume /:/host -- true").await?.contains("privileged")
    );

    let (_run, task) = crate::certificates::start_lasting(&site).await?;
    let task = task[0].as_str().unwrap().to_owned();
    assert!(!site.run_as(&joe, "tasks --all --json").await?.output.contains(&task));
    assert_eq!(site.run_as(&joe, "agents --json").await?.output, "[]");
    site.run("user change joe --may view").await?;
    assert!(site.run_as(&joe, "tasks --json").await?.output.contains(&task));
    for command in ["logs", "kill"] {
        assert!(site.refusal(&joe, &format!("{command} {task}")).await?.contains("lacks the permission operate"));
    }

    let lines = site.run("audit --by joe --since yesterday --result refused --json").await?;
    let entries = lines.lines().map(serde_json::from_str).collect::<Result<Vec<Value>, _>>()?;
    let actions: Vec<&str> = entries.iter().map(|entry| entry["action"].as_str().unwrap()).collect();
    assert_eq!(actions, ["subscribe framework", "launch tasks", "launch tasks", "ReadFiles", "kill task"]);
    assert_eq!((&entries[4]["address"], &entries[4]["object"]), (&"127.0.0.1".into(), &task.into()));
    assert!(site.run("audit --action user").await?.contains("joe may framework:research as daemon"));
    Ok(())
}

#[harness::test]
async fn removing_a_user_ends_their_open_streams() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let mut environment = site.environment();
    environment
        .push(("PROFFER_TOKEN".to_owned(), site.run("user add joe --may developer --frameworks 1 --quiet").await?));
    let arguments = ["run", "--", "true"].map(str::to_owned);
    let mut waiting = Process::start_with("run", site.home(), site.binary(), &arguments, &environment)?;
    site.eventually("frameworks", |list| list.lines().count() == 2).await?;
    let token = &environment[environment.len() - 1].1;
    assert!(site.refusal(token, "run -- true").await?.contains("limit of 1 framework;"));
    site.run("user remove joe").await?;
    assert!(!waiting.ended().await?.success());
    says(&waiting, "the token was withdrawn").await
}

#[harness::test]
async fn the_last_administrator_stays_and_gets_a_lost_token_back() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    assert!(site.refusal("", "user remove admin").await?.contains("admin is the last administrator"));
    assert!(site.refusal("", "user add joe --may deplyo:/shop").await?.contains("is not a permission; use view"));
    let id = json(&site, "token list").await?[0]["id"].as_str().unwrap().to_owned();
    site.run(&format!("token withdraw {id}")).await?;
    assert!(site.refusal("", "whoami").await?.contains("withdrawn"));
    site.run(&format!("login https://{} --as-master master", site.masters)).await?;
    assert!(site.run("whoami").await?.contains("administrator"));
    site.run("logout").await?;
    assert!(site.refusal("", "whoami").await?.contains("proffer login"));
    Ok(())
}

#[harness::test]
async fn a_cluster_of_one_machine_asks_for_credentials_from_its_first_user_on() -> Result<()> {
    let site = ManualCluster::new()?;
    let marathon = address()?;
    let batch = address()?;
    let port = |address: &str| address.rsplit(':').next().unwrap_or_default().to_owned();
    let ports =
        format!("--port {} --marathon-port {} --batch-port {}", port(&site.masters), port(&marathon), port(&batch));
    let line = format!("up {ports} --http-port 0 --dns-port 0");
    let mut up = site.start("up", &line)?;
    says(&up, "The cluster is up").await?;
    let lists = ["agents".to_owned(), format!("app list --marathon {marathon}"), format!("job list --batch {batch}")];
    for list in &lists {
        assert_eq!(site.run_as("none", list).await?.code, Some(0), "{list}");
    }
    site.run("user add joe --may developer").await?;
    serves_only_users(&site, &lists).await?;

    up.signal(nix::sys::signal::Signal::SIGINT)?;
    up.ended().await?;
    std::fs::remove_file(site.home().join("up.log"))?;
    let up = site.start("up", &line)?;
    says(&up, "The cluster is up").await?;
    serves_only_users(&site, &lists).await
}

async fn serves_only_users(site: &ManualCluster, lists: &[String]) -> Result<()> {
    for list in lists {
        e2e::wait::until(list, || async { site.refusal("none", list).await.ok() }).await?;
        site.run(list).await?;
    }
    assert_eq!(site.run("run -- echo hello").await?, "hello");
    Ok(())
}

#[harness::test]
async fn a_token_shows_its_machines_and_can_be_closed_without_disconnecting_them() -> Result<()> {
    let site = ManualCluster::new()?;
    let _master = site.found("").await?;
    let token = site.run("token create agent --quiet").await?;
    let _agent = site.agent("agent", &format!("--join {token}"))?;
    site.connected(1).await?;
    let tokens: Vec<Value> = serde_json::from_str(&site.run("token list --json").await?)?;
    let listed = tokens.iter().find(|token| token["kind"] == "agent").context("the token")?;
    assert_eq!(listed["machines"], 1);

    let withdraw = format!("token withdraw {}", listed["id"].as_str().context("its id")?);
    let terminal = nix::pty::openpty(None, None)?;
    let mut keyboard = std::fs::File::from(terminal.master);
    std::io::Write::write_all(&mut keyboard, b"\n")?;
    let mut asking = tokio::process::Command::new(site.binary());
    asking.args(withdraw.split(' ')).envs(site.environment()).stdin(terminal.slave.try_clone()?).stderr(terminal.slave);
    assert_eq!(asking.status().await?.code(), Some(1), "the default answer is no");

    assert_eq!(site.run(&format!("{withdraw} --keep-machines")).await?, "closed; machines that stay: 1");
    let late = site.agent("late", &format!("--join {token}"))?;
    late.expect_exit();
    says(&late, "the token has expired").await?;
    site.connected(1).await?;

    let ran = site.run_as("", &withdraw).await?;
    assert!(ran.code == Some(0) && ran.errors.contains("disconnects 1 machine:\n  agent:"), "{ran:?}");
    site.connected(0).await
}

#[harness::test]
async fn other_clients_can_use_the_names_in_dns() -> Result<()> {
    harness::require!(Program("curl"));
    let site = e2e::cluster::manual::ManualCluster::new()?;
    let _master = site.found("").await?;
    let token = site.run("token create service --quiet").await?;
    let marathon = e2e::cluster::manual::address()?;
    let _marathon = site.start("marathon", &format!("marathon --join {token} --listen {marathon}"))?;
    site.eventually("server list", |servers| servers.contains(&marathon)).await?;
    std::fs::write(site.home().join("ca.pem"), site.run("ca show").await?)?;
    for (address, name, is_accepted) in [
        (&site.masters, "leader.proffer", true),
        (&site.masters, "master0.mesos", true),
        (&marathon, "marathon.proffer", true),
        (&marathon, "leader.proffer", false),
    ] {
        let line = format!("-sS --noproxy * --cacert ca.pem --connect-to ::{address} https://{name}/health");
        let curl = std::process::Command::new("curl").args(line.split(' ')).current_dir(site.home()).output()?;
        assert_eq!(curl.status.success(), is_accepted, "{name}: {}", String::from_utf8_lossy(&curl.stderr));
    }
    Ok(())
}
