//! Asks the master whether a load balancer is missing. A new leader could not tell, because it only knows those that
//! have reported to it.

use crate::leader::term::Term;
use marathon_lite_core::scheduler::Input;
use proffer_framework::{MasterAddress, operator::Operator};
use proffer_proto::v1;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};

const BALANCER: &str = "haproxy-gen";
const INTERVAL: Duration = Duration::from_secs(3);
const TIMEOUT: Duration = Duration::from_secs(5);

/// The master records each refusal in its audit log.
const PAUSE_AFTER_REFUSAL: Duration = Duration::from_secs(60);

/// Keeps the core informed until the term ends.
pub(crate) fn watch(masters: &[MasterAddress], term: &Arc<Term>) {
    let asking = Box::pin(keep_asking(Operator::of(masters.to_vec()), Arc::clone(term)));
    tokio::spawn(term.over().run_until_cancelled_owned(asking));
}

async fn keep_asking(mut operator: Operator, term: Arc<Term>) {
    loop {
        sleep(INTERVAL).await;
        if term.view().root.apps().all(|app| app.autoscale.is_none()) {
            continue;
        }
        // Without an answer, the previous one stays valid.
        match timeout(TIMEOUT, Box::pin(operator.status())).await {
            Ok(Ok(status)) => {
                term.inbox().put(Input::Balancers(balancers(&status))).await;
            }
            Ok(Err(error)) if !error.is_passing() => {
                tracing::warn!(%error, "cannot read the list of load balancers for autoscaling");
                sleep(PAUSE_AFTER_REFUSAL).await;
            }
            _ => {}
        }
    }
}

/// For each load balancer, whether it is up and reaches Marathon.
fn balancers(status: &v1::ClusterStatus) -> BTreeMap<String, bool> {
    let is_cut_off = |address: &str| {
        let symptoms = status.problems.iter().filter(|problem| problem.is_symptom);
        symptoms.filter_map(|problem| problem.subjects.first()).any(|subject| subject.id == address)
    };
    let entry = |record: &v1::ServerRecord| {
        let address = &record.announcement.as_ref().filter(|server| server.role == BALANCER)?.address;
        Some((format!("{address} on {}", record.machine), record.down.is_empty() && !is_cut_off(address)))
    };
    status.servers.iter().filter_map(entry).collect()
}
