//! Sends the measurements to the leading master.

use super::{Amounts, Current, Usages};
use membership::Member;
use proffer_proto::{
    convert::status::is_unknown_call,
    v1::{self, usage_service_client::UsageServiceClient},
};
use proto_types::{
    AgentId, Epoch,
    subject::{Subject, SubjectKind},
};
use std::time::Duration;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tonic::{Code, Status};
use tracing::debug;

/// Records per message. With the longest ids, a message has about 600 KB.
const RECORDS_MAX: usize = 1000;

/// An agent without tasks reports this many times less often.
const IDLE_FACTOR: u32 = 6;

/// The bounds of the least time between two reports. The master chooses within them.
const PAUSE_MIN: Duration = Duration::from_millis(500);
const PAUSE_MAX: Duration = Duration::from_secs(300);

/// A leader that refuses this many reports in a row gets no more, because it records each refusal in its audit log.
const REFUSALS_MAX: u32 = 2;

/// The time between checks whether the agent has registered.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Reports for ever: whenever tasks have been measured, and otherwise at each interval.
pub(super) async fn keep_reporting(
    usages: Usages,
    member: Member,
    problems: Vec<v1::AgentProblem>,
    mut of_network: watch::Receiver<Vec<v1::AgentProblem>>,
) {
    let mut leader = None;
    let mut refusals = 0;
    let mut pause = Duration::ZERO;
    let mut behind_ms = 0;
    loop {
        let listens = |(_, epoch): &(AgentId, Epoch)| leader != Some(*epoch) || refusals < REFUSALS_MAX;
        let Some((id, epoch)) = registration(&usages).filter(listens) else {
            sleep(POLL_INTERVAL).await;
            continue;
        };
        if leader.replace(epoch) != Some(epoch) {
            refusals = 0;
            // A new leader first needs its time for the registrations of all agents.
            sleep(pause.mul_f64(1.0 + rand::random::<f64>())).await;
            continue;
        }
        let current = usages.current();
        let interval = if current.tasks.is_empty() { usages.interval * IDLE_FACTOR } else { usages.interval };
        let problems = [&problems[..], &of_network.borrow_and_update()].concat();
        match send(&member, &id, records(&id, &current), &problems, interval, behind_ms).await {
            Ok(response) => {
                pause = Duration::from_millis(response.pause_ms).min(PAUSE_MAX);
                refusals = 0;
                behind_ms = response.now_ms.saturating_sub(proffer_client::datetime::now());
            }
            Err(status) if is_refusal(&status) => refusals += 1,
            Err(status) => debug!(%status, "the master did not accept the usage report"),
        }
        let rest = pause.max(PAUSE_MIN);
        sleep(rest).await;
        // A timer that fires just before the next measurement would report the old values again.
        let longest = interval + usages.interval / 5;
        tokio::select! {
            _ = timeout(longest.saturating_sub(rest), report_trigger(&usages, epoch)) => {}
            Ok(()) = of_network.changed() => {}
        }
    }
}

/// A master of an earlier release does not know the call. If it is secured, it says that agents may not make it.
fn is_refusal(status: &Status) -> bool {
    is_unknown_call(status) || status.code() == Code::PermissionDenied
}

/// The agent's id and its leader's epoch, while it is registered.
fn registration(usages: &Usages) -> Option<(AgentId, Epoch)> {
    let data = usages.model.read();
    let agent = data.agent.as_ref().filter(|agent| agent.registered)?;
    Some((agent.id.clone()?, agent.epoch))
}

/// Waits until there are new values, or until the leader of this epoch is lost. A new leader knows no usage.
async fn report_trigger(usages: &Usages, epoch: Epoch) {
    while registration(usages).is_some_and(|(_, present)| present == epoch) {
        if timeout(POLL_INTERVAL, usages.news.notified()).await.is_ok() {
            return;
        }
    }
}

/// The machine comes first, because the master begins a new list of executors with it.
fn records(id: &AgentId, current: &Current) -> Vec<v1::UsageRecord> {
    let record = |subject: Subject, amounts: &Amounts| v1::UsageRecord {
        subject: Some(subject.into()),
        requested: Some(amounts.requested),
        used: Some(amounts.used),
        ..v1::UsageRecord::default()
    };
    let executors = current.executors.iter().map(|((framework, executor), amounts)| {
        record(Subject::new(SubjectKind::Executor, executor).of(framework), amounts)
    });
    let measured = current.tasks.iter().filter(|(_, amounts)| amounts.used != v1::Usage::default());
    let tasks = measured.map(|(key, amounts)| record(Subject::task(key), amounts));
    [record(Subject::new(SubjectKind::Agent, id), &current.machine)].into_iter().chain(executors).chain(tasks).collect()
}

/// Returns the response to the last part.
async fn send(
    member: &Member,
    id: &AgentId,
    records: Vec<v1::UsageRecord>,
    problems: &[v1::AgentProblem],
    interval: Duration,
    behind_ms: u64,
) -> Result<v1::ReportUsageResponse, Status> {
    let mut response = v1::ReportUsageResponse::default();
    for part in records.chunks(RECORDS_MAX) {
        let call = |channel| async move {
            let report = v1::UsageReport {
                agent_id: id.to_string(),
                now_ms: proffer_client::datetime::now(),
                behind_ms: Some(behind_ms),
                records: part.to_vec(),
                problems: problems.to_vec(),
                interval_ms: u64::try_from(interval.as_millis()).unwrap_or(u64::MAX),
            };
            UsageServiceClient::new(channel).report_usage(report).await
        };
        response = Box::pin(member.ask(call)).await?;
    }
    Ok(response)
}
