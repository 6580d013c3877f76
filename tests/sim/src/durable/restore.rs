//! Backups and restores of frameworks' stores, and the evidence from which the batch framework learns of a restore.

use super::View;
use crate::{
    faults::FaultKind,
    kernel::hosts::{FrameworkIndex, SchedulerIndex},
    schedulers::behaviour::Behaviour,
    world::World,
};
use batch_core::{Evidence, Input, RestoreCheck, SeenTask};
use durable_core::RESTORED_KEY;
use master_core::effect::AgentState;
use proto_types::TaskStatus;
use std::time::Duration;

/// How long evidence waits for agents that have not returned to a new master, as in the real shell.
const EVIDENCE_TIMEOUT: Duration = Duration::from_secs(15);

impl World {
    /// Copies a framework's store. A backup needs a leader, which has dealt with the previous restore.
    pub(crate) fn back_up(&mut self, framework: FrameworkIndex) {
        let host = self.framework_mut(framework);
        if !host.objects.is_empty() && !host.objects.contains_key(RESTORED_KEY) {
            host.backup = Some(host.objects.clone());
        }
    }

    /// Stops all schedulers of a framework, replaces its store by the backup, and starts a new scheduler.
    pub(crate) fn restore(&mut self, framework: FrameworkIndex) {
        let backup = self.framework_mut(framework).backup.take();
        let Some(mut objects) = backup.filter(|_| !self.faults_over) else { return };
        for index in (0..self.schedulers.len() as u32).map(SchedulerIndex) {
            if self.scheduler(index).framework == framework {
                self.crash_scheduler(index);
            }
        }
        self.kernel.note(format_args!("the store of {framework} is restored"));
        objects.insert(RESTORED_KEY.to_owned(), self.kernel.now.now(0).wall.0.to_string().into_bytes());
        self.framework_mut(framework).objects = objects;
        if let Some(id) = self.framework(framework).id.clone() {
            self.checker.evidence.store_restored(&id);
        }
        if self.framework(framework).behaviour == Behaviour::Jobs {
            // Other faults may make the master forget the results since the backup.
            self.checker.batch_restored(self.settings.faults.iter().any(|kind| *kind != FaultKind::Restore));
        }
        self.on_scheduler_takes_over(framework);
    }

    /// Whether marathon-lite's users wait for the operator after a restore, who releases it at some point.
    pub(super) fn awaits_release_of_apps(&mut self) -> bool {
        let Some((index, _)) = self.marathon() else { return false };
        let is_restored = self.framework(self.scheduler(index).framework).objects.contains_key(RESTORED_KEY);
        if is_restored && self.kernel.rngs.users.once_in(12) {
            let request = self.next_request();
            self.kernel.note(format_args!("request {request}: release the apps"));
            self.checker.apps_released(request);
            self.give_marathon(index, marathon_lite_core::scheduler::Input::ConfirmRestore);
            self.settle_term(index);
        }
        is_restored
    }

    /// Hands the master's list of tasks to a core that waits for it.
    pub(super) fn send_evidence(&mut self, index: SchedulerIndex) {
        let now = self.kernel.now;
        let Some(term) = self.term_mut(index) else { return };
        let View::Batch(view) = &term.shown else { return };
        let Some(framework) = view.framework.clone().filter(|_| view.subscribed && view.restore.is_checking()) else {
            term.checks_since = None;
            return;
        };
        let waited = now - *term.checks_since.get_or_insert(now);
        let is_complete = self.model.agents.values().all(|agent| agent.state != AgentState::Recovered);
        if self.leading().is_none() || (!is_complete && waited < EVIDENCE_TIMEOUT) {
            return;
        }
        let own = self.model.tasks.iter().filter(|(key, _)| key.framework == framework);
        let tasks = own.map(|(_, task)| SeenTask {
            status: TaskStatus { agent: Some(task.agent.clone()), ..task.latest.clone() },
            host: self.model.agents.get(&task.agent).map(|agent| agent.info.hostname.clone()).unwrap_or_default(),
        });
        let evidence = Evidence { tasks: tasks.collect(), ..Evidence::default() };
        self.kernel.note(format_args!("{index} compares its store with {} tasks", evidence.tasks.len()));
        let input = Input::RestoreCheck(RestoreCheck::Evidence(evidence));
        self.checker.batch_receives(&input);
        self.give_batch(index, input);
    }
}
