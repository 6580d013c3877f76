//! Keeps the status up to date while this master leads, and announces this master while it stands by.

use super::{
    StatusMonitor,
    announcement::MASTER,
    term::{Term, election},
};
use crate::{read_model::ReadModel, security::AccessStore};
use master_core::problems::{Clock, ELECTION_WINDOW, Election, VIP_PROXY, ZooKeeperServer};
use proffer_client::datetime;
use proffer_proto::v1;
use proffer_server::{gate::Caller, shutdown::CancellationToken};
use proto_types::{Epoch, subject::Subject, time::Wall};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

/// Between two looks at everything that changes without notice, such as the time left until a certificate expires.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

const PAUSE_MIN: Duration = Duration::from_millis(25);

/// The pause is also this many times as long as the update took.
const PAUSE_FACTOR: u32 = 20;

/// Between two examinations of ZooKeeper's servers.
const ZOOKEEPER_INTERVAL: Duration = Duration::from_secs(3);

/// The pause before each reading of earlier elections. Other masters may hand over their events late.
const ELECTION_PAUSES: [Duration; 4] =
    [Duration::ZERO, Duration::from_secs(2), Duration::from_secs(10), Duration::from_secs(60)];

impl StatusMonitor {
    /// Stands by and leads in turn, for ever.
    pub(super) async fn observe(self: Arc<Self>) {
        let mut terms = self.handle.terms();
        loop {
            match self.handle.model().ok().zip(self.security.current_access()) {
                Some((model, access)) => {
                    access.ended.run_until_cancelled(Box::pin(self.lead(&model, &access))).await;
                    self.step_down(model.epoch);
                }
                None => self.stand_by(&mut terms).await,
            }
        }
    }

    /// Announces this master until its next term begins.
    async fn stand_by(&self, terms: &mut watch::Receiver<Epoch>) {
        let announcements = watch::Sender::new(self.as_standby());
        let stop = CancellationToken::new();
        let _ends_announcing = stop.clone().drop_guard();
        self.security.member.announce(announcements.subscribe(), &stop);
        // Its pages move to https when the cluster is secured.
        while tokio::time::timeout(POLL_INTERVAL, terms.changed()).await.is_err() {
            announcements.send_if_modified(|said| std::mem::replace(said, self.as_standby()) != *said);
        }
    }

    pub(super) fn as_standby(&self) -> v1::Announcement {
        let role = MASTER.to_owned();
        let address = self.security.member.advertised().to_owned();
        let url = self.url();
        v1::Announcement {
            role,
            address,
            url,
            is_standby: true,
            capabilities: vec![v1::Capability::NamedFrameworks.into()],
            ..v1::Announcement::default()
        }
    }

    async fn lead(&self, model: &ReadModel, access: &AccessStore) {
        tokio::join!(
            self.follow(model, access),
            self.read_elections(model),
            self.examine_zookeeper(model),
            self.follow_control_machines(model),
            self.locate_machines(model),
            self.check_host_names(model),
            self.keep_servers_stored(model)
        );
    }

    async fn follow(&self, model: &ReadModel, access: &AccessStore) {
        let mut versions = model.versions();
        let mut directory = access.changes.subscribe();
        let mut next_poll = Instant::now();
        loop {
            let begin = Instant::now();
            if begin >= next_poll {
                self.poll(model, access);
                next_poll = begin + POLL_INTERVAL;
            }
            self.update(model, access);
            sleep(PAUSE_MIN.max(begin.elapsed() * PAUSE_FACTOR).min(POLL_INTERVAL)).await;
            tokio::select! {
                _ = versions.changed() => {}
                () = self.update_wanted.notified() => {}
                _ = directory.changed() => next_poll = begin,
                () = tokio::time::sleep_until(next_poll) => {}
            }
        }
    }

    /// Looks at clocks, certificates and the history.
    pub(super) fn poll(&self, model: &ReadModel, access: &AccessStore) {
        self.note_leader(model);
        let principals = |term: &mut Term| term.detector.servers().map(|(key, ..)| key.principal.clone()).collect();
        let listed = self.with_term(model, principals).unwrap_or_default();
        *access.listed_servers.lock().unwrap_or_else(std::sync::PoisonError::into_inner) = listed;
        let snapshot = model.snapshot();
        let clocks = self.usages.clock_differences().into_iter().filter_map(|(id, ahead_ms, since)| {
            let host = snapshot.agents.get(&id)?.info.hostname.clone();
            Some(Clock { subject: Subject::agent(&id, &host), host, ahead_ms, since })
        });
        let clocks = clocks.collect();
        let security = access.problems(Wall(datetime::now()));
        let history_error = self.events.error();
        let is_proxy =
            |server: &v1::ServerRecord| server.announcement.as_ref().is_some_and(|one| one.role == VIP_PROXY);
        let has_proxies = self.shown.load().as_ref().is_some_and(|status| status.servers.iter().any(is_proxy));
        let setups = [self.usages.setups(&snapshot, has_proxies), self.host_names.problems(&snapshot)].concat();
        self.with_term(model, |term| {
            let observations = &mut term.observations;
            observations.clocks = clocks;
            observations.security = security;
            observations.history_error = history_error;
            observations.setups = setups;
        });
    }

    async fn read_elections(&self, model: &ReadModel) {
        let own = election(model);
        let window_ms = u64::try_from(ELECTION_WINDOW.as_millis()).unwrap_or(u64::MAX);
        let kinds = vec!["leader_elected".to_owned()];
        let since_ms = Some(own.time.0.saturating_sub(window_ms));
        let request = v1::ListEventsRequest { kinds, since_ms, ..v1::ListEventsRequest::default() };
        for pause in ELECTION_PAUSES {
            sleep(pause).await;
            // A history that cannot be read is a problem of its own.
            let Ok(page) = self.events.list(&Caller::unchecked(), request.clone()).await else { continue };
            let earlier = page.events.iter().filter_map(recorded_election).filter(|one| one.epoch < own.epoch);
            let elections = earlier.chain([own.clone()]).collect();
            self.with_term(model, |term| term.observations.elections = elections);
            self.update_wanted.notify_one();
        }
    }

    async fn examine_zookeeper(&self, model: &ReadModel) {
        let mut faulty: Vec<String> = Vec::new();
        while let Some(ensemble) = self.security.policy.zookeeper() {
            let faults = coordination::zookeeper::examine_servers(&ensemble).await;
            let examined: Vec<_> = ensemble.servers().iter().cloned().zip(faults).collect();
            // A fault counts at the second time it is seen, since servers pause while they elect their own leader.
            let states = examined.iter().cloned().map(|(address, fault)| ZooKeeperServer {
                fault: fault.filter(|_| faulty.contains(&address)),
                address,
            });
            self.with_term(model, |term| term.observations.zookeeper = states.collect());
            self.update_wanted.notify_one();
            faulty = examined.into_iter().filter_map(|(address, fault)| fault.and(Some(address))).collect();
            sleep(ZOOKEEPER_INTERVAL).await;
        }
    }
}

fn recorded_election(event: &v1::HistoryEvent) -> Option<Election> {
    let epoch = event.details.get("epoch")?.parse().ok()?;
    let leader = event.details.get("leader")?.clone();
    Some(Election { time: Wall(event.time_ms), epoch: Epoch(epoch), leader })
}
