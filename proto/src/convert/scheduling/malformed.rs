//! Leaves malformed items out of a call and reports them, so that the master can handle the rest.

use crate::{
    convert::{Invalid, field_path::FieldPath},
    v1,
};
use proto_types::{
    Rejection, RejectionKind, TaskInfo,
    scheduling::{Accept, Reply, TaskPosition},
    task::ExecutorInfo,
};

/// Malformed items that were left out of a call.
#[derive(Debug, Default)]
pub struct LeftOut {
    /// Items without their own verdict.
    items: Vec<Invalid>,
    /// Tasks of an Accept, in order.
    tasks: Vec<MalformedTask>,
}

#[derive(Debug)]
struct MalformedTask {
    /// Its number among all tasks of the call.
    number: usize,
    /// The scheduler's name for it, which may be an invalid id.
    id: String,
    wrong: Invalid,
    kind: RejectionKind,
}

impl LeftOut {
    /// Reads each item of a list and leaves out those that are malformed.
    ///
    /// # Errors
    /// The first item's, if all of them are malformed: an empty list may mean something else.
    pub(super) fn list<W, D>(
        &mut self,
        wire: Vec<W>,
        at: &FieldPath<'_>,
        mut read: impl FnMut(W, &FieldPath<'_>) -> Result<D, Invalid>,
    ) -> Result<Vec<D>, Invalid> {
        let mut items = Vec::with_capacity(wire.len());
        for (index, item) in wire.into_iter().enumerate() {
            match read(item, &at.index(index)) {
                Ok(item) => items.push(item),
                Err(wrong) => self.items.push(wrong),
            }
        }
        if items.is_empty() && !self.items.is_empty() { Err(self.items.swap_remove(0)) } else { Ok(items) }
    }

    pub(super) fn item(&mut self, wrong: Invalid) {
        self.items.push(wrong);
    }

    pub(super) fn task(&mut self, number: usize, id: String, wrong: Invalid) {
        self.tasks.push(MalformedTask { number, id, wrong, kind: RejectionKind::Invalid });
    }

    /// Also leaves out the tasks of an Accept that the caller may not launch. `refusal` says why, for a task and its
    /// executor.
    pub fn forbid(
        &mut self,
        accept: &mut Accept,
        mut refusal: impl FnMut(&TaskInfo, Option<&ExecutorInfo>) -> Option<String>,
    ) {
        let mut kept = 0;
        for (acceptance, launches) in accept.acceptances.iter_mut().map(|one| &mut one.launches).enumerate() {
            for (position, launch) in launches.iter_mut().enumerate() {
                let kind = if launch.group { "launch_group" } else { "launch" };
                let mut places = (0..).map(|task| TaskPosition { acceptance, launch: position, task });
                launch.tasks.retain(|task| {
                    let Some(place) = places.find(|place| !accept.malformed.contains(place)) else { return false };
                    let Some(message) = refusal(task, launch.executor.as_ref()) else {
                        kept += 1;
                        return true;
                    };
                    let number = kept + accept.malformed.range(..place).count();
                    accept.malformed.insert(place);
                    let field = format!("accepts[{acceptance}].operations[{position}].{kind}.tasks[{}]", place.task);
                    let id = task.id.to_string();
                    let wrong = Invalid { field, message };
                    self.tasks.push(MalformedTask { number, id, wrong, kind: RejectionKind::Unauthorized });
                    false
                });
            }
        }
        self.tasks.sort_by_key(|task| task.number);
    }

    /// The first thing that was left out.
    pub(super) fn into_first(self) -> Option<Invalid> {
        self.tasks.into_iter().map(|task| task.wrong).chain(self.items).next()
    }

    fn into_items(self) -> Vec<v1::InvalidItem> {
        let item = |Invalid { field, message }| v1::InvalidItem { field, message };
        self.items.into_iter().map(item).collect()
    }
}

/// The answer to a call, which also tells what was left out of the call.
pub trait CallResponse: TryFrom<Reply> {
    /// Adds what was left out. Default: of this call, nothing ever is.
    fn add_left_out(&mut self, left_out: LeftOut) {
        debug_assert!(left_out.into_first().is_none(), "this call cannot be read in parts");
    }
}

impl CallResponse for v1::AcceptResponse {
    fn add_left_out(&mut self, left_out: LeftOut) {
        if left_out.tasks.is_empty() {
            return;
        }
        let mut judged = std::mem::take(&mut self.verdicts).into_iter();
        for MalformedTask { number, id, wrong, kind } in left_out.tasks {
            let before = number.saturating_sub(self.verdicts.len());
            self.verdicts.extend(judged.by_ref().take(before));
            let rejection = Rejection { kind, field: wrong.field, message: wrong.message, free: None };
            self.verdicts.push(v1::TaskVerdict { task_id: id, rejection: Some(rejection.into()) });
        }
        self.verdicts.extend(judged);
    }
}

macro_rules! lists {
    ($($wire:ty),*) => {
        $(impl CallResponse for $wire {
            fn add_left_out(&mut self, left_out: LeftOut) {
                self.invalid = left_out.into_items();
            }
        })*
    };
}

lists! { v1::DeclineResponse, v1::KillResponse, v1::AcknowledgeResponse, v1::ReconcileResponse }

impl CallResponse for v1::ReviveResponse {}
impl CallResponse for v1::SuppressResponse {}
impl CallResponse for v1::SetDemandsResponse {}
impl CallResponse for v1::SendMessageResponse {}
impl CallResponse for v1::ShutdownExecutorResponse {}
impl CallResponse for v1::ReserveResponse {}
impl CallResponse for v1::UnreserveResponse {}
impl CallResponse for v1::DestroyVolumeResponse {}
impl CallResponse for v1::WriteStateResponse {}
impl CallResponse for v1::KeepAliveResponse {}
impl CallResponse for v1::UpdateFrameworkResponse {}
impl CallResponse for v1::TeardownResponse {}
impl CallResponse for v1::ExplainResponse {}
