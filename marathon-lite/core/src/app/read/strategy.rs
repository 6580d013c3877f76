//! Backoff, upgrades, kills and lost agents.

use crate::{
    app::{
        AppUpdate, CanarySize, CanaryStep, KillSelection, MIN_HEALTHY_SECONDS_MAX, Residency, TaskLostBehavior,
        UnreachableStrategy,
        update::{UpgradeExtensions, UpgradeUpdate},
    },
    json::{Fields, Item},
};
use std::time::Duration;

pub(super) fn read(fields: &Fields<'_>, update: &mut AppUpdate) {
    update.backoff_initial = fields.read("backoffSeconds", Item::seconds);
    update.backoff_factor = fields.read("backoffFactor", |item| item.number(1.0..=1e6));
    update.backoff_max = fields.read("maxLaunchDelaySeconds", Item::seconds);
    update.kill_grace = fields.read("taskKillGracePeriodSeconds", Item::seconds);
    update.kill_selection = fields.read("killSelection", kill_selection);
    update.unreachable_strategy = fields.read("unreachableStrategy", unreachable_strategy);
    let strategy = fields.read("upgradeStrategy", upgrade_strategy);
    let (strategy, extensions) = strategy.unzip();
    update.upgrade_strategy = strategy;
    update.extensions = extensions.unwrap_or_default();
    update.residency = fields.read("residency", residency);
}

/// `YOUNGEST_FIRST` or `OLDEST_FIRST`.
pub(crate) fn kill_selection(item: &Item<'_>) -> Option<KillSelection> {
    item.choice(&[("YOUNGEST_FIRST", KillSelection::YoungestFirst), ("OLDEST_FIRST", KillSelection::OldestFirst)])
}

/// `"disabled"`, or the two periods.
pub(crate) fn unreachable_strategy(item: &Item<'_>) -> Option<UnreachableStrategy> {
    if item.value.is_string() {
        return item.choice(&[("disabled", UnreachableStrategy::Disabled)]);
    }
    let fields = item.object()?;
    let seconds = |key| fields.read(key, long_seconds).unwrap_or_default();
    Some(UnreachableStrategy::Enabled {
        inactive_after: seconds("inactiveAfterSeconds"),
        expunge_after: seconds("expungeAfterSeconds"),
    })
}

/// Seconds that Marathon keeps in 64 bits; a century is long enough.
fn long_seconds(item: &Item<'_>) -> Option<Duration> {
    item.whole(0..=100 * 366 * 86_400).map(Duration::from_secs)
}

fn residency(item: &Item<'_>) -> Option<Residency> {
    let fields = item.object()?;
    let defaults = Residency::default();
    let behaviors = [
        ("WAIT_FOREVER", TaskLostBehavior::WaitForever),
        ("RELAUNCH_AFTER_TIMEOUT", TaskLostBehavior::RelaunchAfterTimeout),
    ];
    let timeout = fields.read("relaunchEscalationTimeoutSeconds", long_seconds);
    Some(Residency {
        relaunch_escalation_timeout: timeout.unwrap_or(defaults.relaunch_escalation_timeout),
        task_lost_behavior: fields.read("taskLostBehavior", |item| item.choice(&behaviors)).unwrap_or_default(),
    })
}

fn upgrade_strategy(item: &Item<'_>) -> Option<(UpgradeUpdate, UpgradeExtensions)> {
    let fields = item.object()?;
    let share = |item: &Item<'_>| item.number(0.0..=1.0);
    let update = UpgradeUpdate {
        minimum_health_capacity: fields.read("minimumHealthCapacity", share),
        maximum_over_capacity: fields.read("maximumOverCapacity", share),
    };
    let extensions = UpgradeExtensions {
        min_healthy_time: fields
            .read("minHealthySeconds", |item| item.whole(0..=MIN_HEALTHY_SECONDS_MAX))
            .map(|seconds| Some(Duration::from_secs(seconds))),
        progress_deadline: fields
            .read("progressDeadlineSeconds", |item| item.whole(0..=i32::MAX as u64))
            .map(|seconds| (seconds > 0).then(|| Duration::from_secs(seconds))),
        rollback_on_failure: fields.read("rollbackOnFailure", Item::flag),
        canary_steps: fields.read("canarySteps", canary_steps),
    };
    Some((update, extensions))
}

/// How new instances come before the rest follows.
pub(crate) fn canary_steps(item: &Item<'_>) -> Option<Vec<CanaryStep>> {
    item.each(canary_step)
}

/// `{"instances": n}` or `{"share": s}`, with `pauseSeconds`.
fn canary_step(item: &Item<'_>) -> Option<CanaryStep> {
    let fields = item.object()?;
    let instances = fields.read("instances", |item| item.whole(1..=i32::MAX as u64));
    let share = fields.read("share", |item| item.number(0.001..=1.0));
    let pause = fields.read("pauseSeconds", Item::seconds).unwrap_or_default();
    let manual = fields.read("waitForPromotion", Item::flag).unwrap_or(false);
    if manual && !pause.is_zero() {
        item.refuse("must have either 'pauseSeconds' or 'waitForPromotion', not both");
    }
    let size = match (fields.get("instances").is_some(), fields.get("share").is_some()) {
        (true, false) => CanarySize::Instances(u32::try_from(instances?).unwrap_or(u32::MAX)),
        (false, true) => CanarySize::Share(share?),
        _ => {
            item.refuse("must have either 'instances' (a number) or 'share' (from 0.001 to 1)");
            return None;
        }
    };
    Some(CanaryStep { size, pause, manual })
}

/// What Marathon reserves for the executor of each instance; it says so of every pod. Here tasks do not pay for their
/// executor, so whatever is said will do.
pub(crate) fn executor_resources(fields: &Fields<'_>) {
    let _ = fields.read("executorResources", |item| {
        let fields = item.object()?;
        for key in ["cpus", "mem", "disk"] {
            let _ = fields.read(key, |item| item.amount(0));
        }
        Some(())
    });
}
