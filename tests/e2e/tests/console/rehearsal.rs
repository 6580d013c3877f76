//! Dry runs say where tasks would go, and reality agrees.

use anyhow::{Context, Result};
use e2e::{
    cluster::manual::{ManualCluster, address},
    process::Process,
    wait::until,
};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

/// A secured cluster with marathon-lite and two agents of 4 cpus, `old` and `new`. Only `old` runs at first.
struct World {
    marathon: Process,
    others: Vec<Process>,
    site: ManualCluster,
    /// The flag that names marathon-lite.
    at: String,
    agent_token: String,
    service_token: String,
}

impl World {
    async fn start() -> Result<Self> {
        let site = ManualCluster::new()?;
        let master = site.found("").await?;
        let agent_token = site.run("token create agent --quiet").await?;
        let service_token = site.run("token create service --quiet").await?;
        let listen = address()?;
        let marathon = site.start("marathon", &format!("marathon --listen {listen} --join {service_token}"))?;
        let at = format!("--marathon {listen}");
        let mut world = Self { marathon, others: vec![master], site, at, agent_token, service_token };
        world.add_agent("old", 1).await?;
        world.site.eventually(&format!("app list --json {}", world.at), |output| output.starts_with('[')).await?;
        Ok(world)
    }

    async fn add_agent(&mut self, name: &str, connected: u64) -> Result<()> {
        let ports = 20_000 + 10 * connected;
        let resources = format!("cpus:4;mem:1024;ports:[{ports}-{}]", ports + 9);
        let flags = format!("--listen 127.0.0.1:0 --resources {resources} --stop-tasks --join {}", self.agent_token);
        self.others.insert(0, self.site.start(name, &format!("agent --hostname {name} {flags}"))?);
        self.site.connected(connected).await
    }

    /// The command that applies these apps.
    fn apply(&self, apps: &Value) -> Result<String> {
        std::fs::write(self.site.home().join("apps.json"), apps.to_string())?;
        Ok(format!("apply -f apps.json {}", self.at))
    }

    async fn json(&self, line: &str) -> Result<(Option<i32>, Value)> {
        let ran = self.site.run_as("", line).await?;
        Ok((ran.code, serde_json::from_str(&ran.output).with_context(|| format!("{line}: {ran:?}"))?))
    }

    /// The running tasks, each as `NAME on HOST`.
    async fn running(&self) -> Result<Vec<String>> {
        let (_, tasks) = self.json("tasks --json").await?;
        let running = tasks.as_array().into_iter().flatten().filter(|task| text(&task["state"]).ends_with("RUNNING"));
        let mut lines: Vec<_> =
            running.map(|task| format!("{} on {}", text(&task["name"]), text(&task["hostname"]))).collect();
        lines.sort();
        Ok(lines)
    }

    async fn runs(&self, expected: &[&str]) -> Result<()> {
        let ran =
            until("the expected tasks run", || async { self.running().await.ok().filter(|tasks| tasks == expected) });
        match ran.await {
            Ok(_) => Ok(()),
            Err(error) => Err(error.context(format!("{:?} instead of {expected:?}", self.running().await))),
        }
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

fn app(id: &str, cpus: f64, instances: u32, constraints: &Value) -> Value {
    json!({"id": id, "cmd": "exec sleep 600", "cpus": cpus, "mem": 32, "instances": instances, "constraints": constraints})
}

/// Each move of a dry run as `NAME -> HOST` or `NAME: REASON`.
fn moves(answer: &Value) -> Vec<String> {
    let line = |one: &Value| match one["to"]["hostname"].as_str() {
        Some(host) => format!("{} -> {host}", text(&one["name"])),
        None => format!("{}: {}", text(&one["name"]), text(&one["reason"])),
    };
    answer["moves"].as_array().into_iter().flatten().map(line).collect()
}

#[harness::test]
async fn a_real_drain_and_a_real_apply_confirm_their_dry_runs() -> Result<()> {
    let mut world = World::start().await?;
    let free = json!([]);
    let unique = json!([["hostname", "UNIQUE"]]);
    let on_old = json!([app("/large", 3.0, 1, &free), app("/small", 0.5, 1, &free), app("/unique", 0.25, 1, &unique)]);
    world.site.run(&world.apply(&on_old)?).await?;
    world.add_agent("new", 2).await?;

    let too_many = world.apply(&json!([app("/filler", 1.5, 1, &free), app("/unique", 0.25, 3, &unique)]))?;
    let (code, changes) = world.json(&format!("{too_many} --dry-run --json")).await?;
    assert_eq!((code, &changes[0]["placement"]["agents"][0]["host"]), (Some(0), &json!("new")), "{changes}");
    assert_eq!(changes[1]["placement"]["unplaced"], 1, "{changes}");
    let table = world.site.run(&format!("{too_many} --dry-run")).await?;
    assert!(table.contains("1 on new") && table.contains("no place: constraint [hostname, UNIQUE]"), "{table}");
    assert_eq!(world.json("status --without old --json").await?.1["fits"], true);
    assert!(!world.site.run(&format!("app list {}", world.at)).await?.contains("filler"));

    world.site.run(&world.apply(&json!([app("/filler", 1.5, 1, &free), app("/unique", 0.25, 2, &unique)]))?).await?;
    let before = ["filler on new", "large on old", "small on old", "unique on new", "unique on old"];
    world.runs(&before).await?;
    let (code, answer) = world.json("agent drain --dry-run --json old").await?;
    let expected = [
        "large: each instance needs 3 cpus, but the largest free amount is 1.75, on new (1 of 1 agent lacks cpus); \
         tasks of marathon (role services) hold the room",
        "unique: constraint [hostname, UNIQUE] is not met on 1 of 1 agent (new)",
        "small -> new",
    ];
    assert_eq!((code, moves(&answer)), (Some(1), expected.map(str::to_owned).to_vec()), "{answer}");
    assert_eq!(world.json("status --without old --json").await?, (code, answer));
    let table = world.site.run_as("", "agent drain --dry-run old").await?.output;
    assert!(table.starts_with("The cluster cannot do without old: 2 of 3 tasks would have no place"), "{table}");
    assert_eq!(world.running().await?, before);

    let drained = world.site.run_as("", "agent drain --wait old").await?;
    let warning = "would have no replacement until there is a place for one: each instance needs 3 cpus";
    assert!(drained.code == Some(0) && drained.errors.contains(warning), "{drained:?}");
    world.runs(&["filler on new", "small on new", "unique on new"]).await?;
    for (app, reason) in [("/large", "each instance needs 3 cpus"), ("/unique", "[hostname, UNIQUE] is not met")] {
        world.site.eventually(&format!("why {app}"), |output| output.contains(reason)).await?;
    }
    let count = |audit: &str, action: &str| audit.matches(&format!("\"{action}\"")).count();
    let has_all = |audit: &str| count(audit, "apply") >= 2 && count(audit, "drain agent") >= 1;
    let audit = world.site.eventually("audit --json", has_all).await?;
    assert_eq!((count(&audit, "apply"), count(&audit, "drain agent")), (2, 1), "dry runs are not recorded: {audit}");
    Ok(())
}

#[harness::test]
async fn a_service_serves_until_its_replacement_is_healthy_and_a_job_may_finish() -> Result<()> {
    let mut world = World::start().await?;
    let listen = address()?;
    let batch = world.site.start("batch", &format!("batch --listen {listen} --join {}", world.service_token))?;
    world.others.insert(0, batch);
    let mut web = app("/web", 1.0, 1, &json!([]));
    // A task is healthy on `old`, or when the test has created a file in its sandbox.
    let command = json!({"value": "test $HOST = old -o -e go"});
    let check = json!({"protocol": "COMMAND", "command": command, "intervalSeconds": 1, "delaySeconds": 0});
    web["healthChecks"] = json!([check]);
    world.site.run(&world.apply(&json!([web]))?).await?;
    world.site.eventually(&format!("job list --json --batch {listen}"), |output| output.starts_with('[')).await?;
    world.site.run(&format!("job submit --batch {listen} --job-name job --mem 32M -- sleep 600")).await?;
    world.runs(&["job on old", "web on old"]).await?;
    world.add_agent("new", 2).await?;

    let plain = world.site.run("agent drain --dry-run old").await?;
    assert!(plain.contains("2 tasks would move, and 1 would stop first"), "{plain}");
    let patient = world.site.run("agent drain --dry-run --let-jobs-finish old").await?;
    assert!(patient.contains("1 task would move.") && patient.contains("waits for 1 task"), "{patient}");

    world.site.run("agent drain --let-jobs-finish old").await?;
    world.runs(&["job on old", "web on new", "web on old"]).await?;
    let (_, tasks) = world.json("tasks --json").await?;
    let replacement = tasks.as_array().into_iter().flatten().find(|task| task["hostname"] == "new");
    world.site.run(&format!("exec {} -- touch go", text(&replacement.context("a replacement")?["id"]))).await?;
    world.runs(&["job on old", "web on new"]).await?;
    world.site.run("agent drain --wait old").await?;
    world.runs(&["job on new", "web on new"]).await
}

#[harness::test]
async fn frameworks_share_the_room_and_the_master_estimates_for_one_that_is_down() -> Result<()> {
    let mut world = World::start().await?;
    let listen = address()?;
    let batch = world.site.start("batch", &format!("batch --listen {listen} --join {}", world.service_token))?;
    world.others.insert(0, batch);
    world.site.run(&world.apply(&json!([app("/web", 2.0, 1, &json!([]))]))?).await?;
    world.site.eventually(&format!("job list --json --batch {listen}"), |output| output.starts_with('[')).await?;
    world.site.run(&format!("job submit --batch {listen} --cpus 2 --mem 32M -- exec sleep 600")).await?;
    until("the job runs", || async { world.running().await.ok().filter(|tasks| tasks.len() == 2) }).await?;
    world.add_agent("new", 2).await?;
    let (code, answer) = world.json("status --without old --json").await?;
    assert_eq!((code, moves(&answer).len(), &answer["notes"]), (Some(0), 2, &json!([])), "{answer}");

    world.site.run(&world.apply(&json!([app("/filler", 1.0, 1, &json!([]))]))?).await?;
    let (code, answer) = world.json("status --without old --json").await?;
    let is = |field: &str| [0, 1].map(|index| answer["moves"][index][field].clone());
    assert_eq!((code, is("to").map(|to| to.is_null())), (Some(1), [true, false]), "{answer}");
    assert_eq!(is("estimated"), [false, false], "{answer}");

    let deployer = world.site.run("user add dora --may deploy:/shop --quiet").await?;
    assert!(world.site.refusal(&deployer, "agent drain --dry-run old").await?.contains("lacks the permission view"));
    let own = world.apply(&json!([app("/shop/web", 1.0, 1, &json!([]))]))?;
    assert!(world.site.run_as(&deployer, &format!("{own} --dry-run")).await?.output.contains("1 on new"));
    assert!(world.site.refusal("", "status --without nobody").await?.contains("there is no agent nobody"));

    world.marathon.signal(Signal::SIGKILL)?;
    world.marathon.ended().await?;
    let (code, answer) = world.json("status --without old --json").await?;
    assert_eq!(moves(&answer)[0], "web: needs cpus:2, but no other agent has more than cpus:1 free", "{answer}");
    assert_eq!((code, &answer["moves"][0]["estimated"]), (Some(1), &json!(true)));
    assert!(text(&answer["notes"][0]).contains("estimated from resources alone"), "{answer}");
    Ok(())
}
