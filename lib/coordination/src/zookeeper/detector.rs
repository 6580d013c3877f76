//! Following who leads.
//!
//! ZooKeeper allows each address only so many connections, and on some machines many programs look for the leader. So
//! these ([`Detector::on_demand`]) give their session back as soon as somebody leads. They begin another one when they doubt
//! that this is still so.

use super::{
    SESSION_TIMEOUT, TICK,
    client::{Client, Event},
    leader_state::{LeaderPublisher, LeaderState, LeaderWatcher},
    now,
};
use crate::{Address, Leader};
use coordination_core::{Answer, Lease, Ticket};
use std::{
    sync::{Arc, Mutex, PoisonError, Weak},
    time::Duration,
};
use tokio::{
    sync::watch,
    task::{AbortHandle, JoinSet},
    time::Instant,
};

/// Between attempts to begin a session.
const RETRY: Duration = Duration::from_secs(1);

/// How long a doubted leader is watched. A leader that died is shown until its session ends.
const RECHECK_TIME: Duration = Duration::from_secs(20);

/// Between two looks of those who wait for another leader although nothing makes them doubt the present one: one that
/// stands still, or is cut off, does not say that it leads no more.
const POLL_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub struct Detector {
    leader_state: watch::Receiver<LeaderState>,
    interest: watch::Sender<WatchPeriod>,
    task: AbortHandle,
}

/// Why no leader is known.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NoLeader {
    #[error("no master leads there")]
    NotElected,
    /// With the text of [`LeaderState::error`].
    #[error("{0}")]
    Unknown(String),
}

/// How closely the leader is followed.
#[derive(Debug, Clone, Copy)]
struct WatchPeriod {
    /// Time of the last request for the leader.
    since: Instant,
    /// Until then, or until another leads, the session is kept. None: it is always kept.
    until: Option<Instant>,
}

impl Detector {
    /// Begins to follow, with a session that is kept: for those who are asked at any time who leads.
    #[must_use]
    pub fn new(address: Address) -> Self {
        Self::begin(address, WatchPeriod { since: Instant::now(), until: None })
    }

    /// Finds the leader, and needs no session from then on until somebody doubts it.
    #[must_use]
    pub fn on_demand(address: Address) -> Self {
        let now = Instant::now();
        Self::begin(address, WatchPeriod { since: now, until: Some(now) })
    }

    /// The on-demand detector that all parts of this process share for an address, so that they need one session together.
    #[must_use]
    pub fn shared(address: Address) -> Arc<Self> {
        static SHARED: Mutex<Vec<(Address, Weak<Detector>)>> = Mutex::new(Vec::new());
        let mut shared = SHARED.lock().unwrap_or_else(PoisonError::into_inner);
        // One whose runtime has ended finds nobody any more.
        shared.retain(|(_, detector)| detector.upgrade().is_some_and(|detector| !detector.task.is_finished()));
        if let Some(detector) =
            shared.iter().find(|(known, _)| *known == address).and_then(|(_, known)| known.upgrade())
        {
            return detector;
        }
        let detector = Arc::new(Self::on_demand(address.clone()));
        shared.push((address, Arc::downgrade(&detector)));
        detector
    }

    fn begin(address: Address, interest: WatchPeriod) -> Self {
        let published = LeaderPublisher::default();
        let leader_state = published.subscribe();
        let (interest, interested) = watch::channel(interest);
        let task = tokio::spawn(follow(address, published, interested)).abort_handle();
        Self { leader_state, interest, task }
    }

    /// The present state, and every change. An on-demand detector learns of changes only while somebody doubts the leader.
    #[must_use]
    pub fn subscribe(&self) -> watch::Receiver<LeaderState> {
        self.leader_state.clone()
    }

    /// Says that the leader may have changed, for example because it does not answer. It is watched for a while.
    pub fn recheck(&self) {
        self.look(RECHECK_TIME);
    }

    fn look(&self, longer: Duration) {
        self.interest.send_if_modified(|interest| {
            let now = Instant::now();
            interest.since = now;
            interest.until = interest.until.map(|until| until.max(now + longer));
            // A session that is kept needs no reminder.
            interest.until.is_some()
        });
    }

    /// Waits until somebody leads, for so long at most. Who asks again doubts the leader of the first answer.
    pub async fn leader(&self, time_limit: Duration) -> Result<Leader, NoLeader> {
        let mut leader_state = self.subscribe();
        if leader_state.borrow().leader.is_some() {
            self.recheck();
        }
        let found = tokio::time::timeout(time_limit, leader_state.wait_for(|state| state.leader.is_some())).await;
        if let Ok(Ok(state)) = found
            && let Some(leader) = state.leader.clone()
        {
            return Ok(leader);
        }
        let error = self.leader_state.borrow().error.clone();
        Err(error.map_or(NoLeader::NotElected, NoLeader::Unknown))
    }

    /// Waits until another master leads than the one at this address. Looks from time to time.
    pub async fn other_than(&self, address: &str) -> Leader {
        loop {
            // Callers may start waiting anew after each message, so the time counts from the last look.
            let due = self.interest.borrow().since + POLL_INTERVAL;
            tokio::select! {
                leader = self.replaced(address) => return leader,
                () = tokio::time::sleep_until(due) => self.look(Duration::ZERO),
            }
        }
    }

    /// Waits until another master is known to lead than the one at this address. Does not look by itself.
    pub async fn replaced(&self, address: &str) -> Leader {
        let mut leader_state = self.subscribe();
        let other = leader_state.wait_for(|seen| seen.leader.as_ref().is_some_and(|leader| leader.address != address));
        match other.await.ok().and_then(|seen| seen.leader.clone()) {
            Some(leader) => leader,
            None => std::future::pending().await,
        }
    }
}

impl Drop for Detector {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn follow(address: Address, leader_state: LeaderPublisher, mut interest: watch::Receiver<WatchPeriod>) {
    loop {
        match Client::begin(&address, SESSION_TIMEOUT).await {
            Ok(mut client) => {
                let watcher = LeaderWatcher::new(address.path(), leader_state.clone());
                let satisfied = watch_with(&mut client, watcher, &leader_state, &interest).await;
                client.close().await;
                if let Some(looked) = satisfied {
                    let wanted = interest.wait_for(|interest| interest.until.is_none() || interest.since > looked);
                    if wanted.await.is_err() {
                        return;
                    }
                    continue;
                }
            }
            Err(error) => leader_state.report(error.to_string()),
        }
        tokio::time::sleep(RETRY.mul_f64(rand::random_range(0.5..1.0))).await;
    }
}

/// Follows with one client. Answers when it looked last, once somebody leads and nobody doubts it; none: the client has to
/// be given up.
async fn watch_with(
    client: &mut Client,
    mut watcher: LeaderWatcher,
    leader_state: &LeaderPublisher,
    interest: &watch::Receiver<WatchPeriod>,
) -> Option<Instant> {
    let mut asked: JoinSet<(Ticket, Answer)> = JoinSet::new();
    let mut ticks = tokio::time::interval(TICK);
    let mut lease = Lease::new(client.session_timeout(), now());
    let begun = Instant::now();
    let before = leader_state.leader();
    let mut requests = watcher.connected();
    loop {
        let present = *interest.borrow();
        let is_enough = |until| Instant::now() >= until || leader_state.leader() != before;
        if watcher.sees_leader() && present.until.is_some_and(is_enough) {
            return Some(begun.max(present.since));
        }
        for (ticket, request) in requests.drain(..) {
            let answer = client.ask(request);
            asked.spawn(async move { (ticket, answer.await) });
        }
        requests = tokio::select! {
            biased;
            event = client.next_event() => match event {
                Event::Connected => watcher.connected(),
                Event::Disconnected => {
                    watcher.disconnected();
                    Vec::new()
                }
                Event::Changed(path) => watcher.changed(&path),
                Event::Expired => return None,
            },
            Some(answered) = asked.join_next() => {
                let Ok((ticket, answer)) = answered else { continue };
                if answer != Answer::Lost {
                    lease.renew(now());
                }
                watcher.answered(ticket, answer)
            }
            _ = ticks.tick() => {
                if lease.is_over(now()) {
                    return None;
                }
                watcher.tick()
            }
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn whoever_waits_for_another_leader_pauses_between_looks() {
        let long_ago = Instant::now().checked_sub(2 * POLL_INTERVAL).unwrap();
        for until in [None, Some(long_ago)] {
            let interest = WatchPeriod { since: long_ago, until };
            let detector = Detector::begin("zk://127.0.0.1:1/proffer".parse().unwrap(), interest);
            detector.look(Duration::ZERO);
            assert!(detector.interest.borrow().since + POLL_INTERVAL > Instant::now(), "{until:?}");
        }
    }
}
