//! Counts processes and system calls with strace.

use anyhow::{Context, Result};
use e2e::{process::Process, wait::until};
use nix::{sys::signal::Signal, unistd::Pid};
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

/// The programs of the tasks. Their own calls depend on the machine, and are not counted.
const TASK_PROGRAMS: [&str; 3] = ["true", "sh", "slurm_script"];

/// Calls that open, create, rename or remove a file, or look up its name.
const FILE_CALLS: &str = "access chdir chmod chown creat faccessat faccessat2 fchmodat fchownat link linkat lstat mkdir \
    mkdirat newfstatat open openat openat2 readlink readlinkat rename renameat renameat2 rmdir stat statfs statx \
    symlink symlinkat unlink unlinkat";

const SYNC_CALLS: &str = "fdatasync fsync msync sync sync_file_range syncfs";

/// What one or more logs of strace show.
#[derive(Debug, Default)]
pub(super) struct Counts {
    /// Processes that started a program or ended.
    pub(super) processes: usize,
    /// Starts of programs other than those of the tasks.
    pub(super) other_programs: usize,
    pub(super) threads: usize,
    /// New connections over IP.
    pub(super) connections: usize,
    /// Listings of `/proc`.
    pub(super) process_listings: usize,
    /// The number of calls by name.
    pub(super) calls: BTreeMap<String, usize>,
}

/// strace with its arguments, for a command or for `-p`.
pub(super) fn command(log: &Path) -> Vec<String> {
    ["strace", "-f", "-qq", "-e", "signal=none", "-o", &log.display().to_string()].map(str::to_owned).into()
}

/// Starts to trace these processes and all that they start, and waits until each of their threads is traced.
pub(super) async fn attach(log: &Path, processes: &[Pid]) -> Result<Process> {
    let mut words = command(log);
    words.extend(processes.iter().map(|pid| format!("--attach={pid}")));
    let strace = Process::start("strace", log.parent().context("a directory")?, Path::new(&words[0]), &words[1..])?;
    let is_traced = |pid: &Pid| {
        let mut threads = fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
        threads.all(|thread| {
            !fs::read_to_string(thread.path().join("status")).unwrap_or_default().contains("TracerPid:\t0\n")
        })
    };
    let attached = until("strace is attached", || async { processes.iter().all(is_traced).then_some(()) }).await;
    attached.with_context(|| strace.printed())?;
    Ok(strace)
}

/// Stops tracing. The log is complete, because strace writes each line at once.
pub(super) async fn detach(mut strace: Process) -> Result<()> {
    // After SIGTERM, strace waits for each traced process to stop, and sometimes waits for ever.
    strace.signal(Signal::SIGKILL)?;
    strace.ended().await.map(drop)
}

impl Counts {
    pub(super) fn of(log: &str) -> Self {
        let mut counts = Self::default();
        let mut processes = BTreeSet::new();
        let mut tasks = BTreeSet::new();
        let traced: BTreeSet<&str> = log.lines().filter_map(call).map(|(pid, ..)| pid).collect();
        for (pid, name, arguments) in log.lines().filter_map(call) {
            if matches!(name, "execve" | "execveat" | "exit_group") {
                processes.insert(pid);
            }
            if name.starts_with("execve") {
                let program = arguments.split('"').nth(1).and_then(|path| path.rsplit('/').next());
                if program.is_some_and(|program| TASK_PROGRAMS.contains(&program)) {
                    tasks.insert(pid);
                } else {
                    tasks.remove(pid);
                    counts.other_programs += 1;
                }
            }
            // How many other processes a listing finds depends on the machine, so the listings are counted instead.
            let is_of_another = process_of_stat(arguments).is_some_and(|pid| !traced.contains(pid));
            if !tasks.contains(pid) && !is_of_another {
                counts.process_listings += usize::from(name.starts_with("open") && arguments.contains("\"/proc\""));
                counts.threads += usize::from(name.starts_with("clone") && arguments.contains("CLONE_THREAD"));
                counts.connections += usize::from(name == "connect" && arguments.contains("AF_INET"));
                *counts.calls.entry(name_by_use(name, arguments).to_owned()).or_default() += 1;
            }
        }
        Self { processes: processes.len(), ..counts }
    }

    pub(super) fn file_operations(&self) -> usize {
        self.sum(FILE_CALLS)
    }

    pub(super) fn syncs(&self) -> usize {
        self.sum(SYNC_CALLS)
    }

    fn sum(&self, names: &str) -> usize {
        names.split(' ').filter_map(|name| self.calls.get(name)).sum()
    }
}

/// The pid, the name and the arguments of the call that begins on this line.
fn call(line: &str) -> Option<(&str, &str, &str)> {
    let (pid, rest) = line.split_once(' ')?;
    let (name, arguments) = rest.trim_start().split_once('(')?;
    (!name.contains(' ')).then_some((pid, name, arguments))
}

/// The pid in a path such as `/proc/7/stat`.
fn process_of_stat(arguments: &str) -> Option<&str> {
    let pid = arguments.split('"').nth(1)?.strip_prefix("/proc/")?.strip_suffix("/stat")?;
    pid.parse::<u32>().is_ok().then_some(pid)
}

/// Some C libraries implement `fstat` with a call that usually looks up a name.
fn name_by_use<'a>(name: &'a str, arguments: &str) -> &'a str {
    if matches!(name, "newfstatat" | "statx") && arguments.split(", ").nth(1) == Some("\"\"") { "fstat" } else { name }
}

#[harness::test]
fn calls_are_counted_once_and_those_of_tasks_not_at_all() {
    let counts = Counts::of(
        r#"7     mkdir("/sandbox", 0700 <unfinished ...>
8     fdatasync(3) = 0
7     <... mkdir resumed>) = -1 EEXIST (File exists)
7     statx(3, "", AT_EMPTY_PATH, STATX_ALL, {stx_size=1}) = 0
7     clone3({flags=CLONE_VM|CLONE_THREAD}, 88) = 11
7     openat(AT_FDCWD, "/proc", O_RDONLY|O_DIRECTORY) = 4
7     openat(AT_FDCWD, "/proc/8/stat", O_RDONLY) = 5
7     openat(AT_FDCWD, "/proc/99/stat", O_RDONLY) = 5
9     execve("/proc/self/exe", ["proffer"], 0x1 /* 1 var */) = 0
9     openat(AT_FDCWD, "stdout", O_WRONLY) = 1
10    execve("/usr/local/bin/true", ["true"], 0x1 /* 1 var */) = -1 ENOENT (No such file or directory)
10    execve("/usr/bin/true", ["true"], 0x1 /* 1 var */) = 0
10    openat(AT_FDCWD, "/etc/ld.so.cache", O_RDONLY) = 3
10    exit_group(0) = ?"#,
    );
    assert_eq!((counts.processes, counts.other_programs, counts.threads), (2, 1, 1));
    assert_eq!((counts.file_operations(), counts.process_listings, counts.syncs()), (4, 1, 1));
}
