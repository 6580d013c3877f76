//! The usage of one object as a record or a series, and who may see it.

use super::{
    Usages,
    sums::{Sum, is_active},
};
use crate::{read_model::Snapshot, security::Visibility};
use master_core::effect::{AgentView, TaskView};
use proffer_proto::v1;
use proto_types::{
    AgentId, TaskId, TaskKey,
    subject::{Subject, SubjectKind},
    time::{Monotonic, Wall},
};

impl Usages {
    pub(super) fn record(
        &self,
        snapshot: &Snapshot,
        subject: Option<&Subject>,
        now: Monotonic,
    ) -> Option<v1::UsageRecord> {
        match subject {
            Some(subject) if subject.kind == SubjectKind::Task => {
                let key = task_key(snapshot, subject)?;
                self.task_record(&key, snapshot.tasks.get(&key)?, now)
            }
            Some(subject) if subject.kind == SubjectKind::Agent => {
                let (id, agent) = snapshot.agents.get_key_value(subject.id.as_str())?;
                self.agent_record(id, agent, now)
            }
            _ => self.sums().find(subject).and_then(|(key, sum)| sum_record(snapshot, key.as_ref(), sum, now)),
        }
    }

    pub(super) fn task_record(&self, key: &TaskKey, task: &TaskView, now: Monotonic) -> Option<v1::UsageRecord> {
        let info = task.info.as_ref().filter(|_| is_active(task))?;
        let latest = self.reports().tasks.get(key)?.latest;
        latest.record(Some(Subject::task(key).named(&info.name)), task.agent.as_str(), now)
    }

    pub(super) fn agent_record(&self, id: &AgentId, agent: &AgentView, now: Monotonic) -> Option<v1::UsageRecord> {
        let mut latest = self.reports().agents.get(id)?.machine.latest;
        latest.requested = v1::Usage::requested(|name| agent.used.scalar(name));
        latest.record(Some(Subject::agent(id, &agent.info.hostname)), "", now).filter(|_| is_reachable(agent))
    }

    pub(super) fn series_at(
        &self,
        snapshot: &Snapshot,
        subject: Option<&Subject>,
        now: Wall,
    ) -> Option<v1::UsageSeries> {
        match subject {
            Some(subject) if subject.kind == SubjectKind::Task => {
                let key = task_key(snapshot, subject)?;
                Some(self.reports().tasks.get(&key)?.series(now))
            }
            Some(subject) if subject.kind == SubjectKind::Agent => {
                Some(self.reports().agents.get(subject.id.as_str())?.machine.series(now))
            }
            _ => Some(self.sums().find(subject)?.1.track.series(now)),
        }
    }

    pub(crate) fn is_visible(&self, snapshot: &Snapshot, visibility: &Visibility, subject: Option<&Subject>) -> bool {
        match subject {
            _ if visibility.is_complete() => true,
            Some(subject) if subject.kind == SubjectKind::Task => {
                let key = task_key(snapshot, subject);
                let task = key.as_ref().and_then(|key| snapshot.tasks.get_key_value(key));
                task.is_some_and(|(key, task)| sees_task(visibility, key, task))
            }
            _ => match self.sums().find(subject) {
                Some((Some(key), sum)) => sees_sum(snapshot, visibility, key, sum),
                _ => false,
            },
        }
    }
}

/// Whether an agent's last report may still be true.
pub(super) fn is_reachable(agent: &AgentView) -> bool {
    use master_core::effect::AgentState::{Gone, Unreachable};
    !matches!(agent.state, Unreachable | Gone)
}

pub(super) fn sum_record(
    snapshot: &Snapshot,
    key: Option<&Subject>,
    sum: &Sum,
    now: Monotonic,
) -> Option<v1::UsageRecord> {
    let subject = key.map(|key| key.clone().named(framework_name(snapshot, key)));
    sum.track.latest.record(subject, "", now)
}

/// Empty for other objects than frameworks.
fn framework_name<'a>(snapshot: &'a Snapshot, subject: &Subject) -> &'a str {
    let framework = snapshot.frameworks.get(subject.id.as_str()).filter(|_| subject.kind == SubjectKind::Framework);
    framework.map_or("", |framework| &framework.info.name)
}

pub(super) fn sees_task(visibility: &Visibility, key: &TaskKey, task: &TaskView) -> bool {
    visibility.is_complete() || visibility.task(&crate::read_model::records::task_record(key, task))
}

/// An app or a job is visible to the callers who see its tasks.
pub(super) fn sees_sum(snapshot: &Snapshot, visibility: &Visibility, key: &Subject, sum: &Sum) -> bool {
    match (key.kind, &key.framework) {
        _ if visibility.is_complete() => true,
        (SubjectKind::Role, _) => visibility.role(&key.id),
        (_, None) => key.id.parse().is_ok_and(|framework| visibility.owns_framework(snapshot, &framework)),
        (_, Some(framework)) => {
            let principal = snapshot.frameworks.get(framework).map_or("", |found| found.principal.as_str());
            visibility.owns_framework(snapshot, framework) || visibility.controls(principal, &sum.owner)
        }
    }
}

/// A task without a framework is that of the first framework that has it.
fn task_key(snapshot: &Snapshot, subject: &Subject) -> Option<TaskKey> {
    let task = TaskId::new(&subject.id).ok()?;
    let key = |framework: &proto_types::FrameworkId| TaskKey { framework: framework.clone(), task: task.clone() };
    let search = || snapshot.frameworks.keys().map(key).find(|key| snapshot.tasks.contains_key(key));
    subject.framework.as_ref().map(key).or_else(search)
}
