//! Starts the process of a role, copies its output, and receives its reports.

use crate::roles::Role;
use proffer_os::supervisor::Processes;
use proffer_server::readiness::{self, Progress, Receiver};
use std::{
    io::{self, BufRead, BufReader, Write},
    process::Command,
    time::Duration,
};
use tokio::{sync::oneshot, time::timeout};

/// The output of a role that has ended may still be in its pipe.
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(1);

pub(crate) struct RoleProcess {
    reports: Receiver,
    last_line: oneshot::Receiver<String>,
}

impl RoleProcess {
    pub(crate) fn start(processes: &mut Processes<Role>, role: Role, mut command: Command) -> io::Result<Self> {
        let reports = Receiver::new()?;
        let (reader, writer) = io::pipe()?;
        let (sender, last_line) = oneshot::channel();
        std::thread::Builder::new().name(role.to_string()).spawn(move || sender.send(copy_output(role, reader)))?;
        command.env(readiness::VARIABLE, reports.name()).stdout(writer.try_clone()?).stderr(writer);
        processes.start(role, command)?;
        Ok(Self { reports, last_line })
    }

    pub(crate) fn progress(&mut self) -> Progress {
        self.reports.progress()
    }

    /// What it wrote last before it ended. A role that fails says why there.
    pub(crate) async fn last_line(self) -> String {
        timeout(OUTPUT_TIMEOUT, self.last_line).await.ok().and_then(Result::ok).unwrap_or_default()
    }
}

/// Copies the lines to this process's standard error, behind the role's name, and returns the last one. JSON stays as
/// it is, and Java's stack traces are left out.
fn copy_output(role: Role, output: io::PipeReader) -> String {
    let mut last = Vec::new();
    for line in BufReader::new(output).split(b'\n').map_while(Result::ok).filter(|line| !line.starts_with(b"\tat ")) {
        let label = if line.starts_with(b"{") { String::new() } else { format!("{role}: ") };
        // A role must not fail because nobody reads its log.
        let _ = io::stderr().write_all(&[label.as_bytes(), &line, b"\n"].concat());
        last = line;
    }
    String::from_utf8_lossy(&last).trim_start_matches("proffer: ").to_owned()
}
