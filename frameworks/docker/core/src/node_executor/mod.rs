//! The state of a node executor: the containers of one agent, and the tasks that claim resources for them. Both follow the engine.

use crate::{ContainerState, Engine, Image, NodeReport, ReportedContainer};
use docker_front_api::labels;
use proto_types::{
    KillPolicy, TaskId, TaskState, TaskStatus,
    status::{ContainerStatus, Source},
    time::Wall,
};
use std::collections::{BTreeMap, BTreeSet, btree_map::Entry};

#[derive(Debug, Default)]
pub struct State {
    /// The engine, or why it does not answer. None: it was not asked yet.
    engine: Option<Result<Engine, String>>,
    images: Option<Vec<Image>>,
    /// By key.
    containers: BTreeMap<String, ReportedContainer>,
    /// By the container's key. It has two while the front replaces one.
    claims: BTreeMap<String, Vec<Claim>>,
    keys: BTreeMap<TaskId, String>,
    /// The container's key for each `docker restart` that is under way.
    restarts: Vec<String>,
    /// The keys of the containers that were stopped against their owners' will.
    interrupted: BTreeSet<String>,
    /// The keys for which that has changed. They must be stored before a container is stopped.
    pub unsaved: Vec<String>,
    /// What the front has to be told.
    pub reports: Vec<NodeReport>,
    /// What the agent has to be told. The sender sets their times.
    pub updates: Vec<TaskStatus>,
    /// The keys that have neither a container nor a claim any more.
    pub unused: Vec<String>,
}

#[derive(Debug)]
struct Claim {
    task: TaskId,
    state: TaskState,
    policy: KillPolicy,
}

/// A container as the engine shows it.
#[derive(Debug, Clone)]
pub struct Observed {
    pub container: ReportedContainer,
    pub exit_code: Option<i32>,
}

pub fn key_of(container: &ReportedContainer) -> &str {
    container.labels.get(labels::KEY).map_or("", String::as_str)
}

fn report(task: &TaskId, state: TaskState, message: impl Into<String>) -> TaskStatus {
    TaskStatus { message: message.into(), ..TaskStatus::new(task.clone(), state, Source::Executor, Wall(0)) }
}

/// It names the container, so that the agent measures its usage.
fn running(task: &TaskId, container: &ReportedContainer) -> TaskStatus {
    let container = ContainerStatus { container_id: container.id.clone(), pid: 0, ip_address: None };
    TaskStatus { container: Some(container), ..report(task, TaskState::Running, "") }
}

fn first_status(task: &TaskId, container: Option<&ReportedContainer>) -> TaskStatus {
    if let Some(container) = container.filter(|container| container.state.runs()) {
        return running(task, container);
    }
    let mut status = report(task, TaskState::Starting, "");
    // The client decides when a new container starts. Its claim usually comes before it, and a build has no container.
    if container.is_none_or(|container| container.state == ContainerState::Created) {
        status.set_awaits_owner();
    }
    status
}

impl State {
    /// Begins with the interrupted containers that earlier executors have stored.
    #[must_use]
    pub fn new(interrupted: BTreeSet<String>) -> Self {
        Self { interrupted, ..Self::default() }
    }

    #[must_use]
    pub fn is_interrupted(&self, key: &str) -> bool {
        self.interrupted.contains(key)
    }

    /// The front knows better why a container was stopped, as after `proffer kill`.
    pub fn correct_interruption(&mut self, key: &str, is_interrupted: bool) {
        self.set_interrupted(key, is_interrupted);
        self.reports.extend(self.containers.get(key).cloned().map(NodeReport::Container));
    }

    fn set_interrupted(&mut self, key: &str, is_interrupted: bool) {
        let has_changed =
            if is_interrupted { self.interrupted.insert(key.to_owned()) } else { self.interrupted.remove(key) };
        if has_changed {
            self.unsaved.push(key.to_owned());
        }
        if let Some(container) = self.containers.get_mut(key) {
            container.is_interrupted = Some(is_interrupted);
        }
    }

    /// An interruption ends when its container runs again.
    fn is_still_interrupted(&self, key: &str, state: ContainerState) -> bool {
        let is_stopping = self.claims.get(key).into_iter().flatten().any(|claim| claim.state == TaskState::Killing);
        self.is_interrupted(key) && (is_stopping || !state.runs())
    }

    /// The reports with which a tunnel begins.
    pub fn snapshot(&self) -> Vec<NodeReport> {
        let engine = self.engine.clone().map(|engine| match engine {
            Ok(engine) => NodeReport::EngineUp { engine, containers: self.containers.values().cloned().collect() },
            Err(why) => NodeReport::EngineDown(why),
        });
        engine.into_iter().chain(self.images.clone().map(NodeReport::Images)).collect()
    }

    pub fn containers(&self) -> impl Iterator<Item = &ReportedContainer> {
        self.containers.values()
    }

    pub fn container(&self, key: &str) -> Option<&ReportedContainer> {
        self.containers.get(key)
    }

    /// A task without a key only starts the executor.
    pub fn launch(&mut self, task: TaskId, key: String, gpus: &str, policy: KillPolicy) {
        if key.is_empty() {
            self.updates.push(report(&task, TaskState::Finished, "the node executor has started"));
            return;
        }
        let status = first_status(&task, self.containers.get(&key));
        let state = status.state;
        self.updates.push(TaskStatus { data: gpus.into(), ..status });
        self.keys.insert(task.clone(), key.clone());
        self.claims.entry(key).or_default().push(Claim { task, state, policy });
    }

    /// Returns the id of the container to stop and the policy, unless the task could end at once.
    pub fn kill(&mut self, task: &TaskId, policy: KillPolicy) -> Option<(String, KillPolicy)> {
        let key = self.keys.get(task)?.clone();
        let claims = self.claims.get_mut(&key)?;
        let has_other = claims.iter().any(|claim| claim.task != *task && claim.state != TaskState::Killing);
        // An engine that hangs would carry out the stop much later, when the container has a new claim.
        let may_stop = !has_other && !matches!(self.engine, Some(Err(_)));
        let Some(container) = self.containers.get(&key).filter(|container| container.state.runs() && may_stop) else {
            self.killed(task, "the claim was given back");
            return None;
        };
        let claim = claims.iter_mut().find(|claim| claim.task == *task)?;
        if std::mem::replace(&mut claim.state, TaskState::Killing) != TaskState::Killing {
            self.updates.push(report(task, TaskState::Killing, "stopping the container"));
        }
        let stop = (container.id.clone(), policy.or(claim.policy));
        // The front may not hear of this stop before a drain has ended the executor.
        self.set_interrupted(&key, true);
        Some(stop)
    }

    /// The key of the container that a task claims. None: the task has ended.
    pub fn key_of_task(&self, task: &TaskId) -> Option<&String> {
        self.keys.get(task)
    }

    /// Ends a task, unless it has ended.
    pub fn killed(&mut self, task: &TaskId, message: &str) {
        if let Some(key) = self.keys.get(task).cloned() {
            self.end(&key, |claim| (claim.task == *task).then(|| report(task, TaskState::Killed, message)));
        }
    }

    /// Returns the ids of all containers. Their tasks will end as KILLED.
    pub fn shut_down(&mut self) -> Vec<String> {
        for claim in self.claims.values_mut().flatten() {
            claim.state = TaskState::Killing;
        }
        self.containers.values().map(|container| container.id.clone()).collect()
    }

    pub fn kill_all(&mut self, message: &str) {
        for task in self.keys.keys().cloned().collect::<Vec<_>>() {
            self.killed(&task, message);
        }
    }

    /// The engine answers, and has these containers, the oldest first.
    pub fn engine_up(&mut self, engine: Engine, listed: Vec<Observed>) {
        let before = std::mem::take(&mut self.containers);
        for Observed { container, exit_code } in listed {
            let key = key_of(&container).to_owned();
            if let Entry::Vacant(entry) = self.containers.entry(key.clone()) {
                let state = entry.insert(container).state;
                self.set_interrupted(&key, self.is_still_interrupted(&key, state));
                self.follow(&key, state, exit_code);
            }
        }
        for key in before.keys() {
            if !self.containers.contains_key(key) {
                self.end_removed(key);
            }
        }
        for key in self.interrupted.clone() {
            self.set_interrupted(&key, self.containers.contains_key(&key));
        }
        let containers = self.containers.values().cloned().collect();
        self.reports.push(NodeReport::EngineUp { engine: engine.clone(), containers });
        self.engine = Some(Ok(engine));
    }

    /// Claims stay, because containers may outlive the engine's process. Returns whether this is news.
    pub fn engine_down(&mut self, why: String) -> bool {
        let is_news = !matches!(self.engine, Some(Err(_)));
        if is_news {
            self.reports.push(NodeReport::EngineDown(why.clone()));
            self.engine = Some(Err(why));
        }
        is_news
    }

    pub fn engine_info(&mut self, info: serde_json::Value) {
        let Some(Ok(engine)) = &mut self.engine else { return };
        let swarm = |engine: &Engine| (engine.is_in_swarm(), engine.is_swarm_manager());
        let before = swarm(engine);
        engine.info = info;
        if swarm(engine) != before {
            self.reports.push(NodeReport::EngineChanged(engine.clone()));
        }
    }

    pub fn images(&mut self, images: Vec<Image>) {
        if self.images.as_ref() != Some(&images) {
            self.reports.push(NodeReport::Images(images.clone()));
            self.images = Some(images);
        }
    }

    pub fn begin_restart(&mut self, key: &str) {
        self.restarts.push(key.to_owned());
    }

    /// If the restart has failed, the next check of restarting containers ends the claim.
    pub fn end_restart(&mut self, key: &str) {
        if let Some(index) = self.restarts.iter().position(|other| other == key) {
            self.restarts.swap_remove(index);
        }
    }

    /// A container that has another one's key is ignored: those of a build have the labels of their image.
    pub fn observe(&mut self, Observed { mut container, exit_code }: Observed) {
        let key = key_of(&container).to_owned();
        // Engines only show this state for restart policies.
        if container.state == ContainerState::Exited && self.restarts.contains(&key) {
            container.state = ContainerState::Restarting;
        }
        let state = container.state;
        let is_interrupted = self.is_still_interrupted(&key, state);
        container.is_interrupted = Some(is_interrupted);
        if self.containers.get(&key).is_some_and(|known| known.id != container.id || *known == container) {
            return;
        }
        self.reports.push(NodeReport::Container(container.clone()));
        self.containers.insert(key.clone(), container);
        self.set_interrupted(&key, is_interrupted);
        self.follow(&key, state, exit_code);
    }

    pub fn removed(&mut self, key: &str, id: &str) {
        if self.containers.get(key).is_some_and(|known| known.id == id) {
            self.containers.remove(key);
            self.set_interrupted(key, false);
            self.reports.push(NodeReport::Removed(id.to_owned()));
            self.end_removed(key);
        }
    }

    fn follow(&mut self, key: &str, state: ContainerState, exit_code: Option<i32>) {
        if !state.runs() {
            // A claim that is still STARTING waits for the next start.
            self.end(key, |claim| (claim.state != TaskState::Starting).then(|| exited(claim, exit_code)));
            return;
        }
        let Some(container) = self.containers.get(key) else { return };
        for claim in self.claims.get_mut(key).into_iter().flatten().filter(|claim| claim.state == TaskState::Starting) {
            claim.state = TaskState::Running;
            self.updates.push(running(&claim.task, container));
        }
    }

    fn end_removed(&mut self, key: &str) {
        self.end(key, |claim| Some(report(&claim.task, TaskState::Killed, "the container was removed")));
    }

    /// Ends the claims of a container for which there is a last status.
    fn end(&mut self, key: &str, last_status: impl Fn(&Claim) -> Option<TaskStatus>) {
        let mut claims = self.claims.remove(key).unwrap_or_default();
        claims.retain(|claim| {
            let Some(status) = last_status(claim) else { return true };
            self.keys.remove(&claim.task);
            self.updates.push(status);
            false
        });
        if !claims.is_empty() {
            self.claims.insert(key.to_owned(), claims);
        } else if !self.containers.contains_key(key) {
            self.unused.push(key.to_owned());
        }
    }
}

fn exited(claim: &Claim, exit_code: Option<i32>) -> TaskStatus {
    let state = match exit_code {
        _ if claim.state == TaskState::Killing => TaskState::Killed,
        Some(0) => TaskState::Finished,
        _ => TaskState::Failed,
    };
    let code = exit_code.map(|code| format!(" with code {code}")).unwrap_or_default();
    let mut status = report(&claim.task, state, format!("the container exited{code}"));
    // Engines report a signal as shells do.
    status.signal = exit_code.filter(|code| (129..=192).contains(code)).map(|code| code - 128);
    status.exit_code = exit_code;
    status
}

#[cfg(test)]
mod tests;
