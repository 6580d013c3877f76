//! The sabotage switches of marathon-lite and the batch framework, and the worlds in which they matter.

use super::users::{
    policy::{WIDE_CPUS, is_preemptible},
    stack::{DATABASE, MIGRATION},
};
use crate::{
    faults::FaultKind,
    sabotage::Switch,
    schedulers::{Objects, behaviour::Behaviour},
    settings::Settings,
    world::World,
};
use batch_api::policy::Limits;
use batch_core::RestoreCheck;
use docker_front_core::NodeReport;
use durable_core::{Effect, RESTORED_KEY};
use marathon_lite_core::{
    app::PathId,
    instances::app_of,
    scheduler::{self as marathon, Command, Edit},
};
use proto_types::{SchedulerEvent, TaskState, time::Wall};
use std::{collections::BTreeSet, time::Duration};

impl Switch {
    /// The world for a rule of marathon-lite, haproxy-gen or the batch framework.
    pub(crate) fn durable_world(self, seed: u64) -> Option<Settings> {
        let marathon = ("marathon", "services", Behaviour::Marathon);
        let batch = ("jobs", "jobs", Behaviour::Jobs);
        let (framework, fault) = match self {
            Self::AppAcknowledgedBeforePersist | Self::InstanceIdsRepeat => (marathon, Some(FaultKind::Failover)),
            Self::DrainPolicyIgnored | Self::DrainHurried => (marathon, Some(FaultKind::Drain)),
            Self::NewAddressIgnored => (marathon, Some(FaultKind::Address)),
            Self::MinimumHealthIgnored
            | Self::InstanceEndIgnored
            | Self::UnhealthyInstanceServed
            | Self::InstanceReleasedInUse
            | Self::ServerNotRemoved
            | Self::PortOwnerForgotten => (marathon, None),
            Self::StartOnVolumeUnreported | Self::FailedMigrationTakenForSuccess | Self::SecretRestartsMigration => {
                let mut settings = Settings::small(seed, vec![marathon], Duration::from_secs(180), BTreeSet::new());
                settings.masters = 1;
                settings.agents = 4;
                settings.request_mean = Duration::from_secs(3);
                return Some(settings);
            }
            Self::JobAcknowledgedBeforePersist | Self::JobLaunchedBeforePersist | Self::JobNumberForgotten => {
                (batch, Some(FaultKind::Failover))
            }
            Self::RestoreUnnoticed | Self::RestoreEvidenceLost => (batch, Some(FaultKind::Restore)),
            Self::FinishedTakenForLost | Self::JobEndIgnored | Self::HoldIgnored => (batch, None),
            Self::EndTimedByArrival | Self::StepFileIgnored => (batch, Some(FaultKind::Outage)),
            Self::ReleaseAlwaysReported => (batch, Some(FaultKind::Reboot)),
            Self::JobLimitsForgotten | Self::LicencesMiscounted | Self::WideJobsOverlooked => {
                let length = Duration::from_secs(if self == Self::WideJobsOverlooked { 900 } else { 60 });
                let mut settings = Settings::small(seed, vec![batch], length, BTreeSet::new());
                settings.masters = 1;
                settings.agents = 2;
                settings.load_with_policy();
                return Some(settings);
            }
            Self::VolumeNoteLost => return Some(restore_world(seed, marathon, [FaultKind::Restore].into())),
            Self::InterruptionUnreported | Self::EveryStopTakenForInterruption | Self::ContainerUnreported => {
                let front = ("docker", "containers", Behaviour::Containers);
                return Some(restore_world(seed, front, [FaultKind::Restore, FaultKind::Drain].into()));
            }
            _ => return None,
        };
        let mut settings = Settings::small(seed, vec![framework], Duration::from_secs(60), fault.into_iter().collect());
        settings.masters = 1;
        settings.agents = 4;
        settings.fault_mean = Duration::from_secs(if fault == Some(FaultKind::Restore) { 4 } else { 15 });
        settings.request_mean = Duration::from_secs(3);
        if matches!(
            self,
            Self::AppAcknowledgedBeforePersist | Self::JobAcknowledgedBeforePersist | Self::JobLaunchedBeforePersist
        ) {
            settings.fatal_write_one_in = 3;
        }
        Some(settings)
    }
}

fn restore_world(seed: u64, framework: (&str, &str, Behaviour), faults: BTreeSet<FaultKind>) -> Settings {
    let mut settings = Settings::small(seed, vec![framework], Duration::from_secs(240), faults);
    settings.masters = 1;
    settings.agents = 4;
    settings.fault_mean = Duration::from_secs(12);
    settings.request_mean = Duration::from_secs(3);
    settings
}

impl World {
    pub(super) fn tamper_docker_input(&self, mut input: docker_front_core::Input) -> docker_front_core::Input {
        let docker_front_core::Input::Node { report: NodeReport::EngineUp { containers, .. }, .. } = &mut input else {
            return input;
        };
        if self.sabotages(Switch::ContainerUnreported) {
            containers.retain(|container| container.state.runs());
        }
        for container in containers {
            if self.sabotages(Switch::InterruptionUnreported) {
                container.is_interrupted = None;
            } else if self.sabotages(Switch::EveryStopTakenForInterruption) {
                container.is_interrupted = Some(!container.state.runs());
            }
        }
        input
    }

    pub(super) fn tamper_objects(&self, mut objects: Objects) -> Objects {
        if self.sabotages(Switch::JobNumberForgotten) {
            objects.remove("last");
        } else if self.sabotages(Switch::RestoreUnnoticed) {
            objects.remove(RESTORED_KEY);
        }
        objects
    }

    pub(super) fn tamper_seed(&self, seed: u64) -> u64 {
        if self.sabotages(Switch::InstanceIdsRepeat) { 0 } else { seed }
    }

    pub(super) fn tamper_marathon_input(&self, mut input: marathon::Input) -> marathon::Input {
        match (self.settings.sabotage, &mut input) {
            (
                Some(Switch::MinimumHealthIgnored),
                marathon::Input::Command { command: Command::Edit { edit: Edit::UpdateApp { body, .. }, .. }, .. },
            ) => {
                body["upgradeStrategy"]["minimumHealthCapacity"] = 0.into();
            }
            (Some(Switch::InstanceEndIgnored), marathon::Input::Scheduler(SchedulerEvent::Update(status)))
                if status.state.is_terminal() =>
            {
                status.state = TaskState::Killing;
            }
            (Some(Switch::StartOnVolumeUnreported), marathon::Input::Scheduler(SchedulerEvent::Update(status)))
                if !status.state.is_terminal() && self.runs(&status.task, DATABASE, "crash") =>
            {
                status.state = TaskState::Staging;
            }
            (
                Some(Switch::FailedMigrationTakenForSuccess),
                marathon::Input::Scheduler(SchedulerEvent::Update(status)),
            ) if status.state == TaskState::Failed && self.runs(&status.task, MIGRATION, "crash") => {
                status.state = TaskState::Finished;
            }
            (Some(Switch::SecretRestartsMigration), marathon::Input::Command { command, .. })
                if matches!(command, Command::Secret { .. }) =>
            {
                let migration = self.marathon().and_then(|(_, view)| view.root.app(&PathId::parse(MIGRATION).ok()?));
                if let Some(migration) = migration {
                    let edit = Edit::RestartApp(migration.id.clone());
                    *command = Command::Edit { edit, force: marathon::Force::Always, dry_run: false };
                }
            }
            (Some(Switch::VolumeNoteLost), marathon::Input::Volumes(Some(list))) => {
                for volume in &mut list.volumes {
                    volume.note = None;
                }
            }
            (Some(Switch::DrainHurried), marathon::Input::Scheduler(SchedulerEvent::AgentNotices(all))) => {
                let drains = all.notices.iter_mut().filter_map(|notice| notice.drain.as_mut());
                drains.for_each(|drain| drain.deadline = Some(Wall(0)));
            }
            (Some(Switch::NewAddressIgnored), marathon::Input::Scheduler(SchedulerEvent::AgentNotices(all))) => {
                all.notices.retain(|notice| notice.drain.is_some());
            }
            _ => {}
        }
        input
    }

    /// Whether a task belongs to this app, and its command starts with this word.
    fn runs(&self, task: &proto_types::TaskId, app: &str, word: &str) -> bool {
        app_of(task).is_some_and(|id| id.as_str() == app)
            && self.checker.apps.command_of(task).is_some_and(|command| command.starts_with(word))
    }

    pub(super) fn tamper_marathon_effects(&self, effects: &mut [Effect<marathon::Body>]) {
        if self.sabotages(Switch::AppAcknowledgedBeforePersist) {
            hasten(effects, |action| matches!(action, marathon::Body::Reply(..)));
        }
    }

    pub(super) fn tamper_batch_input(&mut self, mut input: batch_core::Input) -> batch_core::Input {
        if let batch_core::Input::Command { command, .. } = &mut input {
            self.tamper_batch_command(command);
        }
        if let batch_core::Input::RestoreCheck(RestoreCheck::Evidence(evidence)) = &mut input
            && matches!(self.settings.sabotage, Some(Switch::RestoreUnnoticed | Switch::RestoreEvidenceLost))
        {
            evidence.tasks.clear();
        }
        if let batch_core::Input::StepFile(_, steps) = &mut input
            && self.sabotages(Switch::StepFileIgnored)
        {
            steps.clear();
        }
        if let batch_core::Input::Scheduler(SchedulerEvent::Update(status)) = &mut input
            && crate::checker::job_results::shows_success(status)
        {
            if self.sabotages(Switch::JobEndIgnored) {
                status.state = TaskState::Running;
            } else if self.sabotages(Switch::FinishedTakenForLost) && self.kernel.rngs.sabotage.once_in(5) {
                status.state = TaskState::Gone;
            } else if self.sabotages(Switch::EndTimedByArrival) {
                status.timestamp = self.kernel.now.now(0).wall;
            } else if self.sabotages(Switch::ReleaseAlwaysReported) {
                status.data = br#"{"release": "confirmed"}"#.to_vec();
            }
        }
        input
    }

    fn tamper_batch_command(&self, command: &mut batch_core::Command) {
        if let batch_core::Command::Hold(job) = *command
            && self.sabotages(Switch::HoldIgnored)
        {
            *command = batch_core::Command::Release(job);
        }
        match (self.settings.sabotage, command) {
            (Some(Switch::JobLimitsForgotten), batch_core::Command::ApplyPolicy(change)) => {
                let parents = change.policy.accounts.values_mut().filter(|account| account.users.is_empty());
                parents.for_each(|account| account.limits = Limits::default());
            }
            (Some(Switch::LicencesMiscounted), batch_core::Command::ApplyPolicy(change)) => {
                change.policy.licenses.values_mut().for_each(|count| *count *= 2);
            }
            (Some(Switch::WideJobsOverlooked), batch_core::Command::Submit { spec, .. })
                if spec.cpus >= WIDE_CPUS && !is_preemptible(spec) =>
            {
                spec.mem = 100_000.0;
            }
            _ => {}
        }
    }

    pub(super) fn tamper_batch_effects(&self, effects: &mut [Effect<batch_core::Body>]) {
        if self.sabotages(Switch::JobAcknowledgedBeforePersist) {
            hasten(effects, |action| matches!(action, batch_core::Body::Reply(..)));
        } else if self.sabotages(Switch::JobLaunchedBeforePersist) {
            hasten(effects, |action| matches!(action, batch_core::Body::Accept { .. }));
        }
    }
}

/// Lets the chosen actions go first, without waiting for their commit.
fn hasten<D>(effects: &mut [Effect<D>], is_chosen: fn(&D) -> bool) {
    for effect in effects.iter_mut() {
        if let Effect::Do { after, action } = effect
            && is_chosen(action)
        {
            *after = None;
        }
    }
    effects.sort_by_key(|effect| !matches!(effect, Effect::Do { action, .. } if is_chosen(action)));
}
