//! The supervisor process, which runs the command or copy in a task, and the cleaner, which kills what a command left in
//! a container.

use super::{
    CHUNK_BYTES, NOT_FOUND, NOT_RUNNABLE, NOT_RUNNING,
    enter::{Environment, enter},
    request::{CONTROL, MARK, Request},
    terminal_type,
};
use crate::{
    host::{
        procfs::{Parents, kill_all_with},
        umask,
    },
    process::launcher::{Frames, children, is_running, receive},
};
use nix::{
    errno::Errno,
    libc,
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::{
        prctl,
        signal::{SigSet, Signal, kill},
        signalfd::SignalFd,
    },
    unistd::{ForkResult, Pid, fork, setsid},
};
use proffer_os::{descendants, descriptors};
use proffer_proto::v1::{ExecCommand, exec_start::Action};
use std::{
    ffi::OsStr,
    fs::File,
    io::{self, BufReader, BufWriter, Write},
    os::{
        fd::{AsFd, BorrowedFd, FromRawFd, OwnedFd},
        unix::{net::UnixStream, process::CommandExt},
    },
    path::Path,
    process::{Command, ExitCode},
};

/// Time for an interrupted copy to remove its incomplete file, in milliseconds.
const CLEANUP_MS: u16 = 2000;

/// The exit code of a worker that was killed.
const KILLED: u8 = 128 + 9;

/// Runs a supervisor or cleaner for the agent that has started this process, which must have a single thread.
pub fn run() -> ExitCode {
    let mut frames = Frames::default();
    let first = control().and_then(|mut control| Ok((receive::<Request>(&mut control, &mut frames)?, control)));
    let Ok((request, mut control)) = first else {
        eprintln!("proffer: only agents use this command; see `proffer exec --help`");
        return ExitCode::from(proffer_client::exit::USAGE);
    };
    let _ = prctl::set_name(c"proffer");
    // Signals for the agent must not end this process before it has tidied up.
    let _ = setsid();
    let _ = SigSet::all().thread_block();
    if request.start.is_none() {
        let last = std::iter::from_fn(|| receive::<Request>(&mut control, &mut frames).ok()).last();
        kill_leftovers(&last.unwrap_or(request));
        return ExitCode::SUCCESS;
    }
    ExitCode::from(supervise(&request, control))
}

/// The socket to the agent. All other descriptors that the agent may have inherited are closed.
fn control() -> io::Result<UnixStream> {
    // SAFETY: nothing in this process has opened a descriptor yet, and the call before it shows that this one is open.
    #[expect(unsafe_code, reason = "inherited descriptors have no owner")]
    unsafe {
        descriptors::close_from(CONTROL + 1);
        Errno::result(libc::fcntl(CONTROL, libc::F_SETFD, libc::FD_CLOEXEC))?;
        Ok(UnixStream::from_raw_fd(CONTROL))
    }
}

/// Kills the processes of an exec session in a container. The engine has no call for that.
fn kill_leftovers(request: &Request) {
    if request.pid > 0 && is_running(request.pid, request.start_ticks) {
        for pid in Parents::default().descendants(request.pid).into_iter().chain([request.pid]) {
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
    }
    kill_all_with(MARK, &request.mark);
}

/// Returns the exit code, in the supervisor and in a worker that has not become a command.
fn supervise(request: &Request, mut control: UnixStream) -> u8 {
    let fail = |control: &mut UnixStream, error: io::Error| {
        let _ = write!(control, "{error}");
        proffer_client::exit::FAILED
    };
    let launcher = descendants::parent_of(request.pid).filter(|pid| *pid > 0 && !request.is_container);
    let (task, children, forked) = match prepare(request) {
        Ok(prepared) => prepared,
        Err(error) => return fail(&mut control, error),
    };
    let ForkResult::Parent { child } = forked else {
        return match enter(request) {
            Ok(environment) => {
                drop((control, task, children));
                run_action(request, environment)
            }
            Err(error) => fail(&mut control, error),
        };
    };
    let code = wait(child, &children, [control.as_fd(), task.as_fd()]);
    let is_copy = matches!(action(request), Some(Action::CopyIn(_)));
    if code.is_none() && is_copy {
        let _ = poll(&mut [PollFd::new(children.as_fd(), PollFlags::POLLIN)], CLEANUP_MS);
    }
    descendants::end_all();
    if let Some(launcher) = launcher {
        // It may be waiting for the task's cgroup to become empty, and only notices the end of its own children.
        let _ = kill(Pid::from_raw(launcher), Signal::SIGCHLD);
    }
    code.unwrap_or(KILLED)
}

/// Opens descriptors that tell of the end of the task and of children, and forks the worker.
fn prepare(request: &Request) -> io::Result<(OwnedFd, SignalFd, ForkResult)> {
    prctl::set_child_subreaper(true)?;
    let children = children::watch()?;
    // SAFETY: the new descriptor has no other owner. This process has one thread, so its copy may do anything.
    #[expect(unsafe_code, reason = "there is no safe form of these calls")]
    unsafe {
        let opened = Errno::result(libc::syscall(libc::SYS_pidfd_open, request.pid, 0));
        if !is_running(request.pid, request.start_ticks) {
            return Err(io::Error::other(NOT_RUNNING));
        }
        let task = OwnedFd::from_raw_fd(i32::try_from(opened?).map_err(io::Error::other)?);
        Ok((task, children, fork()?))
    }
}

/// Waits for the worker's exit code. None: the agent or the task went away first.
fn wait(worker: Pid, children: &SignalFd, [agent, task]: [BorrowedFd<'_>; 2]) -> Option<u8> {
    loop {
        let mut watched = [children.as_fd(), agent, task].map(|one| PollFd::new(one, PollFlags::POLLIN));
        if poll(&mut watched, PollTimeout::NONE).is_err_and(|error| error != Errno::EINTR) {
            return None;
        }
        let _ = children.read_signal();
        if let Some((_, ended)) = std::iter::from_fn(children::next_ended).find(|(pid, _)| *pid == worker) {
            return u8::try_from(ended.code.or(ended.signal.map(|signal| 128 + signal))?).ok();
        }
        if watched[1..].iter().any(|one| one.any().unwrap_or(true)) {
            return None;
        }
    }
}

fn action(request: &Request) -> Option<&Action> {
    request.start.as_ref()?.action.as_ref()
}

/// Does what the session is for, inside the task.
fn run_action(request: &Request, environment: Environment) -> u8 {
    umask::set_default();
    let mut warn = |line: String| drop(writeln!(io::stderr(), "{line}"));
    let copied = match action(request) {
        Some(Action::Command(command)) => return execute(command, environment),
        Some(Action::CopyIn(path)) => proffer_archive::copy::unpack(
            BufReader::with_capacity(CHUNK_BYTES, io::stdin()),
            Path::new(path),
            None,
            &mut warn,
        ),
        // The standard library's own output would be flushed at every line feed.
        Some(Action::CopyOut(path)) => io::stdout().as_fd().try_clone_to_owned().and_then(|output| {
            proffer_archive::copy::pack(
                Path::new(path),
                &mut BufWriter::with_capacity(CHUNK_BYTES, File::from(output)),
                &mut warn,
            )
        }),
        None => Ok(()),
    };
    copied.map_err(|error| warn(error.to_string())).map_or(proffer_client::exit::FAILED, |()| 0)
}

/// Becomes the command, and only returns if that fails.
fn execute(command: &ExecCommand, mut environment: Environment) -> u8 {
    let Some((program, arguments)) = command.arguments.split_first() else { return NOT_FOUND };
    if let Some(kind) = terminal_type(command) {
        environment.insert("TERM".into(), kind.into());
        // SAFETY: a plain system call. This process leads a session without a terminal.
        #[expect(unsafe_code, reason = "there is no safe form of this call")]
        unsafe {
            libc::ioctl(libc::STDIN_FILENO, libc::TIOCSCTTY, 0);
        }
    }
    let _ = proffer_os::signals::reset();
    let error = Command::new(program).args(arguments).env_clear().envs(&environment).exec();
    // A directory of PATH that is closed to the user makes a missing program look like a forbidden one.
    let path = environment.get(OsStr::new("PATH")).filter(|_| !program.contains('/'));
    let is_missing = error.kind() == io::ErrorKind::NotFound
        || path.is_some_and(|path| !std::env::split_paths(path).any(|directory| directory.join(program).exists()));
    let (code, why) = if is_missing { (NOT_FOUND, "not found".to_owned()) } else { (NOT_RUNNABLE, error.to_string()) };
    let _ = writeln!(io::stderr(), "proffer: cannot run {program:?} in the task: {why}");
    code
}
