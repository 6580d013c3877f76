//! Signals the processes of a task, and finds its main programs.

use super::procfs::{Parents, Stat};
use nix::{
    sys::signal::{Signal, kill},
    unistd::Pid,
};
use proffer_os::descendants::parent_of;
use std::fs;

/// Shells pass no signal on to the commands for which they wait.
const SHELLS: [&str; 7] = ["sh", "ash", "dash", "bash", "ksh", "mksh", "zsh"];

/// A process, by its number on this machine. The start time tells it from a later one with the same number.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Process {
    start_ticks: u64,
    pub(crate) pid: i32,
}

impl Process {
    /// None: it has ended.
    pub(crate) fn of(pid: i32) -> Option<Self> {
        Stat::of(pid).filter(|stat| !stat.ended).map(|stat| Self { start_ticks: stat.start_ticks, pid })
    }

    pub(crate) fn is_alive(self) -> bool {
        Self::of(self.pid) == Some(self)
    }

    pub(crate) fn descendants(self) -> Vec<Self> {
        let pids = if self.is_alive() { Parents::default().descendants(self.pid) } else { Vec::new() };
        pids.into_iter().filter_map(Self::of).collect()
    }

    pub(crate) fn words(self) -> Vec<String> {
        let line = fs::read(format!("/proc/{}/cmdline", self.pid)).unwrap_or_default();
        String::from_utf8_lossy(&line).split_terminator('\0').map(str::to_owned).collect()
    }

    /// The words that start this shell. None: it is no shell.
    pub(crate) fn shell(self) -> Option<Vec<String>> {
        let mut words = self.words();
        words.truncate(if is_one_of(&words, &["busybox"]) { 2 } else { 1 });
        is_one_of(words.last_chunk::<1>()?, &SHELLS).then_some(words)
    }

    /// A line of its status in `/proc`, without the name.
    pub(crate) fn status(self, name: &str) -> Option<String> {
        let status = fs::read(format!("/proc/{}/status", self.pid)).ok()?;
        let value = |line: &str| Some(line.strip_prefix(name)?.strip_prefix(':')?.trim().to_owned());
        String::from_utf8_lossy(&status).lines().find_map(value)
    }

    pub(crate) fn send(self, signal: Signal) {
        if self.is_alive() {
            let _ = kill(Pid::from_raw(self.pid), signal);
        }
    }

    /// The processes that get a stop signal first, if this is the first of a task's `members`.
    ///
    /// A shell cannot pass the signal on, so its commands are main programs too. The shell comes before them in the
    /// list, so that it starts no further command. A shell with a trap ends its commands itself, like any other program.
    pub(crate) fn main_programs(self, members: &[i32], signal: Signal) -> Vec<Self> {
        let mut programs = vec![self];
        if self.shell().is_some() && !self.handles_signal(signal) {
            let children = members.iter().copied().filter(|pid| parent_of(*pid) == Some(self.pid));
            for child in children.filter_map(Self::of) {
                programs.extend(child.main_programs(members, signal));
            }
        }
        programs
    }

    fn handles_signal(self, signal: Signal) -> bool {
        let mask = self.status("SigCgt").and_then(|mask| u64::from_str_radix(&mask, 16).ok());
        mask.is_some_and(|mask| mask & (1 << (signal as i32 - 1)) != 0)
    }
}

/// Whether a command line runs one of these programs.
pub(crate) fn is_one_of(words: &[String], programs: &[&str]) -> bool {
    words.first().and_then(|path| path.rsplit('/').next()).is_some_and(|name| programs.contains(&name))
}
