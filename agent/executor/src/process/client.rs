//! The executor's client for its launcher: starts the launcher, sends requests, and turns its records into events.

use super::{
    adoption::{RecordsCache, kill_unrecorded},
    launcher::{ARGUMENTS, Frames, SOCKET, read_records},
};
use crate::{event::Event, isolation::Choice, start_failure};
use executor_core::{Exit, Input, StopOrder};
use proffer_client::{
    exit::chain,
    unix_stream::{self, Reader, Writer},
};
use proffer_os::signals::UsualSignals;
use proffer_proto::storage::v1::{
    LauncherEnd, LauncherRecord, LauncherRequest, ProcessExited, ProcessFailed, ProcessForgotten, ProcessSignal,
    ProcessSpec, ProcessStarted, launcher_record::Record, launcher_request::Request,
};
use proto_types::{ConditionKind, TaskId, metering::Usage, status::ContainerStatus};
use std::{
    collections::BTreeMap,
    os::unix::process::CommandExt,
    path::{Path, PathBuf},
    process::Stdio,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::UnixStream,
    sync::{mpsc, watch},
    task::JoinHandle,
};

const REQUESTS_MAX: usize = 4096;

const BATCH_MAX: usize = 256;

/// Tries to reach a launcher that was just started, and the pause between them.
const TRIES: u32 = 500;
const PAUSE: Duration = Duration::from_millis(10);

/// Between tries to start a launcher that is needed for tasks that run.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// This very program, also after an upgrade has put another one in its place.
const OWN_PROGRAM: &str = "/proc/self/exe";

/// Starts that were asked for and have no answer yet: the sandbox by task.
type PendingStarts = Arc<Mutex<BTreeMap<String, PathBuf>>>;

#[derive(Debug, Clone)]
pub(crate) struct Client {
    requests: mpsc::Sender<Request>,
    pub(super) reading: Arc<RecordsCache>,
    settled: watch::Receiver<bool>,
}

struct Connection {
    isolation: Choice,
    requests: mpsc::Receiver<Request>,
    events: mpsc::Sender<Event>,
    unanswered: PendingStarts,
}

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("cannot start the launcher")]
    Spawn(#[source] std::io::Error),
    #[error("the agent's disk is full, so the launcher of processes cannot start")]
    DiskFull,
    #[error("the launcher ended immediately: {0}; see the executor's stderr")]
    Exited(std::process::ExitStatus),
    #[error("the launcher does not answer")]
    Timeout,
}

#[derive(Debug, PartialEq, Eq)]
enum End {
    Requested,
    Lost,
}

impl Client {
    /// Finds the launcher of an earlier executor, or starts one when the first task needs it.
    pub(crate) fn new(isolation: Choice, events: mpsc::Sender<Event>) -> Self {
        let (sender, requests) = mpsc::channel(REQUESTS_MAX);
        let (settle, settled) = watch::channel(false);
        let connection = Connection { isolation, requests, events, unanswered: PendingStarts::default() };
        tokio::spawn(connection.run(settle));
        Self { requests: sender, reading: Arc::default(), settled }
    }

    /// Returns when a launcher looks after the tasks of an earlier executor, if there are any: from then on its file says
    /// what became of each, and whatever comes later is told.
    pub(super) async fn settled(&self) {
        let mut settled = self.settled.clone();
        let _ = settled.wait_for(|settled| *settled).await;
    }

    pub(crate) async fn start(&self, spec: ProcessSpec) {
        let _ = self.requests.send(Request::Start(spec)).await;
    }

    pub(crate) async fn signal(&self, task: &TaskId, signal: i32) {
        let signal = ProcessSignal { task_id: task.to_string(), signal, main_first: false };
        let _ = self.requests.send(Request::Signal(signal)).await;
    }

    /// Asks a task to end.
    pub(crate) async fn stop(&self, task: &TaskId, order: StopOrder) {
        let main_first = order == StopOrder::MainFirst;
        let signal = ProcessSignal { task_id: task.to_string(), signal: nix::libc::SIGTERM, main_first };
        let _ = self.requests.send(Request::Signal(signal)).await;
    }

    pub(crate) async fn forget(&self, task: &TaskId) {
        let _ = self.requests.send(Request::Forget(ProcessForgotten { task_id: task.to_string() })).await;
    }

    pub(crate) async fn end(&self) {
        let _ = self.requests.send(Request::End(LauncherEnd {})).await;
        // It has taken the request when the queue is gone.
        let _ = tokio::time::timeout(Duration::from_secs(1), self.requests.closed()).await;
    }
}

impl Connection {
    /// Keeps a launcher at hand and passes on requests and records.
    async fn run(mut self, settle: watch::Sender<bool>) {
        let mut found = self.find().await;
        let _ = settle.send(true);
        loop {
            let (stream, first) = match found.take() {
                Some(stream) => (stream, None),
                None => match self.begin_for_next().await {
                    Some((stream, request)) => (stream, Some(request)),
                    None => return,
                },
            };
            if self.serve(stream, first).await == End::Requested {
                return;
            }
            tracing::warn!("the launcher is gone; its tasks keep running");
            found = self.find().await;
            self.fail_pending_starts().await;
        }
    }

    /// The launcher that runs, or one for the tasks that one left; none if nothing needs one.
    async fn find(&mut self) -> Option<UnixStream> {
        loop {
            if let Ok(stream) = UnixStream::connect(SOCKET).await {
                return Some(stream);
            }
            if read_records(Path::new(".")).tasks.is_empty() {
                return None;
            }
            match begin(self.isolation).await {
                Ok(stream) => return Some(stream),
                Err(error) => {
                    tracing::error!(error = chain(&error), "no launcher supervises the running tasks");
                    tokio::select! {
                        request = self.requests.recv() => self.fail(request?, &error).await,
                        () = tokio::time::sleep(RETRY_PAUSE) => {}
                    }
                }
            }
        }
    }

    /// Starts a launcher when a request comes; none: nobody will ask any more.
    async fn begin_for_next(&mut self) -> Option<(UnixStream, Request)> {
        loop {
            let request = self.requests.recv().await?;
            match request {
                Request::End(_) => return None,
                // There is nothing to be signalled or forgotten without a launcher.
                Request::Signal(_) | Request::Forget(_) => continue,
                Request::Start(_) => {}
            }
            match begin(self.isolation).await {
                Ok(stream) => return Some((stream, request)),
                Err(error) => self.fail(request, &error).await,
            }
        }
    }

    async fn fail(&self, request: Request, error: &Error) {
        if let Request::Start(spec) = request {
            let kind = ConditionKind::CannotLaunch;
            let message = chain(error);
            report(&self.events, &spec.task_id, |task| Input::MachineFailed { task, kind, message }).await;
        }
    }

    /// Passes on requests and records until the connection ends.
    async fn serve(&mut self, stream: UnixStream, first: Option<Request>) -> End {
        let Ok((reader, writer)) = unix_stream::split(stream) else { return End::Lost };
        let mut reading = tokio::spawn(read(reader, self.events.clone(), Arc::clone(&self.unanswered)));
        let end = self.write(writer, first, &mut reading).await;
        if end == End::Lost && !reading.is_finished() {
            let _ = reading.await;
        }
        end
    }

    async fn write(&mut self, mut writer: Writer, first: Option<Request>, reading: &mut JoinHandle<()>) -> End {
        let mut batch: Vec<Request> = first.into_iter().collect();
        loop {
            let mut bytes = Vec::new();
            let mut ends = false;
            for request in batch.drain(..) {
                if let Request::Start(spec) = &request {
                    lock(&self.unanswered).insert(spec.task_id.clone(), PathBuf::from(&spec.sandbox));
                }
                ends |= matches!(request, Request::End(_));
                Frames::write(&LauncherRequest { request: Some(request) }, &mut bytes);
            }
            if writer.write_all(&bytes).await.is_err() {
                return End::Lost;
            }
            if ends {
                return End::Requested;
            }
            tokio::select! {
                count = self.requests.recv_many(&mut batch, BATCH_MAX) => {
                    if count == 0 {
                        return End::Requested;
                    }
                }
                _ = &mut *reading => return End::Lost,
            }
        }
    }

    /// Starts that the launcher took with it: of those that were written down, its successor tells.
    async fn fail_pending_starts(&self) {
        let unanswered = std::mem::take(&mut *lock(&self.unanswered));
        if unanswered.is_empty() {
            return;
        }
        let recorded = read_records(Path::new(".")).tasks;
        for (task, sandbox) in unanswered.into_iter().filter(|(task, _)| !recorded.contains_key(task)) {
            kill_unrecorded(&sandbox);
            let message = "its launcher ended before the start was confirmed".to_owned();
            report(&self.events, &task, |task| Input::StartFailed { task, message }).await;
        }
    }
}

async fn begin(isolation: Choice) -> Result<UnixStream, Error> {
    let mut command = std::process::Command::new(OWN_PROGRAM);
    command
        .arg0(std::env::args_os().next().unwrap_or_default())
        .args(ARGUMENTS)
        .args(["--isolation", &isolation.to_string()])
        .stdin(Stdio::null())
        .env_clear()
        .usual_signals();
    // SAFETY: setsid is async-signal-safe and touches nothing but the new process.
    #[expect(unsafe_code, reason = "a session of its own has no safe form")]
    unsafe {
        command.pre_exec(|| nix::unistd::setsid().map(drop).map_err(std::io::Error::from));
    }
    let mut child = command.spawn().map_err(Error::Spawn)?;
    for _ in 0..TRIES {
        if let Ok(stream) = UnixStream::connect(SOCKET).await {
            // Nobody waits for it but the kernel's table; it is collected when it ends.
            std::thread::spawn(move || drop(child.wait()));
            return Ok(stream);
        }
        if let Ok(Some(status)) = child.try_wait() {
            let disk = nix::sys::statvfs::statvfs(".");
            if disk.is_ok_and(|disk| disk.blocks_available() == 0 || disk.files() > 0 && disk.files_available() == 0) {
                return Err(Error::DiskFull);
            }
            return Err(Error::Exited(status));
        }
        tokio::time::sleep(PAUSE).await;
    }
    let _ = child.kill();
    let _ = child.wait();
    Err(Error::Timeout)
}

async fn read(mut reader: Reader, events: mpsc::Sender<Event>, unanswered: PendingStarts) {
    let mut frames = Frames::default();
    let mut bytes = vec![0_u8; 65536];
    while let Ok(count @ 1..) = reader.read(&mut bytes).await {
        frames.push(&bytes[..count]);
        while let Ok(Some(LauncherRecord { record: Some(record) })) = frames.next() {
            if let Record::Started(ProcessStarted { task_id, .. }) | Record::Failed(ProcessFailed { task_id, .. }) =
                &record
            {
                lock(&unanswered).remove(task_id);
            }
            on_record(record, &events).await;
        }
    }
}

fn lock(unanswered: &PendingStarts) -> MutexGuard<'_, BTreeMap<String, PathBuf>> {
    unanswered.lock().unwrap_or_else(PoisonError::into_inner)
}

async fn on_record(record: Record, events: &mpsc::Sender<Event>) {
    match record {
        Record::Started(started) => {
            let container = container(started.pid);
            report(events, &started.task_id, |task| Input::Started { task, container }).await;
        }
        Record::Failed(failed) => {
            let condition = failed.is_machine_fault.then_some(ConditionKind::CannotLaunch);
            report(events, &failed.task_id, |task| start_failure::input(task, condition, failed.message)).await;
        }
        Record::Exited(exited) => {
            if let Some(usage) = usage(&exited) {
                report(events, &exited.task_id, |task| Input::Measured { task, usage }).await;
            }
            let exit = exit(&exited);
            report(events, &exited.task_id, |task| Input::Exited { task, exit }).await;
        }
        Record::Begun(_) | Record::Forgotten(_) => {}
    }
}

async fn report(events: &mpsc::Sender<Event>, task: &str, input: impl FnOnce(TaskId) -> Input) {
    if let Ok(task) = TaskId::new(task) {
        let _ = events.send(Event::Input(input(task))).await;
    }
}

pub(super) fn container(pid: i32) -> ContainerStatus {
    ContainerStatus { pid: u32::try_from(pid).unwrap_or(0), ..ContainerStatus::default() }
}

/// Returns none if no launcher saw the task end.
pub(super) fn usage(exited: &ProcessExited) -> Option<Usage> {
    exited.code.or(exited.signal).map(|_| Usage {
        cpu_user_ms: exited.user_ms,
        cpu_system_ms: exited.system_ms,
        memory_peak_bytes: exited.resident_kib_max.saturating_mul(1024),
    })
}

/// The end of a task that has lost output. It fails as a program does that cannot write, unless it has its own failure.
fn without_output(exited: &ProcessExited) -> Option<Exit> {
    if exited.output_error.is_empty() || !exited.out_of_memory.is_empty() {
        return None;
    }
    let code = match (exited.code, exited.signal) {
        // 141 is how a shell reports SIGPIPE.
        (Some(0 | 141), _) | (None, Some(nix::libc::SIGPIPE)) => 1,
        (code, _) => code?,
    };
    Some(Exit::Explained { code, why: format!("cannot write its output: {}", exited.output_error) })
}

pub(super) fn exit(exited: &ProcessExited) -> Exit {
    if let Some(exit) = without_output(exited) {
        return exit;
    }
    match (exited.code, exited.signal) {
        (code, signal) if !exited.out_of_memory.is_empty() => {
            Exit::with_oom_kill(code, signal, exited.out_of_memory.clone())
        }
        (Some(code), _) => Exit::Code(code),
        (None, Some(signal)) => Exit::Signal(signal),
        (None, None) => Exit::Unknown("exit code unknown: the task ended while it was not supervised".to_owned()),
    }
}
