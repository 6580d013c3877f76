//! Keeps services serving after a restore.
//!
//! The instances in a backup may have been replaced since. Their successors are unknown here, but the load balancers still
//! use them. So those tasks are spared, and the load balancers keep their configuration, until known instances serve.

use crate::{
    app::PathId,
    deployment::Deployment,
    instances::app_of,
    run_spec::RunSpec,
    scheduler::{Marathon, View, stored::Key},
};
use proto_types::{KillPolicy, TaskId, TaskState, TaskStatus, time::Monotonic};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The longest time for which load balancers keep their configuration.
const GRACE_MAX: Duration = Duration::from_secs(120);

/// The agents have reported their tasks this long after the subscription.
const TASKS_KNOWN_WITHIN: Duration = Duration::from_secs(15);

/// Load balancers have read the new instances after this time.
const BALANCERS_FOLLOW_WITHIN: Duration = Duration::from_secs(10);

/// The grace period after a restore, in which tasks that the backup lacks keep serving until restored instances do.
#[derive(Debug)]
pub(crate) struct RestoreGrace {
    /// The apps and pods that the load balancers wait for.
    pending: BTreeSet<PathId>,
    /// Running tasks that the backup lacks.
    spared: BTreeMap<PathId, BTreeSet<TaskId>>,
    /// When the wait ends. Once nothing is pending: when the spared tasks are killed.
    deadline: Monotonic,
}

impl Marathon {
    /// A new leader begins a grace period if the store was restored, or if the previous leader did not finish one.
    pub(crate) fn begin_restore_grace(&mut self) {
        if self.view.restore.restored.is_none() && !self.view.restore.holds_balancers {
            return;
        }
        let services =
            self.view.specs().filter(|spec| (spec.is_resident() || !spec.is_exclusive()) && spec.instances() > 0);
        let pending: BTreeSet<PathId> = services.map(|spec| spec.id().clone()).collect();
        self.view.restore.holds_balancers = !pending.is_empty();
        let wait = if pending.is_empty() { Duration::ZERO } else { GRACE_MAX };
        self.restore_grace =
            Some(RestoreGrace { pending, spared: BTreeMap::new(), deadline: self.now.monotonic + wait });
        self.outbox.put(&Key::RestoreGrace, b"true".to_vec());
    }

    /// Whether planned stops have to wait, because this leader or the load balancers don't know the instances yet.
    pub(crate) fn must_delay_stops(&self, id: &PathId) -> bool {
        self.unconfirmed.has(id) || self.view.restore.holds_balancers
    }

    /// Whether the unknown task of this update may keep running for now.
    pub(crate) fn spare(&mut self, status: &TaskStatus) -> bool {
        let Some(restore_grace) = &mut self.restore_grace else { return false };
        let spec = app_of(&status.task).and_then(|id| RunSpec::find(&self.view.root, &id));
        let Some(spec) = spec.filter(|spec| !spec.is_exclusive()) else { return false };
        let tasks = restore_grace.spared.entry(spec.id().clone()).or_default();
        let runs = status.state == TaskState::Running;
        if runs {
            // Reported now, because the operator may confirm the restore before the task is killed.
            if tasks.insert(status.task.clone()) && self.view.restore.restored.is_some() {
                self.view.restore.note_killed(&status.task, self.now.wall);
            }
        } else {
            tasks.remove(&status.task);
        }
        runs
    }

    pub(crate) fn watch_restore_grace(&mut self) {
        let Some(mut restore_grace) = self.restore_grace.take() else { return };
        let is_due = self.now.monotonic >= restore_grace.deadline;
        if restore_grace.pending.is_empty() && is_due {
            let spared: Vec<TaskId> = std::mem::take(&mut restore_grace.spared).into_values().flatten().collect();
            if spared.is_empty() {
                return self.outbox.remove(&Key::RestoreGrace);
            }
            // With their own drain time, for the connections that are still open.
            spared.iter().for_each(|task| self.kill_spared(task, KillPolicy::default()));
            // The kills may get lost with this leader, so the grace period stays stored a little longer.
            restore_grace.deadline = self.now.monotonic + BALANCERS_FOLLOW_WITHIN;
        } else if !restore_grace.pending.is_empty() {
            let RestoreGrace { pending, spared, .. } = &mut restore_grace;
            pending.retain(|id| !is_due && self.holds_balancers_for(id, spared.entry(id.clone()).or_default()));
            if pending.is_empty() {
                self.view.restore.holds_balancers = false;
                self.dirty.extend(self.instances.by_app().keys().cloned());
                restore_grace.deadline = self.now.monotonic + BALANCERS_FOLLOW_WITHIN;
            }
        }
        self.restore_grace = Some(restore_grace);
    }

    /// Whether the load balancers have to wait for an app or pod. Kills a spared task if nothing can start beside them.
    fn holds_balancers_for(&mut self, id: &PathId, spared: &mut BTreeSet<TaskId>) -> bool {
        let Some(spec) = RunSpec::find(&self.view.root, id) else { return false };
        let counts = self.instances.counts(id);
        let is_informed = !self.unconfirmed.has(id);
        if is_informed && counts.serving >= spec.instances() {
            return false;
        }
        if spared.is_empty() {
            return !self.subscribed || self.now.monotonic < self.reconciled_at + TASKS_KNOWN_WITHIN;
        }
        if !is_informed || counts.serving < counts.wanted() || !self.has_no_room(id) {
            return true;
        }
        if counts.serving == 0
            && let Some(task) = spared.pop_first()
        {
            self.kill_spared(&task, KillPolicy::UNDRAINED);
            self.queue.instance_gone(id, self.wall());
        }
        counts.serving == 0
    }

    fn kill_spared(&mut self, task: &TaskId, policy: KillPolicy) {
        let kills = self.instances.kill_unknown(task, policy, self.wall());
        self.kill(kills);
    }

    /// The operator has released the work that waits after a restore.
    pub(crate) fn confirm_restore(&mut self) {
        let held: Vec<RunSpec> = self.view.specs().filter(|spec| self.view.awaits_release(spec)).collect();
        if self.view.restore.confirm() {
            self.outbox.remove(&Key::Restored);
        }
        self.replace_later_releases();
        for id in held.iter().map(RunSpec::id) {
            self.dirty.insert(id.clone());
            if let Some(mut deployment) = self.view.deployment_of(id).map(|one| Deployment::clone(one)) {
                deployment.restart_deadline(id, self.wall());
                self.put_step(deployment);
            }
        }
    }
}

impl View {
    /// Whether this is a run-once app from a backup. Its open runs may have taken place since, so the operator decides.
    pub(crate) fn awaits_release(&self, spec: &RunSpec) -> bool {
        self.restore.restored.is_some_and(|at| spec.config_version().millis() < at.0)
            && spec.run_once().is_some()
            && self.runs_over(spec) < spec.instances()
    }
}
