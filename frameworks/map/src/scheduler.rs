//! The scheduler: assigns inputs to offers, retries failures and reports the results in order.

use crate::{
    Error, Job, Observer, Outcome, Progress,
    attempts::{Attempt, Queue},
    outputs::{FetchError, Message, Outputs, Waker},
};
use proffer_framework::{
    Chains, Context, Demand, ErrorChain, FrameworkId, MasterAddress, Offer, Packing, Rejection, RejectionKind,
    Resources, Scheduler, Subject, TaskId, TaskInfo, TaskOutput, TaskState, TaskStatus,
};
use std::{
    collections::{BTreeMap, HashMap},
    time::{Duration, Instant},
};
use tokio::sync::mpsc;

/// Interval between checks whether the job has stalled.
const STALL_CHECK: Duration = Duration::from_secs(5);
/// The token of that timer.
const STALL_TOKEN: u64 = 1;
/// Maximum number of retries for an input whose tasks the cluster loses. Failures of the command count separately.
const LOSSES_MAX: u32 = 20;

/// The scheduler starts no tasks while this many outputs are waiting to be fetched.
const FETCHING_MAX: usize = 400;

/// How long offers are declined at that limit. With the default of several seconds, the cluster would stand idle.
const FETCHING_PAUSE: Duration = Duration::from_millis(50);

/// Successors are added to a launch up to this size in bytes, which is well below the limit of an Accept.
const LAUNCH_BYTES_MAX: usize = 1 << 20;

/// A task that has ended.
#[derive(Debug)]
pub(crate) struct Ended {
    attempt: Attempt,
    status: TaskStatus,
}

pub(crate) struct MapScheduler<'a> {
    job: Job,
    needs: Resources,
    observer: &'a mut dyn Observer,
    outputs: Outputs<Ended>,
    messages: mpsc::Receiver<Message<Ended>>,
    framework: Option<FrameworkId>,
    queue: Queue,
    /// The tasks that run or wait on an agent.
    launched: HashMap<TaskId, Attempt>,
    chains: Chains,
    started: Instant,
    /// Outcomes that wait for those of earlier inputs.
    waiting: BTreeMap<usize, Outcome>,
    next_outcome: usize,
    fetching: usize,
    suppressed: bool,
    progress: Progress,
}

impl<'a> MapScheduler<'a> {
    pub(crate) fn new(
        job: Job,
        masters: &[MasterAddress],
        observer: &'a mut dyn Observer,
    ) -> Result<(Self, Waker), Error> {
        let needs = match job.inputs.is_empty() {
            true => Resources::default(),
            false => job.task(0, 1)?.resources,
        };
        let (outputs, waker, messages) = Outputs::new(masters.to_vec());
        let queue = Queue::of(job.inputs.len());
        let progress = Progress { total: job.inputs.len(), ..Progress::default() };
        let scheduler = Self {
            job,
            needs,
            observer,
            outputs,
            messages,
            framework: None,
            queue,
            launched: HashMap::new(),
            chains: Chains::default(),
            started: Instant::now(),
            waiting: BTreeMap::new(),
            next_outcome: 0,
            fetching: 0,
            suppressed: false,
            progress,
        };
        Ok((scheduler, waker))
    }

    pub(crate) fn name(&self) -> String {
        self.job.name.clone()
    }

    pub(crate) fn role(&self) -> Option<String> {
        self.job.role.clone()
    }

    pub(crate) fn is_done(&self) -> bool {
        self.progress.succeeded + self.progress.failed == self.progress.total
    }

    pub(crate) fn progress(&self) -> Progress {
        self.progress
    }

    fn report_progress(&mut self) {
        self.progress.running = self.chains.running();
        self.observer.progress(self.progress);
    }

    /// Makes tasks of waiting inputs until the offer is full.
    fn fill(&mut self, offer: &Offer) -> Vec<TaskInfo> {
        let mut packing = Packing::new(offer);
        let mut tasks = Vec::new();
        while !self.queue.is_empty() && self.fetching < FETCHING_MAX {
            let Some(resources) = packing.take(&self.needs) else { break };
            let Some(attempt) = self.queue.pop() else { break };
            tasks.extend(self.begin(attempt, offer, resources));
        }
        tasks
    }

    /// Gives each task so many successors. It does so in turns, so that inputs start in their order.
    fn add_successors(&mut self, offer: &Offer, tasks: &mut Vec<TaskInfo>, successors: usize) {
        let firsts = tasks.len();
        let attempts = tasks.iter().filter_map(|task| self.launched.get(&task.id));
        let mut bytes: usize = attempts.map(|attempt| self.job.task_bytes(attempt.index)).sum();
        for turn in 0..firsts * successors {
            let Some(mut attempt) = self.queue.pop() else { break };
            bytes += self.job.task_bytes(attempt.index);
            if bytes > LAUNCH_BYTES_MAX {
                return self.queue.push(attempt);
            }
            let first = &tasks[turn % firsts];
            attempt.successor_of = Some(first.id.clone());
            let successor = self.begin(attempt, offer, first.resources.clone());
            tasks.extend(successor);
        }
    }

    /// Makes the task for an attempt, and counts it as launched. An input fails here if its task is invalid.
    fn begin(&mut self, mut attempt: Attempt, offer: &Offer, resources: Resources) -> Option<TaskInfo> {
        let mut task = match self.job.task(attempt.index, attempt.number()) {
            Ok(task) => TaskInfo { resources, ..task },
            Err(error) => {
                self.fail(attempt, None, error.to_string(), None);
                return None;
            }
        };
        if let Some(first) = &attempt.successor_of {
            task.follow(first);
        }
        self.chains.add(attempt.successor_of.as_ref().unwrap_or(&task.id).clone(), self.started.elapsed());
        attempt.agent.clone_from(&offer.agent_info.hostname);
        self.launched.insert(task.id.clone(), attempt);
        Some(task)
    }

    fn leave_chain(&mut self, task: &TaskId, attempt: &Attempt, has_run: bool) {
        self.chains.remove(attempt.successor_of.as_ref().unwrap_or(task), has_run, self.started.elapsed());
    }

    /// Asks for offers while inputs are waiting, and suppresses offers otherwise.
    fn want_offers(&mut self, context: &mut Context<'_>) {
        match (self.queue.is_empty(), self.suppressed) {
            (true, false) => context.suppress(),
            (false, true) => context.revive(),
            _ => return,
        }
        self.suppressed = self.queue.is_empty();
    }

    fn state_demand(&self, context: &mut Context<'_>) {
        context.set_demands([Demand::new("map", &self.needs, self.queue.len())]);
    }

    /// Retries an attempt that the cluster lost.
    fn lost(&mut self, mut attempt: Attempt, message: &str) {
        if attempt.losses == LOSSES_MAX {
            let message = format!("lost {} times; the last time: {message}", LOSSES_MAX + 1);
            return self.fail(attempt, None, message, None);
        }
        attempt.losses += 1;
        self.queue.push(attempt);
    }

    /// Takes the output from the task's last update, or fetches it if the update has none.
    fn collect_output(&mut self, mut ended: Ended) {
        if let Some(output) = ended.status.take_output() {
            return self.on_output(ended, Ok(output));
        }
        let framework = self.framework.as_ref().map(ToString::to_string).unwrap_or_default();
        let task = ended.status.task.to_string();
        let agent = ended.status.agent.as_ref().map(ToString::to_string).unwrap_or_default();
        self.fetching += 1;
        self.outputs.fetch(ended, framework, task, agent);
    }

    fn on_output(&mut self, ended: Ended, output: Result<TaskOutput, FetchError>) {
        let Ended { mut attempt, status } = ended;
        let succeeded = status.state == TaskState::Finished;
        match output {
            Ok(output) if succeeded => self.finish(&attempt, &status, true, String::new(), output),
            Err(error @ FetchError::Read(..)) if succeeded => self.lost(attempt, &ErrorChain(&error).to_string()),
            // Too much output is a failure of the command, because it would happen in each attempt.
            output => {
                if attempt.failures < self.job.retries {
                    attempt.failures += 1;
                    self.progress.retried += 1;
                    return self.queue.push(attempt);
                }
                let message = match &output {
                    Err(error) if succeeded => error.to_string(),
                    _ => describe(&status),
                };
                self.fail(attempt, Some(&status), message, output.ok());
            }
        }
    }

    fn fail(&mut self, attempt: Attempt, status: Option<&TaskStatus>, message: String, output: Option<TaskOutput>) {
        let output = output.unwrap_or_default();
        match status {
            Some(status) => self.finish(&attempt, status, false, message, output),
            None => self.push_outcome(&attempt, None, Duration::ZERO, false, message, output),
        }
    }

    fn finish(&mut self, attempt: &Attempt, status: &TaskStatus, ok: bool, message: String, output: TaskOutput) {
        let since = attempt.running_since.unwrap_or(status.timestamp.0);
        let duration = Duration::from_millis(status.timestamp.0.saturating_sub(since));
        self.push_outcome(attempt, status.exit_code, duration, ok, message, output);
    }

    fn push_outcome(
        &mut self,
        attempt: &Attempt,
        exit_code: Option<i32>,
        duration: Duration,
        ok: bool,
        message: String,
        output: TaskOutput,
    ) {
        let counted = if ok { &mut self.progress.succeeded } else { &mut self.progress.failed };
        *counted += 1;
        let outcome = Outcome {
            index: attempt.index,
            input: self.job.inputs[attempt.index].argument.clone(),
            ok,
            exit_code,
            message,
            stdout: output.stdout,
            stderr: output.stderr,
            attempts: attempt.failures + attempt.losses + 1,
            duration,
            agent: attempt.agent.clone(),
        };
        self.waiting.insert(attempt.index, outcome);
        while let Some(outcome) = self.waiting.remove(&self.next_outcome) {
            self.next_outcome += 1;
            self.observer.outcome(outcome);
        }
    }

    fn settle(&mut self, context: &mut Context<'_>) {
        self.report_progress();
        self.want_offers(context);
        if self.is_done() {
            context.teardown();
        }
    }
}

impl Scheduler for MapScheduler<'_> {
    fn subscribed(&mut self, context: &mut Context<'_>, framework: &FrameworkId, _resumed: bool) {
        if self.framework.replace(framework.clone()).is_none() {
            context.after(STALL_CHECK, STALL_TOKEN);
        }
    }

    fn after_events(&mut self, context: &mut Context<'_>) {
        self.state_demand(context);
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        // Free resources come first. Only inputs that find no room become successors.
        let launches: Vec<_> = offers.iter().map(|offer| self.fill(offer)).collect();
        let successors = self.chains.successors(self.queue.len());
        for (offer, mut tasks) in offers.iter().zip(launches) {
            self.add_successors(offer, &mut tasks, successors);
            if !tasks.is_empty() {
                context.launch(offer, tasks);
            } else if self.fetching >= FETCHING_MAX {
                context.decline_for([offer.id.clone()], FETCHING_PAUSE);
            } else {
                context.decline(offer);
            }
        }
        self.settle(context);
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        if let Some(attempt) = self.launched.get_mut(&status.task) {
            attempt.note(&status);
        }
        if !status.state.is_terminal() && status.state != TaskState::Unknown {
            return;
        }
        let Some(attempt) = self.launched.remove(&status.task) else { return };
        let is_unstarted = attempt.ends_unstarted(&status);
        self.leave_chain(&status.task, &attempt, !is_unstarted);
        match status.state {
            _ if is_unstarted => self.queue.push(Attempt { unstarted: attempt.unstarted + 1, ..attempt }),
            _ if attempt.is_reclaimed => self.queue.push(Attempt { reclaims: attempt.reclaims + 1, ..attempt }),
            TaskState::Finished | TaskState::Failed | TaskState::Killed => {
                self.collect_output(Ended { attempt, status });
            }
            TaskState::Error => self.fail(attempt, Some(&status), describe(&status), None),
            _ => self.lost(attempt, &describe(&status)),
        }
        self.settle(context);
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        let Some(attempt) = self.launched.remove(&task) else { return };
        self.leave_chain(&task, &attempt, false);
        match rejection.kind {
            kind if attempt.successor_of.is_some() => {
                // Old masters and agents refuse successors. If the input itself is wrong, its next task shows that.
                if matches!(kind, RejectionKind::Invalid | RejectionKind::Conflict) {
                    self.chains.refuse();
                }
                self.queue.push(Attempt { unstarted: attempt.unstarted + 1, ..attempt });
            }
            RejectionKind::Invalid | RejectionKind::Unauthorized => {
                let message = format!("{} {}", rejection.field, rejection.message);
                self.fail(attempt, None, message.trim().to_owned(), None);
            }
            RejectionKind::AgentGone => self.queue.push(Attempt { unstarted: attempt.unstarted + 1, ..attempt }),
            _ => self.lost(attempt, &rejection.message),
        }
        self.settle(context);
    }

    fn timer(&mut self, context: &mut Context<'_>, _token: u64) {
        if self.is_done() {
            return;
        }
        context.after(STALL_CHECK, STALL_TOKEN);
        if self.launched.is_empty() && self.fetching == 0 && !self.queue.is_empty() {
            let (handle, resources) = (context.handle(), self.needs.clone());
            self.outputs.stalled(async move { handle.explain(Subject::Shape { resources, role: None }).await.ok() });
        }
    }

    fn woken(&mut self, context: &mut Context<'_>) {
        while let Ok(message) = self.messages.try_recv() {
            match message {
                Message::Output(ended, output) => {
                    self.fetching -= 1;
                    self.on_output(ended, output);
                }
                Message::Stalled(explanation) => self.observer.stalled(&explanation),
            }
        }
        self.state_demand(context);
        self.settle(context);
    }
}

/// Why a task did not succeed, in one line.
fn describe(status: &TaskStatus) -> String {
    let how = match (status.exit_code, status.signal) {
        (Some(code), _) => format!("exit code {code}"),
        (None, Some(signal)) => format!("signal {signal}"),
        (None, None) => status.state.to_string(),
    };
    if status.message.is_empty() { how } else { format!("{how}: {}", status.message) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Environment, Input};
    use proffer_framework::{executor::report, operator::OperatorError};

    impl Observer for Vec<Outcome> {
        fn outcome(&mut self, outcome: Outcome) {
            self.push(outcome);
        }
    }

    /// The number of attempts and the message of two inputs whose tasks succeed, but whose output is never fetched.
    fn failures(error: fn() -> FetchError) -> Vec<(u32, String)> {
        let job = Job {
            name: "map".to_owned(),
            role: None,
            command: vec!["echo".to_owned()],
            inputs: vec![Input::text("a"), Input::text("b")],
            docker: None,
            cpus: 1.0,
            mem: 64.0,
            retries: 1,
            environment: Environment::new(),
        };
        let (mut outcomes, mut runs) = (Vec::<Outcome>::new(), [0; 2]);
        let (mut scheduler, _) = MapScheduler::new(job, &[], &mut outcomes).unwrap();
        while let Some(attempt) = scheduler.queue.pop() {
            runs[attempt.index] += 1;
            assert!(runs[attempt.index] < 100, "the retries have no limit");
            let status = report(&TaskId::new("t").unwrap(), TaskState::Finished, "");
            scheduler.on_output(Ended { attempt, status }, Err(error()));
        }
        assert!(scheduler.is_done() && scheduler.progress().failed == 2);
        drop(scheduler);
        assert!(outcomes.iter().all(|outcome| !outcome.ok && outcome.attempts == runs[outcome.index]), "{outcomes:?}");
        outcomes.into_iter().map(|outcome| (outcome.attempts, outcome.message)).collect()
    }

    #[tokio::test]
    async fn each_input_has_its_own_losses_and_fails_with_the_last_cause() {
        let away = || FetchError::Read("stdout".to_owned(), OperatorError::Failed { message: "away".to_owned() });
        assert_eq!(failures(away), vec![(21, "lost 21 times; the last time: stdout: away".to_owned()); 2]);
    }

    #[tokio::test]
    async fn too_much_output_only_gets_the_retries_of_a_failure() {
        let cut = || FetchError::Incomplete("stdout".to_owned(), 5);
        assert_eq!(failures(cut), vec![(2, cut().to_string()); 2]);
    }
}
