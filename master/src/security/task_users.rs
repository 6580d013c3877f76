//! Records who owns each task of an Accept, and gives it its owner's Unix user.

use super::AccessStore;
use access::{
    Forbidden, Identity, Kind, OWNER, Owner,
    directory::{Directory, UnixUser},
};
use master_core::effect::AgentState;
use proto_types::{
    FrameworkInfo, TaskInfo, TaskOptions,
    capabilities::{Capabilities, Capability},
    scheduling::Accept,
    task::{Command, ExecutorInfo},
};
use std::sync::Arc;
use tonic::Status;

/// The agents that cannot keep owners apart, by host name.
#[derive(Debug, Default)]
pub(crate) struct LimitedAgents {
    pub(crate) old: Vec<String>,
    pub(crate) without_root: Vec<String>,
    pub(crate) without_private_tmp: Vec<String>,
}

fn names_owner(command: &Command) -> bool {
    command.user.as_deref() == Some(OWNER)
}

/// Checks the owner that a service names for a task.
pub(crate) fn authorise_owner(
    directory: &Directory,
    caller: &Identity,
    task: &TaskInfo,
    executor: Option<&ExecutorInfo>,
) -> Result<(), Forbidden> {
    if caller.kind == Kind::User {
        return Ok(());
    }
    let owner = Owner::of_task(caller.principal.as_str(), &task.options);
    if let Some(Owner::User(id)) = owner {
        directory.responsible_for(id).map_err(|removed| Forbidden(removed.to_string()))?;
    }
    if executor.is_some_and(|executor| names_owner(&executor.command)) || names_owner(&task.command) && owner.is_none()
    {
        return Err(Forbidden(format!("only a task with an owner or an app can run as {OWNER}")));
    }
    if names_owner(&task.command) { caller.require_ids_of_others() } else { Ok(()) }
}

/// The options with which a task is recorded, if they differ from those that the caller has sent.
fn recorded(directory: &Directory, caller: &Identity, sent: &TaskOptions, is_container: bool) -> Option<TaskOptions> {
    if caller.kind != Kind::User {
        let id = sent.owner.as_deref()?;
        let successor = directory.responsible_for(id).ok().filter(|successor| *successor != id)?;
        return Some(TaskOptions { owner: Some(successor.to_owned()), ..sent.clone() });
    }
    // Commands, prologs and the history trust these fields. The agent needs the owner for a container's networks.
    let owner = (is_container || sent.owner.is_some()).then(|| caller.id().to_owned());
    let is_plain = sent.owner == owner && sent.app_id.is_none() && sent.job_id.is_none() && sent.job_details.is_none();
    (!is_plain).then(|| TaskOptions { owner, app_id: None, job_id: None, job_details: None, ..sent.clone() })
}

impl AccessStore {
    /// What [`OWNER`] stands for. An owner's first task waits until their number is stored.
    async fn unix_user(self: &Arc<Self>, caller: &Identity, owner: Owner<'_>) -> Result<String, Status> {
        loop {
            let found = self.directory().unix_user(owner);
            match found {
                UnixUser::Known(user) => return Ok(user),
                UnixUser::Unnumbered(key) => self.change(&caller.principal, |all| all.number(&key)).await?,
            };
        }
    }

    /// Gives a framework that names no user that of its caller.
    pub(crate) async fn complete_framework(
        self: &Arc<Self>,
        caller: &Identity,
        framework: &mut FrameworkInfo,
    ) -> Result<(), Status> {
        framework.user = framework.user.take().or_else(|| caller.unix_user.clone());
        if framework.user.as_deref() == Some(OWNER) {
            let id = Owner::user(caller.principal.as_str());
            let id =
                id.ok_or_else(|| Status::invalid_argument(format!("only a user's framework can run as {OWNER}")))?;
            framework.user = Some(self.unix_user(caller, Owner::User(id)).await?);
        }
        Ok(())
    }

    /// Completes the tasks and executors that [`authorise_owner`] has admitted.
    pub(crate) async fn complete_tasks(self: &Arc<Self>, caller: &Identity, accept: &mut Accept) -> Result<(), Status> {
        let directory = self.directory();
        for launch in accept.acceptances.iter_mut().flat_map(|acceptance| &mut acceptance.launches) {
            if let Some(executor) = launch.executor.as_mut().filter(|executor| names_owner(&executor.command)) {
                executor.command.user = Some(self.unix_user(caller, Owner::User(caller.id())).await?);
            }
            for task in &mut launch.tasks {
                if let Some(options) = recorded(&directory, caller, &task.options, task.container.is_some()) {
                    Arc::make_mut(task).options = options;
                }
                // The user of a framework does not apply to its containers.
                if caller.unix_user.is_some() && task.container.is_some() && task.command.user.is_none() {
                    Arc::make_mut(task).command.user.clone_from(&caller.unix_user);
                }
                if names_owner(&task.command)
                    && let Some(owner) = Owner::of_task(caller.principal.as_str(), &task.options)
                {
                    let user = self.unix_user(caller, owner).await?;
                    Arc::make_mut(task).command.user = Some(user);
                }
            }
        }
        Ok(())
    }

    pub(crate) fn limited_agents(&self) -> LimitedAgents {
        let snapshot = self.model.snapshot();
        let mut limited = LimitedAgents::default();
        for agent in snapshot.agents.values().filter(|agent| agent.state == AgentState::Connected) {
            limited.note(&agent.info.hostname, agent.capabilities);
        }
        limited
    }
}

impl LimitedAgents {
    /// Lists an agent under the gravest thing that it lacks, if any.
    pub(super) fn note(&mut self, hostname: &str, capabilities: Capabilities) {
        let lists = [
            (Capability::UnixIds, &mut self.old),
            (Capability::SwitchesUsers, &mut self.without_root),
            (Capability::PrivateTmp, &mut self.without_private_tmp),
        ];
        if let Some((_, list)) = lists.into_iter().find(|(needed, _)| !capabilities.contains(*needed)) {
            list.push(hostname.to_owned());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_chooses_neither_the_owner_nor_the_app_or_job_of_a_task() {
        let owner = Some("ann".to_owned());
        let app_id = Some("/shop/web".to_owned());
        let sent = TaskOptions { owner, app_id, job_id: Some(1), ..TaskOptions::default() };
        let of = |kind| recorded(&Directory::default(), &Identity::new(kind, "bob"), &sent, false);
        assert_eq!(of(Kind::User), Some(TaskOptions { owner: Some("bob".to_owned()), ..TaskOptions::default() }));
        assert_eq!(of(Kind::Service), None);
    }
}
