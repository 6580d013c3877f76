//! A process of this machine, told apart from a later one that got the same number.

use super::cgroups::ExecutorCgroups;
use agent_executor::host::procfs::{Stat, kill_all_with};
use nix::{
    sys::signal::{Signal, kill, killpg},
    unistd::Pid,
};
use std::{
    fs::{self, File},
    io::{self, Write},
    os::unix::fs::{FileExt, OpenOptionsExt},
    path::Path,
};

/// The file in an executor's directory that names its process.
pub(crate) const PROCESS: &str = "process";

/// The environment variable that tells an executor, and all that it starts, which start of it this is.
pub(super) const TOKEN: &str = "PROFFER_EXECUTOR_TOKEN";

/// A process: its number and when it started, since numbers are used again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Process {
    pub(crate) pid: i32,
    /// In ticks since the start of the machine.
    started: u64,
}

impl Process {
    /// The process that has this number now, dead ones that wait to be reaped included.
    pub(crate) fn of(pid: i32) -> Option<Self> {
        Some(Self { pid, started: Stat::of(pid)?.start_ticks })
    }

    pub(crate) fn is_alive(self) -> bool {
        Stat::of(self.pid).is_some_and(|stat| stat.start_ticks == self.started && !stat.ended)
    }

    /// Sends it a signal, and with `session` to all that it started, too.
    pub(crate) fn signal(self, signal: Signal, session: bool) {
        if !self.is_alive() {
            return;
        }
        let pid = Pid::from_raw(self.pid);
        let sent = if session { killpg(pid, signal) } else { kill(pid, signal) };
        if let Err(error) = sent {
            tracing::debug!(pid = self.pid, %error, "cannot send a signal");
        }
    }

    /// Kills those that it started and that stayed in its group when it ended. A group keeps its number from being used
    /// again as long as it has members; where another process has the number, the group is empty.
    fn end_group(self) {
        if Stat::of(self.pid).is_none_or(|stat| stat.start_ticks == self.started) {
            // There is mostly nobody left.
            let _ = killpg(Pid::from_raw(self.pid), Signal::SIGKILL);
        }
    }

    /// Whether it ever ran: an agent may end between the note that it starts an executor, and the start.
    pub(crate) fn ran(self) -> bool {
        self.pid > 0
    }

    /// Reads it from a [`PidFile`], if that is about this run of the machine, with the token.
    pub(crate) fn load(path: &Path, boot_id: &str) -> Option<(Self, String)> {
        let text = fs::read_to_string(path).ok()?;
        let mut words = text.split_whitespace();
        let process = Self { pid: words.next()?.parse().ok()?, started: words.next()?.parse().ok()? };
        (words.next()? == boot_id).then_some((process, words.next()?.to_owned()))
    }
}

/// The file that names an executor's process, written by that process itself before it runs any code. So a later run of the
/// agent knows for sure whether the executor ever ran.
#[derive(Debug)]
pub(crate) struct PidFile(File);

/// The length of what is written at the beginning of a pid file: two numbers.
const NUMBERS_LENGTH: usize = 31;

impl PidFile {
    /// Begins the pid file of an executor that has not run yet, with its token and the machine's boot id.
    pub(crate) fn begin(run: &Path, token: &str, boot_id: &str) -> io::Result<Self> {
        let pid_file = run.join(PROCESS);
        let text = format!("{:>10} {:>20} {boot_id} {token}\n", 0, 0);
        // Earlier versions drafted theirs under another name, and only after the start.
        let draft = pid_file.with_extension("new");
        let drafted = || {
            // The token makes a process an executor.
            let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&draft)?;
            file.write_all(text.as_bytes())?;
            fs::rename(&draft, &pid_file)?;
            Ok(Self(file))
        };
        drafted().or_else(|error: io::Error| {
            let _ = fs::remove_file(&draft);
            // A full disk must not keep an executor from taking over the tasks of the one before it.
            Self::overwrite(&pid_file, &text).map_err(|_| error)
        })
    }

    /// Writes over the pid file of an earlier start, which takes no more room.
    fn overwrite(pid_file: &Path, text: &str) -> io::Result<Self> {
        let file = File::options().write(true).open(pid_file)?;
        file.write_all_at(text.as_bytes(), 0)?;
        file.set_len(text.len() as u64)?;
        Ok(Self(file))
    }

    /// Notes the calling process. It only makes system calls, and may be called between fork and exec.
    pub(crate) fn complete(&self) -> io::Result<()> {
        let own = Stat::own().ok_or(io::ErrorKind::NotFound)?;
        let mut numbers = [b' '; NUMBERS_LENGTH];
        write!(&mut numbers[..], "{:>10} {:>20}", std::process::id(), own.start_ticks)?;
        self.0.write_all_at(&numbers, 0)
    }
}

/// Whether it is certain that this start of an executor never ran. The pid file says so, or is that of an earlier start. Where an
/// earlier version of the agent could not write its pid file, nothing is certain.
pub(super) fn never_ran(run: &Path, token: &str, boot_id: &str) -> bool {
    let noted = Process::load(&run.join(PROCESS), boot_id);
    noted.is_none_or(|(process, of)| of != token || !process.ran())
        && !run.join(PROCESS).with_extension("draft").exists()
}

/// Kills all processes that a custom executor left behind when it ended, because its tasks are reported as ended.
/// Processes that left its group are still in its control group, or have its token.
pub(super) fn kill_all_of(executor: Option<Process>, token: &str, cgroups: &ExecutorCgroups) {
    if let Some(process) = executor {
        process.end_group();
    }
    cgroups.end(token);
    kill_all_with(TOKEN, token);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pid_file_shows_whether_an_executor_ran() {
        let run = tempfile::tempdir().unwrap();
        let run = run.path();
        let load = || Process::load(&run.join(PROCESS), "boot").unwrap();
        assert!(never_ran(run, "t-1", "boot"), "nothing was noted");
        let pid_file = PidFile::begin(run, "t-1", "boot").unwrap();
        assert!(never_ran(run, "t-1", "boot") && !load().0.is_alive());
        pid_file.complete().unwrap();
        assert!(!never_ran(run, "t-1", "boot"));
        let own = Process::of(i32::try_from(std::process::id()).unwrap()).unwrap();
        assert_eq!(load(), (own, "t-1".to_owned()));
        assert!(never_ran(run, "t-2", "boot"), "an earlier start ran");
        // No new file can be made here, as on a full disk.
        fs::create_dir(run.join("process.new")).unwrap();
        let pid_file = PidFile::begin(run, "t", "boot").unwrap();
        assert!(never_ran(run, "t", "boot"));
        pid_file.complete().unwrap();
        assert_eq!(load(), (own, "t".to_owned()));
        fs::write(run.join("process.draft"), "").unwrap();
        assert!(!never_ran(run, "t-2", "boot"), "an earlier version could not write its note");
    }
}
