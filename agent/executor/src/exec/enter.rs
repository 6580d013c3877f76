//! Moves this process into a task's cgroups, namespaces and user.
//!
//! The task controls much of what `/proc` says about it. So nothing from there is used before this process has given up
//! its own rights, unless it can only take rights away.

use super::{NOT_RUNNING, request::Request};
use crate::{
    cgroup::mounts::Tree,
    host::{
        rlimits::Limit,
        users::{self, Account},
    },
    process::{
        launcher::{self, is_running},
        mounts,
    },
};
use nix::{
    errno::Errno,
    libc,
    sched::{CloneFlags, sched_getaffinity, sched_setaffinity, setns},
    sys::{prctl, resource::Resource, signal::Signal},
    unistd::{Gid, Pid, Uid, chroot, fchdir, fchown, setsid},
};
use std::{
    collections::BTreeMap,
    ffi::{OsStr, OsString},
    fs::{self, File},
    io,
    os::{
        fd::AsFd,
        unix::{ffi::OsStrExt, fs::MetadataExt},
    },
    path::PathBuf,
    time::Duration,
};

/// Variables and their values.
pub(super) type Environment = BTreeMap<OsString, OsString>;

/// How often, and with which pause, a task is looked at that is still preparing its mounts.
const POLLS_MAX: usize = 500;
const PAUSE: Duration = Duration::from_millis(10);

/// The namespaces that a worker shares with its task. `/proc` may be another one after the last.
const NAMESPACES: [(&str, CloneFlags); 4] = [
    ("ipc", CloneFlags::CLONE_NEWIPC),
    ("uts", CloneFlags::CLONE_NEWUTS),
    ("net", CloneFlags::CLONE_NEWNET),
    ("mnt", CloneFlags::CLONE_NEWNS),
];

/// Gives this process the cgroups, limits, namespaces, user and directory of the task. Returns the task's variables.
pub(super) fn enter(request: &Request) -> io::Result<Environment> {
    let task = Task(request.pid);
    setsid()?;
    task.wait_for_program()?;
    let context = step("inspect the task's process", TaskContext::of(&task, request))?;
    let environment = task.environment(request, context.account.is_none() && users::own() == 0);
    step("join the task's cgroups", task.join_cgroups())?;
    // A cgroup is used again after its task. While the task runs, its end still kills all that is in there.
    if !is_running(request.pid, request.start_ticks) {
        return Err(io::Error::other(NOT_RUNNING));
    }
    // If the memory runs out, the kernel kills the worker and spares the task.
    let _ = fs::write("/proc/self/oom_score_adj", "1000");
    step("apply the task's limits", task.take_limits(context.account.is_some()))?;
    step("enter the task", context.enter())?;
    // Changing the user has reset this.
    prctl::set_pdeathsig(Signal::SIGKILL)?;
    step(&format!("enter the directory {}", request.directory), std::env::set_current_dir(&request.directory))?;
    Ok(environment)
}

fn step<T>(what: &str, result: io::Result<T>) -> io::Result<T> {
    result.map_err(|error| io::Error::other(format!("cannot {what}: {error}")))
}

struct Task(i32);

impl Task {
    fn path(&self, name: &str) -> PathBuf {
        format!("/proc/{}/{name}", self.0).into()
    }

    /// A task with mounts counts as running before it has them, and so does a fork of the launcher before it has its
    /// variables.
    fn wait_for_program(&self) -> io::Result<()> {
        let preparing = format!("proffer\0{}\0", mounts::COMMAND);
        let forked = format!("{}\0", launcher::ARGUMENTS.join("\0"));
        for _ in 0..POLLS_MAX {
            let line = fs::read(self.path("cmdline")).map_err(|_| io::Error::other(NOT_RUNNING))?;
            let arguments = line.splitn(2, |byte| *byte == 0).nth(1).unwrap_or_default();
            let is_fork = arguments.starts_with(forked.as_bytes());
            if !line.is_empty() && !line.starts_with(preparing.as_bytes()) && !is_fork {
                return Ok(());
            }
            std::thread::sleep(PAUSE);
        }
        Err(io::Error::other("the task's program has not started yet; try again"))
    }

    /// A worker that stays root does not take the variables of a setuid program, because another user has chosen them.
    fn environment(&self, request: &Request, stays_root: bool) -> Environment {
        let is_trusted = !stays_root || fs::read(self.path("auxv")).is_ok_and(|vector| is_ordinary_program(&vector));
        let text = if is_trusted { fs::read(self.path("environ")).unwrap_or_default() } else { Vec::new() };
        request.environment.iter().map(|(name, value)| (name.into(), value.into())).chain(variables(&text)).collect()
    }

    /// The task's namespace of this kind, if it is another than that of this process.
    fn namespace(&self, kind: &str) -> io::Result<Option<File>> {
        // The kernel may lack this kind.
        let Ok(own) = fs::metadata(format!("/proc/self/ns/{kind}")) else { return Ok(None) };
        let namespace = File::open(self.path(&format!("ns/{kind}")))?;
        Ok((namespace.metadata()?.ino() != own.ino()).then_some(namespace))
    }

    fn join_cgroups(&self) -> io::Result<()> {
        for tree in Tree::of_process(self.0)? {
            fs::write(tree.mount().join(tree.own()).join("cgroup.procs"), "0")?;
        }
        // Its cores may be gone.
        let _ = sched_getaffinity(Pid::from_raw(self.0)).and_then(|cores| sched_setaffinity(Pid::from_raw(0), &cores));
        Ok(())
    }

    /// The limits of another user stay below those of the agent, because a setuid program may have raised them.
    fn take_limits(&self, is_other_user: bool) -> io::Result<()> {
        for (resource, soft, hard) in limits(&fs::read_to_string(self.path("limits"))?) {
            let limit = Limit { resource, soft, hard };
            if is_other_user { limit.capped() } else { limit }.apply()?;
        }
        Ok(())
    }
}

/// The task's variables in the bytes of `/proc/PID/environ`. The process that copies a job's output keeps some of them under
/// a prefix, and has one that is only meant for itself.
fn variables(text: &[u8]) -> impl Iterator<Item = (OsString, OsString)> {
    text.split(|byte| *byte == 0).filter_map(|variable| {
        let (name, value) = variable.split_at(variable.iter().position(|byte| *byte == b'=')?);
        let name = name.strip_prefix(mounts::ENV_PREFIX.as_bytes()).unwrap_or(name);
        let is_kept = !name.is_empty() && name != b"PROFFER_HANDOVER";
        is_kept.then(|| (OsStr::from_bytes(name).into(), OsStr::from_bytes(&value[1..]).into()))
    })
}

/// Whether the bytes of `/proc/PID/auxv` say that the program gained no privileges when it started.
fn is_ordinary_program(vector: &[u8]) -> bool {
    let entry = [libc::AT_SECURE, 0].map(libc::c_ulong::to_ne_bytes).concat();
    vector.chunks_exact(entry.len()).any(|found| found == entry)
}

/// The soft and hard limits in the text of `/proc/PID/limits`, which everybody may read.
fn limits(text: &str) -> impl Iterator<Item = (Resource, u64, u64)> {
    const NAMES: [(&str, Resource); 16] = [
        ("Max cpu time", Resource::RLIMIT_CPU),
        ("Max file size", Resource::RLIMIT_FSIZE),
        ("Max data size", Resource::RLIMIT_DATA),
        ("Max stack size", Resource::RLIMIT_STACK),
        ("Max core file size", Resource::RLIMIT_CORE),
        ("Max resident set", Resource::RLIMIT_RSS),
        ("Max processes", Resource::RLIMIT_NPROC),
        ("Max open files", Resource::RLIMIT_NOFILE),
        ("Max locked memory", Resource::RLIMIT_MEMLOCK),
        ("Max address space", Resource::RLIMIT_AS),
        ("Max file locks", Resource::RLIMIT_LOCKS),
        ("Max pending signals", Resource::RLIMIT_SIGPENDING),
        ("Max msgqueue size", Resource::RLIMIT_MSGQUEUE),
        ("Max nice priority", Resource::RLIMIT_NICE),
        ("Max realtime priority", Resource::RLIMIT_RTPRIO),
        ("Max realtime timeout", Resource::RLIMIT_RTTIME),
    ];
    NAMES.into_iter().filter_map(move |(name, resource)| {
        let mut amounts = text.lines().find_map(|line| line.strip_prefix(name))?.split_whitespace();
        let mut next = || amounts.next().map(|amount| amount.parse().unwrap_or(libc::RLIM_INFINITY));
        Some((resource, next()?, next()?))
    })
}

/// All that is needed to enter a task, collected while the machine's `/proc` is in sight.
struct TaskContext {
    namespaces: Vec<(File, CloneFlags)>,
    /// The root directory of a container, and its capabilities.
    container: Option<(File, u64)>,
    account: Option<Account>,
    forbids_new_privileges: bool,
}

impl TaskContext {
    fn of(task: &Task, request: &Request) -> io::Result<Self> {
        // Other agents give their tasks no namespaces, and cannot enter any.
        let is_root = users::own() == 0;
        let mut namespaces = Vec::new();
        for (name, kind) in NAMESPACES.into_iter().filter(|_| is_root) {
            namespaces.extend(task.namespace(name)?.map(|namespace| (namespace, kind)));
        }
        let root = request.is_container.then(|| File::open(task.path("root"))).transpose()?;
        let status = String::from_utf8_lossy(&fs::read(task.path("status"))?).into_owned();
        // In a user namespace, a task has all capabilities and can make mounts that would deceive su. It cannot leave one,
        // so this is asked last.
        let has_own_users = is_root && task.namespace("user")?.is_some();
        let forbids_new_privileges = has_own_users || field(&status, "NoNewPrivs:").next() != Some("0");
        let (present, capabilities) = credentials(&status).ok_or(io::ErrorKind::InvalidData)?;
        let Some(root) = root else {
            let account = request.user.as_ref().map(|user| account(user.uid, user.gid, user.groups.iter().copied()));
            // A task that was started as root may have become another user.
            let account = account.or_else(|| (is_root && !present.user.is_root()).then_some(present));
            return Ok(Self { namespaces, container: None, account, forbids_new_privileges });
        };
        let container = Some((root, if has_own_users { 0 } else { capabilities }));
        Ok(Self { namespaces, container, account: Some(present), forbids_new_privileges })
    }

    fn enter(self) -> io::Result<()> {
        for (namespace, kind) in self.namespaces {
            setns(namespace, kind)?;
        }
        if let Some((root, _)) = &self.container {
            fchdir(root)?;
            chroot(".")?;
        }
        if let Some(account) = &self.account {
            // The user may open them again, for example as /dev/stdout.
            for standard in [io::stdin().as_fd(), io::stdout().as_fd(), io::stderr().as_fd()] {
                fchown(standard, Some(account.user), None)?;
            }
            account.assume()?;
        }
        // Any other user has lost all capabilities by now.
        if let Some((_, capabilities)) = self.container.filter(|_| users::own() == 0) {
            keep_capabilities(capabilities)?;
        }
        if self.forbids_new_privileges {
            prctl::set_no_new_privs()?;
        }
        Ok(())
    }
}

fn account(user: u32, group: u32, groups: impl Iterator<Item = u32>) -> Account {
    Account {
        user: Uid::from_raw(user),
        group: Gid::from_raw(group),
        groups: groups.map(Gid::from_raw).collect(),
        variables: Default::default(),
        home: None,
    }
}

/// The words of a line of `/proc/PID/status`.
fn field<'a>(status: &'a str, name: &str) -> std::str::SplitWhitespace<'a> {
    status.lines().find_map(|line| line.strip_prefix(name)).unwrap_or_default().split_whitespace()
}

/// The real user and groups of a process, and its capabilities.
fn credentials(status: &str) -> Option<(Account, u64)> {
    let numbers = |name: &'static str| field(status, name).filter_map(|number| number.parse().ok());
    let capabilities = u64::from_str_radix(field(status, "CapEff:").next()?, 16).ok()?;
    Some((account(numbers("Uid:").next()?, numbers("Gid:").next()?, numbers("Groups:")), capabilities))
}

fn keep_capabilities(kept: u64) -> io::Result<()> {
    /// The version of the call with 64 capabilities, and this process.
    const HEADER: [u32; 2] = [0x2008_0522, 0];
    // Effective, permitted and inheritable, for each half.
    let mut header = HEADER;
    let mut sets = [[0_u32; 3]; 2];
    // SAFETY: both pointers are to places with the layout that the kernel expects.
    #[expect(unsafe_code, reason = "there is no safe form of these calls")]
    unsafe {
        Errno::result(libc::syscall(libc::SYS_capget, header.as_mut_ptr(), sets.as_mut_ptr()))?;
        for (half, kept) in sets.iter_mut().zip([kept as u32, (kept >> 32) as u32]) {
            *half = half.map(|set| set & kept);
        }
        Errno::result(libc::syscall(libc::SYS_capset, header.as_mut_ptr(), sets.as_ptr()))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_read_as_the_kernel_has_them() {
        let read: Vec<_> = limits(&fs::read_to_string("/proc/self/limits").unwrap()).collect();
        assert_eq!(read.len(), 16);
        for (resource, soft, hard) in read {
            assert_eq!(nix::sys::resource::getrlimit(resource), Ok((soft, hard)), "{resource:?}");
        }
    }

    #[test]
    fn a_setuid_program_is_told_from_an_ordinary_one() {
        assert!(is_ordinary_program(&fs::read("/proc/self/auxv").unwrap()));
        let setuid = [libc::AT_GID, libc::AT_SECURE, libc::AT_NULL, 0, libc::AT_SECURE, 1];
        assert!(!is_ordinary_program(&setuid.map(libc::c_ulong::to_ne_bytes).concat()));
        assert!(!is_ordinary_program(&[]));
    }

    #[test]
    fn a_setuid_program_does_not_lend_its_user() {
        let status = "Name:\tsu\nUid:\t7\t0\t0\t0\nGid:\t8\t0\t0\t0\nGroups:\t8 9 \nCapEff:\t00000000000000a1\n";
        assert_eq!(credentials(status), Some((account(7, 8, [8, 9].into_iter()), 0xa1)));
    }

    #[test]
    fn held_variables_get_their_names_back() {
        let found: Vec<_> = variables(b"PROFFER_HANDOVER=7\0PROFFER_HELD_LD_LIBRARY_PATH=/a=b\0").collect();
        assert_eq!(found, [(OsString::from("LD_LIBRARY_PATH"), OsString::from("/a=b"))]);
    }
}
