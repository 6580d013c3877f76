//! Checks that the caller may make a change.
//!
//! A request is judged by what it would do to the tree, so no spelling of ids and no kind of request gets around a
//! permission.

use super::targets::Named;
use crate::{
    app::PathId,
    deployment::DeploymentId,
    group::{Changed, Group, Root},
    launch::sample_tasks,
    run_spec::RunSpec,
    scheduler::{Command, Marathon, Refused, VolumeCommand},
};
use access::{Forbidden, Identity, Kind, Permission};
use proto_types::{
    TaskId, TaskInfo,
    container::{Container, Network, OF_TASK},
};
use std::{collections::BTreeSet, sync::Arc};

/// What a caller is about to do.
#[derive(Clone, Copy)]
pub(crate) enum Intent<'a> {
    /// Send this command. This is judged before the command is read, so that its errors tell nothing about others' apps.
    Send(&'a Command),
    /// Deploy these apps and pods again, although they don't change.
    Retry(&'a BTreeSet<PathId>),
    /// Attach, detach, keep or remove a volume that belongs to this app or pod.
    ChangeVolumesOf(&'a PathId),
    /// Make this tree what is wanted.
    Deploy(&'a Root),
    /// Cancel a deployment that is in the way.
    Cancel(&'a DeploymentId),
}

impl Marathon {
    /// Checks that a caller may do something. None: the caller needs no credential.
    pub(crate) fn authorise(&self, caller: Option<&Identity>, intent: Intent<'_>) -> Result<(), Refused> {
        let Some(caller) = caller.filter(|caller| !caller.permissions.are_all()) else { return Ok(()) };
        match intent {
            Intent::Send(command) => Ok(self.may_send(caller, command)?),
            Intent::Retry(ids) => Ok(ids.iter().try_for_each(|id| deploys(caller, id))?),
            Intent::ChangeVolumesOf(app) => Ok(deploys(caller, app)?),
            Intent::Deploy(target) => self.may_deploy(caller, target),
            Intent::Cancel(id) => Ok(self.may_cancel(caller, id)?),
        }
    }

    fn may_send(&self, caller: &Identity, command: &Command) -> Result<(), Forbidden> {
        let may_end = |task: &TaskId| self.instances.of_task(task).map_or(Ok(()), |one| deploys(caller, &one.app));
        match command {
            Command::Edit { edit, .. } => {
                // Also if they would stay as they are: the answer would confirm a guess at their environment.
                let Named { specs, groups } = edit.named();
                specs.iter().try_for_each(|id| deploys(caller, id))?;
                groups.iter().try_for_each(|id| deploys_within(caller, id))?;
            }
            Command::TakenOut { .. } if is_balancer(caller) => return Ok(()),
            Command::TakenOut { task, .. } => may_end(task)?,
            Command::KillInstances { instances, .. } => instances.iter().try_for_each(may_end)?,
            Command::EndDeployment { id, .. } => self.may_cancel(caller, id)?,
            Command::Promote(id) => {
                let mut actions = self.view.deployments.get(id).into_iter().flat_map(|deployment| deployment.actions());
                actions.try_for_each(|action| deploys(caller, &action.id))?;
            }
            Command::HoldSecrets { .. } => return holds_secrets(caller),
            Command::Secret { name, .. } => deploys(caller, &name.path)?,
            Command::ReportTraffic { .. } | Command::ReportObjections { .. } | Command::ReportUnserved { .. } => {
                return reports_traffic(caller);
            }
            Command::Rebalance { path, .. } => deploys(caller, path)?,
            Command::Volume(VolumeCommand::Create { app, .. } | VolumeCommand::Attach { app, .. }) => {
                deploys(caller, app)?
            }
            // The volume's present app is checked when the command runs.
            Command::Volume(_) => {}
            Command::ResetDelay(id) => deploys(caller, id)?,
        }
        deploys_within(caller, &PathId::root())
    }

    fn may_cancel(&self, caller: &Identity, id: &DeploymentId) -> Result<(), Forbidden> {
        let mut actions = self.view.deployments.get(id).into_iter().flat_map(|deployment| deployment.actions());
        let checked = actions.try_for_each(|action| deploys(caller, &action.id));
        checked.map_err(|why| Forbidden(format!("deployment {id} would be cancelled: {why}")))
    }

    fn may_deploy(&self, caller: &Identity, target: &Root) -> Result<(), Refused> {
        let root = &self.view.root;
        let apps = target.changed_apps(root).into_iter();
        let apps = apps.map(|one| (one.id, one.before.map(RunSpec::App), one.after.map(RunSpec::App)));
        let pods = target.changed_pods(root).into_iter();
        let pods = pods.map(|one| (one.id, one.before.map(RunSpec::Pod), one.after.map(RunSpec::Pod)));
        for (id, before, after) in apps.chain(pods) {
            deploys(caller, &id)?;
            if let Some(after) =
                after.filter(|after| !before.as_ref().is_some_and(|before| after.runs_the_same_as(before)))
            {
                may_take_role(caller, before.as_ref(), &after, target)?;
                may_run(caller, &after)?;
            }
        }
        Ok(target.changed_groups(root).iter().try_for_each(|change| may_change_group(caller, change))?)
    }
}

/// Checks that a caller may change an app, a pod, or all of a group.
pub fn deploys(caller: &Identity, id: &PathId) -> Result<(), Forbidden> {
    caller.require(&Permission::Deploy(id.to_string()))
}

/// Checks that a caller may change at least a part of a group.
pub fn deploys_within(caller: &Identity, group: &PathId) -> Result<(), Forbidden> {
    let whole = Permission::Deploy(group.to_string());
    if caller.permissions.iter().any(|held| whole.includes(held)) { Ok(()) } else { caller.require(&whole) }
}

/// Checks that a caller may say which secrets a framework's jobs need.
pub fn holds_secrets(caller: &Identity) -> Result<(), Forbidden> {
    let runs_frameworks = caller.kind == Kind::Service && caller.permissions.include_a_framework();
    if runs_frameworks { Ok(()) } else { caller.require(&Permission::Operate) }
}

/// Checks that a caller may report the traffic of apps.
pub fn reports_traffic(caller: &Identity) -> Result<(), Forbidden> {
    if is_balancer(caller) { Ok(()) } else { caller.require(&Permission::Operate) }
}

/// Load balancers join as services that only view. What they say only shortens the wait of a task that is being killed,
/// scales an app within its bounds, or delays a release. Only an operator can admit a service.
fn is_balancer(caller: &Identity) -> bool {
    caller.may(if caller.kind == Kind::Service { &Permission::View } else { &Permission::Operate })
}

fn may_change_group(caller: &Identity, change: &Changed<Group>) -> Result<(), Forbidden> {
    let before = change.before.as_deref();
    let after = change.after.as_deref();
    let enforces = |group: Option<&Group>| group.is_some_and(|group| group.enforces_role);
    let dependencies = |group: Option<&Group>| group.map(|group| group.dependencies.clone()).unwrap_or_default();
    if enforces(before) && !enforces(after) {
        return may_leave_role(caller, &change.id);
    }
    if enforces(before) != enforces(after) || dependencies(before) != dependencies(after) {
        return deploys(caller, &change.id);
    }
    // The groups above an app are made with it, and get a new version whenever it changes.
    if before.is_some() && after.is_some() { Ok(()) } else { deploys_within(caller, &change.id) }
}

/// Earlier versions are not validated again, and may be from before their group enforced its role.
fn may_take_role(caller: &Identity, before: Option<&RunSpec>, after: &RunSpec, root: &Root) -> Result<(), Forbidden> {
    let enforced = after.id().top_level_group().filter(|group| root.enforcing().contains(*group));
    let is_kept = before.is_some_and(|before| before.role() == after.role());
    if enforced.is_none() || after.role() == enforced || is_kept { Ok(()) } else { may_leave_role(caller, after.id()) }
}

/// An enforced role binds those who deploy in the group, so they cannot lift it.
fn may_leave_role(caller: &Identity, id: &PathId) -> Result<(), Forbidden> {
    deploys(caller, &PathId::root())
        .map_err(|why| Forbidden(format!("{id} is bound to its role by enforceRole: {why}")))
}

/// Checks the user, the privileges and the secrets of the tasks that a definition would launch.
fn may_run(caller: &Identity, spec: &RunSpec) -> Result<(), Refused> {
    let about = |why: Forbidden| Forbidden(format!("{}: {why}", spec.id()));
    let tasks = sample_tasks(spec).map_err(|why| Refused::Argument(format!("{}: {why}", spec.id())))?;
    for task in &tasks {
        if joins_foreign_container(task, &tasks) {
            let why = |why| Forbidden(format!("the task uses the network or IPC of another container: {why}"));
            caller.require(&Permission::Privileged).map_err(why).map_err(about)?;
        }
        // Only a rollback brings back a definition without a user. It runs as the server's or the agent's user.
        if task.command.user.is_none() {
            caller.require(&Permission::RunAs("root".to_owned())).map_err(about)?;
        }
        access::tasks::authorise(caller, task).map_err(about)?;
    }
    Ok(spec.secrets().values().try_for_each(|source| may_read_secret(caller, source)).map_err(about)?)
}

/// Whether a task enters a namespace that is not one of its own instance. The master allows that within a framework, and
/// everybody's apps are in the same one.
fn joins_foreign_container(task: &TaskInfo, instance: &[Arc<TaskInfo>]) -> bool {
    let Some(Container::Docker(docker)) = &task.container else { return false };
    let network = match &docker.network {
        Network::Named(name) => Some(name),
        _ => None,
    };
    let ipc = docker.options.iter().filter(|option| option.name == "ipc").map(|option| &option.value);
    let is_own = |name: &str| instance.iter().any(|own| name.strip_prefix(OF_TASK) == Some(own.id.as_str()));
    network.into_iter().chain(ipc).any(|name| name.contains(':') && !is_own(name))
}

/// The file `shop/db/password` of the secrets' directory belongs to the group `/shop/db`.
fn may_read_secret(caller: &Identity, source: &str) -> Result<(), Forbidden> {
    match crate::secrets::Source::parse(source) {
        Some(Ok(stored)) => {
            let about = |why| Forbidden(format!("you may not use {}: {why}", stored.name.in_words()));
            return deploys(caller, &stored.name.path).map_err(about);
        }
        // It is refused later, with the cause.
        Some(Err(_)) => return Ok(()),
        None => {}
    }
    let name = source.strip_prefix("file:").unwrap_or(source);
    let is_in_directory = !source.starts_with("env:") && name.split('/').all(|part| !["", ".", ".."].contains(&part));
    let is_privileged = caller.may(&Permission::Privileged);
    let needed = if is_in_directory && !is_privileged {
        Permission::to_deploy(&format!("/{name}"))
    } else {
        Permission::Privileged
    };
    caller.require(&needed).map_err(|why| {
        Forbidden(format!("the secret {source} is outside the groups that you may deploy to (file:GROUP/NAME): {why}"))
    })
}
