//! Holds and releases jobs and elements of arrays. The hold of a whole job is part of its description.

use crate::{Answer, Batch, Caller, Job, Refused};
use access::Permission;
use batch_api::{JobId, spec::Array};
use imbl::OrdSet;
use std::sync::Arc;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HoldChange {
    Hold,
    /// A hold that the owner can release, whoever asks for it.
    UserHold,
    Release,
}

/// The holds of a job that its owner cannot release.
#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct AdminHolds {
    pub(crate) all: bool,
    pub(crate) elements: OrdSet<u32>,
}

impl AdminHolds {
    pub(crate) fn has(&self, index: u32) -> bool {
        self.all || self.elements.contains(&index)
    }
}

impl Job {
    pub(crate) fn has_admin_holds(&self) -> bool {
        self.admin_holds.all || !self.admin_holds.elements.is_empty()
    }

    /// Marks these elements as held by an administrator, or removes the mark. None means all.
    fn set_admin_holds(&mut self, indices: Option<&[u32]>, is_held: bool) {
        let Some(indices) = indices else {
            self.admin_holds = AdminHolds { all: is_held, elements: OrdSet::new() };
            return;
        };
        if self.admin_holds.all && !is_held {
            self.admin_holds = AdminHolds { all: false, elements: self.indices().collect() };
        }
        for index in indices {
            if is_held {
                self.admin_holds.elements.insert(*index);
            } else {
                self.admin_holds.elements.remove(index);
            }
        }
    }

    /// Whether an element is held, by itself or with its job.
    #[must_use]
    pub fn is_held(&self, index: u32) -> bool {
        self.spec.held || self.held_elements.contains(&index)
    }

    #[must_use]
    pub fn has_holds(&self) -> bool {
        self.spec.held || !self.held_elements.is_empty()
    }

    /// The number of waiting elements that are not held.
    pub(crate) fn waiting_without_hold(&self) -> u32 {
        let is_waiting = |index: &&u32| {
            self.elements.get(*index).is_none_or(|one| !one.is_active() && one.phase != crate::Phase::Over)
        };
        let held = u32::try_from(self.held_elements.iter().filter(is_waiting).count()).unwrap_or(u32::MAX);
        if self.spec.held { 0 } else { self.tally.waiting().saturating_sub(held) }
    }

    /// Whether an element waits for nothing but its job, a place, or its release.
    pub(crate) fn is_ready(&self, index: u32) -> bool {
        self.ready.contains(&index) || self.ready_when_released.contains(&index)
    }

    pub(crate) fn set_ready(&mut self, index: u32, is_ready: bool) {
        let set = if self.held_elements.contains(&index) { &mut self.ready_when_released } else { &mut self.ready };
        if is_ready {
            set.insert(index);
        } else {
            set.remove(&index);
        }
    }

    pub(crate) fn set_held(&mut self, index: u32, is_held: bool) {
        let is_ready = self.is_ready(index);
        self.set_ready(index, false);
        if is_held {
            self.held_elements.insert(index);
        } else {
            self.held_elements.remove(&index);
        }
        self.set_ready(index, is_ready);
    }

    fn hold_all(&mut self, is_held: bool) {
        self.held_elements.clear();
        self.ready.extend(std::mem::take(&mut self.ready_when_released));
        Arc::make_mut(&mut self.spec).held = is_held;
    }

    fn hold_some(&mut self, indices: &[u32], is_held: bool) {
        if self.spec.held && is_held {
            return;
        }
        if self.spec.held {
            // The other elements stay held.
            Arc::make_mut(&mut self.spec).held = false;
            self.indices().collect::<Vec<_>>().into_iter().for_each(|index| self.set_held(index, true));
        }
        indices.iter().for_each(|index| self.set_held(*index, is_held));
    }
}

/// Whether a caller has a say over the jobs of all users.
fn is_administrator(caller: &Caller) -> bool {
    match caller {
        Caller::Unknown => true,
        Caller::Local(user) => user.is_operator,
        Caller::Checked(identity) => identity.may(&Permission::AllJobs),
    }
}

/// Whether a caller is known to be another than the job's owner.
fn is_other_user(caller: &Caller, job: &Job) -> bool {
    match caller {
        Caller::Unknown => false,
        Caller::Local(user) => user.name != job.user,
        Caller::Checked(identity) => batch_api::owner(identity) != job.user,
    }
}

impl Batch {
    /// Holds or releases a job, or some elements of its array.
    pub(super) fn hold(
        &mut self,
        caller: &Caller,
        number: JobId,
        elements: Option<Array>,
        change: HoldChange,
    ) -> Result<Answer, Refused> {
        let (id, elements) = self.resolve_target(number, elements);
        let job = self.unended_job(id)?;
        if elements.is_some() && job.spec.schedule.is_some() {
            return Err(Refused::Conflict(format!("job {id} has a schedule; name elements of one of its runs")));
        }
        let indices = elements.as_ref().map(|elements| self.chosen(&job, elements)).transpose()?;
        let is_held = change != HoldChange::Release;
        let is_administrator = is_administrator(caller);
        let is_locked = match &indices {
            Some(indices) => indices.iter().any(|index| job.admin_holds.has(*index)),
            None => job.has_admin_holds(),
        };
        if is_locked && !is_held && !is_administrator {
            return Err(Refused::Forbidden(format!("an administrator holds job {id}; ask one to release it")));
        }
        let locks = change == HoldChange::Hold && is_other_user(caller, &job);
        self.change_job(id, |job| {
            if is_administrator && (locks || change != HoldChange::Hold) {
                job.set_admin_holds(indices.as_deref(), locks);
            }
            match &indices {
                Some(indices) => job.hold_some(indices, is_held),
                None => job.hold_all(is_held),
            }
        });
        self.drop_held_successors(id);
        Ok(Answer::Done(elements.map_or(1, |elements| elements.count())))
    }
}
