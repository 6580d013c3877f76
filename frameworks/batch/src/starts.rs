//! The latest starts of waiting jobs. Only the master can plan them, because it knows the tasks of all frameworks.

use crate::{driver::Message, term::Term};
use batch_core::Input;
use framework_durable::explain::DemandExplainer;
use proto_types::time::Wall;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};

/// The master is asked about this many of the first demands, at this interval.
const DEMANDS_MAX: usize = 8;
const ASK_EVERY: Duration = Duration::from_secs(1);
/// An answer looks at all agents. On a large cluster, the pause is this many times as long as the answers took.
const PAUSE_FACTOR: u32 = 20;

/// Gives the core the starts until the term ends.
pub(crate) fn supply(term: &Arc<Term>) {
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(keep_supplying(Arc::clone(term)))));
}

async fn keep_supplying(term: Arc<Term>) {
    let mut views = term.views();
    let mut given = BTreeMap::new();
    while views.wait_for(|view| !given.is_empty() || view.demand_ids().next().is_some()).await.is_ok() {
        let asked = Instant::now();
        let starts = ask(&term).await.unwrap_or_default();
        if starts != given {
            given.clone_from(&starts);
            term.inbox().put(Message::Input(Input::Starts(starts))).await;
        }
        sleep(ASK_EVERY.max(asked.elapsed() * PAUSE_FACTOR)).await;
    }
}

async fn ask(term: &Term) -> Option<BTreeMap<String, Wall>> {
    let view = term.view();
    let mut starts = BTreeMap::new();
    let mut explainer = DemandExplainer::for_framework(term.operator.clone(), view.framework.clone()?);
    for id in view.demand_ids().take(DEMANDS_MAX) {
        let start = explainer.waiting(id).await.and_then(|answer| answer.latest_start_ms);
        starts.extend(start.map(|start| (id.to_owned(), Wall(start))));
    }
    Some(starts)
}
