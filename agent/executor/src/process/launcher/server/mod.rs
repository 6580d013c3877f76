//! The launcher's loop: requests in, records out, children waited for.

mod batching;
mod connection;
mod memory;
mod poll;

use super::{
    Error, SOCKET, StartError, children,
    orphans::{Orphans, send, signal_others},
    output::COPIER_KILLED,
    pool::{Limits, Pool, Slot},
    process::Process,
    records::Records,
    requests::{Incoming, Start},
    shim::Shim,
    stop::Asked,
};
use crate::host::procfs::Parents;
use batching::Batching;
use connection::Connection;
use nix::{
    sys::{
        signal::{Signal, kill, killpg},
        signalfd::SignalFd,
    },
    unistd::Pid,
};
use proffer_proto::storage::v1::{
    LauncherRecord, ProcessExited, ProcessFailed, ProcessForgotten, ProcessSpec, ProcessStarted,
    launcher_record::Record, launcher_request::Request,
};
use prost::Message;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::ErrorKind,
    os::unix::net::UnixListener,
    time::{Duration, Instant},
};

/// How long a launcher without tasks and without an executor stays: an executor that is replaced comes back sooner.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Running tasks whose cgroups keep their counters open. With more, descriptors could run out.
const OPEN_COUNTERS_MAX: usize = 32;

pub(crate) struct Server {
    listener: UnixListener,
    children: SignalFd,
    connection: Option<Connection>,
    records: Records,
    pool: Option<Pool>,
    orphans: Orphans,
    processes: BTreeMap<String, Process>,
    by_pid: BTreeMap<Pid, String>,
    /// Tasks that were asked to end, of which the first process did.
    leaving: Vec<String>,
    /// Children that ended before their fork server said whose they are.
    unnamed: BTreeMap<Pid, ProcessExited>,
    /// Shims that have not been waited for.
    shims: BTreeSet<Pid>,
    fresh: Vec<LauncherRecord>,
    batching: Batching,
    /// When the memory is sampled next. None: no task reports its usage.
    sample_due: Option<Instant>,
    idle_since: Option<Instant>,
    ending: bool,
}

impl Server {
    pub(crate) fn new(pool: Option<Pool>, records: Records, orphans: Orphans) -> Result<Self, Error> {
        match fs::remove_file(SOCKET) {
            Err(error) if error.kind() != ErrorKind::NotFound => return Err(Error::Socket(error)),
            _ => {}
        }
        let listener = UnixListener::bind(SOCKET).map_err(Error::Socket)?;
        listener.set_nonblocking(true).map_err(Error::Socket)?;
        Ok(Self {
            listener,
            children: children::watch().map_err(|error| Error::Wait(error.into()))?,
            connection: None,
            records,
            pool,
            orphans,
            processes: BTreeMap::new(),
            by_pid: BTreeMap::new(),
            leaving: Vec::new(),
            unnamed: BTreeMap::new(),
            shims: BTreeSet::new(),
            fresh: Vec::new(),
            batching: Batching::new(),
            sample_due: None,
            idle_since: Some(Instant::now()),
            ending: false,
        })
    }

    pub(crate) fn run(mut self) -> Result<(), Error> {
        while !self.is_over() {
            let ready = self.wait()?;
            if ready.executor {
                self.accept();
            }
            if ready.requests {
                self.listen();
            }
            for task in ready.answers {
                self.on_reply(&task);
            }
            if ready.children {
                self.reap();
            }
            self.finish_left();
            self.poll_orphans();
            self.send_record();
            self.sample_memory();
        }
        self.orphans.remove_cgroups();
        Ok(())
    }

    fn is_over(&mut self) -> bool {
        let idle = self.connection.is_none() && self.processes.is_empty() && self.orphans.is_empty();
        let since = if idle {
            *self.idle_since.get_or_insert_with(Instant::now)
        } else {
            self.idle_since = None;
            return false;
        };
        self.ending || since.elapsed() > IDLE_TIMEOUT
    }

    /// Takes the newest executor; an older one is gone or should be. It hears first of all that is not done with: what
    /// happened since it read the file would be lost to it.
    fn accept(&mut self) {
        while let Ok((stream, _)) = self.listener.accept() {
            let Ok(mut connection) = Connection::new(stream) else { continue };
            self.records.live().for_each(|record| connection.send_record(&record));
            self.connection = Some(connection);
        }
    }

    fn listen(&mut self) {
        let Some(connection) = &mut self.connection else { return };
        let mut requests = Vec::new();
        if connection.read(&mut requests).is_err() {
            self.connection = None;
        }
        let parents = Parents::default();
        for request in requests {
            match request {
                Incoming::Start(start) => self.start(&start),
                Incoming::Other(request) => self.on_request(request, &parents),
            }
        }
    }

    fn on_request(&mut self, request: Option<Request>, parents: &Parents) {
        match request {
            Some(Request::Signal(signal)) if signal.main_first => self.ask_main_programs(&signal.task_id, parents),
            Some(Request::Signal(signal)) => self.signal(&signal.task_id, signal.signal, parents),
            Some(Request::Forget(forgotten)) => {
                let record = Record::Forgotten(ProcessForgotten { task_id: forgotten.task_id });
                self.fresh.push(LauncherRecord { record: Some(record) });
            }
            Some(Request::End(_)) => {
                self.ending = true;
                self.connection = None;
            }
            Some(Request::Start(_)) | None => {}
        }
    }

    fn start(&mut self, start: &Start) {
        let spec = &start.placement;
        if self.processes.contains_key(&spec.task_id) || self.orphans.contains(&spec.task_id) {
            return;
        }
        // What cannot be written down could not be found again.
        let begun = match self.records.put(&[]) {
            Err(error) => Err(StartError::Record(error)),
            Ok(()) if self.pool.is_some() => self.start_in_cgroup(start),
            Ok(()) => self.start_with_shim(start),
        };
        if let Err(error) = begun {
            self.failed(&spec.task_id, error.to_record(String::new()));
        }
    }

    fn start_in_cgroup(&mut self, start: &Start) -> Result<(), StartError> {
        let spec = &start.placement;
        let limits = Limits::of(spec);
        let Some(pool) = &mut self.pool else { return Ok(()) };
        let mut slot = pool.take(&limits).map_err(StartError::Cgroup)?;
        if slot.ask(start).is_err() {
            // It was killed while it had nothing to do, which is not this task's fault.
            pool.give_back(slot, true);
            slot = pool.take_fresh(&limits).map_err(StartError::Cgroup)?;
            if let Err(error) = slot.ask(start) {
                pool.give_back(slot, true);
                return Err(StartError::ForkServer(error));
            }
        }
        if self.processes.len() >= OPEN_COUNTERS_MAX {
            slot.close_counters();
        }
        self.processes.insert(spec.task_id.clone(), Process::in_cgroup(slot, spec.memory_bytes, spec.oom_score > 0));
        Ok(())
    }

    fn start_with_shim(&mut self, start: &Start) -> Result<(), StartError> {
        let spec = ProcessSpec::decode(start.encoded.as_slice()).map_err(StartError::Description)?;
        let shim = Shim::start(&spec).map_err(StartError::Shim)?;
        self.shims.insert(shim.pid);
        self.processes.insert(spec.task_id, Process::with_shim(shim));
        Ok(())
    }

    fn failed(&mut self, task: &str, failed: ProcessFailed) {
        let message = proto_types::weight::shortened(failed.message, executor_core::MESSAGE_BYTES_MAX);
        let failed = ProcessFailed { task_id: task.to_owned(), message, ..failed };
        self.fresh.push(LauncherRecord { record: Some(Record::Failed(failed)) });
    }

    fn ask_main_programs(&mut self, task: &str, parents: &Parents) {
        self.orphans.ask_main_programs(task, parents);
        let Some(process) = self.processes.get_mut(task) else { return };
        match process.pid {
            Some(first) if process.flushing.is_none() => {
                let members = process.all(self.pool.as_ref(), parents);
                process.asked.ask_main_programs(first, &members);
            }
            _ => self.signal(task, Signal::SIGTERM as i32, parents),
        }
    }

    fn signal(&mut self, task: &str, signal: i32, parents: &Parents) {
        let Ok(signal) = Signal::try_from(signal) else { return };
        self.orphans.signal(task, signal, parents);
        let Some(process) = self.processes.get_mut(task) else { return };
        let Some(pid) = process.pid else { return };
        if process.flushing.is_some() {
            return process.slot.iter().for_each(|slot| slot.fork_server.resume());
        }
        process.asked.on_signal(signal);
        let all = process.all(self.pool.as_ref(), parents).into_iter().map(Pid::from_raw);
        if process.ended.is_some() && (process.slot.is_some() || process.shim.is_some()) {
            // The first one's number may be another group's by now.
            send(all, signal);
        } else {
            let _ = killpg(pid, signal);
            signal_others(all, pid, signal);
        }
        if signal == Signal::SIGKILL
            && let Some(ended) = process.ended.take()
        {
            self.flush(task, ended);
        }
    }

    /// Takes in what a fork server or a shim says of a task.
    fn on_reply(&mut self, task: &str) {
        let Some(process) = self.processes.get_mut(task) else { return };
        if let Some(slot) = &mut process.slot {
            if let Some(ended) = process.flushing.take() {
                let output_error = slot.fork_server.flushed();
                return self.finish(task, ProcessExited { output_error, ..ended });
            }
            match slot.fork_server.answer() {
                Ok(started) => self.on_started(task, started),
                Err(failed) => self.on_start_failed(task, failed),
            }
            return;
        }
        let said = process.shim.as_mut().map(Shim::read_reports).unwrap_or_default();
        if said.is_empty() {
            // All of the task has ended; or somebody killed the shim, and its children are the launcher's now.
            process.shim = None;
            if process.pid.is_none() {
                let message = "the helper process ended before it started the task".to_owned();
                self.on_start_failed(task, ProcessFailed { message, ..ProcessFailed::default() });
            }
        }
        for record in said {
            match record {
                Record::Started(started) => self.on_started(task, started),
                Record::Failed(failed) => self.on_start_failed(task, failed),
                Record::Exited(ended) => self.on_ended(task, ended),
                Record::Begun(_) | Record::Forgotten(_) => {}
            }
        }
    }

    fn on_start_failed(&mut self, task: &str, failed: ProcessFailed) {
        if let Some(process) = self.processes.remove(task) {
            self.release_cgroup(process.slot);
        }
        self.failed(task, failed);
    }

    fn on_started(&mut self, task: &str, started: ProcessStarted) {
        let pid = Pid::from_raw(started.pid);
        if let Some(process) = self.processes.get_mut(task) {
            process.pid = Some(pid);
        }
        self.by_pid.insert(pid, task.to_owned());
        self.fresh.push(LauncherRecord { record: Some(Record::Started(started)) });
        if let Some(ended) = self.unnamed.remove(&pid) {
            self.on_ended(task, ended);
        }
    }

    fn reap(&mut self) {
        // However many ended, the signal is pending once.
        let _ = self.children.read_signal();
        while let Some((pid, ended)) = children::next_ended() {
            if let Some(task) = self.by_pid.get(&pid).cloned() {
                self.on_ended(&task, ended);
            } else if self.shims.remove(&pid) {
                tracing::trace!(%pid, "a shim ended");
            } else if self.was_fork_server(pid) {
                tracing::warn!(%pid, "a helper process that starts tasks in a cgroup was killed");
            } else if self.processes.values().any(|process| process.pid.is_none()) {
                self.unnamed.insert(pid, ended);
            }
        }
        if !self.processes.values().any(|process| process.pid.is_none()) {
            // What failed to execute in a fork server.
            self.unnamed.clear();
        }
    }

    /// Asks the rest of a task to end after its main programs, and reports the tasks of which nothing is left.
    fn finish_left(&mut self) {
        let parents = Parents::default();
        for task in std::mem::take(&mut self.leaving) {
            let Some(process) = self.processes.get_mut(&task) else { continue };
            if process.has_others(self.pool.as_ref()) {
                if process.asked.is_rest_due() {
                    self.signal(&task, Signal::SIGTERM as i32, &parents);
                }
                self.leaving.push(task);
            } else if let Some(ended) = process.ended.take() {
                self.flush(&task, ended);
            }
        }
    }

    /// Whether this ended child was a fork server, which is taken note of.
    fn was_fork_server(&mut self, pid: Pid) -> bool {
        let mut slots = self.processes.values_mut().filter_map(|process| process.slot.as_mut());
        if let Some(slot) = slots.find(|slot| slot.fork_server.is(pid)) {
            slot.fork_server.on_reaped();
            return true;
        }
        self.pool.as_mut().is_some_and(|pool| pool.was_fork_server(pid))
    }

    fn on_ended(&mut self, task: &str, ended: ProcessExited) {
        let Some(process) = self.processes.get_mut(task) else { return };
        let Some(pid) = process.pid else { return };
        self.by_pid.remove(&pid);
        if process.asked != Asked::Nobody && !children::was_killed(&ended) {
            // A shell ends at once when it is asked to; what it waited for has the same time as if there were no shell.
            process.ended = Some(ended);
            self.leaving.push(task.to_owned());
            return;
        }
        if process.shim.is_none() {
            let _ = killpg(pid, Signal::SIGKILL);
        }
        self.flush(task, ended);
    }

    /// Finishes a task once its output is in its files: whoever hears of its end must find all of it.
    fn flush(&mut self, task: &str, ended: ProcessExited) {
        let Some(process) = self.processes.get_mut(task) else { return };
        let Some(Slot { fork_server, .. }) = &mut process.slot else { return self.finish(task, ended) };
        // Usually the pipes have closed with the task, and the fork server has reported that by itself.
        let output_error = if fork_server.has_replied() {
            fork_server.flushed()
        } else if fork_server.ask_to_flush().is_ok() {
            process.flushing = Some(ended);
            return;
        } else {
            COPIER_KILLED.to_owned()
        };
        self.finish(task, ProcessExited { output_error, ..ended });
    }

    /// A task is over; whatever is left of it in its cgroup or with its shim is killed.
    fn finish(&mut self, task: &str, mut ended: ProcessExited) {
        let Some(mut process) = self.processes.remove(task) else { return };
        self.measure(&mut process, &mut ended);
        self.release_cgroup(process.slot);
        let record = Record::Exited(children::exited(task.to_owned(), ended));
        self.fresh.push(LauncherRecord { record: Some(record) });
    }

    fn release_cgroup(&mut self, slot: Option<Slot>) {
        let (Some(pool), Some(mut slot)) = (&mut self.pool, slot) else { return };
        let left = pool.processes(&mut slot);
        for pid in &left {
            let _ = kill(Pid::from_raw(*pid), Signal::SIGKILL);
        }
        pool.give_back(slot, left.is_empty());
    }

    fn poll_orphans(&mut self) {
        if self.orphans.is_empty() {
            return;
        }
        self.orphans.ask_rest();
        for task_id in self.orphans.take_ended() {
            // Neither code nor signal: nobody saw how it ended.
            let exited = ProcessExited { task_id, ..ProcessExited::default() };
            self.fresh.push(LauncherRecord { record: Some(Record::Exited(exited)) });
        }
    }

    /// Writes what happened, then tells the executor. On a full disk it is told all the same: its tasks go on, and what
    /// could not be written is written when there is room.
    fn send_record(&mut self) {
        let fresh = std::mem::take(&mut self.fresh);
        let was_behind = self.records.is_behind();
        if (was_behind || !fresh.is_empty())
            && let Err(error) = self.records.put(&fresh)
            && !was_behind
        {
            tracing::error!(%error, "cannot record the state of processes; no process starts until this works again");
        }
        let running = self.processes.values().map(|process| process.begun);
        let is_due = self.batching.is_due(&fresh, running, Instant::now());
        let Some(connection) = &mut self.connection else { return };
        fresh.iter().for_each(|record| connection.send_record(record));
        if is_due && connection.write().is_err() {
            // An executor that has ended may have said before that the launcher should end too.
            self.listen();
            self.connection = None;
        }
    }
}
