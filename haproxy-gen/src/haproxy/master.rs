//! Lists HAProxy's workers and reloads it through its master socket.

use super::{
    alerts,
    socket::{self, Socket},
};
use haproxy_gen_core::apply::{
    Process, Processes, RunningServer, ServerKey, Unreadable, parse_processes, parse_servers, parse_stats,
};
use proto_types::wording::span;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::{Instant, sleep};

const RELOAD_TIMEOUT: Duration = Duration::from_secs(120);

/// How long a worker from before a reload may take to say what it has. What else there is to do waits for it.
const SESSIONS_TIMEOUT: Duration = Duration::from_secs(1);

/// How often to check how a reload does.
const PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error(transparent)]
    Socket(#[from] socket::Error),
    #[error(transparent)]
    Unreadable(#[from] Unreadable),
    /// It did not take the file. The workers before go on.
    #[error("HAProxy rejected the configuration and keeps the previous one: {}", why(.0))]
    Refused(String),
    #[error("HAProxy did not finish reloading within {}", span(RELOAD_TIMEOUT))]
    Slow,
}

fn why(said: &str) -> String {
    if said.is_empty() { "see HAProxy's log".to_owned() } else { alerts(said) }
}

#[derive(Debug, Clone)]
pub(crate) struct Master(pub(crate) Socket);

impl Master {
    pub(crate) async fn processes(&self) -> Result<Processes, Error> {
        // It would wait for more commands otherwise.
        Ok(parse_processes(&self.0.ask("show proc;quit").await?)?)
    }

    pub(crate) async fn sessions_of(&self, worker: &Process) -> Result<BTreeMap<ServerKey, u64>, Error> {
        // Servers only.
        let answer = self.0.ask_within(SESSIONS_TIMEOUT, &format!("@!{} show stat -1 4 -1;quit", worker.pid)).await?;
        Ok(parse_stats(&answer)?.sessions)
    }

    pub(crate) async fn servers_of(&self, worker: &Process) -> Result<BTreeMap<ServerKey, RunningServer>, Error> {
        Ok(parse_servers(
            &self.0.ask_within(SESSIONS_TIMEOUT, &format!("@!{} show servers state;quit", worker.pid)).await?,
        )?)
    }

    /// One line for each session of a worker.
    pub(crate) async fn list_sessions(&self, worker: &Process) -> Result<String, Error> {
        Ok(self.0.ask_within(SESSIONS_TIMEOUT, &format!("@!{} show sess;quit", worker.pid)).await?)
    }

    /// Gives commands to one of its workers, and returns the answers.
    pub(crate) async fn send(&self, worker: &Process, commands: &[String]) -> Result<String, Error> {
        let commands: String = commands.iter().map(|command| format!("@!{} {command};", worker.pid)).collect();
        // HAProxy 2.6 sets variables only in this mode.
        Ok(self.0.ask_within(SESSIONS_TIMEOUT, &format!("experimental-mode on;{commands}quit")).await?)
    }

    /// Has it read its file anew; the worker that did.
    pub(crate) async fn reload(&self) -> Result<Process, Error> {
        let before = self.processes().await?;
        let reloads = |processes: &Processes| processes.master.as_ref().map(|master| master.reloads);
        match self.0.ask("reload").await {
            // Since 2.7 it answers when it is over, with what there was to complain about, if it has kept that.
            Ok(answer) if answer.starts_with("Success=0") => {
                let said = answer.split_once("--\n").map_or("", |(_, said)| said);
                return Err(Error::Refused(said.to_owned()));
            }
            // It may take long, and connections break when the master begins anew.
            Ok(_) | Err(socket::Error::Hung(..) | socket::Error::Broken { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        let begun = Instant::now();
        while begun.elapsed() < RELOAD_TIMEOUT {
            if let Ok(now) = self.processes().await
                && reloads(&now) != reloads(&before)
            {
                if now.failed_reloads > 0 {
                    return Err(Error::Refused(String::new()));
                }
                if let Some(worker) = now.workers.into_iter().next() {
                    return Ok(worker);
                }
            }
            sleep(PAUSE).await;
        }
        Err(Error::Slow)
    }

    /// Waits for the first worker of a master that was just started.
    pub(crate) async fn started(&self) -> Process {
        loop {
            if let Ok(processes) = self.processes().await
                && let Some(worker) = processes.workers.into_iter().next()
            {
                return worker;
            }
            sleep(PAUSE).await;
        }
    }
}
