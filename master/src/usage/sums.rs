//! The usage of apps, jobs, frameworks, roles and the cluster: sums over their tasks.

use super::{
    object_usage::{Latest, ObjectUsage, forget_old},
    reports::Reports,
};
use crate::read_model::Snapshot;
use master_core::effect::TaskView;
use proffer_proto::v1;
use proto_types::{
    FrameworkId, Now, Role, TaskKey, TaskOptions, TaskState,
    subject::{Subject, SubjectKind},
};
use std::{collections::BTreeMap, time::Duration};

/// A sum is stale if it has not been computed again for this long.
const LIFETIME: Duration = Duration::from_secs(60);

/// The sums by object, without its name. None is the cluster.
#[derive(Debug, Default)]
pub(super) struct Sums(pub(super) BTreeMap<Option<Subject>, Sum>);

#[derive(Debug)]
pub(super) struct Sum {
    pub(super) track: ObjectUsage,
    /// The options that say whose an app or job is.
    pub(super) owner: TaskOptions,
}

#[derive(Debug, Default)]
pub(super) struct Totals {
    parents: BTreeMap<Subject, (Total, TaskOptions)>,
    frameworks: BTreeMap<FrameworkId, Total>,
    roles: BTreeMap<Role, Total>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Total {
    requested: v1::Usage,
    used: v1::Usage,
}

/// Whether a task has resources on an agent.
pub(super) fn is_active(task: &TaskView) -> bool {
    matches!(task.latest.state, TaskState::Staging | TaskState::Starting | TaskState::Running | TaskState::Killing)
}

impl Total {
    fn add(&mut self, other: &Self) {
        self.requested.add(&other.requested);
        self.used.add(&other.used);
    }
}

impl Totals {
    pub(super) fn add_task(&mut self, key: &TaskKey, task: &TaskView, used: v1::Usage) {
        let Some(info) = &task.info else { return };
        let total = Total { requested: v1::Usage::requested(|name| info.resources.scalar(name)), used };
        self.frameworks.entry(key.framework.clone()).or_default().add(&total);
        self.roles.entry(task.role.clone()).or_default().add(&total);
        if let Some(parent) = Subject::parent(&key.framework, &info.options) {
            let new = || (Total::default(), info.options.ownership());
            self.parents.entry(parent).or_insert_with(new).0.add(&total);
        }
    }

    /// Adds the frameworks' own executors. Agents measure them together with their tasks.
    pub(super) fn add_executors(&mut self, reports: &Reports, now: Now) {
        for ((framework, executor), latest) in reports.agents.values().flat_map(|agent| &agent.executors) {
            if !executor.is_built_in() && latest.is_current(now.monotonic) {
                self.frameworks.entry(framework.clone()).or_default().used.add(&latest.used);
            }
        }
    }

    /// The sums of all objects. A role includes the roles below it.
    fn finish(self, snapshot: &Snapshot) -> Vec<(Option<Subject>, Total, TaskOptions)> {
        let mut sums: Vec<_> =
            self.parents.into_iter().map(|(key, (total, owner))| (Some(key), total, owner)).collect();
        let mut roles: BTreeMap<Role, Total> = BTreeMap::new();
        for (role, total) in self.roles {
            std::iter::successors(Some(role), Role::parent).for_each(|role| roles.entry(role).or_default().add(&total));
        }
        for (role, total) in roles {
            sums.push((Some(Subject::new(SubjectKind::Role, role)), total, TaskOptions::default()));
        }
        let nothing = v1::Usage::requested(|_| proto_types::Scalar::from_milli(0));
        let mut cluster =
            Total { requested: nothing, used: if self.frameworks.is_empty() { nothing } else { v1::Usage::default() } };
        for (id, mut total) in self.frameworks {
            // This includes the resources of its executors.
            if let Some(framework) = snapshot.frameworks.get(&id) {
                total.requested = v1::Usage::requested(|name| framework.used.get(name));
            }
            cluster.add(&total);
            sums.push((Some(Subject::new(SubjectKind::Framework, id)), total, TaskOptions::default()));
        }
        sums.push((None, cluster, TaskOptions::default()));
        sums
    }
}

impl Sums {
    /// Takes in new sums. Objects without active tasks only keep their series.
    pub(super) fn note(&mut self, totals: Totals, snapshot: &Snapshot, now: Now) {
        self.0.values_mut().for_each(|sum| sum.track.latest.lifetime = Duration::ZERO);
        let objects = self.0.len();
        for (key, Total { requested, used }, owner) in totals.finish(snapshot) {
            let latest = Latest { requested, used, time: now, lifetime: LIFETIME };
            let sum = self
                .0
                .entry(key)
                .or_insert_with(|| Sum { track: ObjectUsage::new(latest), owner: TaskOptions::default() });
            sum.track.note(latest, objects);
            sum.owner = owner;
        }
        forget_old(&mut self.0, |sum| &sum.track.latest, now.monotonic);
    }

    /// The sum of an object. An app or job without a framework is that of any framework, the latest first.
    pub(super) fn find(&self, subject: Option<&Subject>) -> Option<(&Option<Subject>, &Sum)> {
        let Some(subject) = subject else { return self.0.get_key_value(&None) };
        let is_meant = |key: &Subject| {
            key.framework.is_none() || subject.framework.is_none() || key.framework == subject.framework
        };
        let candidates = self.0.range(Some(Subject::new(subject.kind, &subject.id))..);
        candidates
            .take_while(|(key, _)| key.as_ref().is_some_and(|key| key.kind == subject.kind && key.id == subject.id))
            .filter(|(key, _)| key.as_ref().is_some_and(is_meant))
            .max_by_key(|(_, sum)| sum.track.latest.time.monotonic)
    }

    pub(super) fn beginning_at(&self, first: Subject) -> impl Iterator<Item = (&Subject, &Sum)> {
        let kind = first.kind;
        self.0
            .range(Some(first)..)
            .map_while(move |(key, sum)| Some((key.as_ref().filter(|key| key.kind == kind)?, sum)))
    }
}
