//! The rules of releases that protect data. `docs/internals/releases.md` has their reasons.

use super::{Checker, apps::running_by_app, invariants::Invariant};
use crate::{
    agents::executors::End,
    durable::users::stack::{DATABASE, GROUP, MIGRATION, Program},
    world::World,
};
use marathon_lite_core::{
    app::PathId,
    instances::app_of,
    scheduler::{Command, Edit},
};
use proto_types::{ReservationId, TaskId, TaskInfo, TaskState, TaskStatus, VolumeInfo};
use std::collections::BTreeMap;

/// What the programs of the stack have done. A program's version is the number of the request that has asked for it.
#[derive(Debug, Default)]
pub(super) struct ReleaseHistory {
    /// The version and the volume of each launched database.
    databases: BTreeMap<TaskId, (u64, ReservationId)>,
    /// The version of the database that has last started on each volume.
    on_volumes: BTreeMap<ReservationId, u64>,
    /// The version of each launched migration.
    migrations: BTreeMap<TaskId, u64>,
    /// The newest migration that has really succeeded.
    migrated: u64,
    /// The newest migration of whose success marathon-lite has stored the report.
    known_as_migrated: u64,
    /// The last request that may take the database back.
    went_back_at: u64,
    /// The last request that runs the migration as it is defined, whatever its age.
    restarted_migration_at: u64,
    /// The last rollback of any kind, which may have undone a migration.
    rolled_back_at: u64,
    /// The last such rollback after which the user has restarted a web app, despite the warning.
    restarted_after_rollback: u64,
}

impl ReleaseHistory {
    pub(super) fn restore_released(&mut self, request: u64) {
        self.went_back_at = request;
        self.restarted_migration_at = request;
        self.rolled_back_at = request;
    }
}

impl Checker {
    /// The user of the stack sends a command.
    pub(crate) fn stack_requested(&mut self, request: u64, command: &Command) {
        let history = &mut self.releases;
        let edit = match command {
            Command::EndDeployment { revert: true, .. } => {
                history.went_back_at = request;
                history.rolled_back_at = request;
                return;
            }
            Command::Edit { edit, .. } => edit,
            _ => return,
        };
        match edit {
            Edit::RollBack { id, .. } if [GROUP, DATABASE].contains(&id.as_str()) => history.went_back_at = request,
            Edit::UpdateGroup { body, .. } if body.get("version").is_some() => history.went_back_at = request,
            Edit::RestartApp(id) if id.as_str() == MIGRATION => history.restarted_migration_at = request,
            Edit::RestartApp(id) if id.as_str() != DATABASE => {
                history.restarted_after_rollback = history.rolled_back_at
            }
            _ => {}
        }
        if matches!(edit, Edit::RollBack { .. }) || history.went_back_at == request {
            history.rolled_back_at = request;
        }
    }

    pub(super) fn stack_launches(&mut self, task: &TaskInfo) {
        let Some(app) = app_of(&task.id).filter(|app| is_in_stack(app.as_str())) else { return };
        let Some((version, needs)) = Program::numbers_in(task.command.value.trim()) else { return };
        let history = &mut self.releases;
        if let Some(volume) = VolumeInfo::of_task(task).into_iter().find_map(|volume| volume.reservation) {
            history.databases.insert(task.id.clone(), (version, volume));
        }
        let is_on_purpose = history.restarted_after_rollback > version;
        if needs > history.migrated && !is_on_purpose {
            let detail = format!("{} needs migration {needs}, and only {} has succeeded", task.id, history.migrated);
            return self.violate(Invariant::NoMigrationIsSkipped, detail);
        }
        if app.as_str() != MIGRATION {
            return;
        }
        history.migrations.insert(task.id.clone(), version);
        let newest = history.known_as_migrated;
        if version < newest && history.restarted_migration_at < newest {
            let detail = format!("{} runs migration {version} after {newest} has succeeded", task.id);
            self.violate(Invariant::NoMigrationGoesBackwards, detail);
        }
    }

    pub(super) fn stack_task_started(&mut self, task: &TaskId) {
        let history = &mut self.releases;
        let Some((version, volume)) = history.databases.get(task) else { return };
        let last = history.on_volumes.insert(volume.clone(), *version).unwrap_or_default();
        if *version < last && history.went_back_at < last {
            let detail = format!("{task} starts database {version} on the data of {last}");
            self.violate(Invariant::NoOlderProgramStartsOnNewerData, detail);
        }
    }

    pub(super) fn stack_task_ended(&mut self, task: &TaskId, end: End) {
        let history = &mut self.releases;
        if let Some(version) = history.migrations.get(task).filter(|_| end == End::Exited(0)) {
            history.migrated = history.migrated.max(*version);
        }
    }

    /// marathon-lite has stored what a status means.
    pub(crate) fn marathon_acknowledges(&mut self, status: &TaskStatus) {
        let history = &mut self.releases;
        if let Some(version) = history.migrations.get(&status.task).filter(|_| status.state == TaskState::Finished) {
            history.known_as_migrated = history.known_as_migrated.max(*version);
        }
    }
}

pub(super) fn is_in_stack(id: &str) -> bool {
    id.strip_prefix(GROUP).is_some_and(|rest| rest.starts_with('/'))
}

/// Whatever has happened, the stack runs as its correct file says.
pub(super) fn a_correct_file_repairs_the_stack(world: &World) -> Option<String> {
    let stack = world.stack.as_ref()?;
    let (_, view) = world.marathon()?;
    if !stack.is_repair {
        return Some("the correct file is not applied yet".to_owned());
    }
    let mut running = running_by_app(world);
    running.retain(|id, _| is_in_stack(id.as_str()));
    for (id, program, instances) in stack.apps() {
        let id = PathId::parse(&id).ok()?;
        if let Some(deployment) = view.deployment_of(&id) {
            return Some(format!("deployment {} of {id} has not ended", deployment.id));
        }
        let tasks = running.remove(&id).unwrap_or_default();
        let found: Vec<_> = tasks.iter().filter_map(|(_, key)| world.checker.apps.command_of(&key.task)).collect();
        let wanted = if id.as_str() == MIGRATION { 0 } else { instances as usize };
        if found != vec![program.to_string(); wanted] {
            return Some(format!("{id} is {program}, and {found:?} run"));
        }
    }
    running.keys().next().map(|id| format!("{id} still runs"))
}
