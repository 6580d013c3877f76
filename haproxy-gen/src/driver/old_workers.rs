//! Keeps track of HAProxy's old workers, and sends their last requests to current servers.

use crate::haproxy::master::{Error, Master};
use haproxy_gen_core::{
    apply::{OldWorker, Process, Running, ServerKey, shutdown_commands},
    model::Model,
    render::Rendered,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::time::Instant;

/// How long a worker that did not answer is left alone, so that it does not slow down every round.
const RETRY: Duration = Duration::from_secs(10);

/// With more commands, a line would be too long for HAProxy.
const COMMANDS_MAX: usize = 100;

/// The old workers, by process id.
#[derive(Debug, Default)]
pub(super) struct OldWorkers(BTreeMap<u32, TrackedWorker>);

#[derive(Debug, Default)]
struct TrackedWorker {
    /// None: it has not been asked yet.
    state: Option<OldWorker>,
    failed_at: Option<Instant>,
}

impl OldWorkers {
    /// The sessions that the workers still have, by backend.
    pub(super) async fn sessions(&mut self, master: &Master, workers: &[Process]) -> BTreeMap<String, u64> {
        let mut sessions = BTreeMap::new();
        for worker in workers {
            let known = self.0.entry(worker.pid).or_default();
            if known.failed_at.is_some_and(|failed_at| failed_at.elapsed() < RETRY) {
                continue;
            }
            let Ok(servers) = master.sessions_of(worker).await else {
                known.failed_at = Some(Instant::now());
                continue;
            };
            for (server, number) in servers {
                *sessions.entry(server.backend).or_default() += number;
            }
        }
        sessions
    }

    /// Ends the sessions with the servers that `expired` names for each worker.
    pub(super) async fn end_sessions(
        &mut self,
        master: &Master,
        workers: &[Process],
        expired: impl Fn(&mut OldWorker) -> BTreeSet<ServerKey>,
    ) {
        for worker in workers {
            let Some(known) = self.0.get_mut(&worker.pid) else { continue };
            let may_ask = known.failed_at.is_none_or(|failed_at| failed_at.elapsed() >= RETRY);
            let Some(state) = known.state.as_mut().filter(|_| may_ask) else { continue };
            let servers = expired(state);
            if servers.is_empty() {
                continue;
            }
            let ended = async {
                for commands in shutdown_commands(&master.list_sessions(worker).await?, &servers).chunks(COMMANDS_MAX) {
                    master.send(worker, commands).await?;
                }
                Ok::<(), Error>(())
            };
            match ended.await {
                Ok(()) => state.note_ended(servers),
                Err(_) => known.failed_at = Some(Instant::now()),
            }
        }
    }

    pub(super) async fn redirect(
        &mut self,
        master: &Master,
        workers: &[Process],
        model: &Model,
        rendered: &Rendered,
        running: &Running,
    ) {
        self.0.retain(|pid, _| workers.iter().any(|worker| worker.pid == *pid));
        for worker in workers {
            let known = self.0.entry(worker.pid).or_default();
            if known.failed_at.is_some_and(|failed_at| failed_at.elapsed() < RETRY) {
                continue;
            }
            let redirected = async {
                let state = match &mut known.state {
                    Some(state) => state,
                    unknown => unknown.insert(OldWorker::new(master.servers_of(worker).await?)),
                };
                for redirect in state.plan(model, rendered, running) {
                    let answer = master.send(worker, &redirect.commands).await?;
                    tracing::debug!(worker.pid, ?redirect.commands, answer, "redirected an old worker");
                    state.note(redirect);
                }
                Ok::<(), Error>(())
            };
            if let Err(error) = redirected.await {
                tracing::debug!(worker.pid, why = proffer_client::exit::chain(&error), "cannot redirect an old worker");
                known.failed_at = Some(Instant::now());
            }
        }
    }
}
