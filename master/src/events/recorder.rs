//! Turns the transitions of each term into events, off the driver's task.

use super::{
    OWN_IDS,
    machines::{self, Frameworks},
    tasks::Tasks,
};
use crate::{
    driver::handle::Handle,
    read_model::{ReadModel, Transition, TransitionReceiver},
};
use membership::{Member, RESTORED};
use proffer_proto::v1;
use proto_types::subject::{Subject, SubjectKind};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

const LEADER_ELECTED: &str = "leader_elected";

pub(super) const KINDS: [&str; 2] = [LEADER_ELECTED, RESTORED];

/// Transitions that are handled without yielding.
const BATCH_MAX: usize = 256;

/// Lets transitions gather, so that a busy driver does not have to wake this task for each one.
const PAUSE: Duration = Duration::from_millis(10);

pub(super) async fn run(handle: Arc<Handle>, member: Member) {
    let mut terms = handle.terms();
    loop {
        if let Ok(model) = handle.model()
            && let Some(reading) = model.transitions()
        {
            member.record_event(elected(&model));
            tokio::spawn(record_term(reading, member.clone()));
        }
        if terms.changed().await.is_err() {
            return;
        }
    }
}

async fn record_term(TransitionReceiver { mut receiver, lost }: TransitionReceiver, member: Member) {
    let mut tasks = Tasks::default();
    let mut frameworks = Frameworks::default();
    let mut batch = Vec::new();
    while receiver.recv_many(&mut batch, BATCH_MAX).await > 0 {
        let record = |event| member.record_event(event);
        for transition in batch.drain(..) {
            match transition {
                Transition::Agent(id, old, new) => {
                    machines::agent(&id, old.as_deref(), &new).into_iter().for_each(record)
                }
                Transition::Framework(id, old, new) => {
                    frameworks.changed(&id, old.as_deref(), &new).into_iter().for_each(record)
                }
                Transition::Task(key, old, new) => {
                    tasks.changed(&key, old.as_deref(), &new).into_iter().for_each(record)
                }
                Transition::TaskAbandoned(key) => tasks.forget(&key),
            }
        }
        if let lost @ 1.. = lost.swap(0, Ordering::Relaxed) {
            let changes = if lost == 1 { "change was" } else { "changes were" };
            let summary = format!("{lost} {changes} not recorded because too many were waiting");
            record(v1::HistoryEvent { is_failure: true, ..event("events_lost", Vec::new(), summary) });
        }
        if receiver.is_empty() {
            tokio::time::sleep(PAUSE).await;
        } else {
            tokio::task::yield_now().await;
        }
    }
}

fn elected(model: &ReadModel) -> v1::HistoryEvent {
    let leader = &model.leader;
    let epoch = model.epoch;
    let summary = format!("Master {leader} became the leader in epoch {epoch}");
    v1::HistoryEvent {
        id: format!("{OWN_IDS}{LEADER_ELECTED}:{}:{epoch}", model.cluster),
        details: [("epoch".to_owned(), epoch.0.to_string()), ("leader".to_owned(), leader.clone())].into(),
        ..event(LEADER_ELECTED, vec![Subject::new(SubjectKind::Server, leader)], summary)
    }
}

pub(crate) fn restored(summary: String) -> v1::HistoryEvent {
    event(RESTORED, Vec::new(), summary)
}

pub(super) fn event(kind: &str, subjects: Vec<Subject>, summary: String) -> v1::HistoryEvent {
    let subjects = subjects.into_iter().map(Into::into).collect();
    v1::HistoryEvent { kind: kind.to_owned(), subjects, summary, ..v1::HistoryEvent::default() }
}
