//! A release with fewer instances only lowers their number after its trial and its canary steps.
//!
//! Until then, the instances of the working release beyond the new number are set aside, and the upgrade replaces the others as usual.

use super::{Replace, first_to_kill, replace_all};
use crate::deployment::{Decision, InstanceView, Room};
use proto_types::TaskId;
use std::collections::BTreeSet;

pub(super) fn replace(input: &Replace<'_>) -> Decision {
    let extra = input.instances_before - input.instances;
    let working: Vec<InstanceView> =
        input.views.iter().filter(|view| view.is_working && !view.leaving).cloned().collect();
    let aside: BTreeSet<TaskId> =
        first_to_kill(&working, input.kill_selection, false, extra as usize).into_iter().collect();
    let views: Vec<InstanceView> = input.views.iter().filter(|view| !aside.contains(&view.id)).cloned().collect();
    let old_max = input.old_max.map(|old_max| old_max.saturating_sub(extra));
    let mut decision = replace_all(&Replace { views: &views, old_max, ..*input });
    decision.remaining += aside.len() as u32;
    // The instances that are set aside may hold the room of the first new one.
    let is_first = input.room_made.is_none() && views.iter().all(|view| !view.active);
    if is_first && decision.launch > 0 && !aside.is_empty() {
        decision.room = Room::MayBeMade(0);
    }
    if aside.is_empty() {
        decision
    } else {
        decision.unfinished("waiting until the surplus of old instances has stopped")
    }
}
