//! The list of servers that announce themselves to the master. A server stays in the list until an operator
//! removes the server.

use super::{Clock, clock_ahead_ms};
use proto_types::{
    FrameworkId, Now,
    server::{ServerChange, ServerKey, ServerState},
    subject::{Subject, SubjectKind},
    time::Wall,
};
use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

pub(super) const BALANCER: &str = "haproxy-gen";

/// A server that is silent for this long is down.
const SILENCE_MAX: Duration = Duration::from_secs(10);

/// A load balancer counts as down if it has not reported to a new leader within this time.
///
/// The time is short, because the balancer may have died together with the previous leader. In that case, requests have
/// already been failing since before the election.
const FIRST_SILENCE_OF_BALANCER_MAX: Duration = Duration::from_secs(3);

/// How long a server's scheduler may be disconnected before the server counts as down.
///
/// The master sometimes closes the streams of healthy schedulers, for example when the cluster gets its first user. A
/// healthy scheduler subscribes again within this time.
const RESUBSCRIPTION_MAX: Duration = Duration::from_secs(2);

/// The detector reports a clock that differs from the master's clock by more than this many milliseconds.
const CLOCK_DIFFERENCE_MAX_MS: u64 = 2000;

const SERVERS_MAX: usize = 1024;

/// The maximum number of listed servers that one principal may announce from one machine.
const SERVERS_OF_SENDER_MAX: usize = 32;

/// The server role of the proxy that runs on an agent and gives services stable addresses.
pub const VIP_PROXY: &str = "vip-proxy";

/// The master adds no further [`VIP_PROXY`] once the list has this many servers.
///
/// Every agent may run a proxy, so proxies alone could fill the list. The remaining entries stay free for other
/// servers, because clients use the list to find the frameworks.
const SERVERS_WITH_PROXIES_MAX: usize = 900;

pub type StoredServers = BTreeMap<ServerKey, ServerState>;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerReport {
    pub state: ServerState,
    pub clock: Wall,
    /// How far the server's clock is behind the master's clock, if the server measures that.
    pub behind_ms: Option<u64>,
    /// When the server's process started, according to the server's own clock. This is `None` if the server
    /// does not report it.
    pub started: Option<Wall>,
}

/// The list has no room for another server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "the master lists at most {SERVERS_MAX} servers, at most {SERVERS_OF_SENDER_MAX} per sender, and no further proxy \
     from {SERVERS_WITH_PROXIES_MAX} servers on"
)]
pub struct TooManyServers;

#[derive(Debug, Default)]
pub(super) struct Servers {
    known: BTreeMap<ServerKey, Server>,
    stored: StoredServers,
}

#[derive(Debug)]
pub(super) struct Server {
    pub(super) state: ServerState,
    /// When the server last reported. If the server has not reported in this term, this is the start of the term.
    last_seen: Now,
    /// The times in the server's latest report. This is `None` until the server has reported to this leader.
    report: Option<Timing>,
    /// This is set if the server was its framework's scheduler, and then lost its connection for too long or was
    /// replaced by another instance. The server's next report clears this field.
    lost: Option<Wall>,
    /// When the server's scheduler lost its connection to the master. A report or a new subscription clears this field.
    disconnected: Option<Now>,
}

#[derive(Debug, Clone, Copy)]
struct Timing {
    /// How far the server's clock is ahead of the master's clock, in milliseconds.
    ahead_ms: i64,
    /// If the server's clock is wrong, this has the difference in milliseconds and the time when the difference began.
    /// A clock only counts as wrong after two reports in a row have shown the difference, because a single report may
    /// have been delayed.
    wrong_clock: Option<(i64, Wall)>,
    started: Option<Wall>,
}

impl Server {
    /// Whether the server is the leading instance of this framework. For a server that is down, this says whether it
    /// was the leading instance when it went down.
    pub(super) fn leads(&self, framework: &FrameworkId) -> bool {
        !self.state.is_standby && self.state.framework.as_ref() == Some(framework)
    }

    /// If the server is down, returns the reason and the start of the outage.
    pub(super) fn down(&self) -> Option<(&'static str, Wall)> {
        let silent = self.state.silent_since.map(|since| ("It has stopped reporting to the leading master.", since));
        self.lost.map(|since| ("Its scheduler has lost the connection to the leading master.", since)).or(silent)
    }

    pub(super) fn is_up(&self) -> bool {
        self.report.is_some() && self.down().is_none()
    }

    pub(super) fn last_seen(&self) -> Wall {
        self.state.silent_since.unwrap_or(self.last_seen.wall)
    }

    /// Whether the report `new` comes from this server, although the report's key differs from the server's `key`. A
    /// key can change when a server moves or restarts.
    ///
    /// An equal server id is not enough, because a second process with a copy of the server's directory has the same
    /// id. So the report must come from the same process, or from one that started after this server's last report.
    fn is_continued_by(&self, key: &ServerKey, new_key: &ServerKey, new: &ServerReport, now: Now) -> bool {
        // Server ids are not secret. So the principal or the address must match too, or anybody could replace another
        // server's entry.
        let is_related = key.principal == new_key.principal || key.address == new_key.address;
        let has_id = is_related && !self.state.id.is_empty() && self.state.id == new.state.id;
        let is_local = key.address.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback());
        let has_machine = key.machine == new_key.machine || !is_local && key.principal == new_key.principal;
        let has_address = key.address == new_key.address && has_machine;
        let ended_before = self.report.is_none() || now.monotonic.since(self.last_seen.monotonic) >= new.uptime();
        let is_same_process = has_id && self.report.is_some_and(|old| old.started == new.started);
        key.role == new_key.role && (is_same_process || ended_before && (has_id || has_address))
    }
}

impl ServerReport {
    fn uptime(&self) -> Duration {
        Duration::from_millis(self.started.map_or(0, |started| self.clock.0.saturating_sub(started.0)))
    }

    fn timing(&self, before: Option<&Server>, now: Now) -> Timing {
        let ahead_ms = clock_ahead_ms(self.clock, now.wall, self.behind_ms);
        let wrong_clock = before.and_then(|before| {
            let earlier = before.report?;
            let least = std::cmp::min_by_key(earlier.ahead_ms, ahead_ms, |ms| ms.unsigned_abs());
            let since = earlier.wrong_clock.map_or(before.last_seen.wall, |(_, since)| since);
            (least.unsigned_abs() > CLOCK_DIFFERENCE_MAX_MS).then_some((least, since))
        });
        Timing { ahead_ms, wrong_clock, started: self.started }
    }
}

impl Servers {
    pub(super) fn recover(stored: StoredServers, now: Now) -> Self {
        let expected = |state: &ServerState| Server {
            state: state.clone(),
            last_seen: now,
            report: None,
            lost: None,
            disconnected: None,
        };
        Self { known: stored.iter().map(|(key, state)| (key.clone(), expected(state))).collect(), stored }
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = (&ServerKey, &Server)> {
        self.known.iter()
    }

    pub(super) fn note(&mut self, key: ServerKey, report: ServerReport, now: Now) -> Result<(), TooManyServers> {
        let before = self.known.remove(&key).or_else(|| self.take_predecessor(&key, &report, now));
        if before.is_none() {
            self.make_room(&key)?;
        }
        let timing = Some(report.timing(before.as_ref(), now));
        let mut state = report.state;
        if let Some(framework) = state.framework.as_ref().filter(|_| !state.is_standby) {
            for server in self.known.values_mut().filter(|server| server.leads(framework)) {
                server.lost.get_or_insert(now.wall);
                server.state.is_standby = true;
            }
        }
        // A standby does not report its framework's id. If this server reported the id earlier, when it was the leading
        // instance, keep that id.
        let remembered = before.filter(|before| before.state.id == state.id).and_then(|before| before.state.framework);
        state.framework = state.framework.or(remembered);
        self.known.insert(key, Server { state, last_seen: now, report: timing, lost: None, disconnected: None });
        Ok(())
    }

    /// If the reporting server is already listed under an older key, this removes and returns the old entry.
    fn take_predecessor(&mut self, key: &ServerKey, report: &ServerReport, now: Now) -> Option<Server> {
        let candidates = self.known.iter().filter(|(old, server)| server.is_continued_by(old, key, report, now));
        let old = candidates.max_by_key(|(old, _)| (old.address == key.address, old.machine == key.machine))?.0.clone();
        self.known.remove(&old)
    }

    /// If the list is full, removes the server that has been silent the longest.
    fn make_room(&mut self, key: &ServerKey) -> Result<(), TooManyServers> {
        let is_sibling = |other: &ServerKey| other.principal == key.principal && other.machine == key.machine;
        let has_too_many = self.known.keys().filter(|other| is_sibling(other)).count() >= SERVERS_OF_SENDER_MAX;
        let limit = if key.role == VIP_PROXY { SERVERS_WITH_PROXIES_MAX } else { SERVERS_MAX };
        if has_too_many || self.known.len() >= limit {
            let candidates = self.known.iter().filter(|(other, _)| !has_too_many || is_sibling(other));
            let silent = candidates.filter_map(|(other, server)| Some((server.state.silent_since?, other)));
            let oldest = silent.min().ok_or(TooManyServers)?.1.clone();
            self.known.remove(&oldest);
        }
        Ok(())
    }

    /// Records when the framework lost its scheduler. If `time` is `None`, a scheduler has subscribed again.
    pub(super) fn note_disconnection(&mut self, framework: &FrameworkId, time: Option<Now>) {
        for server in self.known.values_mut().filter(|server| server.leads(framework)) {
            server.disconnected = time;
        }
    }

    pub(super) fn remove(&mut self, key: &ServerKey) {
        self.known.remove(key);
    }

    /// Marks the servers that have been silent for too long.
    pub(super) fn check_silence(&mut self, now: Now) {
        for (key, server) in &mut self.known {
            let lasting = server.disconnected.filter(|time| now.monotonic.since(time.monotonic) >= RESUBSCRIPTION_MAX);
            server.lost = server.lost.or(lasting.map(|time| time.wall));
            // Only load balancers of version 0.2 report no id. They need longer to find a new leader, so they get the
            // normal timeout instead of the short one.
            let is_urgent = server.report.is_none() && key.role == BALANCER && !server.state.id.is_empty();
            let timeout = if is_urgent { FIRST_SILENCE_OF_BALANCER_MAX } else { SILENCE_MAX };
            if now.monotonic.since(server.last_seen.monotonic) >= timeout {
                server.state.silent_since.get_or_insert(server.last_seen.wall);
            }
        }
    }

    pub(super) fn unstored(&self) -> Vec<ServerChange> {
        let removed = self.stored.keys().filter(|key| !self.known.contains_key(key)).map(|key| (key.clone(), None));
        let changed = self.known.iter().filter(|(key, server)| self.stored.get(key) != Some(&server.state));
        removed.chain(changed.map(|(key, server)| (key.clone(), Some(server.state.clone())))).collect()
    }

    pub(super) fn note_stored(&mut self, changes: Vec<ServerChange>) {
        for (key, state) in changes {
            match state {
                Some(state) => self.stored.insert(key, state),
                None => self.stored.remove(&key),
            };
        }
    }

    /// Whether a server on another machine has the same address.
    pub(super) fn is_ambiguous(&self, key: &ServerKey) -> bool {
        self.known.keys().any(|other| other.address == key.address && other.machine != key.machine)
    }

    /// Returns the subject that names the server in a problem. The name includes the machine if a server on another
    /// machine has the same address.
    pub(super) fn unique_subject(&self, key: &ServerKey) -> Subject {
        let mut named = subject(key);
        if self.is_ambiguous(key) {
            named.name += &format!(" on {}", key.machine);
        }
        named
    }

    pub(super) fn clocks(&self) -> impl Iterator<Item = Clock> {
        self.known.iter().filter(|(_, server)| server.is_up()).filter_map(|(key, server)| {
            let (ahead_ms, since) = server.report?.wrong_clock?;
            Some(Clock { subject: subject(key), host: key.machine.clone(), ahead_ms, since })
        })
    }
}

pub(super) fn subject(key: &ServerKey) -> Subject {
    Subject::new(SubjectKind::Server, &key.address).named(&format!("{} at {}", key.role, key.address))
}
