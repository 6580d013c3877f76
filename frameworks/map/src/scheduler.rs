//! The scheduler: gives the inputs to a queue, retries failures and reports the results in order.

use crate::{
    Error, Job, Observer, Outcome, Progress,
    attempts::Attempt,
    outputs::{FetchError, Message, Outputs, Waker},
};
use proffer_framework::{
    AgentId, Context, ErrorChain, FrameworkId, MasterAddress, Offer, Rejection, Resources, Scheduler, Subject, TaskId,
    TaskOutput, TaskQueue, TaskState, TaskStatus,
};
use std::{
    collections::{BTreeMap, HashMap},
    ops::Range,
    time::Duration,
};
use tokio::sync::mpsc;

/// Interval between checks whether the job has stalled.
const STALL_CHECK: Duration = Duration::from_secs(5);
/// The token of that timer.
const STALL_TOKEN: u64 = 1;
/// Maximum number of retries for an input whose tasks the cluster loses. Failures of the command count separately.
const LOSSES_MAX: u32 = 20;

/// How often the queue may launch one attempt again. Successors need that now and then, so this only ends a loop.
const REQUEUES_MAX: u32 = 200;

/// The scheduler starts no tasks while this many outputs are waiting to be fetched.
const FETCHING_MAX: usize = 400;

/// How long offers are declined at that limit. With the default of several seconds, the cluster would stand idle.
const FETCHING_PAUSE: Duration = Duration::from_millis(50);

/// So many tasks wait in the queue. The other inputs take much less memory until it is their turn.
const QUEUED_MAX: usize = 4096;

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
    queue: TaskQueue,
    /// The inputs that the queue has not got yet.
    unqueued: Range<usize>,
    /// Those of the queue's tasks.
    attempts: HashMap<TaskId, Attempt>,
    hostnames: HashMap<AgentId, String>,
    /// Outcomes that wait for those of earlier inputs.
    waiting: BTreeMap<usize, Outcome>,
    next_outcome: usize,
    fetching: usize,
    is_ending: bool,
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
        let unqueued = 0..job.inputs.len();
        let progress = Progress { total: job.inputs.len(), ..Progress::default() };
        let scheduler = Self {
            job,
            needs,
            observer,
            outputs,
            messages,
            framework: None,
            queue: TaskQueue::default().without_size_warning(),
            unqueued,
            attempts: HashMap::new(),
            hostnames: HashMap::new(),
            waiting: BTreeMap::new(),
            next_outcome: 0,
            fetching: 0,
            is_ending: false,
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

    /// How many inputs have been queued, and have no outcome yet.
    fn inputs_under_way(&self) -> usize {
        self.unqueued.start - self.progress.succeeded - self.progress.failed
    }

    fn fill_queue(&mut self) {
        while self.queue.waiting() < QUEUED_MAX
            && self.job.parallel.is_none_or(|most| self.inputs_under_way() < most.get())
            && let Some(index) = self.unqueued.next()
        {
            self.push(Attempt { index, ..Attempt::default() });
        }
    }

    /// Queues the task for an attempt. An input fails here if its task is invalid.
    fn push(&mut self, attempt: Attempt) {
        match self.job.task(attempt.index, attempt.number()) {
            Ok(task) => {
                self.attempts.insert(
                    task.id.clone(),
                    Attempt { running_since: None, is_reclaimed: false, requeues: 0, ..attempt },
                );
                self.queue.push(task);
            }
            Err(error) => self.fail(attempt, None, error.to_string(), None),
        }
    }

    /// The task of this launch has not started, and waits in the queue again. A machine's fault has no `why`, and does not count.
    fn on_requeued(&mut self, context: &mut Context<'_>, launch: &TaskId, why: Option<String>) {
        let pushed = launch.as_str().split(".launch-").next().unwrap_or_default();
        let Some(attempt) = self.attempts.get_mut(pushed) else { return };
        attempt.is_reclaimed = false;
        let Some(why) = why else { return };
        attempt.requeues += 1;
        if attempt.requeues > REQUEUES_MAX
            && let Some((task, attempt)) = self.attempts.remove_entry(pushed)
        {
            self.queue.cancel(context, &task);
            let message = format!("did not start in {} launches; the last time: {why}", attempt.requeues);
            self.fail(attempt, None, message, None);
        }
    }

    /// Retries an attempt that the cluster lost.
    fn lost(&mut self, mut attempt: Attempt, message: &str) {
        if attempt.losses == LOSSES_MAX {
            let message = format!("lost {} times; the last time: {message}", LOSSES_MAX + 1);
            return self.fail(attempt, None, message, None);
        }
        attempt.losses += 1;
        self.push(attempt);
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
            Ok(output) if succeeded => self.finish(&attempt, Some(&status), true, String::new(), output),
            Err(error @ FetchError::Read(..)) if succeeded => self.lost(attempt, &ErrorChain(&error).to_string()),
            // Too much output is a failure of the command, because it would happen in each attempt.
            output => {
                if attempt.failures < self.job.retries {
                    attempt.failures += 1;
                    self.progress.retried += 1;
                    return self.push(attempt);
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
        self.finish(&attempt, status, false, message, output.unwrap_or_default());
    }

    /// Records an input's outcome. `status` is the last update of its task, if it had one.
    fn finish(
        &mut self,
        attempt: &Attempt,
        status: Option<&TaskStatus>,
        ok: bool,
        message: String,
        output: TaskOutput,
    ) {
        let period = attempt.running_since.zip(status);
        let milliseconds = period.map_or(0, |(since, status)| status.timestamp.0.saturating_sub(since));
        let task = self.framework.as_ref().zip(status).filter(|_| output.has_files);
        let counted = if ok { &mut self.progress.succeeded } else { &mut self.progress.failed };
        *counted += 1;
        let outcome = Outcome {
            index: attempt.index,
            input: self.job.inputs[attempt.index].argument.clone(),
            ok,
            exit_code: status.and_then(|status| status.exit_code),
            message,
            stdout: output.stdout,
            stderr: output.stderr,
            attempts: attempt.failures + attempt.losses + 1,
            duration: Duration::from_millis(milliseconds),
            agent: attempt.agent.clone(),
            task_with_files: task.map(|(framework, status)| format!("{framework}/{}", status.task)),
        };
        self.waiting.insert(attempt.index, outcome);
        while let Some(outcome) = self.waiting.remove(&self.next_outcome) {
            self.next_outcome += 1;
            self.observer.outcome(outcome);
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
        self.fill_queue();
        self.queue.after_events(context);
        self.progress.running = self.queue.running();
        self.observer.progress(self.progress);
        if self.is_done() && !std::mem::replace(&mut self.is_ending, true) {
            context.teardown();
        }
    }

    fn offers(&mut self, context: &mut Context<'_>, offers: Vec<Offer>) {
        if self.fetching >= FETCHING_MAX {
            return context.decline_for(offers.into_iter().map(|offer| offer.id), FETCHING_PAUSE);
        }
        for offer in &offers {
            self.hostnames.entry(offer.agent.clone()).or_default().clone_from(&offer.agent_info.hostname);
        }
        self.fill_queue();
        self.queue.offers(context, &offers);
    }

    fn update(&mut self, context: &mut Context<'_>, status: TaskStatus) {
        let launch = status.task.clone();
        let why = status.machine_fault().is_none().then(|| status.message.clone());
        let Some(status) = self.queue.update(context, status) else { return self.on_requeued(context, &launch, why) };
        if let Some(attempt) = self.attempts.get_mut(&status.task) {
            attempt.note(&status);
        }
        if status.state == TaskState::Unreachable {
            // The agent may stay away for days, and an input may run twice.
            self.queue.cancel(context, &status.task);
        } else if !status.state.is_terminal() && status.state != TaskState::Unknown {
            return;
        }
        let Some(mut attempt) = self.attempts.remove(&status.task) else { return };
        attempt.agent = status.agent.as_ref().and_then(|agent| self.hostnames.get(agent)).cloned().unwrap_or_default();
        match status.state {
            _ if attempt.is_reclaimed => self.push(Attempt { reclaims: attempt.reclaims + 1, ..attempt }),
            TaskState::Finished | TaskState::Failed | TaskState::Killed => {
                // The sandbox has the id of the launch.
                self.collect_output(Ended { attempt, status: TaskStatus { task: launch, ..status } });
            }
            TaskState::Error => self.fail(attempt, Some(&status), describe(&status), None),
            _ => self.lost(attempt, &describe(&status)),
        }
    }

    fn rejected(&mut self, context: &mut Context<'_>, task: TaskId, rejection: Rejection) {
        let Some(invalid) = self.queue.rejected(context, task.clone(), &rejection) else {
            let why = (rejection.kind != proffer_framework::RejectionKind::AgentGone).then_some(rejection.message);
            return self.on_requeued(context, &task, why);
        };
        let Some(attempt) = self.attempts.remove(&invalid) else { return };
        let message = format!("{} {}", rejection.field, rejection.message);
        self.fail(attempt, None, message.trim().to_owned(), None);
    }

    fn timer(&mut self, context: &mut Context<'_>, _token: u64) {
        if self.is_done() {
            return;
        }
        context.after(STALL_CHECK, STALL_TOKEN);
        if self.queue.running() == 0 && self.fetching == 0 && !self.queue.is_empty() {
            let handle = context.handle();
            let resources = self.needs.clone();
            self.outputs.stalled(async move { handle.explain(Subject::Shape { resources, role: None }).await.ok() });
        }
    }

    fn woken(&mut self, _: &mut Context<'_>) {
        while let Ok(message) = self.messages.try_recv() {
            match message {
                Message::Output(ended, output) => {
                    self.fetching -= 1;
                    self.on_output(ended, output);
                }
                Message::Stalled(explanation) => self.observer.stalled(&explanation),
            }
        }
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
    use proffer_framework::{Framework, executor::report, operator::OperatorError, testing::World};

    impl Observer for Vec<Outcome> {
        fn outcome(&mut self, outcome: Outcome) {
            self.push(outcome);
        }
    }

    fn two_inputs() -> Job {
        Job {
            name: "map".to_owned(),
            role: None,
            command: vec!["echo".to_owned()],
            inputs: vec![Input::text("a"), Input::text("b")],
            docker: None,
            cpus: 1.0,
            mem: 64.0,
            retries: 1,
            environment: Environment::new(),
            directory: None,
            parallel: None,
        }
    }

    /// The number of attempts and the message of two inputs whose tasks succeed, but whose output is never fetched.
    fn failures(error: fn() -> FetchError) -> Vec<(u32, String)> {
        let mut outcomes = Vec::<Outcome>::new();
        let mut runs = [0; 2];
        let (mut scheduler, _) = MapScheduler::new(two_inputs(), &[], &mut outcomes).unwrap();
        scheduler.fill_queue();
        while let Some((_, attempt)) = { scheduler.attempts.extract_if(|_, _| true).next() } {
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
    async fn the_inputs_of_an_unreachable_agent_run_elsewhere() {
        let mut outcomes = Vec::<Outcome>::new();
        let mut world = World::new();
        world.add_agent("a", "cpus:2;mem:1024");
        world.start(Framework::builder("map"), MapScheduler::new(two_inputs(), &[], &mut outcomes).unwrap().0);
        let first = world.running();
        world.add_agent("b", "cpus:2;mem:1024");
        world.lose_agent("a");
        world.reconnect_agent("a");
        world.advance(Duration::from_secs(1));
        let hosts: Vec<_> = world.running().iter().map(|task| world.task(task).hostname.clone()).collect();
        assert_eq!((first.len(), hosts), (2, vec!["b".to_owned(); 2]));
    }

    #[tokio::test]
    async fn no_more_inputs_run_at_once_than_the_job_allows() {
        let mut outcomes = Vec::<Outcome>::new();
        let mut world = World::new();
        world.add_agent("a", "cpus:2;mem:1024");
        let job = Job { parallel: std::num::NonZeroUsize::new(1), ..two_inputs() };
        world.start(Framework::builder("map"), MapScheduler::new(job, &[], &mut outcomes).unwrap().0);
        world.advance(Duration::from_secs(10));
        assert_eq!(world.running().len(), 1);
    }

    #[tokio::test]
    async fn too_much_output_only_gets_the_retries_of_a_failure() {
        let cut = || FetchError::Incomplete("stdout".to_owned(), 5);
        assert_eq!(failures(cut), vec![(2, cut().to_string()); 2]);
    }
}
