//! Turns the core's records into events of the cluster's history.

use marathon_lite_core::{events::Record, scheduler::View};
use proffer_proto::v1;
use proto_types::subject::SubjectKind;

/// The event of a record. It appears in the history of the deployment and of each of its apps and pods.
pub(crate) fn event(record: Record, view: &View) -> v1::HistoryEvent {
    let Record { id, at, kind, deployment, apps, summary, is_failure, principal } = record;
    let own = deployment.map(|deployment| view.subject(SubjectKind::Deployment, &deployment).named(deployment.short()));
    let apps = apps.iter().map(|app| view.subject(SubjectKind::App, app));
    v1::HistoryEvent {
        id,
        time_ms: at.millis(),
        kind: kind.to_owned(),
        subjects: own.into_iter().chain(apps).map(Into::into).collect(),
        summary,
        is_failure,
        principal: principal.unwrap_or_default(),
        ..v1::HistoryEvent::default()
    }
}
