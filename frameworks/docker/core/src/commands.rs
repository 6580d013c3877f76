//! Carries out the commands of the API's handlers.

use crate::{
    Action, Answer, ClaimState, Command, Container, ContainerState, Key, Pool, Refusal, RequestId,
    containers::{SETTLE, START_WITHIN, StopNews},
    names,
    restore::News,
    store::Object,
    view::keys_under,
};
use proto_types::time::Monotonic;
use std::{sync::Arc, time::Duration};

/// A client can see a container end before the agent's report arrives here. A command that needs that container's name
/// or port waits this long for the report.
const POSTPONE_FOR: Duration = Duration::from_secs(2);

const POSTPONED_MAX: usize = 256;

#[derive(Debug)]
pub(crate) struct Postponed {
    request: RequestId,
    command: Command,
    until: Monotonic,
}

impl Pool {
    pub(crate) fn on_command(&mut self, request: RequestId, command: Command) {
        let is_claim = matches!(command, Command::AwaitGpus(_));
        let until = if is_claim { self.wait_deadline() } else { self.now.monotonic + POSTPONE_FOR };
        self.run_or_postpone(Postponed { request, command, until });
    }

    pub(crate) fn retry_postponed(&mut self) {
        for postponed in std::mem::take(&mut self.postponed) {
            self.run_or_postpone(postponed);
        }
    }

    fn run_or_postpone(&mut self, postponed: Postponed) {
        let may_wait = self.now.monotonic < postponed.until && self.postponed.len() < POSTPONED_MAX;
        if may_wait && self.depends_on_report(&postponed.command) {
            self.postponed.push(postponed);
        } else if let Some(answer) = self.run(postponed.request, postponed.command).transpose() {
            self.reply(postponed.request, answer);
        }
    }

    fn depends_on_report(&self, command: &Command) -> bool {
        match command {
            Command::Place(placement) => {
                (placement.name.as_ref()).and_then(|name| self.name_holder(name.trim_start_matches('/'))).is_some_and(
                    |holder| holder.auto_remove && (holder.is_starting || holder.state != ContainerState::Created),
                )
            }
            Command::Start(key) => self.view.containers.get(key).is_some_and(|found| self.taken_port(found).is_some()),
            Command::AwaitGpus(key) => self.has_claim_in(key, ClaimState::Launched),
            _ => false,
        }
    }

    /// `None` means that the answer comes later.
    fn run(&mut self, request: RequestId, command: Command) -> Result<Option<Answer>, Refusal> {
        match command {
            Command::ConnectEngines => {
                self.connect_engines(request);
                return Ok(None);
            }
            Command::Place(placement) => return self.enqueue_placement(request, *placement).map(|()| None),
            Command::Start(key) => return self.start(request, &key).map(|()| None),
            Command::AwaitGpus(key) => return self.assigned_gpus(&key).map(Some),
            Command::Created { key, id } => self.created(&key, id)?,
            Command::Abandon(key) => self.abandon(&key),
            Command::StartFailed(key) => self.start_failed(&key),
            Command::StartAnswered { id, error } => self.on_start_answered(&id, error.as_deref()),
            Command::StayStopped(key) => self.stay_stopped(&key),
            Command::StopFailed(key) => self.note_stop(&key, StopNews::StopWithdrawn),
            Command::Removed(key) => self.forget_removed(&key),
            Command::Rename { key, name } => self.rename(&key, &name)?,
            Command::SetRestartPolicy { key, has_restart_policy } => {
                self.change(&key, |container| container.has_restart_policy = has_restart_policy);
                self.unsaved.now(Object::Container(key));
            }
            Command::CreateNetwork { owner, name, is_overlay, body } => {
                return self.create_network(owner, name, is_overlay, body).map(Answer::Network).map(Some);
            }
            Command::NetworkCreated { id, engine_id, agent } => self.network_created(&id, engine_id, agent)?,
            Command::ConnectNetwork { id, key } => {
                return self.connect_network(&id, &key).map(Answer::Network).map(Some);
            }
            Command::DisconnectNetwork { id, key } => {
                self.change(&key, |container| {
                    container.networks.remove(&id);
                    container.removed_networks.remove(&id);
                });
                self.unsaved.now(Object::Container(key));
            }
            Command::RemoveNetwork(id) => self.remove_network(id),
            Command::CreateVolume { owner, name, is_shared, body } => {
                return self.create_volume(owner, &name, is_shared, body).map(Answer::Volume).map(Some);
            }
            Command::RemoveVolume(name) => self.remove_volume(name),
            Command::StopAwaiting(agents) => self.update_wait(News::Released(&agents)),
            Command::SetTag { name, before, after } => self.set_tag(name, before.as_deref(), after)?,
        }
        Ok(Some(Answer::Done))
    }

    pub(crate) fn container(&self, key: &Key) -> Result<Arc<Container>, Refusal> {
        self.view.containers.get(key).cloned().ok_or_else(|| Refusal::NotFound(format!("No such container: {key}")))
    }

    fn name_holder(&self, name: &str) -> Option<&Arc<Container>> {
        self.view.containers.get(keys_under(&self.view.names, name).next()?)
    }

    /// Refuses a name that is taken. Only its owner learns the id of the container that has it.
    pub(crate) fn check_name_is_free(&self, owner: &str, name: &str) -> Result<(), Refusal> {
        let by = match self.name_holder(name) {
            Some(holder) if holder.owner != owner => "a container of another user".to_owned(),
            Some(holder) if !holder.id.is_empty() => format!("container \"{}\"", holder.id),
            None if !self.queue.has_name(name) => return Ok(()),
            _ => "a container that is being created".to_owned(),
        };
        Err(Refusal::Conflict(format!(
            "Conflict. The container name \"/{name}\" is already in use by {by}. You have to remove (or rename) that \
             container to be able to reuse that name."
        )))
    }

    fn created(&mut self, key: &Key, id: String) -> Result<(), Refusal> {
        let Some(progress) = self.containers.progress.get_mut(key) else {
            return Err(Refusal::Unavailable("the engine took too long to create the container".to_owned()));
        };
        progress.missing_at = None;
        self.change(key, |container| container.id = id);
        Ok(())
    }

    fn abandon(&mut self, key: &Key) {
        // A build starts without an id.
        let is_unused = |container: &Arc<Container>| {
            container.state == ContainerState::Created && (!container.is_starting || container.id.is_empty())
        };
        let Some(container) = self.container(key).ok().filter(is_unused) else { return };
        self.release_claim(key);
        self.forget_removed(key);
        if !container.id.is_empty() {
            self.outbox.push(Action::RemoveContainer(container.agent.clone(), container.id.clone()));
        }
    }

    fn start(&mut self, request: RequestId, key: &Key) -> Result<(), Refusal> {
        let container = self.container(key)?;
        self.view.ready(&container.agent)?;
        self.check_networks_exist(&container)?;
        if let Some(port) = self.taken_port(&container) {
            return Err(Refusal::PortTaken(port));
        }
        let now = self.now.monotonic;
        let deadline = self.wait_deadline();
        let progress = self.containers.progress.entry(key.clone()).or_default();
        progress.starts.push((request, deadline));
        progress.starting_until = now + START_WITHIN;
        self.change(key, |container| container.is_starting = true);
        Ok(())
    }

    pub(crate) fn set_resumes(&mut self, key: &Key, resumes: bool) {
        self.change(key, |container| container.resumes = resumes);
        self.unsaved.now(Object::Container(key.clone()));
    }

    pub(crate) fn start_failed(&mut self, key: &Key) {
        if let Some(progress) = self.containers.progress.get_mut(key) {
            progress.starting_until = self.now.monotonic;
            progress.hold_until = self.now.monotonic + SETTLE;
            self.containers.to_review.insert(key.clone());
        }
    }

    fn rename(&mut self, key: &Key, name: &str) -> Result<(), Refusal> {
        let container = self.container(key)?;
        let name = names::container_name(name)?;
        if container.name != name {
            self.check_name_is_free(&container.owner, name)?;
            self.change(key, |container| name.clone_into(&mut container.name));
            self.unsaved.now(Object::Container(key.clone()));
        }
        Ok(())
    }
}
