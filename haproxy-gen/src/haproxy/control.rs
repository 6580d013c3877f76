//! Reads HAProxy's state, sends it commands and reloads it, whether haproxy-gen or the operator started it.

use super::{
    files::Files,
    master::{self, Master},
    other_listeners,
    process::{self, Process},
    program::Program,
    socket::{self, Socket},
};
use haproxy_gen_core::apply::{
    Batch, Failed, Running, ServerKey, Unreadable, answers, servers_in_use, sessions_question, state_question,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    process::ExitStatus,
    time::Duration,
};
use tokio::time::{Instant, sleep};

pub(crate) const RUNTIME_SOCKET: &str = "haproxy.sock";

/// The name of the master's socket, if haproxy-gen runs HAProxy.
const MASTER_SOCKET: &str = "master.sock";

/// How long a new worker may take to answer after it was started.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// How long a connection without a request stays open: `timeout http-request` of the configuration.
const LAST_REQUEST: Duration = Duration::from_secs(30);

/// Between two looks whether it does.
const PAUSE: Duration = Duration::from_millis(10);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Socket(#[from] socket::Error),
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// It has read its file, and nobody answers.
    #[error("HAProxy has read its configuration but does not answer at {}; check that it uses the haproxy.cfg in \
             --dir", .0.display())]
    Silent(PathBuf),
    #[error(transparent)]
    Master(#[from] master::Error),
    #[error(transparent)]
    Process(#[from] process::Error),
}

impl Error {
    /// Whether it has read its file all the same.
    pub(crate) fn has_read(&self) -> bool {
        matches!(self, Self::Silent(_) | Self::Socket(socket::Error::Forbidden(_)))
    }

    /// What HAProxy said about a configuration that it did not take.
    pub(crate) fn error_output(&self) -> Option<&str> {
        match self {
            Self::Master(master::Error::Refused(said)) | Self::Process(process::Error::Ended(said)) => Some(said),
            _ => None,
        }
    }
}

#[derive(Debug)]
pub(crate) struct Haproxy {
    runtime: Socket,
    master: Master,
    /// None if somebody else runs it.
    process: Option<Process>,
    request: String,
    /// When it read its file last, as far as this process knows.
    loaded_at: Option<Instant>,
}

impl Haproxy {
    /// One that somebody else runs, whose master has this socket; or else one that is run here.
    pub(crate) async fn find(files: &Files, program: &Program, master_socket: Option<PathBuf>) -> Self {
        let directory = files.directory();
        let is_own = master_socket.is_none();
        let master = Master(Socket(master_socket.unwrap_or_else(|| directory.join(MASTER_SOCKET))));
        let process = match is_own {
            true => Some(Process::find(program.clone(), files.clone(), master.clone()).await),
            false => None,
        };
        let request = state_question(&directory.display().to_string());
        Self { runtime: Socket(directory.join(RUNTIME_SOCKET)), master, process, request, loaded_at: None }
    }

    pub(crate) fn master(&self) -> &Master {
        &self.master
    }

    /// Whether it is to be started before anything else.
    pub(crate) fn is_missing(&self) -> bool {
        self.process.as_ref().is_some_and(|process| !process.runs())
    }

    /// The state it is in; none if it does not run, or not with a configuration of ours.
    pub(crate) async fn running(&self) -> Result<Option<Running>, Error> {
        if self.is_missing() {
            return Ok(None);
        }
        if let Some(process) = &self.process {
            process.mark();
        }
        match self.state().await {
            Err(Error::Socket(socket::Error::NotListening(_))) => Ok(None),
            state => state.map(Some),
        }
    }

    /// Stops an abandoned HAProxy, and returns the ports that this worker shares with any other program.
    pub(crate) fn shared_ports(&mut self, running: &Running) -> BTreeSet<u16> {
        if self.process.as_mut().is_some_and(Process::stop_abandoned) {
            // That one has closed its ports by the next round.
            return BTreeSet::new();
        }
        other_listeners::shared_ports(running.pid)
    }

    async fn state(&self) -> Result<Running, Error> {
        Ok(Running::read(&self.runtime.ask(&self.request).await?)?)
    }

    /// The sessions that workers from before a reload still have with servers. For a while any client that is connected to one may
    /// ask it once more, so that all its servers count as in use.
    pub(crate) async fn finishing(&self) -> Result<BTreeMap<ServerKey, u64>, Error> {
        let may_be_asked = self.loaded_at.is_some_and(|loaded_at| loaded_at.elapsed() < LAST_REQUEST);
        let mut finishing = BTreeMap::new();
        for worker in self.master.processes().await?.old_workers {
            for (server, sessions) in self.master.sessions_of(&worker).await? {
                *finishing.entry(server).or_default() += sessions + u64::from(may_be_asked);
            }
        }
        Ok(finishing)
    }

    /// The servers that the sessions of the current worker refer to.
    pub(crate) async fn servers_in_use(&self) -> Result<BTreeSet<ServerKey>, Error> {
        Ok(servers_in_use(&self.runtime.ask(&sessions_question()).await?)?)
    }

    /// Has it do some commands; those that it did not do.
    pub(crate) async fn execute(&self, batch: &Batch) -> Result<Vec<Failed>, Error> {
        Ok(answers(batch, &self.runtime.ask(&batch.line()).await?))
    }

    /// Has it read its file: by a reload, or by being started.
    pub(crate) async fn load(&mut self) -> Result<(), Error> {
        let worker = match &mut self.process {
            Some(process) if !process.runs() => process.start().await?,
            Some(process) => {
                let mark = process.mark();
                let said = |error| match error {
                    master::Error::Refused(_) => master::Error::Refused(process.output_since(mark)),
                    error => error,
                };
                self.master.reload().await.map_err(said)?
            }
            None => self.master.reload().await?,
        };
        // The worker before may still hold the socket for a moment.
        let begun = Instant::now();
        self.loaded_at = Some(begun);
        while begun.elapsed() < ANSWER_TIMEOUT {
            match self.state().await {
                Ok(state) if state.pid == worker.pid => return Ok(()),
                Err(Error::Socket(error @ socket::Error::Forbidden(_))) => return Err(error.into()),
                _ => sleep(PAUSE).await,
            }
        }
        Err(Error::Silent(self.runtime.0.clone()))
    }

    /// Waits until it has ended; for ever if it does not run here.
    pub(crate) async fn ended(&mut self) -> Option<ExitStatus> {
        match &mut self.process {
            Some(process) => process.ended().await,
            None => std::future::pending().await,
        }
    }

    /// Says how to stop it, if it was run here and goes on.
    pub(crate) fn leave(&self) {
        if let Some(pid) = self.process.as_ref().and_then(Process::pid) {
            tracing::info!("HAProxy keeps serving; to stop it, run: kill -USR1 {pid}");
        }
    }

    /// Ends it if it is run here.
    pub(crate) async fn stop(&mut self) {
        if let Some(process) = &mut self.process {
            process.stop().await;
        }
    }
}
