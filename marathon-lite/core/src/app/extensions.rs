//! What Marathon does not have, as labels. Its clients refuse fields that they do not know and take every label; so it is
//! written as labels, and may be asked for in either way.

use super::{
    AppDefinition, AppUpdate, MIN_HEALTHY_LABEL, RunOnce, placement_strategy, read::canary_steps,
    read_min_healthy_time, render,
};
use crate::json::{Fields, Item};
use proto_types::Labels;
use serde_json::Value;
use std::time::Duration;

/// `runOnce: true`; the value is `runOncePolicy.maxAttempts`.
const RUN_ONCE: &str = "PROFFER_RUN_ONCE";
/// `upgradeStrategy.progressDeadlineSeconds`.
const PROGRESS_DEADLINE: &str = "PROFFER_PROGRESS_DEADLINE_SECONDS";
/// `upgradeStrategy.rollbackOnFailure`.
const ROLLBACK: &str = "PROFFER_ROLLBACK_ON_FAILURE";
/// `upgradeStrategy.canarySteps`, in JSON.
const CANARY_STEPS: &str = "PROFFER_CANARY_STEPS";

impl AppDefinition {
    /// Its labels, with those that say what it asks for beyond Marathon.
    #[must_use]
    pub fn shown_labels(&self) -> Labels {
        let mut labels = self.labels.clone();
        add(self, &mut labels);
        super::policy::scaling::add_labels(self, &mut labels);
        labels
    }
}

fn add(app: &AppDefinition, labels: &mut Labels) {
    let strategy = &app.upgrade_strategy;
    let mut put = |name: &str, value: Option<String>| labels.extend(value.map(|value| (name.to_owned(), value)));
    put(RUN_ONCE, app.run_once.map(|run_once| run_once.max_attempts.to_string()));
    put(MIN_HEALTHY_LABEL, strategy.min_healthy_time.map(|time| time.as_secs().to_string()));
    put(PROGRESS_DEADLINE, strategy.progress_deadline.map(|deadline| deadline.as_secs().to_string()));
    put(ROLLBACK, strategy.rollback_on_failure.then(|| true.to_string()));
    put(placement_strategy::LABEL, app.placement_strategy.map(|strategy| strategy.to_string()));
    let steps = &strategy.canary_steps;
    put(CANARY_STEPS, (!steps.is_empty()).then(|| render::canary_steps(steps).to_string()));
}

/// Reads such labels. All labels of an app are sent together: what they do not ask for is not wanted any more, unless a field
/// beside them asks for it. Only a run-once app must be changed explicitly, because it would otherwise run again and again.
pub(super) fn read(fields: &Fields<'_>, update: &mut AppUpdate) {
    let (Some(labels), Some(item)) = (&mut update.labels, fields.get("labels")) else { return };
    let mut take =
        |name: &str| Some((labels.remove(name)?, Item { path: format!("{}/{name}", item.path), ..item.clone() }));
    let run_once = take(RUN_ONCE).map(|(text, item)| match text.parse() {
        Ok(max_attempts @ 1..=10_000) => Some(RunOnce { max_attempts }),
        _ if text == "false" => None,
        _ => refuse(&item, "the maximum number of attempts per instance, from 1 to 10000, or false", &text),
    });
    let min_healthy_time = take(MIN_HEALTHY_LABEL)
        .and_then(|(text, item)| read_min_healthy_time(&text).map_err(|why| item.refuse(why)).ok());
    let progress_deadline = take(PROGRESS_DEADLINE).and_then(|(text, item)| {
        let seconds = text.parse::<u32>().ok().filter(|seconds| *seconds > 0);
        let deadline = seconds.map(|seconds| Duration::from_secs(seconds.into()));
        deadline.or_else(|| refuse(&item, "a whole number of seconds above 0", &text))
    });
    let rollback_on_failure = take(ROLLBACK)
        .and_then(|(text, item)| text.parse().ok().or_else(|| refuse(&item, "true or false", &text)))
        .unwrap_or(false);
    let steps = take(CANARY_STEPS).and_then(|(text, item)| {
        let value: Value = serde_json::from_str(&text).ok().filter(Value::is_array).or_else(|| {
            refuse(&item, r#"a list such as [{"instances": 1, "pauseSeconds": 60}, {"share": 0.5}]"#, &text)
        })?;
        canary_steps(&Item { value: &value, ..item })
    });
    let placement =
        take(placement_strategy::LABEL).and_then(|(text, item)| placement_strategy::read_label(&item, &text));
    update.placement_strategy.get_or_insert(placement);
    update.run_once = update.run_once.or(run_once);
    update.extensions.min_healthy_time.get_or_insert(min_healthy_time);
    update.extensions.progress_deadline.get_or_insert(progress_deadline);
    update.extensions.rollback_on_failure.get_or_insert(rollback_on_failure);
    update.extensions.canary_steps.get_or_insert(steps.unwrap_or_default());
}

fn refuse<T>(item: &Item<'_>, expected: &str, text: &str) -> Option<T> {
    item.refuse(format!("must be {expected}, but is '{text}'"));
    None
}
