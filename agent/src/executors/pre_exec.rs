//! Sets up an executor's process between fork and exec.

use super::{process::Note, supervisor::Launcher};
use agent_core::journal::fact::ExecutorStart;
use std::{fs::File, io, io::Write};

/// Preparations for a process that is about to start.
#[derive(Debug)]
pub(super) struct Birth {
    doors: Vec<File>,
    /// Those of a custom executor's cgroup with limits.
    limited: Vec<File>,
    note: Note,
}

impl Birth {
    /// Makes the control group, and notes that the executor has not run yet.
    pub(super) fn prepare(launcher: &Launcher, start: &ExecutorStart) -> io::Result<Self> {
        let run = launcher.layout.run(&start.framework, &start.info.id);
        let note = Note::begin(&run, &start.token, &launcher.boot_id)?;
        let limited = launcher.limits.doors(&start.framework, &start.info.id, &start.token);
        let limited = limited.map_err(|error| io::Error::other(format!("cannot create its cgroup: {error}")))?;
        Ok(Self { doors: launcher.escape.doors(&start.token), limited, note })
    }

    /// Enters the control group, and notes which process it is. For the new process: this only makes system calls.
    pub(super) fn complete(&self) -> io::Result<()> {
        for mut door in &self.doors {
            // Where it cannot leave the agent's group, it does its work there.
            let _ = door.write_all(b"0");
        }
        for mut door in &self.limited {
            door.write_all(b"0")?;
        }
        self.note.complete()
    }
}
