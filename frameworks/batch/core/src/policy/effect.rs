//! What a new policy would change, for the operator to read.

use crate::{Job, View, scheduler::placement::Shape};
use batch_api::policy::{AffectedJob, Policy, PolicyEffect};
use proto_types::AgentInfo;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The maximum number of affected jobs that a [`PolicyEffect`] lists. Further jobs are only counted.
const JOBS_MAX: usize = 100;

/// Finds out why jobs cannot start under the policy in `view`. A comparison uses one of these for the old policy, and
/// one for the new policy.
struct Obstacles<'a> {
    view: &'a View,
    agents: &'a [&'a AgentInfo],
    now_ms: u64,
    /// For each shape of job, why such a job would not fit even on empty agents, or `None` if it would fit. Jobs with
    /// the same shape have the same needs, so the answer is computed only once for them.
    unsatisfiable: BTreeMap<Arc<Shape>, Option<String>>,
}

impl View {
    /// Describes what would change if `policy` replaced the current policy on a cluster with these agents.
    ///
    /// The caller must have validated `policy`. The function examines every waiting job, so it is slow for a long
    /// queue.
    #[must_use]
    pub fn effect_of(&self, policy: Policy, agents: &[&AgentInfo], now_ms: u64) -> PolicyEffect {
        let mut effect = PolicyEffect { version: self.policy_version, ..PolicyEffect::default() };
        let json = |policy: &Policy| serde_json::to_value(policy).unwrap_or_default();
        compare("", &json(&self.policy), &json(&policy), &mut effect.changes);
        let changed = self.with_policy(Arc::new(policy));
        let [mut before, mut after] =
            [self, &changed].map(|view| Obstacles { view, agents, now_ms, unsatisfiable: BTreeMap::new() });
        for job in self.unended().filter(|job| job.tally.waiting() > 0) {
            let text = match (before.of(job), after.of(job)) {
                (Some(why), None) => format!("it is no longer held (before: {why})"),
                (old, Some(why)) if old.as_ref() != Some(&why) => why,
                _ => continue,
            };
            effect.affected += 1;
            if effect.jobs.len() < JOBS_MAX {
                effect.jobs.push(AffectedJob { id: job.id, user: job.user.clone(), effect: text });
            }
        }
        effect
    }
}

impl Obstacles<'_> {
    fn of(&mut self, job: &Job) -> Option<String> {
        let Self { view, agents, now_ms, unsatisfiable } = self;
        view.held_by_policy(job, *now_ms).map(|(_, why)| why).or_else(|| {
            let why = unsatisfiable.entry(Arc::clone(&job.shape));
            why.or_insert_with(|| view.unsatisfiable(job, agents.iter().copied())).clone()
        })
    }
}

/// Compares the part of two policies at `path`. Adds one line of text to `lines` for each setting that differs.
fn compare(path: &str, old: &Value, new: &Value, lines: &mut Vec<String>) {
    // An entry is a whole table inside a section, such as the partition `partitions.gpu`. A single value such as
    // `per_user.cpus` is not an entry. An added or removed entry gets one line, instead of one for each setting.
    let is_entry = path.matches('.').count() == 1 && (old.is_object() || new.is_object());
    match (old, new) {
        _ if old == new => {}
        (Value::Null, _) if is_entry => lines.push(format!("add {path}")),
        (_, Value::Null) if is_entry => lines.push(format!("remove {path}")),
        (Value::Object(_), _) | (_, Value::Object(_)) => {
            let tables = [old, new].into_iter().filter_map(Value::as_object);
            for key in tables.flat_map(|table| table.keys()).collect::<BTreeSet<_>>() {
                compare(format!("{path}.{key}").trim_start_matches('.'), &old[key], &new[key], lines);
            }
        }
        (Value::Null, _) => lines.push(format!("set {path} to {new}")),
        (_, Value::Null) => lines.push(format!("remove {path}, which was {old}")),
        _ => lines.push(format!("change {path} from {old} to {new}")),
    }
}
