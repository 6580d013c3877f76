//! Finding things in the history, which also knows those that no longer exist.

use super::{find_agent, look_for_task, search_framework, search_task};
use anyhow::{Result, bail};
use proffer_framework::operator::{Operator, OperatorError, v1};
use proffer_proto::convert::status::is_unknown_call;
use proto_types::subject::SubjectKind;
use tonic::Status;
use v1::history_service_client::HistoryServiceClient;

/// A task, and the agent that has its files.
#[derive(Debug, Clone)]
pub(crate) struct Place {
    pub(crate) framework: String,
    pub(crate) task: String,
    pub(crate) agent: String,
}

/// One page of events, the newest first.
pub(crate) async fn events(
    operator: &mut Operator,
    request: &v1::ListEventsRequest,
) -> Result<v1::ListEventsResponse, OperatorError> {
    let explained = |status: Status| match is_unknown_call(&status) {
        true => Status::failed_precondition("this master keeps no history; upgrade it"),
        false => status,
    };
    operator
        .call(|channel| async move {
            HistoryServiceClient::new(channel).list_events(request.clone()).await.map_err(explained)
        })
        .await
}

/// The object whose history somebody means: an app, framework, agent, task, job, role, deployment or master.
pub(crate) async fn find_subject(operator: &mut Operator, name: &str) -> Result<v1::Subject> {
    let (app, job) = (SubjectKind::App.name(), SubjectKind::Job.name());
    let path = format!("/{}", name.trim_matches('/'));
    let mut candidates = vec![with_id(app, "", &path)];
    if !name.starts_with('/') {
        if let Some(framework) = search_framework(operator, name).await? {
            return Ok(with_id(SubjectKind::Framework.name(), "", &framework.id));
        }
        if let Some(agent) = find_agent(&operator.agents().await?, name)? {
            return Ok(with_id(SubjectKind::Agent.name(), "", &agent.id));
        }
        candidates.insert(0, with_id("", "", name));
        // An element of an array, such as 12_3.
        candidates.extend(name.split_once('_').map(|(number, _)| with_id(job, "", number)));
        candidates.extend([with_name(job, "", name), with_name("", "", name)]);
        candidates.extend(as_task(operator, name).await?);
    }
    for candidate in candidates {
        let Some(event) = newest(operator, &candidate, &[]).await? else { continue };
        if !candidate.id.is_empty() {
            return Ok(candidate);
        }
        // The tasks of an app or a job share their name.
        let parent = event.subjects.iter().find(|subject| subject.kind == app || subject.kind == job);
        return Ok(parent.or(event.subjects.first()).cloned().unwrap_or(candidate));
    }
    match look_for_task(operator, name).await {
        Ok(Some(task)) => Ok(with_id(SubjectKind::Task.name(), &task.framework_id, &task.id)),
        _ => bail!("the history has no task, app, agent, job or framework {name}"),
    }
}

/// The task named so, also if it ended long ago.
pub(crate) async fn locate_task(operator: &mut Operator, name: &str) -> Result<Place> {
    let listed = |task: v1::TaskRecord| Place { framework: task.framework_id, task: task.id, agent: task.agent_id };
    if let Some(task) = look_for_task(operator, name).await? {
        return Ok(listed(task));
    }
    let [by_id, by_name] = as_task(operator, name).await?;
    if let Some(place) = end_of(operator, &by_id).await.and_then(place) {
        return Ok(place);
    }
    // A running task of this name may be on an agent that has not come back to a new leader yet.
    if let Some(task) = search_task(operator, name).await? {
        return Ok(listed(task));
    }
    match end_of(operator, &by_name).await.and_then(place) {
        Some(place) => Ok(place),
        None => bail!("there is no task {name}"),
    }
}

/// The event of a task's end. None: the history has none, or cannot be read.
pub(crate) async fn task_end(operator: &mut Operator, place: &Place) -> Option<v1::HistoryEvent> {
    let end = end_of(operator, &with_id(SubjectKind::Task.name(), &place.framework, &place.task)).await;
    end.filter(|end| end.details.get("agent_id") == Some(&place.agent))
}

async fn end_of(operator: &mut Operator, task: &v1::Subject) -> Option<v1::HistoryEvent> {
    newest(operator, task, &["task_ended"]).await.ok()?
}

fn place(mut end: v1::HistoryEvent) -> Option<Place> {
    let task = end.subjects.into_iter().next()?;
    Some(Place { framework: task.framework_id, task: task.id, agent: end.details.remove("agent_id")? })
}

/// `TASK` or `FRAMEWORK/TASK` as the id of a task, and as its name.
async fn as_task(operator: &mut Operator, name: &str) -> Result<[v1::Subject; 2]> {
    let (framework, task) = name.rsplit_once('/').unwrap_or(("", name));
    let framework = search_framework(operator, framework).await?.map_or_else(|| framework.to_owned(), |found| found.id);
    let kind = SubjectKind::Task.name();
    Ok([with_id(kind, &framework, task), with_name(kind, &framework, task)])
}

async fn newest(operator: &mut Operator, subject: &v1::Subject, kinds: &[&str]) -> Result<Option<v1::HistoryEvent>> {
    if subject.label().is_empty() {
        return Ok(None);
    }
    let kinds = kinds.iter().map(|kind| (*kind).to_owned()).collect();
    // The master leaves out events that the caller may not see after it has counted them.
    let request = v1::ListEventsRequest { subject: Some(subject.clone()), kinds, limit: 10, ..Default::default() };
    Ok(events(operator, &request).await?.events.into_iter().next())
}

fn with_id(kind: &str, framework: &str, id: &str) -> v1::Subject {
    v1::Subject { kind: kind.to_owned(), id: id.to_owned(), framework_id: framework.to_owned(), name: String::new() }
}

fn with_name(kind: &str, framework: &str, name: &str) -> v1::Subject {
    v1::Subject { name: name.to_owned(), ..with_id(kind, framework, "") }
}
