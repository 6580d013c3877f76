//! Keeps the old instances that an upgrade relies on: the working release replaces those that end by themselves.

use super::{Bounds, Counts, Replace, replace_old};
use crate::{
    app::Timestamp,
    deployment::{Decision, InstanceView, Kill},
};

pub(super) fn replace(input: &Replace<'_>, working: Timestamp) -> Decision {
    let is_good = |view: &InstanceView| view.config_version == working;
    let old = || input.views.iter().filter(|view| !view.is_new && view.stays());
    let leaving = old().filter(|view| view.leaving).count();
    // The upgrade would take the starting replacements of a drain for a surplus.
    let moving: Vec<_> = old().filter(|view| is_good(view) && !view.leaving && !view.serves()).take(leaving).collect();
    let views: Vec<_> = input.views.iter().filter(|view| !moving.contains(view)).cloned().collect();
    let counted = Replace { views: &views, ..*input };
    let mut decision = replace_old(&counted);
    let counts = Counts::of(&counted);
    let bounds = Bounds::of(input, &counts, decision.canary.limit(&input.strategy.canary_steps, input.instances));

    let (useful, useless): (Vec<_>, Vec<_>) =
        old().filter(|view| !view.leaving).partition(|view| is_good(view) || view.serves());
    let missing = needed(input, &counts, &bounds).saturating_sub(useful.len() as u32);
    if missing == 0 {
        return decision;
    }
    let maximum = bounds.maximum + u32::from(leaving > 0 && !input.resident);
    let room = maximum.saturating_sub(counts.old_active + counts.new_active + moving.len() as u32);
    decision.launch_old = missing.min(room);
    // A release that never works must not occupy the agents that the old instances wait for.
    let starting = counts.new_staying.saturating_sub(counts.taken_over);
    let may_start = counts.taken_over.max(1).saturating_sub(starting);
    decision.launch = decision.launch.min(room.saturating_sub(missing)).min(may_start);
    decision.remaining += missing.saturating_sub(leaving as u32);
    if let Kill::These(kill) = &mut decision.kill {
        kill.retain(|id| useless.iter().all(|view| view.id != *id));
        kill.extend(useless.iter().map(|view| view.id.clone()));
    }
    decision
}

/// The number of old instances that the upgrade would not stop now. It always leaves room for a new one.
fn needed(input: &Replace<'_>, counts: &Counts, bounds: &Bounds) -> u32 {
    let in_service = bounds.minimum.min(bounds.maximum.saturating_sub(1)).min(input.instances_before);
    let kept = bounds.old_kept.min(input.instances - counts.taken_over);
    in_service.saturating_sub(counts.taken_over).max(kept).min(input.old_max.unwrap_or(u32::MAX))
}
