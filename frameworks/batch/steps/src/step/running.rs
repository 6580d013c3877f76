//! Follows the tasks of a step until all have ended.

use super::{
    events::{self, Connection, Event},
    input::Input,
    layout::{Layout, Route},
    mpi_support::PMIX_HINT,
    output::{Files, Output},
    terminal::{self, Raw},
    writer::Writer,
};
use crate::{
    Error,
    mpi::pmi::{Abort, Pmi},
    protocol::{
        messages::Stream,
        signals,
        wire::{Frame, Kind},
    },
    task_control::{is_preempted, preemption_signal},
};
use batch_api::{
    ResourceUsage,
    slurm::{STEP_GRACE, StepResult},
};
use nix::libc;
use std::{
    collections::{BTreeMap, BTreeSet},
    ffi::CStr,
    fs::File,
    future::pending,
    io::{self, Read},
    pin::pin,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, sleep, sleep_until, timeout},
};

/// Time between the polite signal and SIGKILL. Slurm's default.
const KILL_WAIT: Duration = Duration::from_secs(30);

/// Time that `mpirun` has to clean up after the last task.
const CLEANUP_WAIT: Duration = Duration::from_secs(5);

/// After a signal that ends the step, output is dropped if one write to a pipe or terminal takes this long.
const STALL: Duration = Duration::from_secs(2);

/// The capacity of each channel. Input and PMI have at most one frame under way per task.
const QUEUED_MAX: usize = 64;

pub(super) struct Running<'a> {
    layout: &'a Layout<'a>,
    /// The tasks that have not ended, by rank.
    tasks: BTreeMap<usize, Task>,
    events: mpsc::Receiver<Event>,
    signals: mpsc::Receiver<i32>,
    writer: Writer,
    /// Connections and signal handlers.
    _sources: JoinSet<()>,
    input: Input,
    pmi: Pmi,
    raw: Option<Raw>,
    /// When to end the tasks, or to kill them if they are ending already.
    deadline: Option<Instant>,
    is_ending: bool,
    is_interrupted: bool,
    /// Whether the step was ended early. It has failed then, even if all tasks exit with 0.
    is_aborted: bool,
    worst: i32,
    /// The exit code of the failure that ended the step. It says more than those of the tasks that were killed for it.
    cause: Option<i32>,
    /// The usage of the tasks that have ended.
    consumed: Option<ResourceUsage>,
    out_of_memory: bool,
    /// Whether Open MPI has missed PMIx in a task.
    lacks_pmix: bool,
    fatal_signals: BTreeSet<i32>,
}

struct Task {
    frames: mpsc::Sender<Frame>,
    output: Output,
    errors: Output,
}

impl<'a> Running<'a> {
    /// Opens the files and starts the tasks.
    pub(super) fn start(layout: &'a Layout<'a>) -> Result<Self, Error> {
        let (sender, events) = mpsc::channel(QUEUED_MAX);
        let mut sources = JoinSet::new();
        let (arrivals, signals) = mpsc::channel(QUEUED_MAX);
        for number in events::SIGNALS {
            sources.spawn(events::watch(number, arrivals.clone()).map_err(Error::here("cannot listen for signals"))?);
        }
        let source: Box<dyn Read + Send> = match &layout.routes(0)[0] {
            Route::Local(path) => Box::new(File::open(path).map_err(Error::here("Could not open stdin file"))?),
            _ => Box::new(io::stdin()),
        };
        let mut files = Files::new().map_err(Error::here("cannot use the standard streams"))?;
        let mut tasks = BTreeMap::new();
        let mut readers = Vec::new();
        for rank in 0..layout.size() {
            let [input, output, errors] = layout.routes(rank);
            let (first, output) =
                files.connect(layout, rank, output, false).map_err(Error::here("Could not open stdout file"))?;
            let (second, errors) =
                files.connect(layout, rank, errors, true).map_err(Error::here("Could not open stderr file"))?;
            let input = match input {
                Route::Nowhere => Stream::Null,
                Route::Own | Route::Local(_) => Stream::Relay,
                Route::Remote(name) => Stream::File(name),
            };
            readers.extend((input == Stream::Relay).then_some(rank));
            let (frames, unsent) = mpsc::channel(QUEUED_MAX);
            let connection =
                Connection { job: Arc::clone(layout.job), node: layout.node(rank), rank, events: sender.clone() };
            sources.spawn(connection.run(layout.task(rank, [input, first, second]), layout.variables(rank), unsent));
            tasks.insert(rank, Task { frames, output, errors });
        }
        Ok(Self {
            layout,
            tasks,
            events,
            signals,
            writer: Writer::start().map_err(Error::here("cannot use the standard streams"))?,
            _sources: sources,
            input: Input::start(source, readers, sender),
            pmi: Pmi::new(layout.name(), layout.places.iter().map(|(node, _)| *node).collect()),
            raw: layout.step.terminal.then(Raw::enter).flatten(),
            deadline: layout.step.time_limit.and_then(|limit| Instant::now().checked_add(limit)),
            is_ending: false,
            is_interrupted: false,
            is_aborted: false,
            worst: 0,
            cause: None,
            consumed: None,
            out_of_memory: false,
            lacks_pmix: false,
            fatal_signals: BTreeSet::new(),
        })
    }

    /// Waits for the tasks, and returns the step's result. `server` is the `mpirun` that they depend on.
    pub(super) async fn finish(
        mut self,
        server: Option<impl Future<Output = Result<i32, Error>>>,
        revoked: impl Future<Output = ()>,
    ) -> Result<StepResult, Error> {
        let mut revoked = pin!(revoked);
        let mut is_revoked = false;
        let mut is_served = server.is_some();
        let mut server = pin!(async { if let Some(server) = server { server.await } else { pending().await } });
        while !self.tasks.is_empty() || self.writer.is_busy() {
            let deadline = self.deadline.filter(|_| !self.tasks.is_empty());
            tokio::select! {
                Some(signal) = self.signals.recv() => self.on_signal(signal),
                // The tasks keep the job's grace period, after which their agents kill them.
                () = &mut revoked, if !is_revoked && !self.is_ending => {
                    is_revoked = true;
                    self.signal_all(libc::SIGTERM);
                }
                Some(event) = self.events.recv(), if self.writer.has_room() => self.handle(event),
                written = self.writer.progress(), if self.writer.is_busy() => {
                    written.map_err(Error::here("cannot write the tasks' output"))?;
                }
                () = sleep(STALL), if self.is_interrupted && self.writer.is_busy() => self.writer.abandon(),
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {
                    if self.is_ending && is_preempted(self.layout.step.variable("PROFFER_SANDBOX").as_ref()) {
                        // The agent kills the tasks after the preemption's own grace period.
                        self.deadline = None;
                        continue;
                    }
                    if self.is_ending {
                        self.fatal_signals.insert(libc::SIGKILL);
                        return Ok(self.result(128 + libc::SIGKILL));
                    }
                    self.abort(Abort { why: "its time limit was reached".to_owned(), code: None });
                }
                code = &mut server, if is_served => {
                    is_served = false;
                    if let code @ 1.. = code? {
                        self.abort(Abort { why: format!("Open MPI failed with exit code {code}"), code: Some(code) });
                    }
                }
            }
        }
        if is_served {
            let _ = timeout(CLEANUP_WAIT, server).await;
        }
        Ok(self.result(self.worst.max(self.writer.is_abandoned().into())))
    }

    /// The result, with this exit code unless a failure has ended the step.
    fn result(&self, otherwise: i32) -> StepResult {
        let exit_code = self.cause.unwrap_or(otherwise.max(self.is_aborted.into())).max(self.out_of_memory.into());
        let signal = self.fatal_signals.get(&(exit_code - 128)).copied().unwrap_or(0);
        StepResult { exit_code, signal, consumed: self.consumed, out_of_memory: self.out_of_memory }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Frame(rank, (kind, bytes)) => match (kind, self.tasks.get_mut(&rank)) {
                (Kind::Output, Some(task)) => task.output.write(&bytes, &mut self.writer),
                (Kind::Error, Some(task)) => {
                    task.errors.write(&bytes, &mut self.writer);
                    self.check_for_pmix(&bytes);
                }
                (Kind::Input, _) => self.feed(rank),
                (Kind::Pmi, _) => self.on_pmi(rank, &bytes),
                (Kind::Answer, _) if bytes == crate::protocol::wire::OOM_KILLED => {
                    self.out_of_memory = true;
                    self.writer.print_error(&format!("{}: task {rank}: Out Of Memory", self.layout.host(rank)));
                }
                (Kind::Answer, _) => {
                    self.consumed =
                        self.consumed.into_iter().chain(serde_json::from_slice(&bytes)).reduce(ResourceUsage::plus);
                }
                (Kind::End, _) => self.on_exit(rank, serde_json::from_slice(&bytes).unwrap_or(1)),
                _ => {}
            },
            Event::Broken(rank, error) if self.tasks.contains_key(&rank) => {
                self.abort(Abort {
                    why: format!("lost the connection to {}", proffer_client::exit::chain(&error)),
                    code: None,
                });
                self.on_exit(rank, -libc::SIGKILL);
            }
            Event::Broken(..) => {}
            Event::Input(frame) => self.input.push(frame).into_iter().for_each(|rank| self.feed(rank)),
        }
    }

    /// Ranks that cannot find each other would each compute a wrong result, and exit with 0.
    fn check_for_pmix(&mut self, errors: &[u8]) {
        self.lacks_pmix |= self.layout.mpi.lacks_pmix(errors);
        if self.layout.size() > 1 && self.layout.mpi.runs_singletons(errors) {
            let why = "Open MPI runs each task as a separate program; if you want that, use --mpi=none".to_owned();
            self.abort(Abort { why, code: Some(1) });
        }
    }

    fn on_signal(&mut self, signal: i32) {
        let interrupts = [libc::SIGINT, libc::SIGTERM, libc::SIGHUP, libc::SIGQUIT].contains(&signal);
        self.is_interrupted |= interrupts;
        match signal {
            libc::SIGWINCH if self.raw.is_some() => {
                self.send(0, Kind::Resize, serde_json::to_vec(&terminal::size()).unwrap_or_default());
            }
            libc::SIGWINCH => {}
            libc::SIGINT if self.is_ending => self.deadline = Some(Instant::now()),
            _ if interrupts => self.end_all(signal),
            _ => self.signal_all(signal),
        }
    }

    fn feed(&mut self, rank: usize) {
        if let Some(frame) = self.input.take(rank) {
            self.send(rank, Kind::Input, frame);
        }
    }

    fn on_pmi(&mut self, rank: usize, bytes: &[u8]) {
        if let Err(abort) = self.pmi.receive(rank, bytes) {
            self.abort(abort);
        }
        for (rank, answer) in std::mem::take(&mut self.pmi.answers) {
            self.send(rank, Kind::Pmi, answer);
        }
    }

    /// A task has ended with an exit code, or with a signal if `status` is negative.
    fn on_exit(&mut self, rank: usize, status: i32) {
        let Some(mut task) = self.tasks.remove(&rank) else { return };
        task.output.close(&mut self.writer);
        task.errors.close(&mut self.writer);
        self.input.remove(rank);
        self.raw.take_if(|_| rank == 0);
        let code = if status < 0 { 128 - status } else { status };
        self.fatal_signals.extend((status < 0).then_some(-status));
        self.worst = self.worst.max(code);
        if code != 0 {
            self.writer.print_error(&format!("{}: task {rank}: {}", self.layout.host(rank), describe(status)));
        }
        if self.lacks_pmix && self.tasks.is_empty() {
            self.writer.print_error(PMIX_HINT);
        }
        if code != 0 && (self.layout.ends_on_failure() || self.pmi.is_active(rank)) {
            self.abort(Abort { why: format!("task {rank} has failed"), code: Some(code) });
        } else if let Err(abort) = self.pmi.exit(rank) {
            self.abort(abort);
        }
        let waited =
            self.layout.step.wait.filter(|_| !self.is_ending).and_then(|wait| Instant::now().checked_add(wait));
        self.deadline = self.deadline.into_iter().chain(waited).min();
    }

    fn abort(&mut self, Abort { why, code }: Abort) {
        if !self.is_ending && !self.tasks.is_empty() {
            self.writer.print_error(&format!("Terminating StepId={}: {why}", self.layout.name()));
            self.cause = code;
            self.is_aborted = true;
            self.end_all(libc::SIGTERM);
        }
    }

    fn end_all(&mut self, signal: i32) {
        self.signal_all(signal);
        if !std::mem::replace(&mut self.is_ending, true) {
            let grace = self.layout.step.variable(STEP_GRACE).parse().map_or(KILL_WAIT, Duration::from_secs);
            self.deadline = Instant::now().checked_add(grace);
        }
    }

    fn signal_all(&self, local: i32) {
        let Some(signal) = signals::from_local(local) else { return };
        // The tasks get a preemption's signal from their agents, and a second one would interrupt their checkpoints.
        // Their supervisors make that decision for SIGTERM, which also ends steps of a job that continues.
        let sandbox = self.layout.step.variable("PROFFER_SANDBOX");
        if local != libc::SIGTERM && preemption_signal(sandbox.as_ref()) == Some(signal) {
            return;
        }
        self.tasks.keys().for_each(|rank| self.send(*rank, Kind::Signal, signal.to_string().into_bytes()));
    }

    fn send(&self, rank: usize, kind: Kind, bytes: Vec<u8>) {
        if let Some(task) = self.tasks.get(&rank) {
            // Only a flood of signals fills the channel.
            let _ = task.frames.try_send((kind, bytes));
        }
    }
}

fn describe(status: i32) -> String {
    if status >= 0 {
        return format!("Exited with exit code {status}");
    }
    let Some(local) = signals::to_local(-status) else { return format!("Signal {}", -status) };
    // SAFETY: the result is a text that stays valid until this thread's next call.
    unsafe { CStr::from_ptr(libc::strsignal(local)) }.to_string_lossy().into_owned()
}
