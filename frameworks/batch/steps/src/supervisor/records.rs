//! Records the job's steps, and reports them to the batch framework. No step waits for that.

use super::{Supervisor, environment::NodeEnvironment};
use crate::protocol::{
    connection,
    messages::{Grant, StepRequest},
};
use batch_core::{
    listing::ranges,
    slurm::{STEP_TEXT_MAX, STEPS_MAX, StepRecord, StepReport, StepResult},
};
use proffer_client::{
    api_address::ApiAddress,
    credentials::{self, Credential},
    discovery::{Discovery, Instances, Store, Wanted},
    framework_api::Servers,
};
use reqwest::Method;
use std::{
    collections::BTreeMap,
    convert::Infallible,
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::time::{sleep, timeout};

/// The least time between two reports, and before the first one, so that a short job only sends its last.
const PAUSE: Duration = Duration::from_millis(200);

/// The time before a report that was not answered is sent again.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// The longest time that the end of a job waits for its last report.
const TIMEOUT: Duration = Duration::from_secs(1);

/// How often a supervisor tries to report a failed start.
const FAILURE_ATTEMPTS: u32 = 10;

/// The latest steps.
#[derive(Debug, Default)]
pub(super) struct Records {
    steps: BTreeMap<u32, StepRecord>,
    has_changes: bool,
    /// Whether the last report that began has been answered.
    is_answered: bool,
}

/// Milliseconds since 1970.
pub(super) fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as u64)
}

impl Records {
    /// Adds a step. If there are too many, the oldest that has ended makes room. The worst failure stays, because it is
    /// the job's derived exit code.
    pub(super) fn begin(&mut self, request: &StepRequest, grant: &Grant) {
        if self.steps.len() == STEPS_MAX {
            let failed = self.steps.values().filter(|step| step.wait_status() != 0);
            let worst = failed.max_by_key(|step| step.wait_status()).map(|step| step.number);
            let mut ended = self.steps.values().filter(|step| step.end_ms.is_some()).map(|step| step.number);
            let oldest = ended.find(|number| Some(*number) != worst);
            let Some(oldest) = oldest else { return };
            self.steps.remove(&oldest);
        }
        let mut nodes = ranges(&grant.shares.iter().map(|share| share.node as u32).collect::<Vec<_>>());
        if nodes.len() > STEP_TEXT_MAX {
            nodes.truncate(nodes[..STEP_TEXT_MAX].rfind(',').unwrap_or(0));
        }
        let record = StepRecord {
            number: grant.step,
            name: request.name.chars().take(STEP_TEXT_MAX).collect(),
            nodes,
            tasks: request.tasks,
            cpus: grant.shares.iter().map(|share| share.cpus.len().max(1) as u32).sum(),
            start_ms: now_ms(),
            ..StepRecord::default()
        };
        self.steps.insert(grant.step, record);
        self.has_changes = true;
    }

    /// The steps to report now. None if there are none, or the framework has them.
    fn begin_report(&mut self) -> Option<Vec<StepRecord>> {
        let is_due = std::mem::take(&mut self.has_changes) || !self.is_answered;
        self.is_answered &= !is_due;
        (is_due && !self.steps.is_empty()).then(|| self.steps.values().cloned().collect())
    }

    /// Notes the end of a step.
    pub(super) fn end(&mut self, step: u32, result: Option<StepResult>) {
        if let Some(record) = self.steps.get_mut(&step) {
            (record.end_ms, record.result, self.has_changes) = (Some(now_ms()), result, true);
        }
    }
}

impl Supervisor {
    /// Reports the steps whenever they have changed, until the framework has them.
    pub(super) async fn report_changes(&self) -> Infallible {
        loop {
            sleep(PAUSE).await;
            self.until(|state| state.records.has_changes.then_some(())).await;
            self.report_steps().await;
            while !self.state().records.is_answered {
                sleep(RETRY_PAUSE).await;
                self.report_steps().await;
            }
        }
    }

    /// Reports all steps, unless the framework has them. Each report is complete, so a later one makes up for a failure.
    pub(super) async fn report_steps(&self) {
        let Some(steps) = self.state().records.begin_report() else { return };
        let answer = Box::pin(send(&self.node_env, &StepReport { key: self.key.clone(), steps, failure: None })).await;
        self.state().records.is_answered = answer.is_some();
    }

    /// Tells the framework why the script could not be started, because the user may have no output to read it in.
    pub(super) async fn report_failure(&self, error: &crate::Error) {
        let report =
            StepReport { key: self.key.clone(), steps: Vec::new(), failure: Some(proffer_client::exit::chain(error)) };
        for _ in 0..FAILURE_ATTEMPTS {
            if self.ending.is_cancelled() || Box::pin(send(&self.node_env, &report)).await.is_some() {
                return;
            }
            sleep(PAUSE).await;
        }
    }
}

async fn send(node_env: &NodeEnvironment, report: &StepReport) -> Option<()> {
    let address: ApiAddress = node_env.variable("PROFFER_BATCH").parse().ok()?;
    let path = format!("/v1/jobs/{}/steps", node_env.variable("SLURM_JOB_ID"));
    let url = |server: &ApiAddress| server.at(&path).unwrap_or_else(|_| server.url().clone());
    // The framework that started a job without a secured key had not joined, and may still have no TLS.
    let credential = if connection::is_secured(&report.key) {
        // The report has the key in it, so it must never be sent without TLS.
        let mut token = credentials::of_task()?.token()?.clone();
        token.fingerprints.retain(|fingerprint| fingerprint != access::token::UNSECURED);
        Credential::of_token(token, "with the credential of this task")
    } else {
        Credential::of_keyring(Arc::default(), "")
    };
    let body = serde_json::to_value(report).ok()?;
    let send_to = |server: ApiAddress| {
        let (credential, body) = (credential.clone(), &body);
        async move {
            let servers = Servers::at(vec![server]).ok()?.with(credential);
            timeout(TIMEOUT, servers.ask(&Method::POST, url, Some(body))).await.ok()?.ok().map(drop)
        }
    };
    if send_to(address.clone()).await.is_some() {
        return Some(());
    }
    // The instance that started the job may be gone.
    let masters = Discovery::new(Vec::new(), Store::of_job()).with_credential(credential.clone());
    let wanted = Wanted { role: "batch", given: vec![address.clone()], ..Wanted::default() };
    let other = timeout(TIMEOUT, Instances::new(wanted, Some(masters)).find()).await.ok()?.ok()?;
    send_to(Some(other).filter(|other| *other != address)?).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn running_steps_and_the_worst_failure_are_kept_and_the_oldest_ended_ones_make_room() {
        let mut records = Records::default();
        for step in 0..=STEPS_MAX as u32 {
            records.begin(&StepRequest::default(), &Grant { step, shares: Vec::new() });
            if step > 0 {
                records.end(step, Some(StepResult { exit_code: (step == 1).into(), ..StepResult::default() }));
            }
        }
        assert_eq!((records.steps.len(), records.steps.keys().take(3).collect()), (STEPS_MAX, vec![&0, &1, &3]));
    }
}
