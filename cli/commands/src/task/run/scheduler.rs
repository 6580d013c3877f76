//! The scheduler of `proffer run`.

use super::{
    Options,
    follow::{Follower, Progress},
    input,
    placement::Placement,
};
use crate::{inspect::why, task::logs::reader::Sink};
use anyhow::{Context as _, Result};
use proffer_framework::{
    Context, Demand, Explanation, FrameworkId, Handle, KillPolicy, Offer, Reason, Rejection, RejectionKind, Resources,
    Scheduler, Subject, TaskId, TaskInfo, TaskState, TaskStatus,
    operator::{FileWanted, Operator},
};
use std::{
    collections::{BTreeMap, VecDeque},
    process::ExitCode,
    time::Duration,
};
use tokio::{
    sync::{mpsc, watch},
    task::JoinSet,
};

/// How long it takes until it is asked why nothing starts.
const EXPLAIN_DELAY: Duration = Duration::from_secs(2);
/// How often it is asked again.
const EXPLAIN_INTERVAL: Duration = Duration::from_secs(10);
/// The tokens of timers.
const EXPLAIN_TIMER: u64 = 1;
const TEARDOWN_TIMER: u64 = 2;
/// How long the teardown may take after the second Ctrl-C; without one the tasks end with the failover timeout.
const TEARDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Exit codes of shells: a signal is this much and its number.
const SIGNALLED: i32 = 128;
/// The exit code of what was ended by Ctrl-C.
const INTERRUPTED: u8 = 130;

/// A task that was launched.
struct Launched {
    /// As it was described, for another launch if this one is refused.
    info: TaskInfo,
    progress: watch::Sender<Progress>,
    followed: bool,
    ended: Option<i32>,
}

pub(super) struct RunScheduler {
    waiting: VecDeque<TaskInfo>,
    placement: Placement,
    launched: BTreeMap<TaskId, Launched>,
    operator: Operator,
    handle: Handle,
    interrupts: mpsc::Receiver<()>,
    interrupted: u32,
    /// How many launches have failed because of their machines.
    relaunches: u32,
    prefixes: bool,
    framework: Option<FrameworkId>,
    passes_input: bool,
    /// They carry the tasks' output and input. Each says whether it has carried everything.
    streams: JoinSet<Result<bool>>,
    /// Why the output cannot be shown, or the input cannot be passed on.
    stream_error: Option<anyhow::Error>,
    /// The sandboxes of the tasks that have exited.
    sandboxes: Vec<FileWanted>,
    /// Whether some of what tasks wrote is missing.
    incomplete: bool,
    explanations: (mpsc::Sender<Explanation>, mpsc::Receiver<Explanation>),
    explained: String,
    code: i32,
}

impl RunScheduler {
    pub(super) fn new(
        tasks: Vec<TaskInfo>,
        placement: Placement,
        operator: Operator,
        handle: Handle,
        interrupts: mpsc::Receiver<()>,
        options: &Options,
    ) -> Self {
        Self {
            waiting: tasks.into(),
            placement,
            launched: BTreeMap::new(),
            operator,
            handle,
            interrupts,
            interrupted: 0,
            relaunches: 0,
            prefixes: options.instances > 1,
            framework: None,
            passes_input: options.interactive,
            streams: JoinSet::new(),
            stream_error: None,
            sandboxes: Vec::new(),
            incomplete: false,
            explanations: mpsc::channel(1),
            explained: String::new(),
            code: 0,
        }
    }

    pub(super) fn sandboxes(&self) -> &[FileWanted] {
        &self.sandboxes
    }

    /// The exit code.
    ///
    /// # Errors
    /// The output could not be shown, or the input could not be passed on.
    pub(super) fn exit_code(self) -> Result<ExitCode> {
        if let Some(error) = self.stream_error {
            return Err(error);
        }
        if self.interrupted > 0 {
            return Ok(ExitCode::from(INTERRUPTED));
        }
        let code = if self.code == 0 && self.incomplete { 1 } else { self.code };
        Ok(ExitCode::from(u8::try_from(code).unwrap_or(1)))
    }

    /// Launches a waiting task with each of these amounts, or declines the offer if there are none.
    fn fill(&mut self, context: &mut Context<'_>, offer: &Offer, amounts: Vec<Resources>) {
        let mut tasks = Vec::new();
        for resources in amounts {
            let Some(info) = self.waiting.pop_front() else { break };
            let task = TaskInfo { resources, ..info.clone() };
            let launched = Launched { info, progress: watch::Sender::default(), followed: false, ended: None };
            self.launched.insert(task.id.clone(), launched);
            tasks.push(task);
        }
        if tasks.is_empty() {
            context.decline(offer);
        } else {
            context.launch(offer, tasks);
        }
        if self.waiting.is_empty() {
            context.suppress();
        }
    }

    /// Begins to show what a task writes.
    fn follow(&mut self, task: &TaskId, agent: &str) {
        let Some(launched) = self.launched.get_mut(task).filter(|launched| !launched.followed) else { return };
        launched.followed = true;
        for sink in [Sink::Stdout, Sink::Stderr] {
            let follower = Follower {
                operator: self.operator.clone(),
                framework: self.framework.as_ref().map(ToString::to_string).unwrap_or_default(),
                task: task.to_string(),
                agent: agent.to_owned(),
                sink,
                prefix: if self.prefixes { format!("{task} | ") } else { String::new() },
                progress: launched.progress.subscribe(),
            };
            let handle = self.handle.clone();
            // Printing may block, so it stays off the thread that keeps the connections alive.
            self.streams.spawn_local(async move {
                let shown = follower.run().await;
                handle.wake();
                shown.context("cannot show the task's output")
            });
        }
    }

    fn on_running(&mut self, status: &TaskStatus) {
        let Some(launched) = self.launched.get(&status.task).filter(|launched| !launched.progress.borrow().ran) else {
            return;
        };
        launched.progress.send_modify(|progress| progress.ran = true);
        if !status.message.is_empty() {
            eprintln!("proffer: {}: {}", status.task, proffer_client::printable::lines(&status.message));
        }
        if !self.passes_input {
            return;
        }
        let writer = input::Writer {
            operator: self.operator.clone(),
            framework: self.framework_id(),
            task: status.task.to_string(),
            is_container: launched.info.container.is_some(),
            progress: launched.progress.subscribe(),
        };
        let handle = self.handle.clone();
        self.streams.spawn(async move {
            let sent = writer.run().await;
            handle.wake();
            sent.map(|()| true)
        });
    }

    fn framework_id(&self) -> String {
        self.framework.as_ref().map(ToString::to_string).unwrap_or_default()
    }

    fn end(&mut self, task: &TaskId, code: i32) {
        let Some(launched) = self.launched.get_mut(task).filter(|launched| launched.ended.is_none()) else { return };
        launched.ended = Some(code);
        launched.progress.send_modify(|progress| progress.over = true);
        if self.code == 0 {
            self.code = code;
        }
    }

    fn on_interrupt(&mut self, context: &mut Context<'_>) {
        self.interrupted += 1;
        if self.interrupted > 1 {
            context.teardown();
            return context.after(TEARDOWN_TIMEOUT, TEARDOWN_TIMER);
        }
        let running = self.running().count();
        if running > 0 {
            eprintln!("proffer: killing {} (press Ctrl-C again to exit immediately)", count(running, "task"));
        }
        self.kill_all(context);
    }

    /// Kills what runs and starts nothing more.
    fn kill_all(&mut self, context: &mut Context<'_>) {
        self.waiting.clear();
        self.state_demand(context);
        let running: Vec<TaskId> = self.running().cloned().collect();
        if !running.is_empty() {
            context.kill_all(running, KillPolicy::default());
        }
    }

    /// The tasks cannot do their work without their input or output, so they end.
    fn on_stream_error(&mut self, context: &mut Context<'_>, error: anyhow::Error) {
        if self.stream_error.is_none() {
            self.stream_error = Some(error);
            self.kill_all(context);
        }
    }

    /// Waits for another offer with a task that was not launched.
    fn retry(&mut self, context: &mut Context<'_>, task: &TaskId) {
        let Some(launched) = self.launched.remove(task) else { return };
        self.waiting.push_back(launched.info);
        context.revive();
    }

    /// Launches a task again that its machine could not start. Each launch needs a new id.
    fn try_elsewhere(&mut self, context: &mut Context<'_>, status: &TaskStatus) {
        let Some(mut launched) = self.launched.remove(&status.task) else { return };
        launched.progress.send_modify(|progress| progress.over = true);
        let message = proffer_client::printable::lines(&status.message);
        eprintln!("proffer: {}: its agent cannot start it: {message}; trying another", status.task);
        self.relaunches += 1;
        let first = status.task.as_str().split(".launch-").next().unwrap_or_default();
        launched.info.id = TaskId::new(format!("{first}.launch-{}", self.relaunches + 1)).unwrap_or(launched.info.id);
        self.waiting.push_back(launched.info);
        context.revive();
        // While other tasks wait, the timer runs already.
        if self.waiting.len() == 1 {
            context.after(EXPLAIN_INTERVAL, EXPLAIN_TIMER);
        }
    }

    fn running(&self) -> impl Iterator<Item = &TaskId> {
        self.launched.iter().filter(|(_, launched)| launched.ended.is_none()).map(|(task, _)| task)
    }

    fn end_if_done(&mut self, context: &mut Context<'_>) {
        while let Some(followed) = self.streams.try_join_next() {
            match followed {
                Ok(Ok(complete)) => self.incomplete |= !complete,
                Ok(Err(error)) => self.on_stream_error(context, error),
                Err(_) => self.incomplete = true,
            }
        }
        if self.waiting.is_empty() && self.running().next().is_none() && self.streams.is_empty() {
            // Before the first subscription there is nothing to remove, and no master that could confirm it.
            if self.framework.is_some() { context.teardown() } else { context.stop() }
        }
    }

    fn state_demand(&self, context: &mut Context<'_>) {
        context.set_demands(self.waiting.front().map(|task| {
            let mut demand = Demand::new("run", &task.resources, self.waiting.len());
            demand.agents.extend(self.placement.only_agent.clone());
            demand
        }));
    }

    fn ask_why(&mut self) {
        let Some(task) = self.waiting.front() else { return };
        let handle = self.handle.clone();
        let answers = self.explanations.0.clone();
        let resources = task.resources.clone();
        tokio::spawn(async move {
            if let Ok(explanation) = handle.explain(Subject::Shape { resources, role: None }).await
                && answers.send(explanation).await.is_ok()
            {
                handle.wake();
            }
        });
    }

    fn print_reason(&mut self) {
        while let Ok(explanation) = self.explanations.1.try_recv() {
            if self.waiting.is_empty() {
                continue;
            }
            let text = why::describe(&explanation);
            if text != self.explained {
                eprintln!("proffer: {} waiting: {text}", count(self.waiting.len(), "task"));
                self.explained = text;
            }
        }
    }
}

impl Scheduler for RunScheduler {
    fn subscribed(&mut self, context: &mut Context<'_>, framework: &FrameworkId, _resumed: bool) {
        if self.framework.replace(framework.clone()).is_none() {
            context.after(EXPLAIN_DELAY, EXPLAIN_TIMER);
        }
        self.end_if_done(context);
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        let (offers, others): (Vec<_>, Vec<_>) = offers.into_iter().partition(|offer| self.placement.admits(offer));
        for offer in &others {
            context.decline(offer);
        }
        let needed = self.waiting.front().map(|task| task.resources.clone()).unwrap_or_default();
        let assigned = self.placement.assign(&offers, &needed, self.waiting.len());
        for (offer, amounts) in offers.iter().zip(assigned) {
            self.fill(context, offer, amounts);
        }
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        if status.machine_fault().is_some() && self.interrupted == 0 && self.stream_error.is_none() {
            return self.try_elsewhere(context, &status);
        }
        if status.agent.is_some() && !matches!(status.state, TaskState::Staging) {
            self.follow(&status.task, &status.agent.as_ref().map(ToString::to_string).unwrap_or_default());
        }
        if status.state == TaskState::Running {
            self.on_running(&status);
        }
        if let Some(agent) = status.agent.as_ref().filter(|_| status.exit_code.is_some() && self.interrupted == 0) {
            self.sandboxes.push(FileWanted {
                framework: self.framework_id(),
                task: status.task.to_string(),
                agent: agent.to_string(),
                path: String::new(),
                offset: 0,
            });
        }
        if status.state == TaskState::Unreachable {
            eprintln!("proffer: {}: its agent does not answer; waiting for it", status.task);
        }
        if status.state.is_terminal() || status.state == TaskState::Unknown {
            let code = code_of(&status);
            let is_unexplained = code != 0 && (status.exit_code.is_none_or(|own| own == 0) || self.prefixes);
            let was_oom_killed = status.reason == Some(Reason::ContainerLimitationMemory);
            if (is_unexplained || was_oom_killed) && self.interrupted == 0 {
                let message = if status.message.is_empty() { String::new() } else { format!(": {}", status.message) };
                eprintln!("proffer: {} is {}{}", status.task, status.state, proffer_client::printable::lines(&message));
            }
            self.end(&status.task, code);
        }
        self.end_if_done(context);
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        if is_passing(rejection.kind) && self.interrupted == 0 && self.stream_error.is_none() {
            return self.retry(context, &task);
        }
        let field = if rejection.field.is_empty() { String::new() } else { format!("{}: ", rejection.field) };
        eprintln!("proffer: {task} was not launched: {field}{}", rejection.message);
        let code = if rejection.kind == RejectionKind::Invalid { i32::from(proffer_client::exit::USAGE) } else { 1 };
        self.end(&task, code);
        self.end_if_done(context);
    }

    fn after_events(&mut self, context: &mut Context<'_>) {
        self.state_demand(context);
    }

    fn disconnected(&mut self, _context: &mut Context<'_>, message: &str) {
        eprintln!("proffer: not connected to a master ({message}); trying again");
    }

    fn timer(&mut self, context: &mut Context<'_>, token: u64) {
        if token == TEARDOWN_TIMER {
            context.stop();
        } else if !self.waiting.is_empty() {
            self.ask_why();
            context.after(EXPLAIN_INTERVAL, EXPLAIN_TIMER);
        }
    }

    fn woken(&mut self, context: &mut Context<'_>) {
        while self.interrupts.try_recv().is_ok() {
            self.on_interrupt(context);
        }
        self.print_reason();
        self.end_if_done(context);
    }
}

/// Whether another offer may do for a task that was not launched.
fn is_passing(kind: RejectionKind) -> bool {
    match kind {
        RejectionKind::OfferGone | RejectionKind::Conflict | RejectionKind::AgentGone | RejectionKind::GangAborted => {
            true
        }
        RejectionKind::Invalid | RejectionKind::OutcomeUnknown | RejectionKind::Unauthorized => false,
    }
}

/// What a shell would make of it.
fn code_of(status: &TaskStatus) -> i32 {
    match (status.state, status.exit_code, status.signal) {
        (TaskState::Finished, code, _) => code.unwrap_or(0),
        (_, Some(code), _) if code != 0 => code,
        (_, _, Some(signal)) => SIGNALLED + signal,
        _ => 1,
    }
}

fn count(number: usize, what: &str) -> String {
    if number == 1 { format!("1 {what}") } else { format!("{number} {what}s") }
}
