//! Finding what somebody means: agents, frameworks and tasks, by id or name. All commands find them here.

mod names;
pub(crate) mod past;
pub(crate) mod trust;

use crate::security::own_permissions;
use access::{Permission, Permissions};
use anyhow::{Result, bail};
use names::{Named, matching};
use proffer_framework::operator::{Operator, TaskFilter, v1};
use std::{
    collections::BTreeSet,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};
use tokio::time::sleep;

/// How long a task is looked for that agents may know which have not come back to a new leader, and how often.
const PATIENCE: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_millis(200);
/// How long an agent takes at most to tell a new leader which tasks are over.
const TELLING: Duration = Duration::from_secs(1);

/// The task named so: its id or name, alone or behind its framework and a slash. Of several with the same id, the only one
/// that is active, else the newest.
pub(crate) async fn find_task(operator: &mut Operator, name: &str) -> Result<v1::TaskRecord> {
    match search_task(operator, name).await? {
        Some(task) => Ok(task),
        None => bail!("there is no task {name}"),
    }
}

/// The same; none: there is no such task. A new leader learns from the agents which tasks are over: as long as some have not
/// told it, the task is looked for again.
pub(crate) async fn search_task(operator: &mut Operator, name: &str) -> Result<Option<v1::TaskRecord>> {
    let mut since = None;
    loop {
        // Asked first, for what an agent told before is known then. If there is no leader, this waits for one.
        let agents = operator.agents().await?;
        let waited = since.get_or_insert_with(Instant::now).elapsed();
        let found = look_for_task(operator, name).await?;
        if found.is_some() || waited > PATIENCE || !agents.iter().any(may_have_more_to_tell) {
            return Ok(found);
        }
        sleep(RETRY).await;
    }
}

/// Whether an agent has not come back to a new leader, or has only just.
fn may_have_more_to_tell(agent: &v1::AgentRecord) -> bool {
    let since = UNIX_EPOCH + Duration::from_millis(agent.since_ms);
    let is_new = SystemTime::now().duration_since(since).is_ok_and(|age| age < TELLING);
    agent.state() == v1::AgentState::Recovered || (agent.state() == v1::AgentState::Connected && is_new)
}

async fn look_for_task(operator: &mut Operator, name: &str) -> Result<Option<v1::TaskRecord>> {
    let (framework, task) = name.rsplit_once('/').unwrap_or(("", name));
    let of = |framework: &str, task: &str| TaskFilter {
        framework: framework.to_owned(),
        task: task.to_owned(),
        ..TaskFilter::default()
    };
    // A framework's name may contain a slash, but its id cannot: the master would reject the filter.
    let found = if framework.contains('/') { Vec::new() } else { operator.tasks(&of(framework, task)).await? };
    if !found.is_empty() {
        return choose(found, name);
    }
    let framework = match search_framework(operator, framework).await? {
        Some(framework) => framework.id,
        None if framework.is_empty() => String::new(),
        None => return Ok(None),
    };
    let mut found = operator.tasks(&of(&framework, "")).await?;
    let things =
        found.iter().map(|task| Named { id: &task.id, name: task.info.as_ref().map_or("", |info| &info.name) });
    let ids: BTreeSet<String> = matching(task, things).into_iter().map(str::to_owned).collect();
    found.retain(|task| ids.contains(&task.id));
    choose(found, name)
}

/// Of tasks that are called the same, the only one that is active, else the newest.
fn choose(mut found: Vec<v1::TaskRecord>, name: &str) -> Result<Option<v1::TaskRecord>> {
    let active: Vec<_> = found.iter().filter(|task| !is_over(task)).collect();
    if active.len() > 1 {
        const SHOWN: usize = 5;
        let ids: Vec<_> = active.iter().take(SHOWN).map(|task| format!("{}/{}", task.framework_id, task.id)).collect();
        let more = if active.len() > SHOWN { format!(" and {} more", active.len() - SHOWN) } else { String::new() };
        bail!("several running tasks are called {name}: name one of {}{more}", ids.join(", "));
    }
    found.sort_by_key(|task| (!is_over(task), task.latest.as_ref().map_or(0, |status| status.timestamp_ms)));
    Ok(found.pop())
}

/// The framework named so, by id or name.
pub(crate) async fn find_framework(operator: &mut Operator, name: &str) -> Result<v1::FrameworkRecord> {
    match search_framework(operator, name).await? {
        Some(framework) => Ok(framework),
        None => bail!("there is no framework {name}"),
    }
}

/// The same; none: there is no such framework.
pub(crate) async fn search_framework(operator: &mut Operator, name: &str) -> Result<Option<v1::FrameworkRecord>> {
    if name.is_empty() {
        return Ok(None);
    }
    framework_of(operator.frameworks().await?, name)
}

/// One that was removed is only meant if no other has its name.
fn framework_of(frameworks: Vec<v1::FrameworkRecord>, name: &str) -> Result<Option<v1::FrameworkRecord>> {
    for removed in [false, true] {
        let things = frameworks
            .iter()
            .filter(|framework| framework.removed == removed)
            .map(|framework| Named { id: &framework.id, name: framework.info.as_ref().map_or("", |info| &info.name) });
        match matching(name, things).as_slice() {
            [] => {}
            [id] => return Ok(frameworks.iter().find(|framework| framework.id == *id).cloned()),
            // Removed ones that are called the same say nothing different.
            [.., newest] if removed => {
                return Ok(frameworks.iter().find(|framework| framework.id == *newest).cloned());
            }
            several => bail!("several frameworks are called {name}: name one of {}", several.join(", ")),
        }
    }
    Ok(None)
}

/// The agents named by id or hostname, each once. One that is gone is only meant by its id.
pub(crate) async fn find_agents(operator: &mut Operator, names: &[String]) -> Result<Vec<v1::AgentRecord>> {
    let agents = operator.agents().await?;
    let mut found: Vec<v1::AgentRecord> = Vec::new();
    for name in names {
        let Some(agent) = find_agent(&agents, name)? else {
            let permissions = if agents.is_empty() { own_permissions(operator).await } else { None };
            let hidden = permissions.and_then(|permissions| hidden_agent(&permissions, name));
            bail!("{}", hidden.unwrap_or_else(|| missing_agent(&agents, name)))
        };
        if found.iter().all(|known| known.id != agent.id) {
            found.push(agent.clone());
        }
    }
    Ok(found)
}

/// The message for callers without `view`, from whom the master hides all agents.
fn hidden_agent(permissions: &Permissions, name: &str) -> Option<String> {
    (!permissions.include(&Permission::View))
        .then(|| format!("cannot look up agent {name}, because you lack the permission view; see `proffer whoami`"))
}

/// Why no agent is meant by this name.
fn missing_agent(agents: &[v1::AgentRecord], name: &str) -> String {
    let was_there = |agent: &&v1::AgentRecord| {
        let hostname = agent.info.as_ref().map_or("", |info| &info.hostname);
        agent.state() == v1::AgentState::Gone && hostname.eq_ignore_ascii_case(name)
    };
    match agents.iter().rfind(was_there) {
        Some(agent) => format!("agent {} was marked as gone; there is no other agent {name}", agent_name(agent)),
        None => format!("there is no agent {name}"),
    }
}

/// The agent named so; none: there is none.
pub(crate) fn find_agent<'a>(agents: &'a [v1::AgentRecord], name: &str) -> Result<Option<&'a v1::AgentRecord>> {
    let things = agents.iter().map(|agent| {
        let is_gone = agent.state() == v1::AgentState::Gone;
        let hostname = agent.info.as_ref().filter(|_| !is_gone).map_or("", |info| &info.hostname);
        Named { id: &agent.id, name: hostname }
    });
    match matching(name, things).as_slice() {
        [] => Ok(None),
        [id] => Ok(agents.iter().find(|agent| agent.id == *id)),
        several => bail!("there are several agents on {name}: name one of {}", several.join(", ")),
    }
}

/// An agent as people know it: its hostname and its id.
pub(crate) fn agent_name(agent: &v1::AgentRecord) -> String {
    match agent.info.as_ref().filter(|info| !info.hostname.is_empty()) {
        Some(info) => format!("{} ({})", info.hostname, agent.id),
        None => agent.id.clone(),
    }
}

/// The same for several.
pub(crate) fn agent_names(agents: &[v1::AgentRecord]) -> String {
    agents.iter().map(agent_name).collect::<Vec<_>>().join(", ")
}

/// Their ids.
pub(crate) fn agent_ids(agents: &[v1::AgentRecord]) -> Vec<String> {
    agents.iter().map(|agent| agent.id.clone()).collect()
}

/// Whether nothing follows.
pub(crate) fn is_over(task: &v1::TaskRecord) -> bool {
    use v1::TaskState::{TaskDropped, TaskError, TaskFailed, TaskFinished, TaskGone, TaskGoneByOperator, TaskKilled};
    let state = task.latest.as_ref().map(v1::TaskStatus::state);
    matches!(
        state,
        Some(TaskFinished | TaskFailed | TaskKilled | TaskError | TaskDropped | TaskGone | TaskGoneByOperator)
    )
}

/// The name of a state without `TASK_`.
pub(crate) fn state_name(status: Option<&v1::TaskStatus>) -> String {
    status.map_or_else(|| "-".to_owned(), |status| status.state().as_str_name().replace("TASK_", ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_is_meant_by_its_id_or_its_hostname() {
        let agent = |id: &str, hostname: &str, state: v1::AgentState| {
            let info = Some(v1::AgentInfo { hostname: hostname.to_owned(), ..v1::AgentInfo::default() });
            v1::AgentRecord { id: id.to_owned(), info, state: state.into(), ..v1::AgentRecord::default() }
        };
        let (here, gone) = (v1::AgentState::Connected, v1::AgentState::Gone);
        let agents =
            [agent("A1", "one", here), agent("A2", "two", here), agent("A3", "two", here), agent("A4", "one", gone)];
        assert_eq!(find_agent(&agents, "A4").unwrap().unwrap().id, "A4");
        assert_eq!(find_agent(&agents, "one").unwrap().unwrap().id, "A1");
        let error = find_agent(&agents, "two").unwrap_err().to_string();
        assert_eq!(error, "there are several agents on two: name one of A2, A3");
        assert!(find_agent(&agents, "three").unwrap().is_none());
        assert_eq!(agent_name(&agents[0]), "one (A1)");
        assert_eq!(missing_agent(&agents, "one"), "agent one (A4) was marked as gone; there is no other agent one");
        assert_eq!(missing_agent(&agents, "three"), "there is no agent three");
    }

    #[test]
    fn a_hidden_agent_is_not_reported_as_missing() {
        let hidden = |permissions: &str| hidden_agent(&permissions.parse().unwrap(), "one");
        assert!(hidden("jobs").unwrap().contains("you lack the permission view"));
        assert_eq!(hidden("view"), None);
        assert_eq!(hidden("operate"), None);
    }

    #[test]
    fn a_framework_is_meant_by_its_name_while_it_is_there() {
        let framework = |id: &str, name: &str, removed: bool| {
            let info = Some(v1::FrameworkInfo { name: name.to_owned(), ..v1::FrameworkInfo::default() });
            v1::FrameworkRecord { id: id.to_owned(), info, removed, ..v1::FrameworkRecord::default() }
        };
        let all = || vec![framework("F1", "web", true), framework("F2", "web", false), framework("F3", "old", true)];
        let find = |name: &str| framework_of(all(), name).unwrap().map(|framework| framework.id);
        assert_eq!(find("web").as_deref(), Some("F2"));
        assert_eq!(find("F1").as_deref(), Some("F1"));
        assert_eq!(find("old").as_deref(), Some("F3"));
        assert_eq!(find("new"), None);
    }

    #[test]
    fn of_several_tasks_the_active_one_is_meant() {
        let task = |id: &str, state: v1::TaskState, timestamp_ms: u64| v1::TaskRecord {
            id: id.to_owned(),
            framework_id: "F1".to_owned(),
            latest: Some(v1::TaskStatus { state: state.into(), timestamp_ms, ..v1::TaskStatus::default() }),
            ..v1::TaskRecord::default()
        };
        let (over, running) = (v1::TaskState::TaskFinished, v1::TaskState::TaskRunning);
        let chosen = |tasks| choose(tasks, "t").map(|task| task.map(|task| task.id));
        assert_eq!(chosen(vec![task("a", over, 1), task("b", over, 2)]).unwrap().as_deref(), Some("b"));
        assert_eq!(chosen(vec![task("a", running, 1), task("b", over, 2)]).unwrap().as_deref(), Some("a"));
        let error = chosen(vec![task("a", running, 1), task("b", running, 2)]).unwrap_err().to_string();
        assert_eq!(error, "several running tasks are called t: name one of F1/a, F1/b");
    }
}
