//! Asks the master for the evidence from which the core learns of a restore.

use crate::{driver::Message, term::Term};
use batch_api::JobId;
use batch_core::{Answer, Command, Evidence, Input, RestoreCheck, SeenTask};
use framework_durable::{backup::Release, proxy::RequestError};
use proffer_framework::operator::{Operator, OperatorError, TaskFilter};
use proffer_proto::v1::{self, AgentState, history_service_client::HistoryServiceClient};
use proto_types::{FrameworkId, problem::Problem, time::Wall};
use std::{sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// The time between two polls of the agents. An agent reports its ended tasks within this time after it has registered.
const PAUSE: Duration = Duration::from_secs(1);

/// How long the queue waits for the other agents after the first one has returned, and for a master that lists nothing.
const TIMEOUT: Duration = Duration::from_secs(15);

/// Evidence waits for a poll without changes, but only this many times.
const CHANGES_MAX: u32 = 5;

/// For this long after the start of a term, agents that return late are still compared with the store.
const LATE_AGENTS: Duration = Duration::from_secs(600);

/// The number of agents that are connected, and of those that may still return to this master.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct Agents {
    connected: usize,
    missing: usize,
}

/// Gathers evidence for one term.
struct RestoreChecker {
    term: Arc<Term>,
    operator: Operator,
    /// The agents at the previous poll.
    seen: Option<Agents>,
    /// The number of polls in a row at which the agents had changed.
    changes: u32,
    /// The agents at the time of the last evidence.
    reported: Option<Agents>,
    /// Whether the core has got the evidence of the history in this subscription.
    has_read_history: bool,
    waits_since: Option<Instant>,
}

/// Gathers evidence in the background until the term ends.
pub(crate) fn check(term: &Arc<Term>) {
    let operator = term.operator.clone();
    let checker = RestoreChecker {
        term: Arc::clone(term),
        operator,
        seen: None,
        changes: 0,
        reported: None,
        has_read_history: false,
        waits_since: None,
    };
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(checker.run())));
}

impl RestoreChecker {
    async fn run(mut self) {
        let mut views = self.term.views();
        let mut subscriptions = 0;
        while views.wait_for(|view| view.subscribed).await.is_ok() {
            let view = self.term.view();
            let restore = view.restore.clone();
            let Some(framework) = view.framework.clone() else { return };
            drop(view);
            if std::mem::replace(&mut subscriptions, restore.subscriptions()) != subscriptions {
                self.seen = None;
                self.waits_since = None;
                self.has_read_history = false;
            }
            if self.reported.is_some() && !self.has_read_history {
                Box::pin(self.note_registry_restore(&framework)).await;
            }
            let expects_agents =
                self.reported.is_none_or(|agents| agents.missing > 0 && self.term.begun().elapsed() < LATE_AGENTS);
            if restore.is_checking() || restore.is_held() || expects_agents {
                Box::pin(self.poll(&framework, restore.is_checking())).await;
            }
            sleep(PAUSE).await;
        }
    }

    /// A restore of the registry alone must be noted now, or the next leader would take it for a restore of its store.
    async fn note_registry_restore(&mut self, framework: &FrameworkId) {
        sleep(PAUSE).await;
        let evidence = self.history(framework).await;
        if let Some(evidence) = evidence.filter(|_| !self.term.view().restore.is_checking()) {
            self.has_read_history = true;
            self.send(evidence).await;
        }
    }

    /// Sends evidence if the agents are back, or if the queue has waited long enough.
    async fn poll(&mut self, framework: &FrameworkId, is_wanted: bool) {
        let agents = self.operator.agents().await.ok().map(|records| count(&records));
        if agents.is_none_or(|agents| agents.connected > 0) {
            self.waits_since.get_or_insert_with(Instant::now);
        }
        let is_overdue = self.waits_since.is_some_and(|since| since.elapsed() >= TIMEOUT);
        self.changes = if std::mem::replace(&mut self.seen, agents) == agents { 0 } else { self.changes + 1 };
        let are_back = agents.is_some_and(|agents| agents.missing == 0);
        let is_due = if is_wanted { are_back || is_overdue } else { agents != self.reported };
        if !is_due || (1..=CHANGES_MAX).contains(&self.changes) {
            return;
        }
        let tasks = match self.tasks(framework).await {
            Ok(tasks) => tasks,
            Err(error) if is_wanted && is_overdue => {
                tracing::warn!(%error, "cannot list the tasks, so a restore of the store may go unnoticed");
                Vec::new()
            }
            Err(_) => return,
        };
        let history = self.history(framework).await;
        self.reported = agents;
        self.send(Evidence { tasks, ..history.unwrap_or_default() }).await;
    }

    async fn tasks(&mut self, framework: &FrameworkId) -> Result<Vec<SeenTask>, OperatorError> {
        let filter = TaskFilter { framework: framework.to_string(), ..TaskFilter::default() };
        let seen = |record: v1::TaskRecord| {
            let status = v1::TaskStatus { agent_id: record.agent_id, ..record.latest? };
            Some(SeenTask { status: status.try_into().ok()?, host: record.hostname })
        };
        Ok(self.operator.tasks(&filter).await?.into_iter().filter_map(seen).collect())
    }

    /// The evidence in the cluster's history. None: it cannot be read now.
    async fn history(&mut self, framework: &FrameworkId) -> Option<Evidence> {
        let subjects = self.latest_events("job_submitted").await?.into_iter().flat_map(|event| event.subjects);
        let own = subjects.filter(|subject| subject.framework_id == framework.as_str());
        let last_job = own.filter_map(|subject| subject.id.parse::<JobId>().ok()).max();
        let restored = self.latest_events(membership::RESTORED).await?;
        let registry_restored = restored.first().map(|event| Wall(event.time_ms));
        Some(Evidence { tasks: Vec::new(), last_job, registry_restored })
    }

    async fn latest_events(&mut self, kind: &str) -> Option<Vec<v1::HistoryEvent>> {
        let request = v1::ListEventsRequest { kinds: vec![kind.to_owned()], ..v1::ListEventsRequest::default() };
        let listed = self.operator.call(|channel| {
            let request = request.clone();
            async move { HistoryServiceClient::new(channel).list_events(request).await }
        });
        Box::pin(listed).await.map(|page| page.events).ok()
    }

    async fn send(&self, evidence: Evidence) {
        self.term.inbox().put(Message::Input(Input::RestoreCheck(RestoreCheck::Evidence(evidence)))).await;
    }
}

fn count(records: &[v1::AgentRecord]) -> Agents {
    let count = |state| records.iter().filter(|record| record.state() == state).count();
    Agents { connected: count(AgentState::Connected), missing: count(AgentState::Recovered) }
}

impl Release for Term {
    async fn release(&self) -> Result<Option<Problem>, RequestError> {
        // The check for a restore may still hold the queue, and a release before that would have no effect.
        self.await_restore_check().await;
        let problem = self.view().restore_problem();
        let answer = self.request(|answer| Message::Command { command: Command::ReleaseQueue, answer }).await?;
        Ok(problem.filter(|_| answer != Ok(Answer::Done(0))))
    }
}
