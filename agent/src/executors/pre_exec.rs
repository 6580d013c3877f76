//! Sets up an executor's process between fork and exec.

use super::{process::PidFile, supervisor::Launcher};
use agent_core::journal::fact::ExecutorStart;
use std::{fs::File, io, io::Write};

#[derive(Debug)]
pub(super) struct PreExec {
    procs_files: Vec<File>,
    /// Those of a custom executor's cgroup with limits.
    limited: Vec<File>,
    pid_file: PidFile,
}

impl PreExec {
    /// Makes the control group, and notes that the executor has not run yet.
    pub(super) fn prepare(launcher: &Launcher, start: &ExecutorStart) -> io::Result<Self> {
        let run = launcher.layout.run(&start.framework, &start.info.id);
        let pid_file = PidFile::begin(&run, &start.token, &launcher.boot_id)?;
        let limited = launcher.limits.procs_files(&start.framework, &start.info.id, &start.token);
        let limited = limited.map_err(|error| io::Error::other(format!("cannot create its cgroup: {error}")))?;
        Ok(Self { procs_files: launcher.cgroups.procs_files(&start.token), limited, pid_file })
    }

    /// Enters the control group, and notes which process it is. For the new process: this only makes system calls.
    pub(super) fn complete(&self) -> io::Result<()> {
        for mut procs in &self.procs_files {
            // Where it cannot leave the agent's group, it does its work there.
            let _ = procs.write_all(b"0");
        }
        for mut procs in &self.limited {
            procs.write_all(b"0")?;
        }
        self.pid_file.complete()
    }
}
