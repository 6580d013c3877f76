//! Records the job's steps in the sandbox, and reports them to the batch framework. No step waits for that.

use super::{Supervisor, environment::NodeEnvironment, time_limit::TimeLimit};
use crate::protocol::{
    connection,
    messages::{Grant, StepRequest},
};
use batch_api::{
    listing::ranges,
    slurm::{STEP_FILE, STEP_TEXT_MAX, STEPS_MAX, ScriptFailure, StepRecord, StepReport, StepResult},
};
use proffer_client::{
    api_address::ApiAddress,
    credentials::{self, Credential},
    discovery::{Discovery, Instances, Store, Wanted},
    framework_api::Servers,
};
use reqwest::Method;
use std::{
    collections::{BTreeMap, BTreeSet},
    convert::Infallible,
    fs::OpenOptions,
    io::Write,
    path::Path,
    sync::Arc,
    time::{Duration, SystemTime},
};
use tokio::time::{sleep, timeout};

/// The least time between two reports, and before the first one, so that a short job only sends its last.
const PAUSE: Duration = Duration::from_millis(200);

/// The time before a report that was not answered is sent again.
const RETRY_PAUSE: Duration = Duration::from_secs(5);

/// The longest wait for one request.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The longest wait for the job's last reports. It is short, because the job is billed for it.
const END_TIMEOUT: Duration = Duration::from_secs(1);

/// The steps that run or are unreported, and the latest ones.
#[derive(Debug, Default)]
pub(super) struct Records {
    steps: BTreeMap<u32, StepRecord>,
    unreported: BTreeSet<u32>,
}

/// Milliseconds since 1970.
pub(super) fn now_ms() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().map_or(0, |since| since.as_millis() as u64)
}

impl Records {
    pub(super) fn begin(&mut self, sandbox: &Path, request: &StepRequest, grant: &Grant) {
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
        self.put(sandbox, record);
    }

    pub(super) fn end(&mut self, sandbox: &Path, step: u32, result: Option<StepResult>) {
        if let Some(record) = self.steps.remove(&step) {
            self.put(sandbox, StepRecord { end_ms: Some(now_ms()), result, ..record });
        }
    }

    fn put(&mut self, sandbox: &Path, record: StepRecord) {
        let line = serde_json::to_string(&record).unwrap_or_default() + "\n";
        let file = OpenOptions::new().create(true).append(true).open(sandbox.join(STEP_FILE));
        // The file only makes up for lost reports, so a full disk must not stop the step.
        let _ = file.and_then(|mut file| file.write_all(line.as_bytes()));
        self.unreported.insert(record.number);
        self.steps.insert(record.number, record);
    }

    /// The steps to report now, if any has changed. The latest ones fill the report, because 0.3 only keeps the last.
    fn report(&self) -> Option<Vec<StepRecord>> {
        self.unreported.first()?;
        let latest = self.steps.keys().rev().filter(|number| !self.unreported.contains(*number));
        let numbers: BTreeSet<&u32> = self.unreported.iter().chain(latest).take(STEPS_MAX).collect();
        Some(numbers.into_iter().filter_map(|number| self.steps.get(number).cloned()).collect())
    }

    /// The framework has answered a report. A step may have ended since.
    fn confirm(&mut self, reported: &[StepRecord]) {
        for step in reported.iter().filter(|step| self.steps.get(&step.number) == Some(*step)) {
            self.unreported.remove(&step.number);
        }
        if let Some(old) = self.steps.keys().nth_back(STEPS_MAX).copied() {
            self.steps
                .retain(|number, step| *number > old || step.end_ms.is_none() || self.unreported.contains(number));
        }
    }
}

impl Supervisor {
    /// Reports the steps whenever they have changed, until the framework has them.
    pub(super) async fn report_changes(&self) -> Infallible {
        loop {
            sleep(PAUSE).await;
            self.until(|state| state.records.unreported.first().copied()).await;
            while !self.report_steps().await {
                sleep(RETRY_PAUSE).await;
            }
        }
    }

    /// Reports the changes before the job ends. Returns whether the framework has all steps.
    pub(super) async fn report_end(&self, failure: Option<&ScriptFailure>, limit: TimeLimit) -> bool {
        let reports = async {
            // Frameworks and executors of release 0.5 know no termination report.
            if let Some(ScriptFailure { message, is_unstarted }) = failure.cloned() {
                let key = self.key.clone();
                let report = StepReport { key, steps: Vec::new(), failure: Some(message), unstarted: is_unstarted };
                Box::pin(send(&self.node_env, &report)).await;
            }
            self.report_steps().await
        };
        // The time limit must not catch a job whose script has ended in time.
        let patience = END_TIMEOUT.min(limit.left(self.node_env.sandbox()));
        drop(timeout(patience, Box::pin(reports)).await);
        self.state().records.unreported.is_empty()
    }

    /// Reports the changes so far. Returns whether the framework has answered.
    async fn report_steps(&self) -> bool {
        let reports = self.state().records.unreported.len().div_ceil(STEPS_MAX);
        for _ in 0..reports {
            let Some(steps) = self.state().records.report() else { break };
            let report = StepReport { key: self.key.clone(), steps, failure: None, unstarted: false };
            if Box::pin(send(&self.node_env, &report)).await.is_none() {
                return false;
            }
            self.state().records.confirm(&report.steps);
        }
        true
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
        let credential = credential.clone();
        let body = &body;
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
    fn every_end_is_reported_and_written_to_the_sandbox() {
        let mut records = Records::default();
        let sandbox = tempfile::tempdir().unwrap();
        for step in 0..300 {
            records.begin(sandbox.path(), &StepRequest::default(), &Grant { step, shares: Vec::new() });
        }
        let outdated = records.report().unwrap();
        (0..300).for_each(|step| records.end(sandbox.path(), step, None));
        records.confirm(&outdated);
        let mut ended = Vec::new();
        while let Some(steps) = records.report() {
            ended.extend(steps.iter().filter_map(|step| step.end_ms.and(Some(step.number))));
            records.confirm(&steps);
        }
        assert_eq!((ended, records.steps.len()), (Vec::from_iter(0..300), STEPS_MAX));
        assert_eq!(std::fs::read_to_string(sandbox.path().join(STEP_FILE)).unwrap().lines().count(), 600);
    }
}
