//! Opens the event stream, watches its heartbeats, and reconnects to the leader after a failure.

use crate::{Effect, Outcome, Session, StreamEnd, StreamId};
use proto_types::{
    SchedulerEvent, SchedulerId,
    retry::Backoff,
    scheduling::{Refusal, Resume, Subscribe, superseded},
    time::Monotonic,
};
use std::time::Duration;

/// How long a master may take to answer a subscription. The master writes to its log before it answers, and that write
/// is slow under load.
const SUBSCRIBE_TIMEOUT: Duration = Duration::from_secs(10);

/// The pauses between connection attempts. A shorter first pause would flood a restarting master with attempts. The
/// longest pause limits the load on a cluster that has no leader.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(5));

/// The stream counts as dead after this many missed heartbeats in a row.
const HEARTBEATS_MISSED_MAX: u32 = 5;

/// If a master has not answered a subscription after this long, the session tells the scheduler that it is
/// disconnected.
const REPORT_DELAY: Duration = Duration::from_secs(2);

/// While there is no subscription, the session tells the scheduler at this interval that it is still disconnected.
const REPORT_INTERVAL: Duration = Duration::from_secs(15);

/// If the master replaces this scheduler's event stream by a newer stream this many times in a row, the session assumes
/// that another scheduler has taken over.
///
/// The session must guess, because older masters do not report a takeover.
const REPLACEMENTS_MAX: u32 = 3;

/// How many redirects to another master the session follows in a row before it pauses. The limit is needed because
/// masters may redirect to each other in a loop.
const REDIRECTS_MAX: u32 = 3;

/// The state of the event stream and of the attempts to open it.
#[derive(Debug, Default)]
pub(crate) struct Link {
    state: State,
    /// The leader's address, if known.
    leader: Option<String>,
    /// The address of the current stream's master.
    current_master: String,
    next_master: usize,
    next_stream: u64,
    /// The number of consecutive failed connections.
    failures: u32,
    redirects: u32,
    replacements: u32,
    last_error: String,
    /// When the session next tells the scheduler that it is still disconnected. This is `None` until the session has
    /// reported the current disconnection for the first time.
    report_due: Option<Monotonic>,
    /// The last stream on which a master accepted this scheduler, either as the active scheduler or as a standby.
    answered_stream: Option<StreamId>,
}

#[derive(Debug, Default)]
enum State {
    #[default]
    Idle,
    Waiting {
        until: Monotonic,
    },
    Opening {
        stream: StreamId,
        until: Monotonic,
        /// When the session tells the scheduler that the master has not answered yet.
        report_at: Monotonic,
    },
    Open {
        stream: StreamId,
        heartbeat: Duration,
        last_seen: Monotonic,
    },
    Stopped,
}

impl Link {
    pub(crate) fn is_open(&self) -> bool {
        matches!(self.state, State::Open { .. })
    }

    pub(crate) fn is_stopped(&self) -> bool {
        matches!(self.state, State::Stopped)
    }

    pub(crate) const fn has_reached_master(&self) -> bool {
        self.answered_stream.is_some()
    }

    /// A human-readable description of the last failure.
    pub(crate) fn last_error(&self) -> &str {
        &self.last_error
    }

    pub(crate) fn deadline(&self) -> Option<Monotonic> {
        match &self.state {
            State::Idle | State::Stopped => None,
            State::Waiting { until } => Some(*until),
            State::Opening { until, report_at, .. } => Some(*until.min(report_at)),
            State::Open { heartbeat, last_seen, .. } => Some(*last_seen + *heartbeat * HEARTBEATS_MISSED_MAX),
        }
    }

    pub(crate) fn stream(&self) -> Option<StreamId> {
        match &self.state {
            State::Opening { stream, .. } | State::Open { stream, .. } => Some(*stream),
            State::Idle | State::Waiting { .. } | State::Stopped => None,
        }
    }

    pub(crate) fn stop(&mut self) -> Option<StreamId> {
        let stream = self.stream();
        self.state = State::Stopped;
        stream
    }

    /// Postpones the heartbeat timeout, because an event has arrived.
    pub(crate) fn record_activity(&mut self, now: Monotonic) {
        if let State::Open { last_seen, .. } = &mut self.state {
            *last_seen = now;
        }
    }

    /// Resets the failure counts. The session calls this when a heartbeat arrives, because a heartbeat shows that the
    /// stream is stable.
    pub(crate) fn reset_failures(&mut self) {
        self.failures = 0;
        self.redirects = 0;
        self.replacements = 0;
    }

    pub(crate) fn open(&mut self, stream: StreamId, heartbeat: Duration, now: Monotonic) {
        self.record_answer(stream);
        let heartbeat = heartbeat.max(Duration::from_millis(1));
        self.state = State::Open { stream, heartbeat, last_seen: now };
    }

    /// Handles the master's message that this scheduler is a standby. Returns whether this is the first such message on
    /// this stream.
    ///
    /// A standby's subscription stays unconfirmed until the standby takes over. Each message therefore extends the
    /// subscription's timeout.
    pub(crate) fn stand_by(&mut self, stream: StreamId, heartbeat: Duration, now: Monotonic) -> bool {
        let is_first_on_stream = self.answered_stream != Some(stream);
        self.record_answer(stream);
        self.failures = 0;
        let until = now + heartbeat.max(Duration::from_millis(1)) * HEARTBEATS_MISSED_MAX;
        self.state = State::Opening { stream, until, report_at: until };
        is_first_on_stream
    }

    fn record_answer(&mut self, stream: StreamId) {
        self.answered_stream = Some(stream);
        self.redirects = 0;
        self.report_due = None;
        self.leader = Some(self.current_master.clone());
    }

    fn choose_master(&mut self, masters: &[String]) -> String {
        let target = self.leader.clone().unwrap_or_else(|| {
            let master = masters.get(self.next_master % masters.len().max(1)).cloned().unwrap_or_default();
            self.next_master = self.next_master.wrapping_add(1);
            master
        });
        self.current_master.clone_from(&target);
        target
    }

    fn backoff(&mut self, jitter_permille: u16) -> Duration {
        let doubled = BACKOFF.pause_after(self.failures);
        self.failures = self.failures.saturating_add(1);
        doubled * (1000 + u32::from(jitter_permille)) / 2000
    }
}

impl Session {
    pub(crate) fn connect(&mut self) {
        let master = self.link.choose_master(&self.config.masters);
        self.state.forget_parts();
        self.link.next_stream += 1;
        let stream = StreamId(self.link.next_stream);
        let report_at = self.link.report_due.unwrap_or_default().max(self.now + REPORT_DELAY);
        self.link.state = State::Opening { stream, until: self.now + SUBSCRIBE_TIMEOUT, report_at };
        let resume = self.subscription.as_ref().filter(|subscription| subscription.resumable);
        let subscribe = Subscribe {
            framework: self.config.framework.clone(),
            incarnation: self.config.incarnation,
            scheduler: SchedulerId::new(&self.config.request_prefix).ok(),
            cluster: self.config.cluster.clone(),
            wants: self.config.wants.clone(),
            drain_policy: self.config.drain_policy,
            small_offers: self.config.small_offers,
            skips_reservations: self.config.skips_reservations,
            by_name: self.config.by_name,
            state_version: self.state.stored_version(),
            resume: resume
                .map(|subscription| Resume { session: subscription.session.clone(), after_event: subscription.last }),
        };
        self.out.push(Effect::OpenStream { stream, master, subscribe: Box::new(subscribe) });
    }

    pub(crate) fn on_link_tick(&mut self) {
        if self.link.deadline().is_none_or(|deadline| deadline > self.now) {
            return;
        }
        match self.link.state {
            State::Waiting { .. } => self.connect(),
            State::Opening { until, .. } if until > self.now => {
                self.report_disconnection("the master has not answered the subscription yet");
            }
            State::Opening { .. } => self.reconnect_later("the master did not answer the subscription"),
            State::Open { .. } => self.reconnect_later("no heartbeat from the master"),
            State::Idle | State::Stopped => {}
        }
    }

    pub(crate) fn on_stream_ended(&mut self, stream: StreamId, end: StreamEnd) {
        if self.link.stream() != Some(stream) {
            return;
        }
        match end {
            StreamEnd::Refused(refusal) => self.on_subscription_refused(refusal),
            StreamEnd::NotLeader(leader) => self.follow_leader(leader),
            StreamEnd::TooSlow => {
                self.disable_resume();
                self.reconnect_later("the master closed the stream because the scheduler read it too slowly");
            }
            StreamEnd::Broken(message) => self.reconnect_later(&message),
        }
    }

    /// Tells the scheduler why a stream is slow to open.
    pub(crate) fn on_stream_delayed(&mut self, stream: StreamId, message: &str) {
        if self.link.stream() == Some(stream) && !self.link.is_open() {
            self.report_disconnection(message);
        }
    }

    /// Handles the master's message that a newer stream has replaced the current stream. The newer stream may come from
    /// this scheduler, or from another scheduler of the framework.
    pub(crate) fn on_replaced(&mut self, message: &str) {
        self.link.replacements += 1;
        if self.link.replacements >= REPLACEMENTS_MAX {
            let incarnation = self.config.incarnation;
            let message = superseded(incarnation, incarnation);
            return self.stop(Outcome::Superseded { message, by: None });
        }
        self.reconnect_later(message);
    }

    /// Handles a refusal that concerns the whole session. The master may send such a refusal in answer to a
    /// subscription or to a call.
    pub(crate) fn on_subscription_refused(&mut self, refusal: Refusal) {
        let message = refusal.to_string();
        match refusal {
            Refusal::Superseded { current, .. } => {
                let by = self.subscription.is_none().then_some(current);
                self.stop(Outcome::Superseded { message, by });
            }
            Refusal::FrameworkRemoved(_) if self.stopping.as_ref().is_some_and(|stopping| stopping.teardown) => {
                self.stop(Outcome::TornDown);
            }
            Refusal::FrameworkRemoved(_) => self.stop(Outcome::Removed { message }),
            Refusal::StaleSession(_) => {
                self.disable_resume();
                self.reconnect_later(&message);
            }
            Refusal::Invalid { .. }
            | Refusal::WrongCluster { .. }
            | Refusal::NotFound(_)
            | Refusal::Unauthorized(_)
            | Refusal::Conflict(_)
            | Refusal::Ambiguous(_) => self.stop(Outcome::Refused(refusal)),
        }
    }

    /// Disconnects from a master that is not the leader. If that master has named the leader, the session connects to
    /// the leader at once.
    pub(crate) fn follow_leader(&mut self, leader: Option<String>) {
        let is_leader_known = leader.is_some();
        let message = match &leader {
            Some(leader) => format!("the master does not lead; {leader} does"),
            None => "the master does not lead and knows of no leader".to_owned(),
        };
        self.close_link(&message);
        self.link.leader = leader;
        self.link.redirects += 1;
        if is_leader_known && self.link.redirects <= REDIRECTS_MAX {
            self.connect();
        } else {
            self.link.leader = None;
            self.schedule_reconnect(&message);
        }
    }

    /// Makes the next subscription start from scratch. Normally, a subscription asks the master to resume the event
    /// stream after the last event that has arrived.
    pub(crate) fn disable_resume(&mut self) {
        if let Some(subscription) = &mut self.subscription {
            subscription.resumable = false;
        }
    }

    /// Closes the event stream, and opens a new stream after a pause.
    pub(crate) fn reconnect_later(&mut self, message: &str) {
        // If the stream was open, try the same leader once more, because a broken connection is more common than a dead
        // leader. If the stream never opened, forget the leader's address.
        if !self.link.is_open() {
            self.link.leader = None;
        }
        self.close_link(message);
        self.schedule_reconnect(message);
    }

    /// Tells the scheduler why there is no connection to a master, and schedules the next such report.
    fn report_disconnection(&mut self, message: &str) {
        message.clone_into(&mut self.link.last_error);
        let next = self.now + REPORT_INTERVAL;
        self.link.report_due = Some(next);
        if let State::Opening { report_at, .. } = &mut self.link.state {
            *report_at = next;
        }
        self.deliver(SchedulerEvent::Disconnected { message: message.to_owned() });
    }

    fn schedule_reconnect(&mut self, message: &str) {
        if self.link.report_due.is_none_or(|due| due <= self.now) {
            self.report_disconnection(message);
        }
        let wait = self.link.backoff(self.jitter_permille);
        self.link.state = State::Waiting { until: self.now + wait };
    }

    fn close_link(&mut self, message: &str) {
        let was_open = self.link.is_open();
        message.clone_into(&mut self.link.last_error);
        if let Some(stream) = self.link.stream() {
            self.out.push(Effect::CloseStream(stream));
        }
        self.link.state = State::Idle;
        if was_open {
            self.report_disconnection(message);
        }
    }
}
