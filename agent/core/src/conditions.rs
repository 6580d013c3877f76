//! Tracks the conditions of the agent's machine, such as a full disk. The shell's regular checks find most of them, and
//! failed launches reveal the rest.

use crate::{Agent, Body, link::RegistrationState};
use proto_types::{
    AgentCondition, ConditionKind, ExecutorId, TaskState, TaskStatus, condition::has, link::FromAgent, time::Monotonic,
};
use std::{collections::VecDeque, time::Duration};

/// How long the agent reports a fault of its machine after the fault has made a launch fail.
///
/// No check shows whether such a fault has passed. Only another launch can show that. So the agent drops the fault
/// after this time, in order to get new tasks.
const RETRY_LAUNCH_AFTER: Duration = Duration::from_secs(15);

/// The time between two attempts to look up a Unix user that the machine did not know.
const LOOKUP_INTERVAL: Duration = Duration::from_secs(5);

/// How long the agent reports an unknown Unix user, or an image that is too large. The time counts from the last launch
/// that failed for this reason.
///
/// These conditions must expire, because no later task may ever use that user or image again.
const LASTING_FAULT_RETENTION: Duration = Duration::from_secs(600);

/// The maximum number of faults from failed launches that the agent remembers. The same limit applies to
/// [`Conditions::large_images`].
const SUBJECTS_MAX: usize = 16;

#[derive(Debug, Default)]
pub(crate) struct Conditions {
    checked: Vec<AgentCondition>,
    /// The condition that says why the journal cannot be written. It is `None` while the journal works.
    pub(crate) unwritable: Option<AgentCondition>,
    launch_faults: Vec<LaunchFault>,
    /// The images that have failed once for lack of disk space, the newest first.
    large_images: VecDeque<String>,
}

#[derive(Debug)]
struct LaunchFault {
    condition: AgentCondition,
    until: Monotonic,
    /// When the agent next looks up the Unix user. This is only set if the fault is an unknown user.
    next_lookup: Option<Monotonic>,
}

impl Conditions {
    /// Lists each condition once, the worst first.
    pub(crate) fn list(&self) -> Vec<AgentCondition> {
        // A full disk is the likely cause of any other fault that stops all work, so such faults are left out.
        let is_full = has(&self.checked, ConditionKind::DiskFull);
        let others = self.unwritable.iter().chain(self.launch_faults.iter().map(|fault| &fault.condition));
        let mut conditions = self.checked.clone();
        for other in others.filter(|other| !(is_full && other.kind.stops_all_work())) {
            if !conditions.iter().any(|listed| listed.is_same(other)) {
                conditions.push(other.clone());
            }
        }
        conditions.sort_by_key(|condition| condition.kind);
        conditions.truncate(AgentCondition::COUNT_MAX);
        conditions
    }

    pub(crate) fn is_disk_full(&self) -> bool {
        has(&self.checked, ConditionKind::DiskFull)
    }

    /// Records a fault that a failed launch has revealed, and returns the condition that the agent reports for the
    /// fault.
    fn add(&mut self, mut condition: AgentCondition, now: Monotonic) -> AgentCondition {
        if condition.kind == ConditionKind::NoRoomForImage && self.is_too_large(&condition) {
            condition.kind = ConditionKind::ImageTooLarge;
        }
        let is_user = condition.kind == ConditionKind::UnknownUser;
        let until = now
            + if is_user || condition.kind == ConditionKind::ImageTooLarge {
                LASTING_FAULT_RETENTION
            } else {
                RETRY_LAUNCH_AFTER
            };
        if let Some(known) = self.launch_faults.iter_mut().find(|fault| fault.condition.is_same(&condition)) {
            known.until = until;
            return condition;
        }
        if self.launch_faults.len() >= SUBJECTS_MAX
            && let Some(oldest) = self.launch_faults.iter().position(|fault| !fault.condition.subject.is_empty())
        {
            self.launch_faults.remove(oldest);
        }
        let next_lookup = is_user.then(|| now + LOOKUP_INTERVAL);
        self.launch_faults.push(LaunchFault { condition: condition.clone(), until, next_lookup });
        condition
    }

    /// Whether the image that `fault` names is too large for this machine.
    ///
    /// When an image fails for lack of disk space for the first time, the agent remembers the image and tries to free
    /// space. The condition for that failure expires after a short time. If the same image fails again after that, the
    /// image counts as too large.
    fn is_too_large(&mut self, fault: &AgentCondition) -> bool {
        let launch_conditions = self.launch_faults.iter().map(|recorded| &recorded.condition);
        let mut of_image = launch_conditions.filter(|condition| condition.subject == fault.subject);
        if let Some(known) = of_image.find(|condition| condition.kind != ConditionKind::UnknownUser) {
            return known.kind == ConditionKind::ImageTooLarge;
        }
        if let Some(index) = self.large_images.iter().position(|image| *image == fault.subject) {
            return self.large_images.remove(index).is_some();
        }
        self.large_images.truncate(SUBJECTS_MAX - 1);
        self.large_images.push_front(fault.subject.clone());
        false
    }
}

impl Agent {
    pub(crate) fn on_checked(&mut self, checked: Vec<AgentCondition>) {
        self.change_conditions(|conditions| conditions.checked = checked);
    }

    pub(crate) fn on_journal(&mut self, error: Option<String>) {
        let describe = |error| format!("It cannot write its journal: {error}. It still stops tasks on request.");
        let unwritable = error.map(|error| AgentCondition::new(ConditionKind::Unwritable, "", &describe(error)));
        self.change_conditions(|conditions| conditions.unwritable = unwritable);
    }

    /// Records a condition of the agent if `status` says that a fault of the machine has made the task fail. The agent
    /// calls this before it sends `status` to the master.
    ///
    /// The agent believes only the built-in executor, and removes the fault from the update of a custom executor. A
    /// custom executor could report a false fault to keep other work off the agent.
    pub(crate) fn note_machine_fault(&mut self, executor: &ExecutorId, status: &mut TaskStatus) {
        let Some(fault) = status.machine_fault() else { return };
        let now = self.now.monotonic;
        let is_trusted = executor.is_built_in() && status.state == TaskState::Failed;
        let fault = is_trusted.then(|| self.change_conditions(|conditions| conditions.add(fault, now)));
        status.set_machine_fault(fault.as_ref());
    }

    /// Records that an executor cannot start. Returns the condition that the caller puts into the status updates of the
    /// tasks that wait for this executor.
    pub(crate) fn note_executor_fault(&mut self, why: &str, unknown_user: Option<&str>) -> Option<AgentCondition> {
        let kind = if unknown_user.is_some() { ConditionKind::UnknownUser } else { ConditionKind::CannotLaunch };
        let subject = unknown_user.unwrap_or_default();
        let now = self.now.monotonic;
        let fault = AgentCondition::of_launch(kind, subject, why);
        (fault.subject == subject).then(|| self.change_conditions(|conditions| conditions.add(fault, now)))
    }

    pub(crate) fn review_conditions(&mut self) {
        let now = self.now.monotonic;
        if self.conditions.launch_faults.iter().any(|fault| fault.until <= now) {
            self.change_conditions(|conditions| conditions.launch_faults.retain(|fault| now < fault.until));
        }
        for fault in &mut self.conditions.launch_faults {
            if fault.next_lookup.is_some_and(|due| due <= now) {
                fault.next_lookup = Some(now + LOOKUP_INTERVAL);
                self.effect_queue
                    .push(None, Body::LookUpUser { name: fault.condition.subject.clone(), for_master: false });
            }
        }
    }

    pub(crate) fn on_user_looked_up(&mut self, name: String, is_known: bool, for_master: bool) {
        if is_known {
            let is_repaired = |fault: &LaunchFault| fault.next_lookup.is_some() && fault.condition.subject == name;
            self.change_conditions(|conditions| conditions.launch_faults.retain(|fault| !is_repaired(fault)));
        }
        // The agent may have connected to another master while the lookup ran. That master may have version 0.4, which
        // cannot read the answer. So only answer a master that has asked about a user on this connection.
        if for_master && self.link.as_ref().is_some_and(|link| link.asks_for_users) {
            self.send_to_master(None, FromAgent::UserLookedUp { name, is_known });
        }
    }

    /// Applies `change` to the conditions, and tells the master at once if a condition has begun or ended. If only a
    /// condition's message has changed, the master gets the new message in the answer to its next ping.
    fn change_conditions<T>(&mut self, change: impl FnOnce(&mut Conditions) -> T) -> T {
        let before = self.conditions.list();
        let result = change(&mut self.conditions);
        let after = self.conditions.list();
        self.view_changed |= before != after;
        let has_changed = before.len() != after.len() || before.iter().zip(&after).any(|(old, new)| !old.is_same(new));
        if has_changed && self.link.as_ref().is_some_and(|link| link.registration_state != RegistrationState::NotSent) {
            self.pong();
        }
        result
    }
}
