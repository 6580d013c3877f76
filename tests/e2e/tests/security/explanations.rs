//! `why` and dry runs name the holders of room, but only to callers with `view`.

use crate::security::{
    client::Client,
    cluster::{Cluster, Role},
    support::task_user,
};
use anyhow::{Context, Result};
use e2e::{
    cluster::manual::ManualCluster,
    wait::{WAIT_TIMEOUT, until},
};
use serde_json::json;
use std::process::Stdio;
use tokio::{
    io::{AsyncBufReadExt, BufReader},
    process::{Child, Command},
    time::{Instant, timeout_at},
};

const NAMED: &str = "tasks of run takeover (role mergers) hold the room";
const UNNAMED: &str = "tasks of 1 other framework hold the room";

fn run(site: &ManualCluster, token: &str, flags: &str) -> Result<Child> {
    let mut command = Command::new(site.binary());
    command.envs(site.environment()).env("PROFFER_TOKEN", token).current_dir(site.home());
    command.args(format!("run {flags} -- sleep 600").split(' '));
    Ok(command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::piped()).kill_on_drop(true).spawn()?)
}

/// Repeats a command until it prints a text, and returns all that it prints.
async fn prints(site: &ManualCluster, token: &str, line: &str, wanted: &str) -> Result<String> {
    let printed = async || {
        let ran = site.run_as(token, line).await.ok()?;
        Some(ran.output + &ran.errors)
    };
    match until(line, async || printed().await.filter(|text| text.contains(wanted))).await {
        Ok(text) => Ok(text),
        Err(error) => anyhow::bail!("{line}: {error}: {wanted:?} is not in {:?}", printed().await),
    }
}

#[harness::test]
async fn only_viewers_learn_whose_framework_holds_the_room() -> Result<()> {
    let cluster =
        Cluster::start(ManualCluster::new()?, &[Role::Agent, Role::Marathon, Role::Batch], |_| String::new()).await?;
    let site = &cluster.site;
    let user = task_user()?;
    let viewer = &cluster.tokens[0];
    let ann = cluster.add_user("ann", &format!("--may framework:mergers --unix-user {user}")).await?;
    let bob = cluster.add_user("bob", &format!("--may jobs,deploy:/shop,framework:bob --unix-user {user}")).await?;
    site.connected(1).await?;
    site.run("role set mergers --guarantee cpus:32").await?;
    let test_job = "job submit --test-only -c 2 -- true";
    let blocked = prints(site, &bob, test_job, "is guaranteed to other roles").await?;
    assert!(blocked.contains("to start at Unknown"), "{blocked}");
    let _holder = run(site, &ann, "--name takeover --role mergers --cpus 32 --mem 32768")?;
    site.eventually("tasks", |tasks| tasks.contains("RUNNING")).await?;

    let app = |id| json!({"id": id, "cmd": "exec sleep 600", "cpus": 2, "user": user, "portDefinitions": []});
    let client = Client::of_token(&bob)?;
    client.ask("POST", &cluster.at(Role::Marathon, "/v2/apps"), &app("/shop/eu/web")).await?;
    client.ask("POST", &cluster.at(Role::Batch, "/v1/jobs"), &json!({"command": ["true"]})).await?;
    std::fs::write(site.home().join("app.json"), app("/shop/new").to_string())?;
    let mut waiting = run(site, &bob, "--name mine --role bob --cpus 2")?;
    let listed = prints(site, &bob, "frameworks", "run mine").await?;
    let own = listed.lines().find(|row| row.contains("run mine")).and_then(|row| row.split_whitespace().next());
    let why_own = format!("why {}", own.context("no id")?);
    let is_discreet = |text: &str| !text.contains("takeover") && !text.contains("mergers");
    let dry_run = "apply -f app.json --dry-run";
    for line in ["why /shop/eu/web", "why shop/eu/web", "why 1", why_own.as_str(), dry_run, test_job] {
        prints(site, viewer, line, NAMED).await?;
        let text = prints(site, &bob, line, UNNAMED).await?;
        assert!(is_discreet(&text), "{line}: {text}");
    }
    prints(site, &bob, "why bob", "framework run mine").await?;
    for page in [cluster.at(Role::Marathon, "/ui/apps/shop/eu/web"), cluster.at(Role::Batch, "/ui/jobs/1")] {
        let html = async || client.browse("GET", &page, String::new()).await.ok()?.text().await.ok();
        let html = until(&page, async || html().await.filter(|html| html.contains(UNNAMED))).await?;
        assert!(is_discreet(&html), "{html}");
    }
    // A scheduler asks in its own session.
    let mut lines = BufReader::new(waiting.stderr.take().context("no pipe")?).lines();
    let mut note = String::new();
    let deadline = Instant::now() + WAIT_TIMEOUT;
    while !note.contains("other framework") {
        note = timeout_at(deadline, lines.next_line()).await.context(note)??.context("`run` has ended")?;
        assert!(is_discreet(&note), "{note}");
    }

    site.run("role set mergers --reclaimable 2m").await?;
    let page = cluster.at(Role::Master, "/ui/roles");
    let html = async |client: &Client| client.browse("GET", &page, String::new()).await.ok()?.text().await.ok();
    let has_chart = |html: &String| html.contains("guarantee 100 %") && html.contains("after 2");
    until("the role has a chart", async || html(&cluster.administrator).await.filter(has_chart)).await?;
    assert!(html(&client).await.is_some_and(|html| is_discreet(&html)));
    Ok(())
}
