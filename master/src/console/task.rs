//! The page of one task, also of one that only the history knows, and its output.

use super::{actions, context::PageContext, files, history::TASK_ENDED, sections::unless_empty, tasks, terminal};
use crate::rpc::exec;
use access::{Forbidden, Permission};
use axum::{extract::Path, response::Response};
use master_core::effect::TaskView;
use proffer_proto::v1::{self, explain_subject_request::Subject as Question};
use proto_types::{
    Labels, TaskInfo, TaskKey, TaskState,
    container::Container,
    old_forms,
    subject::{Subject, SubjectKind},
    wording::shell_word,
};
use std::cmp::Reverse;
use tonic::Status;
use web_console::{
    Area, Body, Cell, Failure, Page, Section, Tone, clock,
    output::{self, Chunks, Source},
    places::{self, encode},
};

const LABELS_MAX: usize = 30;

/// The labels of a task's tabs.
const OVERVIEW: &str = "Overview";
pub(super) const FILES: &str = "Files";
pub(super) const TERMINAL: &str = "Terminal";

pub(super) async fn page(
    context: PageContext,
    Path((framework, id)): Path<(String, String)>,
) -> Result<Response, Failure> {
    let unknown = || context.missing(format!("there is no task {id} that you may see, and the history has none"));
    let key = key_of(&framework, &id).ok_or_else(unknown)?;
    let subject = Subject::task(&key);
    let events = context.events(Section::timeline_request(&subject)).await;
    let end = events.iter().flatten().find(|event| event.kind == TASK_ENDED);
    let (page, details) = match (context.snapshot.tasks.get(&key).filter(|_| context.sees_task(&key)), end) {
        (Some(task), _) => (known(&context, &key, task).await, facts(&context, &key, task)),
        (None, Some(end)) => (remembered(&key, end), remembered_facts(&context, end)),
        (None, None) => return Err(unknown()),
    };
    let mut shown = events.clone();
    if let (Ok(shown), Some(task)) = (&mut shown, context.snapshot.tasks.get(&key).filter(|_| context.sees_task(&key)))
    {
        shown.extend(latest_report(task));
        shown.sort_by_key(|event| Reverse(event.time_ms));
    }
    let page = match exec::check_permissions(&context.shared, &context.request.caller, &context.snapshot, &key) {
        Ok(()) => with_tabs(page, &located(&context, &key, end), OVERVIEW),
        Err(_) => page,
    };
    let page = page
        .crumb(Cell::link("Tasks", "/ui/tasks"))
        .section(Section::new("Output", output_of(&context, &key, end).await))
        .section(context.last_hour(Some(&subject)))
        .pair(
            Section::new("Details", details),
            Section::timeline(&subject, shown.as_deref().map_err(Status::message), &context.places),
        );
    Ok(context.render(&page, Area::Tasks))
}

/// The task that a request for its files or its terminal names, if the viewer has the permissions of `proffer exec`.
pub(super) fn entered(context: &PageContext) -> Result<output::Task, Failure> {
    let task = output::Task::of(&context.request)?;
    let caller = &context.request.caller;
    let key = key_of(&task.framework, &task.id).ok_or_else(|| Failure::not_found("there is no such task"))?;
    caller.set_audit_object(&key);
    exec::check_permissions(&context.shared, caller, &context.snapshot, &key).map_err(|why| caller.refused(why))?;
    Ok(task)
}

/// The address of a route for a task.
pub(super) fn address(route: &str, task: &output::Task) -> String {
    let [framework, task, agent] = [&task.framework, &task.id, &task.agent].map(|value| encode(value));
    format!("{route}?framework={framework}&task={task}&agent={agent}")
}

/// The top of the page of a task's files or terminal.
pub(super) fn subpage(title: &str, task: &output::Task, tab: &str) -> Page {
    with_tabs(Page::new(title), task, tab).crumb(Cell::link("Tasks", "/ui/tasks")).still()
}

fn with_tabs(page: Page, task: &output::Task, current: &str) -> Page {
    let overview = places::path(SubjectKind::Task, &task.framework, &task.id).unwrap_or_default();
    let [files, terminal] = [files::PAGE, terminal::PAGE].map(|route| address(route, task));
    page.tabs(&[(OVERVIEW, &overview), (FILES, &files), (TERMINAL, &terminal)], current)
}

/// A task with its agent, if only the history knows that.
fn located(context: &PageContext, key: &TaskKey, end: Option<&v1::HistoryEvent>) -> output::Task {
    let agent = end.and_then(|end| end.details.get("agent_id")).filter(|_| !context.snapshot.tasks.contains_key(key));
    let framework = key.framework.to_string();
    let agent = agent.cloned().unwrap_or_default();
    output::Task { framework, id: key.task.to_string(), agent }
}

/// The latest report of a task as an event, unless the history has it. The history records no starts.
fn latest_report(task: &TaskView) -> Option<v1::HistoryEvent> {
    let status = &task.latest;
    let host = &task.hostname;
    let summary = match (status.state, status.healthy) {
        (TaskState::Staging, _) => format!("Launched on {host}"),
        (TaskState::Starting, _) => format!("Began to start on {host}"),
        (TaskState::Running, None) if status.reason.is_none() => format!("Started on {host}"),
        (TaskState::Running, None) => format!("Reported as running on {host}"),
        (TaskState::Running, Some(true)) => format!("Reported as running and healthy on {host}"),
        (TaskState::Running, Some(false)) => format!("Reported as running but unhealthy on {host}"),
        (TaskState::Killing, _) => format!("Asked to stop on {host}"),
        _ => return None,
    };
    let subjects = vec![Subject::agent(&task.agent, host).into()];
    let time_ms = status.timestamp.0;
    let is_failure = status.healthy == Some(false);
    Some(v1::HistoryEvent { time_ms, summary, subjects, is_failure, ..v1::HistoryEvent::default() })
}

/// The top of the page of a task that the master knows.
async fn known(context: &PageContext, key: &TaskKey, task: &TaskView) -> Page {
    let (tone, state) = tasks::state_on_agent(context, task);
    let subjects: Vec<_> = tasks::parent(key, task).into_iter().chain([Subject::task(key)]).collect();
    Page::new(key.task.as_str())
        .state(tone, state)
        .summary(format!("since {}", clock::second(task.latest.timestamp.0)))
        .actions(actions::of_task(context, key, task))
        .section(context.problems_of(&subjects))
        .section(context.why(Question::Task(key.to_string())).await)
}

/// The top of the page of a task that ended earlier.
fn remembered(key: &TaskKey, end: &v1::HistoryEvent) -> Page {
    let state = end.details.get("state").map_or_else(|| "ended".to_owned(), |state| state.to_lowercase());
    Page::new(key.task.as_str())
        .state(if end.is_failure { Tone::Bad } else { Tone::Off }, state)
        .summary(format!("since {}", clock::second(end.time_ms)))
        .section(Section::new("Why", Body::sentences([&end.summary])))
}

fn facts(context: &PageContext, key: &TaskKey, task: &TaskView) -> Body {
    let info = task.info.iter();
    let command = info.clone().flat_map(|info| {
        let command = &info.command;
        let words = info.command.arguments.iter().map(|word| shell_word(word));
        let line = if command.shell || command.arguments.is_empty() {
            command.value.clone()
        } else {
            words.collect::<Vec<_>>().join(" ")
        };
        unless_empty(proffer_client::passwords::hide(&line), Cell::code)
    });
    let image = info
        .clone()
        .filter_map(|info| info.container.as_ref())
        .map(|Container::Docker(docker)| Cell::code(&docker.image));
    let labels = info.clone().flat_map(|info| listed_labels(info)).take(LABELS_MAX);
    Body::listed_facts([
        ("Name", info.clone().flat_map(|info| unless_empty(&info.name, Cell::text)).collect()),
        ("Part of", tasks::parent_link(context, key, task).into_iter().collect()),
        ("Framework", vec![context.framework_link(&key.framework)]),
        ("Agent", vec![context.agent_link(&task.agent, &task.hostname)]),
        ("Role", vec![context.role_link(&task.role)]),
        ("Command", command.collect()),
        ("Image", image.collect()),
        ("User", info.clone().flat_map(|info| &info.command.user).map(Cell::text).collect()),
        ("Resources", info.map(|info| Cell::code(info.resources.to_string())).collect()),
        ("Exit code", task.latest.exit_code.iter().map(|code| Cell::text(code.to_string())).collect()),
        ("Labels", labels.map(|(name, value)| Cell::text(format!("{name}={value}"))).collect()),
    ])
}

/// The labels as the API lists them.
fn listed_labels(task: &TaskInfo) -> Labels {
    let mut labels = task.labels.clone();
    old_forms::add_labels(&task.options, &mut labels);
    labels
}

fn remembered_facts(context: &PageContext, end: &v1::HistoryEvent) -> Body {
    let link = |subject: &v1::Subject| context.places.link(subject.clone());
    let subjects = end.subjects.iter().skip(1).map(|subject| (subject.kind.clone(), link(subject)));
    let detail = |(label, name): (&str, _)| Some((label.to_owned(), Cell::text(end.details.get(name)?)));
    let details = [("name", "name"), ("exit code", "exit_code"), ("signal", "signal"), ("launched by", "launched_by")];
    Body::facts(subjects.chain(details.into_iter().filter_map(detail)))
}

async fn output_of(context: &PageContext, key: &TaskKey, end: Option<&v1::HistoryEvent>) -> Body {
    if let Err(why) = may_read(context, key).await {
        return Body::down(why.0);
    }
    let task = located(context, key, end);
    output::live(context, &task, end.map_or("", |end| &end.output), &context.request).await
}

pub(super) async fn follow(context: PageContext) -> Result<Response, Failure> {
    let task = output::Task::of(&context.request)?;
    let key = key_of(&task.framework, &task.id).ok_or_else(|| Failure::not_found("there is no such task"))?;
    may_read(&context, &key).await?;
    Ok(output::follow(&context, &task, &context.request).await)
}

async fn may_read(context: &PageContext, key: &TaskKey) -> Result<(), Forbidden> {
    let caller = &context.request.caller;
    if caller.may(&Permission::Operate) || context.is_own(key) {
        return Ok(());
    }
    context.shared.events.may_read_files(caller, key).await
}

fn key_of(framework: &str, id: &str) -> Option<TaskKey> {
    Some(TaskKey { framework: framework.parse().ok()?, task: id.parse().ok()? })
}

impl Source for PageContext {
    async fn read(&self, request: v1::FileRequest) -> Result<Chunks, Status> {
        let (operators, request) = self.call(request);
        Ok(v1::operator_service_server::OperatorService::read_files(&operators, request).await?.into_inner())
    }
}
