//! Prints the output of all tasks of an app, a pod or a job.

use super::{
    Output, read,
    reader::{Lines, Reader, Screen},
};
use crate::{
    job,
    lookup::{Owner, Tasks, history::Place, is_over},
    master_option::MasterOption,
    output::polling::RetryableError,
    services::{client::Marathon, refusal::Refusal},
};
use anyhow::Result;
use futures::{StreamExt, stream::FuturesUnordered};
use marathon_lite_api::{apps::SingleApp, explanations::BriefExplanation, pods::Pod};
use proffer_client::printable;
use proffer_framework::operator::{
    Operator, OperatorError, TaskFilter,
    v1::{TaskRecord, TaskState, TaskStatus},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::time::{Instant, interval};

/// Poll interval for new tasks.
const POLL: Duration = Duration::from_secs(1);
const POLL_MAX: Duration = Duration::from_secs(10);

/// A failure is of interest for this long, which is the default of the longest pause between two starts.
const FAILURE_SHOWN_FOR: Duration = Duration::from_secs(300);

/// Prints the output of an app's instance that has just failed. In a crash loop, its successor may have printed nothing
/// yet, and during a release the current instances are those of the old version.
pub(super) async fn print_last_failure(operator: &Operator, tasks: &Tasks, output: Output) -> Result<()> {
    let failures = tasks.all.iter().filter_map(|task| Some((ended_at(task, TaskState::TaskFailed)?, task)));
    let last = failures.max_by_key(|(at, _)| *at);
    let is_recent = |at: &SystemTime| at.elapsed().unwrap_or_default() < FAILURE_SHOWN_FOR;
    let Some((failed_at, task)) = last.filter(|(at, _)| is_recent(at) && matches!(tasks.owner, Owner::App(_))) else {
        return Ok(());
    };
    let hint = if output.stderr { "" } else { "; --stderr prints its errors" };
    let message = task.latest.as_ref().map(|status| printable::line(&status.message, 500)).unwrap_or_default();
    eprintln!("proffer: {} has failed: {message}{hint}", task.id);
    if tasks.current().iter().all(|current| current.id != task.id) {
        TaskOutput::new(task, Output { follow: false, ..output }, true).show(operator.clone()).await?;
    }
    // Without this line, the output of a corrected migration would seem to belong to the failure.
    let is_later_success =
        |task: &&TaskRecord| ended_at(task, TaskState::TaskFinished).is_some_and(|at| at > failed_at);
    for later in tasks.current().into_iter().filter(is_later_success) {
        eprintln!("proffer: {} has succeeded since then", later.id);
    }
    Ok(())
}

/// When the task ended, if it did so in this state.
fn ended_at(task: &TaskRecord, state: TaskState) -> Option<SystemTime> {
    let status = task.latest.as_ref().filter(|status| status.state() == state)?;
    UNIX_EPOCH.checked_add(Duration::from_millis(status.timestamp_ms))
}

/// Prints the current tasks one after the other. Returns whether nothing is missing.
pub(super) async fn print(operator: &mut Operator, tasks: &Tasks, output: Output) -> Result<bool> {
    let mut is_complete = true;
    for task in tasks.current() {
        if has_started(task) {
            is_complete &=
                matches!(TaskOutput::new(task, output, true).show(operator.clone()).await?, Shown::Completely);
        } else {
            eprintln!("proffer: {} has not started yet", task.id);
        }
    }
    Ok(is_complete)
}

/// Follows the current tasks and all later ones, until no more can start. Returns whether nothing is missing.
pub(super) async fn follow(master: &MasterOption, tasks: &Tasks, output: Output) -> Result<bool> {
    let current = tasks.current();
    let has_prefix = current.len() > 1 || matches!(tasks.owner, Owner::App(_));
    let mut known: BTreeSet<String> =
        tasks.all.iter().filter(|task| has_started(task)).map(|task| task.id.clone()).collect();
    // Each reader has its own connection, because one connection carries only a limited number of streams.
    let start = |one: TaskOutput| Box::pin(one.show(master.operator()));
    let started = current.into_iter().filter(|task| has_started(task));
    let mut readers: FuturesUnordered<_> =
        started.map(|task| start(TaskOutput::new(task, output, has_prefix))).collect();
    let mut interrupted = BTreeMap::new();
    let mut operator = master.operator();
    let mut polls = interval(POLL);
    let mut is_complete = true;
    loop {
        tokio::select! {
            Some(shown) = readers.next() => {
                match shown? {
                    Shown::Completely => {}
                    Shown::Partly => is_complete = false,
                    Shown::Interrupted(one) => drop(interrupted.insert(one.place.task.clone(), one)),
                }
                continue;
            }
            _ = polls.tick() => {}
        }
        // Asked before the list, so that the list has the last task.
        let is_last = readers.is_empty() && !may_start_more(&mut operator, tasks).await;
        let asked = Instant::now();
        let listed = list(&mut operator, tasks).await;
        // A long list is asked for less often, to spare the master.
        polls.reset_after((asked.elapsed() * 20).clamp(POLL, POLL_MAX));
        let listed = match listed {
            Ok(listed) => listed,
            Err(error) if error.is_passing() => continue,
            Err(error) => return Err(error.into()),
        };
        for task in listed.iter().filter(|task| has_started(task)) {
            if known.insert(task.id.clone()) {
                let from_start = Output { tail: None, ..output };
                readers.push(start(TaskOutput::new(task, from_start, has_prefix || known.len() > 1)));
            } else if is_reachable(task)
                && let Some(one) = interrupted.remove(&task.id)
            {
                readers.push(start(TaskOutput { is_last_attempt: is_over(task), ..*one }));
            }
        }
        if is_last && readers.is_empty() && listed.iter().all(|task| is_over(task) || known.contains(&task.id)) {
            return Ok(is_complete && interrupted.is_empty());
        }
    }
}

/// The output of one of several tasks. One unreadable task does not stop the others.
struct TaskOutput {
    place: Place,
    output: Output,
    prefix: String,
    reader: Reader,
    /// Whether the user knows that it cannot be read at the moment.
    is_reported: bool,
    is_last_attempt: bool,
}

enum Shown {
    Completely,
    Partly,
    /// The task's agent or the master is away. The output can continue when they are back.
    Interrupted(Box<TaskOutput>),
}

impl TaskOutput {
    fn new(task: &TaskRecord, output: Output, has_prefix: bool) -> Self {
        let place = Place::from(task);
        let prefix = if has_prefix { format!("{} | ", task.id) } else { String::new() };
        Self {
            reader: output.reader(&place),
            place,
            output,
            prefix,
            is_reported: false,
            is_last_attempt: is_over(task),
        }
    }

    async fn show(mut self, mut operator: Operator) -> Result<Shown> {
        let mut lines = Lines::new(Screen::new(), self.prefix.clone());
        let copied = Box::pin(read(&mut operator, &self.place, self.output, &mut self.reader, &mut lines)).await;
        lines.end()?;
        let error = match copied {
            Ok(_) => return Ok(Shown::Completely),
            Err(error) if error.is::<io::Error>() => return Err(error),
            Err(error) => error,
        };
        let is_away = error.downcast_ref::<OperatorError>().is_some_and(OperatorError::is_passing);
        // A stream that opens and fails again has an unreadable file.
        let continues = self.output.follow && is_away && self.reader.open_for().is_zero() && !self.is_last_attempt;
        if !(continues && self.is_reported) {
            let next = if continues { "; its output continues if it can be read again" } else { "" };
            eprintln!("proffer: {}: {}{next}", self.place.task, printable::line(&error.to_string(), 500));
        }
        Ok(if continues { Shown::Interrupted(Box::new(Self { is_reported: true, ..self })) } else { Shown::Partly })
    }
}

fn is_reachable(task: &TaskRecord) -> bool {
    task.latest.as_ref().is_none_or(|status| status.state() != TaskState::TaskUnreachable)
}

/// Until then, a task has no output files.
fn has_started(task: &TaskRecord) -> bool {
    !matches!(task.latest.as_ref().map(TaskStatus::state), Some(TaskState::TaskStaging | TaskState::TaskStarting))
}

async fn list(operator: &mut Operator, tasks: &Tasks) -> Result<Vec<TaskRecord>, OperatorError> {
    let filter = TaskFilter { framework: tasks.framework.clone(), ..TaskFilter::default() };
    let mut listed = operator.tasks(&filter).await?;
    listed.retain(|task| tasks.includes(task));
    Ok(listed)
}

/// Asks the framework whether the app or job can get more tasks. A server that is away may come back.
async fn may_start_more(operator: &mut Operator, tasks: &Tasks) -> bool {
    if !tasks.is_open() || tasks.is_elements() {
        return false;
    }
    let frameworks = match operator.frameworks().await {
        Ok(frameworks) => frameworks,
        Err(error) => return error.is_passing(),
    };
    let is_app = matches!(tasks.owner, Owner::App(_));
    // If the framework cannot be asked, an app is followed until Ctrl-C.
    let Some(framework) = frameworks.into_iter().find(|one| one.id == tasks.framework) else { return is_app };
    if framework.removed || !framework.connected {
        return !framework.removed;
    }
    let url = framework.info.filter(|_| access::may_redirect(&framework.principal)).map(|info| info.webui_url);
    let Some(url) = url else { return is_app };
    match &tasks.owner {
        Owner::App(path) => match Marathon::at(&url) {
            Ok(marathon) => has_more_runs(&marathon, path).await.unwrap_or_else(|refusal| refusal.is_passing()),
            Err(_) => true,
        },
        Owner::Job(number) => job::may_continue(&url, number).await,
        Owner::Framework => false,
    }
}

/// False only for a run-once app or pod whose runs have all ended.
async fn has_more_runs(marathon: &Marathon, path: &str) -> Result<bool, Refusal> {
    let explanation: BriefExplanation = marathon.get(format!("explain/{path}")).await?;
    let Some(runs) = explanation.runs else { return Ok(true) };
    let wanted = match marathon.get::<SingleApp>(format!("apps/{path}")).await {
        Err(Refusal::NotFound(_)) => marathon.get::<Pod>(format!("pods/{path}")).await?.instances(),
        answer => answer?.app.value.instances,
    };
    Ok(runs.ended() < wanted)
}
