//! Prints the output of a task of `proffer run` while it runs.

use crate::task::logs::reader::{KEEP_MORE, Lines, ReadError, Reader, Screen, Sink};
use proffer_client::outage::Outage;
use proffer_framework::operator::{FileWanted, Operator};
use std::{
    io,
    time::{Duration, Instant},
};
use tokio::{sync::watch, time::sleep};

/// How long it takes until a file that is not there yet is looked for again.
const RETRY: Duration = Duration::from_millis(50);
/// How long the agent or the master may be away after the task has ended.
const TIMEOUT: Duration = Duration::from_secs(30);
/// How long the file may be missing after the task has ended.
const MISSING_FILE_TIMEOUT: Duration = Duration::from_millis(500);

/// How far a task is.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Progress {
    /// It ran, or runs.
    pub(super) ran: bool,
    /// It is over.
    pub(super) over: bool,
}

/// Shows one file of one task, each byte once.
pub(super) struct Follower {
    pub(super) operator: Operator,
    pub(super) framework: String,
    pub(super) task: String,
    pub(super) sink: Sink,
    /// The agent that runs it.
    pub(super) agent: String,
    /// Stands before each line.
    pub(super) prefix: String,
    /// How far the task is.
    pub(super) progress: watch::Receiver<Progress>,
}

impl Follower {
    /// Shows everything until the task is over. Says whether it is complete; where it is not, people were told. Of a task
    /// that never ran nothing is missing.
    ///
    /// # Errors
    /// It cannot be shown: nobody reads any more, or there is no room.
    pub(super) async fn run(mut self) -> io::Result<bool> {
        let path = if self.sink == Sink::Stdout { "stdout" } else { "stderr" };
        let mut reader = Reader::new(FileWanted {
            framework: self.framework.clone(),
            task: self.task.clone(),
            agent: self.agent.clone(),
            path: path.to_owned(),
            offset: 0,
        });
        let mut lines = Lines::new(Screen::with_colours(self.sink), self.prefix.clone());
        let mut server_outage = Outage::up_to(TIMEOUT);
        let mut missing_file = Outage::up_to(MISSING_FILE_TIMEOUT);
        let mut complete = true;
        loop {
            // What is written before the task is over is seen by whoever begins to read after.
            let Progress { ran, over } = *self.progress.borrow();
            let show = |bytes: &[u8], missing: u64| {
                if missing > 0 {
                    eprintln!(
                        "proffer: {}: {missing} bytes of its {path} are missing: they were removed before they could be \
                         read; {KEEP_MORE}",
                        self.task
                    );
                }
                lines.write(bytes)
            };
            match reader.read(&mut self.operator, !over, show).await {
                Ok(()) if over => break,
                Ok(()) => {}
                Err(ReadError::Show(error)) => return Err(error),
                Err(ReadError::Read(error)) if over => {
                    let outage = if error.is_passing() { &mut server_outage } else { &mut missing_file };
                    if !outage.allows_retry(Instant::now()) {
                        if ran {
                            eprintln!("proffer: {}: the rest of its {path} is missing: {error}", self.task);
                            complete = false;
                        }
                        break;
                    }
                }
                Err(ReadError::Read(_)) => {}
            }
            tokio::select! {
                () = sleep(RETRY) => {}
                _ = self.progress.changed(), if !over => {}
            }
        }
        lines.end()?;
        Ok(complete && reader.missing() == 0)
    }
}
