//! Resolves names in the history, which also has objects that no longer exist.

use super::{
    Object, Owner, Scope, Tasks, framework_names, gone_agent, look_up, look_up_tasks, missing_task, path_of,
    search_framework, search_tasks,
};
use crate::security::missing;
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

impl From<&v1::TaskRecord> for Place {
    fn from(task: &v1::TaskRecord) -> Self {
        Self { framework: task.framework_id.clone(), task: task.id.clone(), agent: task.agent_id.clone() }
    }
}

/// The tasks that a name means.
#[derive(Debug)]
pub(crate) enum Located {
    /// The master lists them.
    Listed(Box<Tasks>),
    /// Only the history knows it.
    Past(Place),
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
    let subject = Box::pin(best_subject(operator, name)).await?;
    if subject.kind == SubjectKind::Job.name() && name.split('_').next() == Some(subject.id.as_str()) {
        refuse_shared_number(operator, &subject.id).await?;
    }
    Ok(subject)
}

/// Each batch framework numbers its own jobs.
async fn refuse_shared_number(operator: &mut Operator, number: &str) -> Result<()> {
    let job = SubjectKind::Job.name();
    let kinds = vec!["job_submitted".to_owned()];
    let request = v1::ListEventsRequest { subject: Some(with_id(job, "", number)), kinds, ..Default::default() };
    let submitted = events(operator, &request).await?.events;
    let has_job = |id: &str| submitted.iter().flat_map(|event| &event.subjects).any(|one| one.framework_id == id);
    let frameworks = operator.frameworks().await?;
    let owners = frameworks.iter().filter(|framework| !framework.removed && has_job(&framework.id));
    let names: Vec<String> = owners.map(|framework| format!("{}/{number}", framework_names(framework).name)).collect();
    if names.len() > 1 {
        bail!("several frameworks have a job {number}: name one of {}", names.join(", "));
    }
    Ok(())
}

async fn best_subject(operator: &mut Operator, name: &str) -> Result<v1::Subject> {
    let app = SubjectKind::App.name();
    let job = SubjectKind::Job.name();
    let tasks = match Box::pin(look_up(operator, name, Scope::All)).await? {
        Some(Object::Framework(framework)) => return Ok(with_id(SubjectKind::Framework.name(), "", &framework.id)),
        Some(Object::Agent(agent)) => return Ok(with_id(SubjectKind::Agent.name(), "", &agent.id)),
        Some(Object::Tasks(tasks)) if tasks.is_by_id => return Ok(subject_of(&tasks)),
        Some(Object::Tasks(tasks)) => Some(tasks),
        None => None,
    };
    let mut candidates = vec![with_id(app, "", &path_of(name))];
    if !name.starts_with('/') {
        let [by_id, by_name] = as_task(operator, name).await?;
        candidates.insert(0, with_id("", "", name));
        candidates.extend([as_job(&by_id), with_name(job, "", name), with_name("", "", name), by_id, by_name]);
    }
    for candidate in candidates {
        let Some(event) = newest(operator, &candidate, &[]).await? else { continue };
        if !candidate.id.is_empty() {
            // The event names the job's framework.
            let is_job = |subject: &v1::Subject| subject.kind == job && subject.id == candidate.id;
            return Ok(event.subjects.into_iter().find(is_job).unwrap_or(candidate));
        }
        // The tasks of an app or a job share their name.
        let parent = event.subjects.iter().find(|subject| subject.kind == app || subject.kind == job);
        return Ok(parent.or(event.subjects.first()).cloned().unwrap_or(candidate));
    }
    if let Some(tasks) = tasks {
        return Ok(subject_of(&tasks));
    }
    match gone_agent(&operator.agents().await?, name) {
        Some(agent) => Ok(with_id(SubjectKind::Agent.name(), "", &agent.id)),
        None => {
            let message = format!("the history has no task, app, agent, job or framework {name}");
            Err(Box::pin(missing(operator, "", name, message)).await)
        }
    }
}

/// One task, or the app or job of several.
fn subject_of(tasks: &Tasks) -> v1::Subject {
    let current = tasks.current();
    match &tasks.owner {
        Owner::App(path) if tasks.is_open() || current.len() > 1 => with_id(SubjectKind::App.name(), "", path),
        Owner::Job(number) if tasks.is_open() => with_id(SubjectKind::Job.name(), &tasks.framework, number),
        _ => with_id(SubjectKind::Task.name(), &tasks.framework, &current[0].id),
    }
}

/// The tasks that a name means, also if they ended long ago.
pub(crate) async fn locate(operator: &mut Operator, name: &str) -> Result<Located> {
    if let Some(tasks) = look_up_tasks(operator, name, Scope::Tasks).await? {
        return Ok(Located::Listed(Box::new(tasks)));
    }
    let mut candidates = vec![with_id(SubjectKind::App.name(), "", &path_of(name))];
    if !name.starts_with('/') {
        let [by_id, by_name] = as_task(operator, name).await?;
        if let Some(place) = end_of(operator, &by_id).await.and_then(place) {
            return Ok(Located::Past(place));
        }
        // The history cannot select the elements of an array.
        let job = v1::Subject { kind: SubjectKind::Job.name().to_owned(), ..by_id };
        candidates.splice(..0, [job, by_name]);
    }
    // A running task of this name may be on an agent that has not come back to a new leader yet.
    if let Some(tasks) = search_tasks(operator, name, Scope::Tasks).await? {
        return Ok(Located::Listed(Box::new(tasks)));
    }
    for candidate in candidates {
        if let Some(place) = end_of(operator, &candidate).await.and_then(place) {
            return Ok(Located::Past(place));
        }
    }
    Err(missing_task(operator, name).await)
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

/// The job of a name such as 12 or 12_3, which was read as a task's id.
fn as_job(task: &v1::Subject) -> v1::Subject {
    with_id(SubjectKind::Job.name(), &task.framework_id, task.id.split('_').next().unwrap_or_default())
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
