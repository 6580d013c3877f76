//! What a new policy would change, for the operator to read.

use crate::{Job, View, scheduler::placement::Shape};
use batch_api::policy::{AffectedJob, Policy, PolicyEffect};
use proto_types::AgentInfo;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The most jobs that are listed.
const JOBS_MAX: usize = 100;

/// Why jobs wait under one policy.
struct Obstacles<'a> {
    view: &'a View,
    agents: &'a [&'a AgentInfo],
    now_ms: u64,
    /// Jobs of one shape fit on the same agents.
    unsatisfiable: BTreeMap<Arc<Shape>, Option<String>>,
}

impl View {
    /// The effect of a policy that has been checked, on a cluster with these agents. It reads every waiting job.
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

/// Adds a line for each value that differs.
fn compare(path: &str, old: &Value, new: &Value, lines: &mut Vec<String>) {
    // Such as `partitions.gpu`, but not `per_user.cpus`.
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
