//! Ends a job on its other agents when its script has ended, and reports that in the task's last update.
//!
//! This needs no master, so the job ends during an outage too. An agent's answer also proves that it has outlived the
//! script, which no clock could show for a machine that dies later.

use crate::{
    Allocation,
    protocol::{messages::Operation, wire},
};
use batch_core::{
    CLOCK_TOLERANCE_MS,
    slurm::{TerminationReport, Variables},
};
use proto_types::termination;
use std::{fs, future::pending, path::Path, sync::Arc, time::Duration};
use tokio::{task::JoinSet, time::timeout};

/// The time that the other agents have to confirm. It exceeds the clocks' tolerance, so that the framework sees a task
/// which somebody had stopped end before the script's task.
const TIMEOUT: Duration = Duration::from_millis(CLOCK_TOLERANCE_MS + 1000);

/// Tells the job's other agents that its script has ended. Returns whether there are any, and all have confirmed.
pub(crate) async fn other_agents(variables: &Variables) -> bool {
    let Ok(allocation) = Allocation::of(variables).map(Arc::new) else { return false };
    let mut confirmations = JoinSet::new();
    for node in 1..allocation.hosts.len() {
        confirmations.spawn(confirmation(Arc::clone(&allocation), node));
    }
    !confirmations.is_empty() && timeout(TIMEOUT, confirmations.join_all()).await.is_ok()
}

/// Returns only if the agent at this position confirms.
async fn confirmation(allocation: Arc<Allocation>, node: usize) {
    if let Ok(mut link) = allocation.request(node, Operation::Release, Variables::new()).await
        && let Ok(true) = wire::read_json(&mut link).await
    {
        return;
    }
    pending().await
}

/// Leaves a report for the task's last update, unless it says nothing.
pub(crate) fn write_report(sandbox: &Path, report: &TerminationReport) {
    if *report != TerminationReport::default() {
        // Without the file, the framework decides by the times of the tasks' ends.
        let _ = fs::write(sandbox.join(termination::FILE), serde_json::to_vec(report).unwrap_or_default());
    }
}
