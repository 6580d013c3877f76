//! Ends a job on its other agents when its script has ended, and reports that in the task's last update.
//!
//! This needs no master, so the job ends during an outage too. An agent's answer also proves that it has outlived the
//! script, which no clock could show for a machine that dies later.

use crate::{
    Allocation,
    protocol::{messages::Operation, wire},
};
use batch_api::{
    CLOCK_TOLERANCE_MS,
    slurm::{Release, TerminationReport, Variables},
};
use proto_types::termination;
use std::{fs, path::Path, sync::Arc, time::Duration};
use tokio::{task::JoinSet, time::timeout};

/// The time that the other agents have to answer. It exceeds the clocks' tolerance, so that a task which had already
/// been killed has clearly ended before the script's task.
const TIMEOUT: Duration = Duration::from_millis(CLOCK_TOLERANCE_MS + 1000);

/// Tells the job's other agents that its script has ended.
pub(crate) async fn other_agents(variables: &Variables) -> Release {
    let Some(allocation) = Allocation::of(variables).ok().filter(|allocation| allocation.hosts.len() > 1) else {
        return Release::Unanswered;
    };
    let allocation = Arc::new(allocation);
    let mut answers = JoinSet::new();
    for node in 1..allocation.hosts.len() {
        answers.spawn(ask(Arc::clone(&allocation), node));
    }
    let mut release = Release::Confirmed;
    while let Some(answer) = answers.join_next().await {
        match answer.unwrap_or_default() {
            Release::Refused => return Release::Refused,
            Release::Unanswered => release = Release::Unanswered,
            Release::Confirmed => {}
        }
    }
    release
}

/// Asks the agent at this position. One of release 0.5 closes the connection.
async fn ask(allocation: Arc<Allocation>, node: usize) -> Release {
    let answer = async {
        let mut link = allocation.request(node, Operation::Release, Variables::new()).await.ok()?;
        wire::read_json(&mut link).await.ok()
    };
    timeout(TIMEOUT, answer).await.ok().flatten().unwrap_or_default()
}

/// Leaves a report for the task's last update, unless it says nothing.
pub(crate) fn write_report(sandbox: &Path, report: &TerminationReport) {
    if *report != TerminationReport::default() {
        // Without the file, the framework decides by the times of the tasks' ends.
        let _ = fs::write(sandbox.join(termination::FILE), serde_json::to_vec(report).unwrap_or_default());
    }
}
