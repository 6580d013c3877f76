//! Detects the framework's problems. While jobs wait, it asks the master about agents and limits.

use crate::term::Term;
use batch_core::{Cluster, ProblemChecker};
use framework_durable::{Leadership, now};
use proffer_framework::operator::{Operator, OperatorError};
use proffer_proto::{convert::limits_from_wire, v1};
use proto_types::{Now, Role, problem::Problem, time::Wall};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep_until, timeout},
};

/// The time between two questions to the master while jobs wait.
const PAUSE: Duration = Duration::from_secs(5);

/// The same while a new job looks impossible.
const PAUSE_MIN: Duration = Duration::from_millis(250);

/// The longest wait for the master.
const TIMEOUT: Duration = Duration::from_secs(5);

/// An older description of the cluster proves nothing, in milliseconds.
const AGE_MAX_MS: u64 = 60_000;

/// The cluster as the master has described it.
#[derive(Debug, Clone, Default)]
pub(crate) struct Description {
    pub(crate) cluster: Arc<Cluster>,
    /// When the master was asked.
    pub(crate) at: Wall,
}

/// Finds problems. It outlasts terms.
pub(crate) struct ProblemDetector {
    leadership: Arc<Leadership<Term>>,
    checker: ProblemChecker,
    latest: watch::Sender<Description>,
    /// The latest question to the master, and when it was or will be asked.
    asking: Option<(Instant, JoinHandle<()>)>,
}

impl Description {
    /// Whether it is recent enough to judge jobs.
    pub(crate) const fn is_recent(&self, now: Now) -> bool {
        now.wall.0.saturating_sub(self.at.0) < AGE_MAX_MS
    }
}

impl ProblemDetector {
    pub(crate) fn new(leadership: Arc<Leadership<Term>>) -> Self {
        Self { leadership, checker: ProblemChecker::default(), latest: watch::Sender::default(), asking: None }
    }

    /// Follows the descriptions that it gets.
    pub(crate) fn descriptions(&self) -> watch::Receiver<Description> {
        self.latest.subscribe()
    }

    /// The current problems. It never waits for the master, whose answer counts as a change of the leadership.
    pub(crate) fn problems(&mut self, term: &Term, now: Now) -> Vec<Problem> {
        let Description { cluster, at } =
            Some(self.latest.borrow().clone()).filter(|latest| latest.is_recent(now)).unwrap_or_default();
        let view = term.view();
        let mut findings = self.checker.check_pending(&view, &cluster, at);
        findings.problems.extend(self.checker.stuck(&view, now));
        findings.problems.extend(view.node_problems());
        findings.problems.extend(view.start_problems(framework_durable::now().wall));
        findings.problems.extend(term.accounting.as_ref().and_then(|one| one.problem(view.unconfirmed_count())));
        findings.problems.extend(view.store_problem().into_iter().chain(term.archive.archive.problem()));
        let is_due = |(asked, _): &(Instant, _)| findings.needs_refresh || asked.elapsed() >= PAUSE;
        if findings.needs_cluster && self.asking.as_ref().is_none_or(|last| last.1.is_finished() && is_due(last)) {
            self.ask(term);
        }
        term.view().restore_problem().into_iter().chain(findings.problems).collect()
    }

    fn ask(&mut self, term: &Term) {
        let earliest = self.asking.as_ref().map(|(asked, _)| *asked + PAUSE_MIN);
        let start = earliest.unwrap_or_else(Instant::now).max(Instant::now());
        let operator = term.operator.clone();
        let role = term.role.clone();
        let latest = self.latest.clone();
        let leadership = Arc::clone(&self.leadership);
        let asking = tokio::spawn(async move {
            sleep_until(start).await;
            let at = now().wall;
            // The master's absence is reported elsewhere.
            if let Ok(Ok(cluster)) = timeout(TIMEOUT, Box::pin(describe(operator, &role))).await {
                latest.send_replace(Description { cluster: Arc::new(cluster), at });
                leadership.touch();
            }
        });
        self.asking = Some((start, asking));
    }
}

pub(crate) async fn describe(mut operator: Operator, own: &Role) -> Result<Cluster, OperatorError> {
    let agents = crate::agents::present(operator.agents().await?).map(|agent| agent.info).collect();
    let limit = |record: v1::RoleRecord| {
        let role = Role::stored(&record.role).ok().filter(|role| own.is_within(role))?;
        Some((role, limits_from_wire(record.limit, "limit").ok()?))
    };
    Ok(Cluster { agents, limits: operator.roles().await?.into_iter().filter_map(limit).collect() })
}
