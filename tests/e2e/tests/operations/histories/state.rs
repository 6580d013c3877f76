//! Takes back what keeps work waiting after a round, and compares the cluster's lists with the model and the machines.

use super::{
    CONTROLS, History, NODES,
    model::{ABSENT, STOPPED},
    operations::{App, DOCKER, Operation, Quality, SECRET},
    plan::Round,
};
use crate::operations::{cluster::amount, visitors};
use anyhow::{Context, Result, ensure};
use proffer_client::datetime::now;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The values of the model's names, as the cluster shows them.
type Values = BTreeMap<String, String>;

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Reads lines of a name and a state. Fails if two containers have the same name.
fn states(listed: &str) -> Result<Values> {
    let mut values = Values::new();
    for (name, state) in listed.lines().filter_map(|line| line.split_once(' ')) {
        ensure!(values.insert(name.to_owned(), state.to_owned()).is_none(), "two containers are named {name}");
    }
    Ok(values)
}

/// The id under which a machine shows a task. A claim appears as its container, whose key begins the claim's id.
fn running_id(task: &Value) -> &str {
    let id = text(&task["id"]);
    match id.split_once('.') {
        Some((key, _)) if text(&task["executor_id"]).starts_with("docker-node") => key,
        _ => id,
    }
}

impl History {
    pub(super) async fn recover(&self, round: &Round) -> Result<()> {
        let run = async |line: &str| self.repeat(async || self.admin.run(line).await).await;
        run(&format!("proffer agent reactivate {} && proffer role set jobs --no-limit", NODES.join(" "))).await?;
        if round.has_restore() {
            // The manual asks the operator to wait for the agents.
            run(&format!("test $(proffer agents --json | grep -c '\"CONNECTED\"') = {}", NODES.len())).await?;
            run("proffer backup release").await?;
        }
        self.repeat(async || self.check_definitions().await).await?;
        self.replace_bad_releases().await?;
        let values = self.repeat(async || self.check_state(round).await).await?;
        for (name, value) in values {
            self.model.borrow_mut().settle(&name, &value, now());
        }
        Ok(())
    }

    async fn definitions(&self) -> Result<Vec<(App, Option<Value>)>> {
        let listed = self.json("app list").await?;
        Ok(App::ALL.map(|app| (app, listed.iter().find(|found| found["id"] == app.id()).cloned())).into())
    }

    /// No acknowledged change of an app is lost.
    async fn check_definitions(&self) -> Result<Values> {
        let mut values = Values::new();
        for (app, found) in self.definitions().await? {
            let release = found.as_ref().map_or(ABSENT, |found| text(&found["env"]["RELEASE"]));
            let count = found.as_ref().map_or(ABSENT.to_owned(), |found| found["instances"].to_string());
            values.insert(app.release_name(), release.to_owned());
            values.insert(app.count_name(), count);
        }
        self.check_values(&values)?;
        Ok(values)
    }

    fn check_values(&self, values: &Values) -> Result<()> {
        for (name, value) in values {
            self.model.borrow().check(name, value)?;
        }
        Ok(())
    }

    /// `proffer status` has to name each app with a bad release before the user repairs it.
    async fn replace_bad_releases(&self) -> Result<()> {
        for (app, found) in self.repeat(async || self.definitions().await).await? {
            let Some(found) = found.filter(|found| !text(&found["env"]["RELEASE"]).starts_with(Quality::Good.prefix()))
            else {
                continue;
            };
            self.repeat(async || {
                let problems = Value::from(visitors::problems(&self.admin).await?).to_string();
                ensure!(problems.contains(&app.id()), "status does not name {}: {problems}", found["env"]["RELEASE"]);
                Ok(())
            })
            .await?;
            self.insist(&Operation::Update(app)).await?;
        }
        Ok(())
    }

    async fn check_state(&self, round: &Round) -> Result<Values> {
        if round.has_agent_fault() {
            self.apply_failing_apps_again().await?;
        }
        if round.has_agent_fault() || round.has_restore() {
            self.confirm_unknown_tasks().await?;
        }
        for job in self.json("job list").await? {
            self.admin.attempt(&format!("proffer job release {}", job["id"])).await?;
        }
        let problems = visitors::problems(&self.admin).await?;
        ensure!(problems.is_empty(), "status lists {}", Value::from(problems));
        for list in ["deployment list", "job list"] {
            let left = self.json(list).await?;
            ensure!(left.is_empty(), "`proffer {list}` has {}", Value::from(left));
        }
        let mut values = self.check_definitions().await?;
        let tasks = self.json("tasks --active").await?;
        for app in App::ALL {
            self.check_instances(app, &tasks, &mut values).await.with_context(|| app.id())?;
        }
        self.check_machines(&tasks).await?;
        values.extend(self.check_containers().await?);
        self.check_values(&values)?;
        Ok(values)
    }

    /// Faults of a machine can make a good release fail, or look like a crash loop. The manual says to apply it again.
    async fn apply_failing_apps_again(&self) -> Result<()> {
        let listed = self.admin.run("proffer app list").await?;
        let mut loops = visitors::problems(&self.admin).await?;
        loops.retain(|problem| problem["kind"] == "crash_loop");
        for app in App::ALL {
            let has_failed = listed.lines().any(|line| line.starts_with(&app.id()) && line.contains("RELEASE_FAILED"));
            if has_failed || loops.iter().any(|problem| text(&problem["title"]).contains(&app.id())) {
                self.insist(&Operation::Update(app)).await?;
            }
        }
        Ok(())
    }

    /// A new leader cannot tell tasks that were given up from those that a restore has hidden. It warns for an hour.
    async fn confirm_unknown_tasks(&self) -> Result<()> {
        let problems = visitors::problems(&self.admin).await?;
        if problems.iter().any(|problem| problem["title"] == "marathon-lite killed tasks that it does not know") {
            self.admin.run("proffer backup release").await?;
        }
        Ok(())
    }

    /// The wanted instances run the defined release, and every load balancer uses exactly these.
    async fn check_instances(&self, app: App, tasks: &[Value], values: &mut Values) -> Result<()> {
        let own = tasks.iter().filter(|task| task["labels"]["proffer.path"] == app.id());
        let ids: BTreeSet<String> = own.map(|task| text(&task["id"]).to_owned()).collect();
        let wanted = values[&app.count_name()].parse().unwrap_or(0);
        ensure!(ids.len() == wanted, "{wanted} instances should run, not {ids:?}");
        for (balancer, control) in CONTROLS.iter().enumerate() {
            let mut answering = BTreeSet::new();
            for _ in 0..3 * wanted {
                let answer = self.traffic.get(balancer, app.name()).await.with_context(|| (*control).to_owned())?;
                ensure!(answer.release == values[&app.release_name()], "{answer:?} has another release");
                let secret = values.entry(SECRET.to_owned()).or_insert_with(|| answer.secret.clone());
                ensure!(answer.secret == *secret, "{answer:?} does not have the secret {secret}");
                answering.insert(answer.task);
            }
            ensure!(answering == ids, "{control} uses {answering:?} instead of {ids:?}");
            ensure!(wanted > 0 || self.traffic.get(balancer, app.name()).await.is_err(), "{control} still serves it");
        }
        Ok(())
    }

    /// Each agent runs exactly its listed tasks, and uses the sum of their resources.
    ///
    /// A container that was never started runs nothing, but keeps its claim for longer than a recovery may take.
    async fn check_machines(&self, tasks: &[Value]) -> Result<()> {
        const RUNNING: &str = r#"grep -saho 'PROFFER_TASK_ID=[[:graph:]]*' /proc/[0-9]*/environ | cut -d = -f 2
            docker ps --filter label=proffer.pool --format '{{.Label "proffer.task"}}'"#;
        const CREATED: &str = r#"docker ps --filter status=created --format '{{.Label "proffer.task"}}'"#;
        let agents = self.json("agents").await?;
        ensure!(agents.len() == NODES.len(), "the agents are {}", Value::from(agents));
        for agent in &agents {
            let node = text(&agent["hostname"]);
            let own: Vec<&Value> = tasks.iter().filter(|task| task["agent_id"] == agent["id"]).collect();
            let shell = self.site.shell("root", node);
            let created = shell.run(CREATED).await?;
            let awaits_start =
                |task: &Value| task["state"] == "STARTING" && created.lines().any(|key| key == running_id(task));
            let started = own.iter().filter(|task| !awaits_start(task));
            let listed: BTreeSet<&str> = started.map(|task| running_id(task)).collect();
            let running = shell.run(RUNNING).await?;
            let running: BTreeSet<&str> = running.lines().collect();
            ensure!(running == listed, "{node} runs {running:?}, but its tasks are {listed:?}");
            for name in ["cpus", "mem"] {
                let needed: u64 = own.iter().map(|task| amount(&task["resources"], name)).sum();
                let is_right = amount(&agent["used"], name) == needed && needed <= amount(&agent["total"], name);
                ensure!(is_right, "the tasks of {node} need {needed} thousandths of {name}: {agent}");
            }
        }
        Ok(())
    }

    /// The Docker front lists what the engines have.
    async fn check_containers(&self) -> Result<Values> {
        const LIST: &str = "ps -a --filter name=container --format '{{.Names}} {{.State}}'";
        let names = self.model.borrow().containers.clone();
        if names.is_empty() {
            return Ok(Values::new());
        }
        let mut lists = Vec::new();
        for node in NODES {
            lists.push(self.site.shell("root", node).run(&format!("docker {LIST}")).await?);
        }
        let mut existing = states(&lists.join("\n")).context("the engines")?;
        let listed = states(&self.user.run(&format!("{DOCKER} {LIST}")).await?).context("the front")?;
        for name in existing.keys() {
            self.model.borrow().check_container_name(name)?;
        }
        ensure!(listed == existing, "the front lists {listed:?}, but the engines have {existing:?}");
        for state in existing.values_mut() {
            if state == "created" || state == "exited" {
                STOPPED.clone_into(state);
            }
        }
        for name in names {
            existing.entry(name).or_insert_with(|| ABSENT.to_owned());
        }
        Ok(existing)
    }
}

#[harness::test]
fn two_containers_with_one_name_are_reported() {
    assert_eq!(states("a running\nb exited\n").unwrap().len(), 2);
    assert_eq!(states("a running\n\na running").unwrap_err().to_string(), "two containers are named a");
}
