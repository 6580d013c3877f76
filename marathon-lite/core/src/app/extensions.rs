//! What Marathon does not have, as labels. Its clients refuse fields that they do not know and take every label; so it is
//! written as labels, and may be asked for in either way.

use super::{
    AppDefinition, AppUpdate, CanaryStep, MIN_HEALTHY_LABEL, RunOnce, check_host, placement_strategy,
    policy::scaling::{self, AUTOSCALE_LABEL, EVERY_AGENT_LABEL},
    read::canary_steps,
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
        scaling::add_labels(self, &mut labels);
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
    put(check_host::LABEL, app.health_check_host.clone());
    let steps = &strategy.canary_steps;
    put(CANARY_STEPS, (!steps.is_empty()).then(|| render::canary_steps(steps).to_string()));
}

/// Takes such labels out of an update. Each counts exactly as its field: the field takes precedence, and without either the
/// app keeps its setting. A client that sends its own labels need not know those that the server has added.
pub(super) fn read(fields: &Fields<'_>, update: &mut AppUpdate) {
    let (Some(labels), Some(item)) = (&mut update.labels, fields.get("labels")) else { return };
    let mut sent = SentLabels { labels, item };
    sent.fill(&mut update.run_once, RUN_ONCE, run_once);
    sent.fill(&mut update.placement_strategy, placement_strategy::LABEL, |item, text| {
        Some(placement_strategy::read_label(item, text))
    });
    sent.fill(&mut update.autoscale, AUTOSCALE_LABEL, scaling::read_autoscale_label);
    sent.fill(&mut update.every_agent, EVERY_AGENT_LABEL, |item, text| flag(item, &text.to_ascii_lowercase()));
    sent.fill(&mut update.health_check_host, check_host::LABEL, check_host::read_text);
    let upgrade = &mut update.extensions;
    sent.fill(&mut upgrade.min_healthy_time, MIN_HEALTHY_LABEL, min_healthy_time);
    sent.fill(&mut upgrade.progress_deadline, PROGRESS_DEADLINE, progress_deadline);
    sent.fill(&mut upgrade.rollback_on_failure, ROLLBACK, flag);
    sent.fill(&mut upgrade.canary_steps, CANARY_STEPS, steps);
}

struct SentLabels<'a, 'b> {
    labels: &'a mut Labels,
    item: Item<'b>,
}

impl SentLabels<'_, '_> {
    /// Removes a label, and puts its value into the field unless that was sent too.
    fn fill<T>(&mut self, field: &mut Option<T>, name: &str, read: impl FnOnce(&Item<'_>, &str) -> Option<T>) {
        let Some(text) = self.labels.remove(name) else { return };
        let labelled = read(&Item { path: format!("{}/{name}", self.item.path), ..self.item.clone() }, &text);
        *field = field.take().or(labelled);
    }
}

fn run_once(item: &Item<'_>, text: &str) -> Option<Option<RunOnce>> {
    match text.parse() {
        Ok(max_attempts @ 1..=10_000) => Some(Some(RunOnce { max_attempts })),
        _ if text == "false" => Some(None),
        _ => refuse(item, "the maximum number of attempts per instance, from 1 to 10000, or false", text),
    }
}

fn min_healthy_time(item: &Item<'_>, text: &str) -> Option<Option<Duration>> {
    if text == "default" {
        return Some(None);
    }
    read_min_healthy_time(text).map(Some).map_err(|why| item.refuse(why)).ok()
}

fn progress_deadline(item: &Item<'_>, text: &str) -> Option<Option<Duration>> {
    let Ok(seconds) = text.parse::<u32>() else { return refuse(item, "a whole number of seconds", text) };
    Some((seconds > 0).then(|| Duration::from_secs(seconds.into())))
}

fn flag(item: &Item<'_>, text: &str) -> Option<bool> {
    text.parse().ok().or_else(|| refuse(item, "true or false", text))
}

fn steps(item: &Item<'_>, text: &str) -> Option<Vec<CanaryStep>> {
    let Some(value) = serde_json::from_str(text).ok().filter(Value::is_array) else {
        return refuse(item, r#"a list such as [{"instances": 1, "pauseSeconds": 60}, {"share": 0.5}]"#, text);
    };
    canary_steps(&Item { value: &value, ..item.clone() })
}

fn refuse<T>(item: &Item<'_>, expected: &str, text: &str) -> Option<T> {
    item.refuse(format!("must be {expected}, but is '{text}'"));
    None
}
