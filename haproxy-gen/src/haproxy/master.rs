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

/// HAProxy 3.2 refuses a reload with this while a worker still reads its file, also at its start.
const BUSY: &str = "Success=0\n--\nAnother reload is still in progress";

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

    /// Makes HAProxy read its file again, and returns the new worker.
    pub(crate) async fn reload(&self) -> Result<Process, Error> {
        let before = self.begin_reload().await?;
        let reloads = |processes: &Processes| processes.master.as_ref().map(|master| master.reloads);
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

    /// Asks for a reload until HAProxy takes the request, and returns its processes from before.
    async fn begin_reload(&self) -> Result<Processes, Error> {
        let begun = Instant::now();
        while begun.elapsed() < RELOAD_TIMEOUT {
            let before = self.processes().await?;
            match self.0.ask("reload;quit").await {
                Ok(answer) if answer.starts_with(BUSY) => sleep(PAUSE).await,
                // Since 2.7, HAProxy answers after the reload, with the alerts that it has kept.
                Ok(answer) if answer.starts_with("Success=0") => {
                    let said = answer.split_once("--\n").map_or("", |(_, said)| said);
                    return Err(Error::Refused(said.to_owned()));
                }
                // A reload may take long, and connections break when the master restarts.
                Ok(_) | Err(socket::Error::Hung(..) | socket::Error::Broken { .. }) => return Ok(before),
                Err(error) => return Err(error.into()),
            }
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

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{
        io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
        net::UnixListener,
    };

    /// Answers like the master of HAProxy 3.2, whose worker still reads its file at the first two requests to reload.
    async fn starting_master(listener: UnixListener) {
        let mut requests = 0_u32;
        loop {
            let mut stream = BufReader::new(listener.accept().await.unwrap().0);
            let mut line = String::new();
            stream.read_line(&mut line).await.unwrap();
            requests += u32::from(line.starts_with("reload"));
            let reloads = requests.saturating_sub(2);
            let answer = match (line.starts_with("reload"), reloads) {
                (true, 0) => "Success=0\n--\nAnother reload is still in progress.\n\n".to_owned(),
                (true, _) => "Success=1\n--\n\n".to_owned(),
                (false, _) => format!(
                    "#<PID> <type> <reloads> <uptime> <version>\n9 master {reloads} [failed: 0] 0d00h00m03s 3.2.26\n\
                     # workers\n1{reloads} worker 0 0d00h00m03s 3.2.26\n\n"
                ),
            };
            stream.write_all(answer.as_bytes()).await.unwrap();
            if !line.ends_with(";quit\n") {
                stream.read_to_end(&mut Vec::new()).await.unwrap();
            }
        }
    }

    #[tokio::test]
    async fn a_reload_waits_for_one_that_is_in_progress() {
        let directory = tempfile::tempdir().unwrap();
        let master = Master(Socket(directory.path().join("master.sock")));
        tokio::spawn(starting_master(UnixListener::bind(&master.0.0).unwrap()));
        assert_eq!(master.reload().await.unwrap().pid, 11);
    }
}
