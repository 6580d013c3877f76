//! A candidacy and its client.

use super::{
    TICK,
    client::{Client, Event, NoSession},
    leader_state::{LeaderPublisher, LeaderWatcher, Requests},
    now, runtime,
    server_kind::ServerKind,
};
use crate::{Address, entry::author, lease::SharedLease};
use coordination_core::{Answer, Candidacy, Config, Effect, End, Input, Paths, Ticket};
use std::{collections::VecDeque, time::Duration};
use tokio::{task::JoinSet, time::Interval};
use uuid::Uuid;

/// A candidacy and its client, from the beginning of a session to its end.
pub(super) struct Campaign {
    client: Client,
    core: Candidacy,
    asked: JoinSet<(Ticket, Answer)>,
    ticks: Interval,
    /// What came of inputs and is not told yet.
    effects: VecDeque<Effect>,
    lease: SharedLease,
    /// Finds out who leads meanwhile, with the same session.
    watcher: LeaderWatcher,
    looked: JoinSet<(Ticket, Answer)>,
}

impl Campaign {
    pub(super) async fn begin(
        address: Address,
        session_timeout: Duration,
        leader_state: LeaderPublisher,
        kind: Option<ServerKind>,
        may_begin_log: bool,
    ) -> Result<Self, NoSession> {
        let client = Client::begin(&address, session_timeout).await?;
        let granted = client.session_timeout();
        if granted != session_timeout {
            let wanted = humantime::format_duration(session_timeout);
            let granted = humantime::format_duration(granted);
            tracing::info!(
                "ZooKeeper grants a session timeout of {granted}, not {wanted}: its servers limit it with \
                 minSessionTimeout and maxSessionTimeout"
            );
        }
        let paths = Paths::new(address.path());
        client.create_base_nodes(&paths).await?;
        if let Some(kind) = kind {
            kind.check(&client, &paths, may_begin_log).await?;
        }
        Ok(Self::with_client(client, paths, granted, leader_state))
    }

    fn with_client(client: Client, paths: Paths, session_timeout: Duration, leader_state: LeaderPublisher) -> Self {
        let nonce = Uuid::new_v4().simple().to_string();
        let mut campaign = Self {
            client,
            watcher: LeaderWatcher::new(paths.root(), leader_state),
            looked: JoinSet::new(),
            core: Candidacy::new(Config { paths, nonce, session_timeout, peek: author }, now()),
            asked: JoinSet::new(),
            ticks: tokio::time::interval(TICK),
            effects: VecDeque::new(),
            lease: SharedLease::default(),
        };
        // The client is connected: it has answered.
        campaign.give(Input::Connected);
        let requests = campaign.watcher.connected();
        campaign.look(requests);
        campaign
    }

    /// Asks what the watcher wants to know.
    fn look(&mut self, requests: Requests) {
        for (ticket, request) in requests {
            let answer = self.client.ask(request);
            self.looked.spawn_on(async move { (ticket, answer.await) }, &runtime::handle());
        }
    }

    /// Gives the machine an input. What is to be asked is asked, the rest is what comes next.
    pub(super) fn give(&mut self, input: Input) {
        for effect in self.core.handle(now(), input) {
            if let Effect::Ask(ticket, request) = effect {
                let answer = self.client.ask(request);
                self.asked.spawn_on(async move { (ticket, answer.await) }, &runtime::handle());
            } else {
                self.effects.push_back(effect);
            }
        }
        self.lease.extend(self.core.leads_until());
    }

    /// Nobody waits for the answer, because the next leader asks again.
    pub(super) fn claim(&self, kind: ServerKind, path: &str) {
        runtime::handle().spawn(self.client.ask(kind.claim(&Paths::new(path))));
    }

    /// Frees the room that dead leaders have taken. Whatever fails here goes with the next compaction.
    pub(super) fn remove_leftovers(&mut self, leftovers: crate::replay::Leftovers, path: &str) {
        self.give(Input::Prune(leftovers.replaced_before));
        let zookeeper = self.client.zookeeper.clone();
        let paths = Paths::new(path);
        runtime::handle().spawn(async move {
            for (index, bytes) in leftovers.emptied_pieces {
                if let Err(error) = zookeeper.set_data(&paths.entry(index), &bytes, None).await {
                    return tracing::debug!(%error, index, "cannot empty a piece of an unfinished snapshot");
                }
            }
        });
    }

    /// Until when the leader may believe that it leads.
    pub(super) fn lease(&self) -> SharedLease {
        self.lease.clone()
    }

    /// What comes next. Safe to cancel.
    pub(super) async fn next(&mut self) -> Effect {
        loop {
            if let Some(effect) = self.effects.pop_front() {
                return effect;
            }
            let input = tokio::select! {
                // That the connection broke is known before the answers that came over it.
                biased;
                event = self.client.next_event() => match event {
                    Event::Connected => {
                        let requests = self.watcher.connected();
                        self.look(requests);
                        Input::Connected
                    }
                    Event::Disconnected => {
                        self.watcher.disconnected();
                        Input::Disconnected
                    }
                    Event::Changed(path) => {
                        let requests = self.watcher.changed(&path);
                        self.look(requests);
                        Input::Changed(path)
                    }
                    Event::Expired => return Effect::Ended(End::SessionLost),
                },
                Some(answered) = self.asked.join_next() => match answered {
                    Ok((ticket, answer)) => Input::Answered(ticket, answer),
                    Err(_) => continue,
                },
                Some(answered) = self.looked.join_next() => {
                    if let Ok((ticket, answer)) = answered {
                        let requests = self.watcher.answered(ticket, answer);
                        self.look(requests);
                    }
                    continue;
                }
                _ = self.ticks.tick() => {
                    let requests = self.watcher.tick();
                    self.look(requests);
                    Input::Tick
                }
            };
            self.give(input);
        }
    }

    /// Ends the session.
    pub(super) async fn close(self) {
        self.client.close().await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zookeeper::{SESSION_TIMEOUT, test_server::Server};

    #[tokio::test]
    async fn that_it_ended_with_what_it_was_given_comes_next() {
        let server = Server::start().await;
        let address = server.address();
        let client = server.serve(Client::begin(&address, SESSION_TIMEOUT)).await.unwrap();
        // A lease of no length is over when it is looked at first.
        let mut campaign =
            Campaign::with_client(client, Paths::new(address.path()), Duration::ZERO, LeaderPublisher::default());
        let next = tokio::time::timeout(SESSION_TIMEOUT, campaign.next()).await;
        assert_eq!(next, Ok(Effect::Ended(End::LeaseOver)));
    }
}
