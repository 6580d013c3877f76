//! The current usage of all objects of one kind, in pages.

use super::{
    Usages,
    records::{is_reachable, sees_sum, sees_task, sum_record},
};
use crate::{lists::least, read_model::Snapshot, security::Visibility};
use master_core::effect::TaskView;
use proffer_proto::v1;
use prost::Message;
use proto_types::{
    AgentId, FrameworkId, TaskKey,
    subject::{Subject, SubjectKind},
    time::Monotonic,
};
use std::{collections::BTreeSet, ops::Bound, sync::Arc};
use tonic::Status;

/// A page ends after this many bytes of records, so that it stays below the 1 MiB of a message.
const PAGE_BYTES: usize = 256 << 10;

#[derive(Debug, Clone, Default)]
pub(crate) struct Selection {
    /// None: the cluster.
    pub(crate) kind: Option<SubjectKind>,
    pub(crate) framework: Option<FrameworkId>,
    pub(crate) agent: Option<AgentId>,
    /// Only the tasks of this app or job.
    pub(crate) within: Option<Subject>,
    /// Leaves out the tasks of other apps. Empty: all apps.
    pub(crate) apps: BTreeSet<String>,
}

struct Listing<'a> {
    usages: &'a Usages,
    snapshot: &'a Snapshot,
    visibility: &'a Visibility,
    selection: &'a Selection,
    /// The last object of the previous page: its agent, framework and id. They are empty on the first page.
    after: [&'a str; 3],
    now: Monotonic,
}

impl Usages {
    /// One page of the objects that have current values and that the caller may see.
    ///
    /// # Errors
    /// This master does not lead, or the token is not one of its own.
    pub(crate) fn list(
        &self,
        visibility: &Visibility,
        selection: &Selection,
        token: &str,
    ) -> Result<v1::ListUsageResponse, Status> {
        let after = match token.splitn(3, '/').collect::<Vec<_>>()[..] {
            [""] => [""; 3],
            [agent, framework, id] => [agent, framework, id],
            _ => return Err(Status::invalid_argument("page_token: this is not a token of this list; leave it out")),
        };
        let snapshot = self.handle.model()?.snapshot();
        let now = self.now().monotonic;
        let listing = Listing { usages: self, snapshot: &snapshot, visibility, selection, after, now };
        Ok(match selection.kind {
            None => page(self.record(&snapshot, None, now).into_iter().filter(|_| visibility.is_complete())),
            Some(SubjectKind::Task) => listing.tasks(),
            Some(SubjectKind::Agent) => listing.agents(),
            Some(SubjectKind::Executor) => listing.executors(),
            Some(kind) => listing.sums(kind),
        })
    }
}

impl Listing<'_> {
    fn tasks(&self) -> v1::ListUsageResponse {
        let [_, framework, task] = self.after;
        let last = framework.parse().ok().zip(task.parse().ok()).map(|(framework, task)| TaskKey { framework, task });
        let framework = self.selection.framework.as_ref();
        let first = framework.map(|framework| TaskKey { framework: framework.clone(), task: least() });
        let begin = last.map_or_else(|| first.map_or(Bound::Unbounded, Bound::Included), Bound::Excluded);
        let tasks = self.snapshot.tasks.range((begin, Bound::Unbounded));
        let tasks = tasks.take_while(|(key, _)| framework.is_none_or(|framework| key.framework <= *framework));
        let wanted = tasks.filter(|(key, task)| self.wants_task(key, task));
        page(wanted.filter_map(|(key, task): (_, &Arc<TaskView>)| {
            self.usages.task_record(key, task, self.now).filter(|_| sees_task(self.visibility, key, task))
        }))
    }

    fn wants_task(&self, key: &TaskKey, task: &TaskView) -> bool {
        let is_within = |within: &Subject| {
            let parent = task.info.as_ref().and_then(|info| Subject::parent(&key.framework, &info.options));
            parent.is_some_and(|parent| parent.kind == within.kind && parent.id == within.id)
                && within.framework.as_ref().is_none_or(|framework| *framework == key.framework)
        };
        let apps = &self.selection.apps;
        let app = task.info.as_ref().and_then(|info| info.options.app_id.as_ref());
        self.wants_framework(key.framework.as_str())
            && (apps.is_empty() || app.is_none_or(|app| apps.contains(app)))
            && self.wants_agent(&task.agent)
            && self.selection.within.as_ref().is_none_or(is_within)
    }

    fn agents(&self) -> v1::ListUsageResponse {
        let [_, _, last] = self.after;
        let agents = self.snapshot.agents.iter().skip_while(|(id, _)| id.as_str() <= last);
        let wanted = agents.filter(|(id, _)| self.visibility.is_complete() && self.wants_agent(id));
        page(wanted.filter_map(|(id, agent)| self.usages.agent_record(id, agent, self.now)))
    }

    fn executors(&self) -> v1::ListUsageResponse {
        let reports = self.usages.reports();
        let agents = reports.agents.range::<str, _>((Bound::Included(self.after[0]), Bound::Unbounded));
        let agents = agents.filter(|(id, _)| {
            self.wants_agent(id) && self.snapshot.agents.get(*id).is_some_and(|agent| is_reachable(agent))
        });
        let executors = agents.flat_map(|(id, agent)| agent.executors.iter().map(move |executor| (id, executor)));
        page(executors.filter_map(|(agent, ((framework, executor), latest))| {
            let is_wanted = [agent.as_str(), framework.as_str(), executor.as_str()] > self.after
                && self.wants_framework(framework.as_str())
                && (self.visibility.is_complete() || self.visibility.owns_framework(self.snapshot, framework));
            let subject = is_wanted.then(|| Subject::new(SubjectKind::Executor, executor).of(framework))?;
            latest.record(Some(subject), agent.as_str(), self.now)
        }))
    }

    fn sums(&self, kind: SubjectKind) -> v1::ListUsageResponse {
        let [_, framework, id] = self.after;
        let last = Subject { framework: framework.parse().ok(), ..Subject::new(kind, id) };
        let sums = self.usages.sums();
        let wanted = sums.beginning_at(last.clone()).filter(|(key, sum)| {
            let framework = key.framework.as_ref().map_or(key.id.as_str(), FrameworkId::as_str);
            **key != last
                && (kind == SubjectKind::Role || self.wants_framework(framework))
                && sees_sum(self.snapshot, self.visibility, key, sum)
        });
        page(wanted.filter_map(|(key, sum)| sum_record(self.snapshot, Some(key), sum, self.now)))
    }

    fn wants_framework(&self, id: &str) -> bool {
        self.selection.framework.as_ref().is_none_or(|wanted| wanted.as_str() == id)
    }

    fn wants_agent(&self, id: &AgentId) -> bool {
        self.selection.agent.as_ref().is_none_or(|wanted| wanted == id)
    }
}

fn page(records: impl Iterator<Item = v1::UsageRecord>) -> v1::ListUsageResponse {
    let mut page = v1::ListUsageResponse::default();
    let mut bytes = 0;
    for record in records {
        bytes += record.encoded_len();
        if let Some(subject) = record.subject.as_ref().filter(|_| bytes > PAGE_BYTES) {
            page.next_page_token = format!("{}/{}/{}", record.agent_id, subject.framework_id, subject.id);
            page.records.push(record);
            break;
        }
        page.records.push(record);
    }
    page
}
