//! Runs one task, and connects its streams to the client.

use super::{
    Supervisor, process,
    streams::{Reader, Started, Writer},
    subreaper::{Exit, Subreaper},
};
use crate::{
    process::oom,
    protocol::{
        connection::{self, Link},
        messages::{Mpi, Task},
        wire::{self, Frame, Kind, OOM_KILLED},
    },
    step::terminal,
};
use batch_api::slurm::Variables;
use nix::{libc, sys::signal::killpg, unistd::Pid};
use proffer_os::memory::OomKills;
use std::{
    io,
    os::{fd::OwnedFd, unix::process::ExitStatusExt},
    pin::pin,
    process::ExitStatus,
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt, ReadHalf},
    sync::mpsc,
    task::{JoinSet, spawn_blocking},
    time::sleep,
};
use tokio_util::sync::CancellationToken;

/// Bytes of output in one frame.
const OUTPUT_BYTES: usize = 64 << 10;

/// Children of a task may keep its pipes open. After its exit, they are read for this long and then until they are empty.
const LINGER: Duration = Duration::from_millis(100);

/// The most bytes that are read after that. No pipe holds more.
const LATE_BYTES_MAX: usize = 1 << 20;

/// Runs a task until it has ended and the client has closed the connection. Kills it if the connection breaks before.
pub(super) async fn run(
    supervisor: &Supervisor,
    mut link: Link,
    task: &Task,
    mut variables: Variables,
) -> io::Result<()> {
    let mut placeholder = None;
    if let Some(place) = task.place.filter(|_| task.mpi == Mpi::Pmix) {
        let (pmix, from) = tokio::select! {
            shared = supervisor.until(|state| state.pmix_variables.remove(&place)) => shared,
            // The client only sends signals at this stage.
            _ = link.read_u8() => return wire::write_json(&mut link, Kind::End, &-libc::SIGKILL).await,
        };
        variables.extend(pmix);
        placeholder = Some(from);
    }
    supervisor.node_env.choose_gpus(&mut variables, task.gpus.as_deref());
    variables.extend(task.cpus_on_node.map(|cpus| ("SLURM_CPUS_ON_NODE".to_owned(), cpus.to_string())));
    let mut task = task.clone();
    if let Some(missing) = task.directory.take_if(|path| !std::path::Path::new(path).is_dir()) {
        let message = format!("slurmstepd: error: couldn't chdir to `{missing}': going to /tmp instead\n");
        wire::write(&mut link, Kind::Error, message.as_bytes()).await?;
        task.directory = Some("/tmp".to_owned());
    }
    let job = variables.get("SLURM_JOB_ID").cloned().unwrap_or_default();
    let kills_before = oom::kills();
    match Started::start(supervisor, &task, variables) {
        Ok(started) => relay_streams(supervisor, link, &task, started, placeholder, &job, kills_before).await,
        Err(error) => {
            let program = task.command.first().map_or("", String::as_str);
            let message = format!("slurmstepd: error: execve(): {program}: {error}\n");
            wire::write(&mut link, Kind::Error, message.as_bytes()).await?;
            wire::write_json(&mut link, Kind::End, &error.raw_os_error().unwrap_or(1)).await
        }
    }
}

async fn relay_streams(
    supervisor: &Supervisor,
    link: Link,
    task: &Task,
    (mut subreaper, started): (Subreaper, Started),
    placeholder: Option<Link>,
    job: &str,
    kills_before: OomKills,
) -> io::Result<()> {
    let Started { outputs, input, pmi, terminal, relay, error_file } = started;
    let group = subreaper.task();
    supervisor.state().tasks.insert(group, task.place);
    let (from, mut to) = tokio::io::split(link);
    let (frames, mut said) = mpsc::channel(4);
    let (inputs, unread) = mpsc::channel(1);
    let late = CancellationToken::new();
    let mut pumps = JoinSet::new();
    for (kind, reader) in outputs {
        pumps.spawn(pump(reader, kind, frames.clone(), late.clone()));
    }
    let mut feeder = JoinSet::new();
    feeder.extend(input.map(|writer| feed(writer, unread, frames.clone())));
    let finish = async {
        let Exit { mut status, consumed } = wait(supervisor, &mut subreaper, placeholder).await;
        // The number of an empty group can be given to another process.
        if task.place.is_none() || killpg(Pid::from_raw(group), None).is_err() {
            supervisor.state().tasks.remove(&group);
        }
        // The daemons of `mpirun` detach themselves, and their output still counts.
        if task.place.is_some() {
            feeder.spawn(async move {
                sleep(LINGER).await;
                late.cancel();
            });
        }
        pumps.join_all().await;
        if let Some(relay) = relay {
            // The task's children may still use the grace period of the job.
            let waits = supervisor.is_stopping() || status.signal().is_some() && supervisor.is_ending().await;
            if let Err(error) = relay.finish(waits).await {
                let message = format!("slurmstepd: error: cannot write the task's output: {error}\n");
                let _ = frames.send((Kind::Error, message.into_bytes())).await;
                if status.success() {
                    status = ExitStatus::from_raw(1 << 8);
                }
            }
        }
        // A slow file system must not hold up the supervisor's other tasks.
        if let Some(file) = error_file
            && let Ok(Some(warning)) = spawn_blocking(move || file.warning()).await
        {
            let _ = frames.send((Kind::Error, warning.into_bytes())).await;
        }
        if let Some(consumed) = consumed.filter(|_| task.place.is_some()) {
            let _ = frames.send((Kind::Answer, serde_json::to_vec(&consumed)?)).await;
        }
        if let Some((step, _)) = task.place
            && let Some(line) =
                oom::line(&format!("{job}.{step}"), claim_oom_kills(supervisor, step, kills_before, status))
        {
            let _ = frames.send((Kind::Error, line.into_bytes())).await;
            let _ = frames.send((Kind::Answer, OOM_KILLED.to_vec())).await;
        }
        let code = task.place.and(status.signal()).map_or_else(|| crate::exit_code(status), |signal| -signal);
        let _ = frames.send((Kind::End, code.to_string().into_bytes())).await;
        io::Result::Ok(())
    };
    let talk = async {
        while let Some((kind, bytes)) = said.recv().await {
            wire::write(&mut to, kind, &bytes).await?;
        }
        Ok(())
    };
    let ended = tokio::select! {
        Err(error) = finish => Err(error),
        talked = talk => talked,
        () = handle_frames(supervisor, from, group, inputs, pmi, terminal) => Ok(()),
    };
    if supervisor.state().tasks.remove(&group).is_some() {
        process::signal(-group, libc::SIGKILL);
    }
    // The daemons of `mpirun` may outlive the command that has started them.
    if task.place.is_some() {
        subreaper.kill_all().await;
    }
    ended
}

/// The kills after `before` that count for a task that has ended: those that no other task has reported.
fn claim_oom_kills(supervisor: &Supervisor, step: u32, before: OomKills, status: ExitStatus) -> OomKills {
    let now = oom::kills();
    let mut state = supervisor.state();
    // All steps share the job's cgroup, so a task that succeeds may have nothing to do with a kill.
    if status.success() && state.tasks.values().flatten().any(|(other, _)| *other != step) {
        return OomKills::default();
    }
    let claimed = std::mem::replace(&mut state.oom_kills_claimed, now.count);
    now.since(OomKills { count: before.count.max(claimed), ..before })
}

/// Waits for the task's exit. If its placeholder goes first, Open MPI has aborted the step.
async fn wait(supervisor: &Supervisor, subreaper: &mut Subreaper, placeholder: Option<Link>) -> Exit {
    let group = subreaper.task();
    let mut exit = pin!(subreaper.wait());
    if let Some(mut placeholder) = placeholder {
        tokio::select! {
            exit = &mut exit => return exit,
            () = connection::closed(&mut placeholder) => {
                if !supervisor.is_ending().await {
                    process::signal(-group, libc::SIGTERM);
                }
            }
        }
    }
    exit.await
}

/// Handles the client's frames until it closes the connection.
async fn handle_frames(
    supervisor: &Supervisor,
    mut from: ReadHalf<Link>,
    group: i32,
    inputs: mpsc::Sender<Vec<u8>>,
    mut pmi: Option<Writer>,
    terminal: Option<OwnedFd>,
) {
    while let Ok((kind, bytes)) = wire::read(&mut from).await {
        match (kind, &mut pmi, &terminal) {
            (Kind::Input, ..) => drop(inputs.try_send(bytes)),
            (Kind::Pmi, Some(pmi), _) => drop(pmi.write_all(&bytes).await),
            (Kind::Resize, _, Some(terminal)) => {
                terminal::resize(terminal, serde_json::from_slice(&bytes).unwrap_or_default())
            }
            (Kind::Signal, ..) => {
                let signal = serde_json::from_slice(&bytes).unwrap_or(0);
                let is_repeated = signal == libc::SIGTERM && supervisor.is_ending().await;
                if !is_repeated && supervisor.state().tasks.contains_key(&group) {
                    process::signal(-group, signal);
                }
            }
            _ => {}
        }
    }
}

async fn pump(mut from: Reader, kind: Kind, to: mpsc::Sender<Frame>, late: CancellationToken) {
    let mut buffer = Vec::with_capacity(OUTPUT_BYTES);
    let mut late_bytes = 0;
    while late_bytes <= LATE_BYTES_MAX {
        let count = tokio::select! {
            biased;
            read = tokio::task::unconstrained(from.read_buf(&mut buffer)) => read.unwrap_or(0),
            () = late.cancelled() => 0,
        };
        if count == 0 || to.send((kind, buffer.clone())).await.is_err() {
            return;
        }
        buffer.clear();
        late_bytes += if late.is_cancelled() { count } else { 0 };
    }
}

/// Asks for input and writes it to the task, frame by frame. Input for a task that has closed its end is dropped.
async fn feed(mut to: Writer, mut unread: mpsc::Receiver<Vec<u8>>, client: mpsc::Sender<Frame>) {
    while client.send((Kind::Input, Vec::new())).await.is_ok()
        && let Some(bytes) = unread.recv().await.filter(|bytes| !bytes.is_empty())
    {
        let _ = to.write_all(&bytes).await;
    }
}
