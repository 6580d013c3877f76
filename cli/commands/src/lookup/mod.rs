//! Resolves the names of agents, frameworks, tasks, apps, pods and jobs. All commands use [`resolve`].

pub(crate) mod history;
mod names;
mod tasks;

pub(crate) use tasks::{Owner, Tasks, path_of};

use crate::security::{missing, own_user};
use anyhow::{Result, bail};
use names::{Named, matching};
use proffer_framework::operator::{Operator, TaskFilter, v1};
use proto_types::TaskId;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};
use tokio::time::sleep;

/// How long a task is looked for that agents may know which have not come back to a new leader, and how often.
const TIMEOUT: Duration = Duration::from_secs(10);
const RETRY: Duration = Duration::from_millis(200);
/// How long an agent takes at most to tell a new leader which tasks are over.
const REPORT_DELAY: Duration = Duration::from_secs(1);

/// The help for an argument that names tasks.
pub(crate) const TASKS_HELP: &str = "A task, app, pod or job, by id or name, or as FRAMEWORK/TASK or POD/CONTAINER";

/// The objects that a command takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Scope {
    All,
    Frameworks,
    Agents,
    /// Tasks, also by the name of their app, pod or job.
    Tasks,
    /// The same, without those that have ended or not started.
    RunningTasks,
}

/// What a name means.
#[derive(Debug)]
pub(crate) enum Object {
    Framework(Box<v1::FrameworkRecord>),
    Agent(Box<v1::AgentRecord>),
    Tasks(Box<Tasks>),
}

/// The master's lists, as far as they were needed.
#[derive(Debug, Default)]
struct Lists {
    frameworks: Vec<v1::FrameworkRecord>,
    agents: Vec<v1::AgentRecord>,
    tasks: Vec<v1::TaskRecord>,
    /// The caller's id as a user. It is only fetched if a user owns one of the tasks.
    caller: Option<String>,
}

impl Lists {
    /// Fetches the tasks with this id, or all if it is empty.
    async fn fetch_tasks(&mut self, operator: &mut Operator, id: &str, scope: Scope) -> Result<()> {
        self.tasks = list_tasks(operator, id, scope).await?;
        if self.caller.is_none() && self.tasks.iter().any(|task| user_of(task).is_some()) {
            self.caller = Box::pin(own_user(operator)).await;
        }
        Ok(())
    }

    fn is_of_other_user(&self, task: &v1::TaskRecord) -> bool {
        self.caller.as_deref().zip(user_of(task)).is_some_and(|(caller, owner)| caller != owner)
    }
}

/// The user who owns the task.
fn user_of(task: &v1::TaskRecord) -> Option<&str> {
    let recorded = task.info.as_ref().map(|info| info.owner.as_str()).filter(|owner| !owner.is_empty());
    access::Owner::user(&task.principal).or(recorded)
}

/// What a name means; none: nothing.
///
/// # Errors
/// The name fits several objects equally well.
fn resolve(lists: &Lists, name: &str, scope: Scope) -> Result<Option<Object>> {
    // A user could call their own framework or task like somebody's app or job.
    if is_app_or_job(name) {
        let own = lists.tasks.iter().filter(|task| access::Owner::user(&task.principal).is_none());
        if let Some(tasks) = tasks::select(&lists.frameworks, &own.cloned().collect::<Vec<_>>(), name)? {
            return Ok(Some(Object::Tasks(Box::new(tasks))));
        }
    }
    if matches!(scope, Scope::All | Scope::Frameworks)
        && let Some(framework) = framework_of(&lists.frameworks, name)?
    {
        return Ok(Some(Object::Framework(Box::new(framework))));
    }
    if let Some(agent) = agent_of(&lists.agents, name)? {
        return Ok(Some(Object::Agent(Box::new(agent.clone()))));
    }
    // Each user names tasks independently, so the caller's own come first.
    if let Some(caller) = lists.caller.as_deref() {
        let own: Vec<_> = lists.tasks.iter().filter(|task| user_of(task) == Some(caller)).cloned().collect();
        if let Some(tasks) = tasks::select(&lists.frameworks, &own, name)? {
            return Ok(Some(Object::Tasks(Box::new(tasks))));
        }
    }
    Ok(tasks::select(&lists.frameworks, &lists.tasks, name)?.map(|tasks| Object::Tasks(Box::new(tasks))))
}

/// Whether a name is a path, or the number of a job.
fn is_app_or_job(name: &str) -> bool {
    name.starts_with('/') || name.parse::<crate::job::Target>().is_ok()
}

/// Fetches the lists of a scope and resolves a name. The long list of all tasks is the last resort.
pub(crate) async fn look_up(operator: &mut Operator, name: &str, scope: Scope) -> Result<Option<Object>> {
    let mut lists = Lists::default();
    if scope != Scope::Agents {
        lists.frameworks = operator.frameworks().await?;
    }
    if matches!(scope, Scope::All | Scope::Agents) {
        lists.agents = operator.agents().await?;
    }
    let found = resolve(&lists, name, scope)?;
    if found.is_some() && !is_app_or_job(name) || matches!(scope, Scope::Frameworks | Scope::Agents) {
        return Ok(found);
    }
    let id = name.rsplit('/').next().filter(|id| !is_app_or_job(name) && id.parse::<TaskId>().is_ok());
    if let Some(id) = id {
        lists.fetch_tasks(operator, id, scope).await?;
        let found = resolve(&lists, name, scope)?;
        // Another user's task may have the name of one of the caller's tasks as its id.
        if matches!(&found, Some(Object::Tasks(tasks)) if tasks.is_by_id && !lists.is_of_other_user(&tasks.all[0])) {
            return Ok(found);
        }
    }
    lists.fetch_tasks(operator, "", scope).await?;
    resolve(&lists, name, scope)
}

/// The tasks with this id, or all if it is empty.
async fn list_tasks(operator: &mut Operator, id: &str, scope: Scope) -> Result<Vec<v1::TaskRecord>> {
    let active_only = scope == Scope::RunningTasks;
    let mut tasks = operator.tasks(&TaskFilter { task: id.to_owned(), active_only, ..TaskFilter::default() }).await?;
    let is_running = |task: &v1::TaskRecord| {
        let state = task.latest.as_ref().map(v1::TaskStatus::state);
        matches!(state, Some(v1::TaskState::TaskRunning | v1::TaskState::TaskKilling))
    };
    tasks.retain(|task| !active_only || is_running(task));
    Ok(tasks)
}

/// The tasks that a name means now.
async fn look_up_tasks(operator: &mut Operator, name: &str, scope: Scope) -> Result<Option<Tasks>> {
    Ok(match Box::pin(look_up(operator, name, scope)).await? {
        Some(Object::Tasks(tasks)) => Some(*tasks),
        _ => None,
    })
}

/// The error for a name that means no task.
pub(crate) async fn missing_task(operator: &mut Operator, name: &str) -> anyhow::Error {
    let mut message = format!("there is no task {name}, and no app, pod or job of this name has one");
    let agents = operator.agents().await.unwrap_or_default();
    if agents.iter().any(|agent| agent.state() == v1::AgentState::Recovered) {
        message =
            format!("no task {name} is known, but some agents have not returned to the new leader yet; try again");
    }
    Box::pin(missing(operator, "task", name, message)).await
}

/// The tasks that a name means. A new leader learns of tasks from the agents: as long as some have not told it, the name
/// is looked up again.
pub(crate) async fn search_tasks(operator: &mut Operator, name: &str, scope: Scope) -> Result<Option<Tasks>> {
    let mut since = None;
    loop {
        // Asked first, for what an agent told before is known then. If there is no leader, this waits for one.
        let agents = operator.agents().await?;
        let waited = since.get_or_insert_with(Instant::now).elapsed();
        let found = look_up_tasks(operator, name, scope).await?;
        if found.is_some() || waited > TIMEOUT || !agents.iter().any(may_still_report) {
            return Ok(found);
        }
        sleep(RETRY).await;
    }
}

/// Whether an agent has not come back to a new leader, or has only just.
fn may_still_report(agent: &v1::AgentRecord) -> bool {
    let since = UNIX_EPOCH + Duration::from_millis(agent.since_ms);
    let is_new = SystemTime::now().duration_since(since).is_ok_and(|age| age < REPORT_DELAY);
    agent.state() == v1::AgentState::Recovered || (agent.state() == v1::AgentState::Connected && is_new)
}

/// The framework named so, by id or name.
pub(crate) async fn find_framework(operator: &mut Operator, name: &str) -> Result<v1::FrameworkRecord> {
    match search_framework(operator, name).await? {
        Some(framework) => Ok(framework),
        None => Err(Box::pin(missing(operator, "framework", name, format!("there is no framework {name}"))).await),
    }
}

/// The same; none: there is no such framework.
pub(crate) async fn search_framework(operator: &mut Operator, name: &str) -> Result<Option<v1::FrameworkRecord>> {
    if name.is_empty() {
        return Ok(None);
    }
    Ok(match Box::pin(look_up(operator, name, Scope::Frameworks)).await? {
        Some(Object::Framework(framework)) => Some(*framework),
        _ => None,
    })
}

fn framework_names(framework: &v1::FrameworkRecord) -> Named<'_> {
    Named { id: &framework.id, name: framework.info.as_ref().map_or("", |info| &info.name) }
}

fn is_of_user(framework: &v1::FrameworkRecord) -> bool {
    access::Owner::user(&framework.principal).is_some()
}

/// One that was removed is only meant if no other has its name. The cluster's own come before those of users.
fn framework_of(frameworks: &[v1::FrameworkRecord], name: &str) -> Result<Option<v1::FrameworkRecord>> {
    let own = frameworks.iter().filter(|framework| !framework.removed && !is_of_user(framework));
    if let [only] = own.filter(|framework| framework_names(framework).name == name).collect::<Vec<_>>()[..] {
        return Ok(Some(only.clone()));
    }
    for removed in [false, true] {
        let things = frameworks.iter().filter(|framework| framework.removed == removed).map(framework_names);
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
    let lists = Lists { agents: operator.agents().await?, ..Lists::default() };
    let agents = &lists.agents;
    let mut found: Vec<v1::AgentRecord> = Vec::new();
    for name in names {
        let Some(Object::Agent(agent)) = resolve(&lists, name, Scope::Agents)? else {
            return Err(Box::pin(missing(operator, "agent", name, missing_agent(agents, name))).await);
        };
        if found.iter().all(|known| known.id != agent.id) {
            found.push(*agent);
        }
    }
    Ok(found)
}

/// Why no agent is meant by this name.
fn missing_agent(agents: &[v1::AgentRecord], name: &str) -> String {
    match gone_agent(agents, name) {
        Some(agent) => format!("agent {} was marked as gone; there is no other agent {name}", agent_name(agent)),
        None => format!("there is no agent {name}"),
    }
}

/// The latest agent of this hostname that was marked as gone.
fn gone_agent<'a>(agents: &'a [v1::AgentRecord], name: &str) -> Option<&'a v1::AgentRecord> {
    let gone = agents.iter().filter(|agent| agent.state() == v1::AgentState::Gone);
    let things = gone.map(|agent| Named { id: &agent.id, name: agent.info.as_ref().map_or("", |info| &info.hostname) });
    let id = matching(name, things).pop()?;
    agents.iter().find(|agent| agent.id == id)
}

/// The agent named so; none: there is none.
fn agent_of<'a>(agents: &'a [v1::AgentRecord], name: &str) -> Result<Option<&'a v1::AgentRecord>> {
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
        let here = v1::AgentState::Connected;
        let gone = v1::AgentState::Gone;
        let agents =
            [agent("A1", "one", here), agent("A2", "two", here), agent("A3", "two", here), agent("A4", "one", gone)];
        assert_eq!(agent_of(&agents, "A4").unwrap().unwrap().id, "A4");
        assert_eq!(agent_of(&agents, "one").unwrap().unwrap().id, "A1");
        let error = agent_of(&agents, "two").unwrap_err().to_string();
        assert_eq!(error, "there are several agents on two: name one of A2, A3");
        assert!(agent_of(&agents, "three").unwrap().is_none());
        assert_eq!(agent_name(&agents[0]), "one (A1)");
        assert_eq!(missing_agent(&agents, "one"), "agent one (A4) was marked as gone; there is no other agent one");
        assert_eq!(missing_agent(&agents, "three"), "there is no agent three");
    }

    #[test]
    fn a_name_means_the_callers_own_task_although_another_one_is_newer() {
        let task = |framework: &str, principal: &str, owner: &str, timestamp_ms: u64| {
            let state = v1::TaskState::TaskFinished.into();
            v1::TaskRecord {
                framework_id: framework.to_owned(),
                id: format!("task-of-{framework}"),
                principal: principal.to_owned(),
                info: Some(v1::TaskInfo { name: "train".into(), owner: owner.into(), ..v1::TaskInfo::default() }),
                latest: Some(v1::TaskStatus { state, timestamp_ms, ..v1::TaskStatus::default() }),
                ..v1::TaskRecord::default()
            }
        };
        let tasks =
            [task("F1", "user:ann", "", 1), task("F2", "service:batch", "bob", 2), task("F3", "user:cy", "", 3)];
        for (caller, name, expected) in
            [("ann", "train", "F1"), ("bob", "train", "F2"), ("eve", "train", "F3"), ("ann", "F3/train", "F3")]
        {
            let lists = Lists { tasks: tasks.to_vec(), caller: Some(caller.to_owned()), ..Lists::default() };
            let Some(Object::Tasks(found)) = resolve(&lists, name, Scope::Tasks).unwrap() else { panic!("{caller}") };
            assert_eq!(found.framework, expected, "{caller}");
        }
    }

    #[test]
    fn a_framework_is_meant_by_its_name_while_it_is_there() {
        let framework = |id: &str, name: &str, removed: bool| {
            let info = Some(v1::FrameworkInfo { name: name.to_owned(), ..v1::FrameworkInfo::default() });
            v1::FrameworkRecord { id: id.to_owned(), info, removed, ..v1::FrameworkRecord::default() }
        };
        let all = [framework("F1", "web", true), framework("F2", "web", false), framework("F3", "old", true)];
        let find = |name: &str| framework_of(&all, name).unwrap().map(|framework| framework.id);
        assert_eq!(find("web").as_deref(), Some("F2"));
        assert_eq!(find("F1").as_deref(), Some("F1"));
        assert_eq!(find("old").as_deref(), Some("F3"));
        assert_eq!(find("new"), None);
        let of_user = v1::FrameworkRecord { principal: "user:bob".to_owned(), ..framework("F0", "web", false) };
        assert_eq!(framework_of(&[of_user, all[1].clone()], "web").unwrap().unwrap().id, "F2");
    }
}
