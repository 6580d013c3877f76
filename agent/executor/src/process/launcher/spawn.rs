//! Starts a task's process with its user, limits, directory and output.

use super::{StartError, built_in::Fork, output};
use crate::{
    host::{
        procfs::{Stat, boot_ticks},
        umask,
        users::Owner,
    },
    sandbox::{self, Access},
};
use nix::{
    errno::Errno,
    libc,
    sched::{CpuSet, sched_setaffinity},
    sys::signal::SigSet,
    unistd::Pid,
};
use proffer_os::relay::Relay;
use proffer_proto::storage::v1::{ProcessSpec, ProcessStarted};
use std::{
    ffi::{CString, NulError},
    fs::File,
    os::fd::AsRawFd,
    path::Path,
};

#[derive(Debug, Clone, Copy)]
pub(super) enum Stage {
    Limits,
    Namespace,
    User,
    Directory,
    Execute,
}

/// Whose child a new process is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Parent {
    /// Whoever starts it.
    Starter,
    /// The launcher, although a fork server starts it.
    Launcher,
}

/// Everything that the child needs, made before it is there: until its program runs nothing may be allocated.
pub(super) struct Prepared {
    candidates: Vec<CString>,
    arguments: Vec<*const libc::c_char>,
    environment: Vec<*const libc::c_char>,
    directory: CString,
    output: File,
    errors: File,
    input: File,
    user: Option<(libc::uid_t, libc::gid_t, Vec<libc::gid_t>)>,
    mount_namespace: Option<File>,
    no_new_privileges: bool,
    umask: Option<u32>,
    rlimits: Vec<(u32, libc::rlimit)>,
    affinity: Option<CpuSet>,
    /// None: it inherits its `oom_score_adj`.
    oom_score: Option<String>,
    // What the pointers above point into.
    _texts: Vec<CString>,
}

/// What parent and child share while the parent waits for the child's program to run.
struct ChildContext<'a> {
    prepared: &'a Prepared,
    failure: Option<(Stage, i32)>,
}

/// Between a look at the clock and the start that follows it at most, in hundredths of a second.
pub(crate) const TICKS_TOLERANCE: u64 = 2;

/// The stack of a child until its program runs: a few frames of system calls need far less.
const STACK_BYTES: usize = 64 * 1024;

/// Gives every signal but SIGPIPE its default effect, once for all processes that this one starts. It takes 64 system calls.
pub(crate) fn prepare_signals() {
    let _ = proffer_os::signals::reset();
    // SAFETY: no handler is installed.
    #[expect(unsafe_code, reason = "ignoring a signal has no safe form")]
    unsafe {
        libc::signal(libc::SIGPIPE, libc::SIG_IGN);
    }
}

/// Starts a process for the description; it runs its program when this returns. The caller runs the relay of its output.
pub(crate) fn start(spec: &ProcessSpec, parent: Parent) -> Result<(ProcessStarted, Relay), StartError> {
    make_sandbox(spec)?;
    let (relay, streams) = output::open(spec)?;
    let prepared = prepare(spec, streams)?;
    let parentage = if parent == Parent::Launcher { libc::CLONE_PARENT } else { 0 };
    let before = boot_ticks();
    let started = match Fork::of(spec) {
        Some(fork) => fork.start(&prepared, parentage),
        None => start_program(spec, &prepared, parentage),
    };
    match started.map_err(StartError::Fork)? {
        (pid, None) => {
            let start_ticks = started_at(pid, before);
            Ok((ProcessStarted { task_id: spec.task_id.clone(), pid, start_ticks, ..ProcessStarted::default() }, relay))
        }
        (pid, Some(failure)) => {
            if parent == Parent::Starter {
                let _ = nix::sys::wait::waitpid(Pid::from_raw(pid), None);
            }
            Err(StartError::Exec(failure))
        }
    }
}

/// Returns the pid of the new process, and why it has failed if it has.
fn start_program(
    spec: &ProcessSpec,
    prepared: &Prepared,
    parentage: libc::c_int,
) -> nix::Result<(i32, Option<String>)> {
    let mut context = ChildContext { prepared, failure: None };
    let mut stack = Vec::<u8>::with_capacity(STACK_BYTES);
    // Memory is shared instead of copied, and the parent waits meanwhile: a fork would copy page tables for nothing.
    let flags = libc::CLONE_VM | libc::CLONE_VFORK | libc::SIGCHLD | parentage;
    let shared = (&raw mut context).cast::<libc::c_void>();
    // SAFETY: the stack and what is shared outlive the child's use of them, which ends with exec or exit, and this
    // process is suspended until then; the child makes only plain system calls.
    #[expect(unsafe_code, reason = "no safe form starts a process with a session, limits and a parent of choice")]
    let pid = unsafe {
        let top = stack.as_mut_ptr().add(STACK_BYTES);
        let aligned = top.sub(top.align_offset(16) % 16);
        libc::clone(child_main, aligned.cast(), flags, shared)
    };
    Ok((Errno::result(pid)?, context.failure.map(|failure| explain(spec, failure))))
}

/// The child's first and last function.
extern "C" fn child_main(shared: *mut libc::c_void) -> libc::c_int {
    // SAFETY: it is the parent's `ChildContext`, and the parent is suspended.
    #[expect(unsafe_code, reason = "what the kernel passes on is a bare pointer")]
    unsafe {
        let context = &mut *shared.cast::<ChildContext<'_>>();
        context.failure = Some(enter_task(context.prepared).err().unwrap_or_else(|| execute(context.prepared)));
        libc::_exit(127)
    }
}

pub(super) fn explain(spec: &ProcessSpec, (stage, error): (Stage, i32)) -> String {
    let error = Errno::from_raw(error);
    let name = spec.environment.get("LOGNAME").map_or("", String::as_str);
    let what = match &spec.user {
        Some(user) if error == Errno::EACCES => format!("{} for the user {name} (uid {})", error.desc(), user.uid),
        _ => error.desc().to_owned(),
    };
    match stage {
        Stage::Limits => format!("cannot set its limits: {what}"),
        Stage::Namespace => format!("cannot enter the private /tmp of its user: {what}"),
        Stage::User => format!("cannot switch to its user: {what}; the agent must run as root for that"),
        Stage::Directory => format!("cannot enter the working directory {:?}: {what}", spec.directory),
        Stage::Execute => format!("cannot execute {:?}: {what}", spec.program),
    }
}

fn prepare(spec: &ProcessSpec, [output, errors]: [File; 2]) -> Result<Prepared, StartError> {
    let input = File::open("/dev/null").map_err(StartError::Input)?;
    let text = |text: &str, what: &str| CString::new(text).map_err(|_: NulError| StartError::ZeroByte(what.to_owned()));
    let argument = |argument: &String| text(argument, "an argument");
    let arguments = spec.arguments.iter().map(argument).collect::<Result<Vec<_>, _>>()?;
    let variable = |(name, value): (&String, &String)| {
        // With the zero byte, so that it is allocated only once.
        let bytes = [name.as_bytes(), b"=", value.as_bytes(), b"\0"].concat();
        CString::from_vec_with_nul(bytes).map_err(|_| StartError::ZeroByte(format!("the variable {name:?}")))
    };
    let variables = spec.environment.iter().map(variable).collect::<Result<Vec<_>, _>>()?;
    let pointers = |texts: &[CString]| {
        texts.iter().map(|text| text.as_ptr()).chain([std::ptr::null()]).collect::<Vec<*const libc::c_char>>()
    };
    let limit = |value: u64| if value == u64::MAX { libc::RLIM_INFINITY } else { value };
    let namespace = Some(&spec.mount_namespace).filter(|path| !path.is_empty());
    Ok(Prepared {
        candidates: candidates(spec)?,
        arguments: pointers(&arguments),
        environment: pointers(&variables),
        directory: text(&spec.directory, "its working directory")?,
        output,
        errors,
        input,
        user: spec.user.as_ref().map(|user| (user.uid, user.gid, user.groups.clone())),
        mount_namespace: namespace.map(File::open).transpose().map_err(StartError::Namespace)?,
        no_new_privileges: spec.no_new_privileges,
        umask: spec.umask,
        rlimits: spec
            .rlimits
            .iter()
            .map(|of| (of.resource, libc::rlimit { rlim_cur: limit(of.soft), rlim_max: limit(of.hard) }))
            .collect(),
        affinity: affinity(&spec.cores),
        oom_score: (spec.oom_score > 0).then(|| spec.oom_score.to_string()),
        _texts: arguments.into_iter().chain(variables).collect(),
    })
}

fn affinity(cores: &[u32]) -> Option<CpuSet> {
    let mut set = CpuSet::new();
    for core in cores {
        set.set(usize::try_from(*core).ok()?).ok()?;
    }
    (!cores.is_empty()).then_some(set)
}

/// Makes the sandbox, if it is not there, as its user's.
fn make_sandbox(spec: &ProcessSpec) -> Result<(), StartError> {
    let owner = spec.user.as_ref().map(|user| Owner { uid: user.uid, gid: user.gid });
    let made = sandbox::make(Path::new(&spec.sandbox), owner.map_or(Access::Own, Access::Of));
    made.map_err(|source| StartError::Sandbox(sandbox::Error::Create { path: spec.sandbox.as_str().into(), source }))
}

/// The paths at which the program may be: itself, or its name in each directory of PATH.
fn candidates(spec: &ProcessSpec) -> Result<Vec<CString>, StartError> {
    let path = spec.environment.get("PATH").map_or("/usr/local/bin:/usr/bin:/bin", String::as_str);
    let texts: Vec<String> = if spec.program.contains('/') {
        vec![spec.program.clone()]
    } else {
        path.split(':').filter(|part| !part.is_empty()).map(|part| format!("{part}/{}", spec.program)).collect()
    };
    let texts = texts.into_iter().map(CString::new).collect::<Result<Vec<_>, _>>();
    texts.map_err(|_| StartError::ZeroByte(format!("{:?}", spec.program)))
}

/// Gives the child the task's session, limits, streams, mounts, user and directory. Nothing here allocates or locks.
#[expect(unsafe_code, reason = "before exec only plain system calls are allowed")]
pub(super) fn enter_task(prepared: &Prepared) -> Result<(), (Stage, i32)> {
    let failed = |stage: Stage| Err((stage, Errno::last_raw()));
    if let Some(affinity) = &prepared.affinity {
        // Also needed in a cpuset, which the inherited affinity would narrow. If its cores are gone, the task runs on others.
        let _ = sched_setaffinity(Pid::from_raw(0), affinity);
    }
    if prepared.umask.is_some() {
        umask::set(prepared.umask);
    }
    // SAFETY: every pointer is into `prepared`, which lives until exec; every descriptor is open.
    unsafe {
        libc::setsid();
        if let Some(score) = &prepared.oom_score {
            let file = libc::open(c"/proc/self/oom_score_adj".as_ptr(), libc::O_WRONLY | libc::O_CLOEXEC);
            // This only fails if the agent's own score is higher, and the task then keeps that.
            if file >= 0 {
                libc::write(file, score.as_ptr().cast(), score.len());
                libc::close(file);
            }
        }
        for (resource, limit) in &prepared.rlimits {
            if libc::setrlimit(*resource as libc::__rlimit_resource_t, limit) < 0 {
                return failed(Stage::Limits);
            }
        }
        libc::dup2(prepared.input.as_raw_fd(), 0);
        libc::dup2(prepared.output.as_raw_fd(), 1);
        libc::dup2(prepared.errors.as_raw_fd(), 2);
        // The rest is done by `prepare_signals`.
        libc::signal(libc::SIGPIPE, libc::SIG_DFL);
        let _ = SigSet::empty().thread_set_mask();
        if prepared.mount_namespace.as_ref().is_some_and(|file| libc::setns(file.as_raw_fd(), libc::CLONE_NEWNS) < 0) {
            return failed(Stage::Namespace);
        }
        if prepared.no_new_privileges && nix::sys::prctl::set_no_new_privs().is_err() {
            return failed(Stage::User);
        }
        if let Some((uid, gid, groups)) = &prepared.user {
            // The kernel's own calls: those of the C library speak to the threads of the process whose memory this is.
            let switched = libc::syscall(libc::SYS_setgroups, groups.len(), groups.as_ptr()) == 0
                && libc::syscall(libc::SYS_setgid, *gid) == 0
                && libc::syscall(libc::SYS_setuid, *uid) == 0;
            if !switched {
                return failed(Stage::User);
            }
        }
        if libc::chdir(prepared.directory.as_ptr()) < 0 {
            return failed(Stage::Directory);
        }
    }
    Ok(())
}

/// Turns the child into the program; returns only if that fails. Nothing here allocates or locks.
pub(super) fn execute(prepared: &Prepared) -> (Stage, i32) {
    let mut error = libc::ENOENT;
    for candidate in &prepared.candidates {
        // SAFETY: every pointer is into `prepared`, which lives until exec.
        #[expect(unsafe_code, reason = "before exec only plain system calls are allowed")]
        unsafe {
            libc::execve(candidate.as_ptr(), prepared.arguments.as_ptr(), prepared.environment.as_ptr());
        }
        match Errno::last_raw() {
            libc::ENOENT | libc::ENOTDIR => {}
            other => error = other,
        }
    }
    (Stage::Execute, error)
}

/// When a process started that came to be between `before` and now, give or take [`TICKS_TOLERANCE`]. The kernel is asked only
/// if that is too long for the clock to tell.
fn started_at(pid: i32, before: u64) -> u64 {
    let asked = (boot_ticks() > before + TICKS_TOLERANCE).then(|| Stat::of(pid)).flatten();
    asked.map_or(before, |stat| stat.start_ticks)
}

/// Whether the process of this number is the one that started then, and has not ended.
pub(crate) fn is_running(pid: i32, ticks: u64) -> bool {
    Stat::of(pid).is_some_and(|stat| !stat.ended && stat.start_ticks.abs_diff(ticks) <= TICKS_TOLERANCE)
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::sys::{
        signal::{Signal, kill},
        wait::waitpid,
    };

    #[test]
    fn a_process_is_found_again_however_long_its_start_was_prepared() {
        let sandbox = tempfile::tempdir().unwrap();
        let sandbox = sandbox.path().display().to_string();
        // So many arguments take longer to lay out than two looks at the clock may be apart.
        let arguments = ["sh", "-c", "exec sleep 1000"].into_iter().chain(std::iter::repeat_n("x", 150_000));
        let spec = ProcessSpec {
            program: "/bin/sh".to_owned(),
            arguments: arguments.map(str::to_owned).collect(),
            directory: sandbox.clone(),
            sandbox,
            ..ProcessSpec::default()
        };
        let (started, _relay) = start(&spec, Parent::Starter).unwrap();
        let found = is_running(started.pid, started.start_ticks);
        kill(Pid::from_raw(started.pid), Signal::SIGKILL).unwrap();
        waitpid(Pid::from_raw(started.pid), None).unwrap();
        assert!(found);
    }

    #[test]
    fn the_kernel_is_asked_when_the_clock_is_too_coarse() {
        let own = i32::try_from(std::process::id()).unwrap();
        assert!(is_running(own, started_at(own, 0)), "it started long after that look at the clock");
    }
}
