//! The commands of `scontrol` that change jobs.

use super::scontrol::keyword;
use crate::{
    BatchClient, Failure, Refusal,
    outage::{Call, Outage},
    report::{
        arguments::{self, Id},
        entry::{self, Entry, INVALID_JOB},
        users,
    },
};
use batch_api::{
    Changed, Update,
    listing::{Period, Selection, State},
};
use proffer_client::printable;
use proto_types::refusal_code::RefusalCode;
use reqwest::Method;

/// Slurm's error for a requeue of a job that does not run.
const PENDING: &str = "Job is pending execution";

/// A change of a job.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Change {
    Hold,
    /// A hold that the owner can release.
    UserHold,
    Release,
    Requeue,
    RequeueHold,
    /// As in Slurm, this also releases the job.
    Priority(i32),
    Nice(i32),
    Settings(Box<Update>),
    /// Suspends the job, or resumes it if false.
    Suspend(bool),
}

/// Why a job was not changed. The variants are printed differently.
enum Rejection {
    /// One of Slurm's short phrases, which it ends with the job.
    Phrase(String),
    /// A sentence of Proffer's own. It may end with a remedy, so the job comes first.
    Sentence(String),
    Outage(Outage),
}

impl From<Failure> for Rejection {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Outage(outage) => Self::Outage(outage),
            other => Self::Phrase(other.to_string()),
        }
    }
}

impl Change {
    /// The framework uses Slurm's phrases for a circular dependency, and if a job's state forbids an update.
    fn rejection(&self, refusal: Refusal) -> Rejection {
        let is_update = matches!(self, Self::Settings(_) | Self::Suspend(_));
        let is_sentence = match &refusal {
            Refusal::Refused { code: RefusalCode::Conflict, .. } => !is_update,
            Refusal::Refused { code: RefusalCode::Invalid, field, .. } => field.as_deref() != Some("dependency"),
            Refusal::Refused { code: RefusalCode::Forbidden, .. } => true,
            _ => false,
        };
        if is_sentence { Rejection::Sentence(refusal.to_string()) } else { Failure::from(refusal).into() }
    }

    fn call(&self, id: &Id) -> Call {
        match self {
            Self::Hold | Self::UserHold | Self::Release => Call::Hold(id.text.clone()),
            _ => Call::ChangeJob(id.text.clone()),
        }
    }
}

/// Changes each listed job. Reports failures, and returns the exit code.
pub(super) async fn apply(client: &BatchClient, words: &[String], change: &Change) -> Result<i32, Failure> {
    let mut code = 0;
    for id in listed(client, words).await? {
        let call = change.call(&id);
        let parts = entry::find(client, &id.target).await.map_err(|failure| failure.during(call.clone()))?;
        let done = match check(&id, &parts, change) {
            Ok(()) => send(client, &id, &parts, change).await,
            Err(rejection) => Err(rejection),
        };
        match done {
            Ok(()) => continue,
            Err(Rejection::Outage(outage)) => return Err(Failure::Outage(outage.during(call))),
            Err(Rejection::Phrase(why)) => eprintln!("{} for job {}", printable::lines(&why), id.text),
            Err(Rejection::Sentence(why)) => eprintln!("Job {}: {}", id.text, printable::lines(&why)),
        }
        code = 1;
    }
    Ok(code)
}

/// `scontrol suspend` and `scontrol resume`.
pub(super) async fn suspend(words: &[String], is_suspended: bool) -> Result<i32, Failure> {
    apply(&BatchClient::from_environment()?, words, &Change::Suspend(is_suspended)).await
}

/// Reads ids, `JobId=IDS` and `JobName=NAME`.
async fn listed(client: &BatchClient, words: &[String]) -> Result<Vec<Id>, Failure> {
    let mut lists = Vec::new();
    for word in words {
        match word.split_once('=').map(|(name, value)| (keyword(name, &["jobid", "jobname", "name"]), value)) {
            Some((Some("jobid"), ids)) => lists.push(ids.to_owned()),
            Some((Some(_), name)) => {
                let users = users::usual(client).await?;
                let states = Some(State::LIVE.to_vec());
                let selection = Selection { names: [name.to_owned()].into(), users, states, ..Selection::default() };
                lists.extend(entry::fetch(client, &selection).await?.iter().map(|job| job.row.job.to_string()));
            }
            _ => lists.push(word.clone()),
        }
    }
    lists.dedup();
    let ids = arguments::ids(&lists)?;
    if ids.is_empty() { Err(Failure::Other(INVALID_JOB.to_owned())) } else { Ok(ids) }
}

/// Refuses a change that the job's state does not allow.
fn check(id: &Id, parts: &[Entry], change: &Change) -> Result<(), Rejection> {
    let phrase = |why: &str| Err(Rejection::Phrase(why.to_owned()));
    let Some(first) = parts.first().filter(|_| id.step.is_none()) else { return phrase(INVALID_JOB) };
    let requeues = matches!(change, Change::Requeue | Change::RequeueHold);
    let changes_job = *change != Change::Requeue;
    let is_part = id.target.elements.is_some() || id.target.number != first.row.job;
    let is_setting = matches!(change, Change::Priority(_) | Change::Nice(_) | Change::Settings(_));
    if changes_job && parts.iter().all(|part| part.row.end_ms.is_some()) {
        return phrase("Job has already finished");
    }
    if is_setting && is_part {
        let why = "Priorities and settings apply to whole arrays; give the array's id";
        return Err(Rejection::Sentence(why.to_owned()));
    }
    if requeues && !first.request.requeue {
        return phrase("Requested operation is presently disabled");
    }
    if requeues && parts.iter().all(|part| part.row.state == State::Pending) {
        return phrase(PENDING);
    }
    Ok(())
}

/// The lists of elements that a requeue means. None stands for the whole job.
async fn requeued(client: &BatchClient, id: &Id, parts: &[Entry]) -> Result<Vec<Option<String>>, Failure> {
    let ended = parts.iter().filter(|part| part.row.end_ms.is_some()).count();
    if id.target.elements.is_some() || ended == 0 || ended == parts.len() {
        return Ok(vec![id.target.elements.as_ref().map(ToString::to_string)]);
    }
    // Slurm forgets the finished part of an array after a few minutes, so its users do not expect that to run again.
    let selection = Selection { jobs: vec![id.target.clone()], period: Period::Recent, ..Selection::default() };
    let mut recent = entry::fetch(client, &selection).await?;
    recent.retain(|part| part.row.state != State::Pending);
    if recent.is_empty() {
        return Err(Failure::Other(PENDING.to_owned()));
    }
    Ok(entry::index_lists(&recent).into_iter().map(Some).collect())
}

async fn send(client: &BatchClient, id: &Id, parts: &[Entry], change: &Change) -> Result<(), Rejection> {
    let rejected = |refusal| change.rejection(refusal);
    let priority = |value: i32| ("priority", Some(("value", value.to_string())));
    let is_held = parts.iter().any(|part| part.row.reason.is_hold());
    let body = match change {
        Change::Settings(update) => serde_json::to_value(update).ok(),
        Change::Suspend(suspends) => {
            let update =
                Update { suspended: Some(*suspends), elements: id.target.elements.clone(), ..Update::default() };
            serde_json::to_value(update).ok()
        }
        _ => None,
    };
    let requests = match *change {
        Change::Settings(_) | Change::Suspend(_) => vec![("update", None)],
        Change::UserHold => {
            return client.hold_for_owner(id.target.number, id.target.elements.as_ref()).await.map_err(rejected);
        }
        Change::Hold | Change::Release => Vec::new(),
        Change::Requeue | Change::RequeueHold => {
            let lists = requeued(client, id, parts).await?;
            lists.into_iter().map(|list| ("requeue", list.map(|list| ("elements", list)))).collect()
        }
        Change::Priority(value) if is_held => vec![priority(value), ("release", None)],
        Change::Priority(value) => vec![priority(value)],
        Change::Nice(value) => vec![priority(value.saturating_neg())],
    };
    if matches!(change, Change::Hold | Change::Release | Change::RequeueHold) {
        client
            .hold(id.target.number, id.target.elements.as_ref(), *change != Change::Release)
            .await
            .map_err(rejected)?;
    }
    for (route, query) in requests {
        client
            .ask::<Changed>(Method::POST, &[&id.target.number.to_string(), route], query.as_slice(), body.as_ref())
            .await
            .map_err(rejected)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_phrases_of_slurm_end_with_the_job() {
        let is_phrase =
            |change: Change, code| matches!(change.rejection(Refusal::new(code, "why")), Rejection::Phrase(_));
        assert!(is_phrase(Change::Suspend(true), RefusalCode::Conflict));
        assert!(!is_phrase(Change::Requeue, RefusalCode::Conflict));
        // These may end with a command to paste.
        assert!(!is_phrase(Change::Hold, RefusalCode::Forbidden));
        assert!(!is_phrase(Change::Release, RefusalCode::Invalid));
    }
}
