//! Queues calls to the master, and tracks the calls in flight.
//!
//! Concurrent calls can overtake each other. To keep their order, the session only sends a call when all earlier calls
//! are answered. The exception is that calls of the same [`Kind`] may be in flight together.
//!
//! In three cases, a call enters the queue later than the scheduler made it. The kill of a task waits until the master
//! has accepted the task's launch. Most changes of the scheduler's demands wait briefly, so that several changes share
//! one call. And if the master refuses an Accept because of one bad part, the valid parts are queued again as a new
//! call.

use crate::{
    CallId, Effect, Session, Ticket,
    outgoing::{Kind, Outgoing},
};
use proto_types::{
    Epoch, Filters, KillPolicy, OfferId, RequestId, SessionId, TaskId,
    retry::Backoff,
    scheduling::{Accept, Acceptance},
    time::Monotonic,
    weight::{BASE, Weigh},
};
use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

/// The maximum number of the scheduler's calls that may be in flight at once. A higher limit would not make the master
/// faster, and a lower limit would leave the master idle.
///
/// Calls that bypass the queue, such as Acknowledge and Reconcile, do not count.
const IN_FLIGHT_MAX: usize = 32;
/// The maximum number of Acknowledge calls in flight. At the limit, the session collects further acknowledgements until
/// the master answers one of these calls.
const ACKNOWLEDGES_IN_FLIGHT_MAX: usize = 4;
/// The pause between two Acknowledge calls. Batching saves many calls under load, and acknowledgements are not urgent.
const ACKNOWLEDGE_PAUSE: Duration = Duration::from_millis(10);
/// When this many acknowledgements are waiting, the session sends them without the usual pause between Acknowledge
/// calls. Otherwise, the master could reach its limit on unacknowledged updates.
const ACKNOWLEDGE_GATHERED_MAX: usize = 200;
/// The maximum number of Reconcile calls in flight.
const RECONCILES_IN_FLIGHT_MAX: usize = 2;
/// The approximate maximum size of a merged Accept, in bytes. The master refuses messages above 4 MiB.
const WEIGHT_MAX: usize = 512 * 1024;
/// The maximum number of items in one Decline, Kill, Acknowledge or Reconcile.
pub(crate) const ITEMS_MAX: usize = 2000;
/// How many queued calls the session checks when it looks for a call to merge a new call into. Checking the whole queue
/// would take quadratic time if the queue is long.
const SEARCHED_MAX: usize = 32;
/// How long the session waits before it sends any further call after a call was lost.
const LOSS_BACKOFF: Backoff = Backoff::new(Duration::from_millis(50), Duration::from_secs(5));

/// An entry of the queue.
#[derive(Debug)]
enum Queued {
    Call(Outgoing),
    /// A barrier in the queue. Later entries wait until the master has stored this version of the framework's state.
    Version(u64),
}

/// A call that was sent and has no answer yet.
#[derive(Debug)]
pub(crate) struct InFlight {
    pub(crate) call: Outgoing,
    pub(crate) session: SessionId,
}

/// The queued calls and the calls in flight.
#[derive(Debug)]
pub(crate) struct Calls {
    request_prefix: String,
    next_request: u64,
    next_call: u64,
    queue: VecDeque<Queued>,
    /// The number of SetDemands calls in the queue. The number is cached, because counting these calls after each
    /// answer would take quadratic time.
    waiting_demands: usize,
    in_flight: BTreeMap<CallId, InFlight>,
    paused_until: Option<Monotonic>,
    losses: u32,
    acknowledged_at: Option<Monotonic>,
    /// When the last call was sent.
    pub(crate) sent_at: Monotonic,
}

impl Calls {
    pub(crate) fn new(request_prefix: String) -> Self {
        // The prefix is shortened, so that the prefix plus a number is still a valid request id.
        let request_prefix =
            request_prefix.chars().filter(|c| c.is_ascii_alphanumeric() || *c == '-').take(100).collect();
        let queue = VecDeque::new();
        let in_flight = BTreeMap::new();
        Self {
            request_prefix,
            next_request: 0,
            next_call: 0,
            queue,
            waiting_demands: 0,
            in_flight,
            paused_until: None,
            losses: 0,
            acknowledged_at: None,
            sent_at: Monotonic::default(),
        }
    }

    pub(crate) fn queue_length(&self) -> usize {
        self.queue.len()
    }

    pub(crate) fn is_idle(&self) -> bool {
        self.queue.is_empty() && self.in_flight.is_empty()
    }

    /// Whether a SetDemands call is queued or in flight.
    pub(crate) fn has_demands(&self) -> bool {
        self.waiting_demands > 0 || self.count_in_flight(|call| matches!(call, Outgoing::SetDemands(_))) > 0
    }

    /// Whether a Teardown call is in flight.
    pub(crate) fn is_tearing_down(&self) -> bool {
        self.count_in_flight(|call| matches!(call, Outgoing::Teardown)) > 0
    }

    pub(crate) fn tickets(&self) -> Vec<Ticket> {
        self.unanswered().filter_map(Outgoing::ticket).collect()
    }

    /// The queued calls, followed by those in flight.
    fn unanswered(&self) -> impl Iterator<Item = &Outgoing> {
        let waiting = self.queue.iter().filter_map(|queued| match queued {
            Queued::Call(call) => Some(call),
            Queued::Version(_) => None,
        });
        waiting.chain(self.in_flight.values().map(|in_flight| &in_flight.call))
    }

    pub(crate) fn push(&mut self, call: Outgoing) {
        self.waiting_demands += usize::from(matches!(call, Outgoing::SetDemands(_)));
        self.queue.push_back(Queued::Call(call));
    }

    /// Makes later calls wait until the master has stored this version of the framework's state.
    pub(crate) fn await_version(&mut self, version: u64) {
        self.queue.push_back(Queued::Version(version));
    }

    /// Puts a call at the front of the queue.
    pub(crate) fn push_front(&mut self, call: Outgoing) {
        self.waiting_demands += usize::from(matches!(call, Outgoing::SetDemands(_)));
        self.queue.push_front(Queued::Call(call));
    }

    /// Returns the queued calls into which a new call of this kind may be merged, newest first.
    ///
    /// The search starts at the end of the queue, and stops at the first entry of another kind. Merging into a call
    /// before that entry would let the new call overtake the entry.
    fn mergeable(&mut self, kind: Kind) -> impl Iterator<Item = &mut Outgoing> {
        self.queue.iter_mut().rev().take(SEARCHED_MAX).map_while(move |queued| match queued {
            Queued::Call(call) if call.kind() == Some(kind) => Some(call),
            _ => None,
        })
    }

    /// Adds an acceptance to a queued Accept, or queues a new Accept.
    pub(crate) fn accept(&mut self, acceptance: Acceptance) {
        let added = weigh(&acceptance);
        let mergeable = self.mergeable(Kind::OffersAndDemands).find_map(|call| match call {
            Outgoing::Accept { accept, weight, sent: None }
                if !accept.all_or_nothing && *weight + added <= WEIGHT_MAX =>
            {
                Some((accept, weight))
            }
            _ => None,
        });
        match mergeable {
            Some((accept, weight)) => {
                *weight += added;
                accept.acceptances.push(acceptance);
            }
            None => self.accept_separately(vec![acceptance], false),
        }
    }

    /// Queues a new Accept with a new request id.
    pub(crate) fn accept_separately(&mut self, acceptances: Vec<Acceptance>, all_or_nothing: bool) {
        self.next_request += 1;
        let request = RequestId::new(format!("{}-{}", self.request_prefix, self.next_request))
            .expect("a short prefix of letters and digits with a number is an id");
        let weight = acceptances.iter().map(weigh).sum();
        self.push(Outgoing::Accept {
            accept: Accept { request, acceptances, all_or_nothing, malformed: BTreeSet::new() },
            weight,
            sent: None,
        });
    }

    /// Adds offers to a queued Decline with the same filters, or queues new Decline calls.
    pub(crate) fn decline(&mut self, added: Vec<OfferId>, new_filters: Filters) {
        for call in self.mergeable(Kind::OffersAndDemands) {
            if let Outgoing::Decline { offers, filters } = call
                && *filters == new_filters
                && offers.len() + added.len() <= ITEMS_MAX
            {
                return offers.extend(added);
            }
        }
        for part in added.chunks(ITEMS_MAX) {
            self.push(Outgoing::Decline { offers: part.to_vec(), filters: new_filters });
        }
    }

    /// Adds tasks to a queued Kill with the same policy, or queues new Kill calls.
    pub(crate) fn kill(&mut self, added: Vec<TaskId>, new_policy: KillPolicy) {
        for call in self.mergeable(Kind::Kills) {
            if let Outgoing::Kill { tasks, policy } = call
                && *policy == new_policy
                && tasks.len() + added.len() <= ITEMS_MAX
            {
                return tasks.extend(added);
            }
        }
        for part in added.chunks(ITEMS_MAX) {
            self.push(Outgoing::Kill { tasks: part.to_vec(), policy: new_policy });
        }
    }

    /// Pauses all calls after a call was lost. The pause grows with each consecutive loss.
    pub(crate) fn pause_after_loss(&mut self, now: Monotonic, jitter_permille: u16) {
        let wait = LOSS_BACKOFF.pause_after(self.losses);
        self.losses = self.losses.saturating_add(1);
        self.paused_until = Some(now + wait * (1000 + u32::from(jitter_permille)) / 2000);
    }

    pub(crate) fn end_pause(&mut self) {
        self.paused_until = None;
    }

    pub(crate) fn reset_losses(&mut self) {
        self.losses = 0;
    }

    pub(crate) fn take(&mut self, call: CallId) -> Option<InFlight> {
        self.in_flight.remove(&call)
    }

    pub(crate) fn take_newest_in_flight(&mut self) -> Option<Outgoing> {
        self.in_flight.pop_last().map(|(_, in_flight)| in_flight.call)
    }

    /// Removes and returns the selected Accepts, both queued and in flight. `is_selected` gets the epoch in which an
    /// Accept was sent, or `None` if it was never sent.
    pub(crate) fn take_accepts(
        &mut self,
        mut is_selected: impl FnMut(Option<Epoch>) -> bool,
    ) -> Vec<(Accept, Option<Epoch>)> {
        let mut taken = Vec::new();
        let mut keep = |call: &Outgoing| match call {
            Outgoing::Accept { accept, sent, .. } if is_selected(*sent) => {
                taken.push((accept.clone(), *sent));
                false
            }
            _ => true,
        };
        self.in_flight.retain(|_, in_flight| keep(&in_flight.call));
        self.queue.retain(|queued| match queued {
            Queued::Call(call) => keep(call),
            Queued::Version(_) => true,
        });
        taken
    }

    fn count_in_flight(&self, is_counted: impl Fn(&Outgoing) -> bool) -> usize {
        self.in_flight.values().filter(|in_flight| is_counted(&in_flight.call)).count()
    }

    /// Removes and returns the first queued call, unless that call must still wait for earlier calls or for a write of
    /// the stored state.
    fn take_next(&mut self, stored_version: Option<u64>) -> Option<Outgoing> {
        let is_stored =
            |queued: &mut Queued| matches!(queued, Queued::Version(version) if Some(*version) <= stored_version);
        while self.queue.pop_front_if(is_stored).is_some() {}
        let Queued::Call(head) = self.queue.front()? else { return None };
        let mut in_flight_count = 0;
        for kind in self.in_flight.values().filter_map(|in_flight| in_flight.call.kind()) {
            in_flight_count += 1;
            if kind == Kind::Alone || Some(kind) != head.kind() || in_flight_count >= IN_FLIGHT_MAX {
                return None;
            }
        }
        self.waiting_demands -= usize::from(matches!(head, Outgoing::SetDemands(_)));
        match self.queue.pop_front()? {
            Queued::Call(call) => Some(call),
            Queued::Version(_) => {
                debug_assert!(false, "the first entry was a call a moment ago");
                None
            }
        }
    }
}

impl Session {
    /// When the session next needs a tick in order to send a call.
    ///
    /// This ignores calls that are blocked until a connection opens or an answer arrives. A tick cannot send such a
    /// call. Its deadline would therefore stay in the past, and the shell would send ticks in a busy loop.
    pub(crate) fn calls_deadline(&self) -> Option<Monotonic> {
        if !self.link.is_open() {
            return None;
        }
        let reconciles_in_flight = self.calls.count_in_flight(|call| matches!(call, Outgoing::Reconcile(_)));
        let query_due = self.queries.next_due().filter(|_| reconciles_in_flight < RECONCILES_IN_FLIGHT_MAX);
        match self.calls.paused_until {
            Some(until) => Some(until),
            None => [query_due, self.acknowledge_due(), self.demands_due(), self.keep_alive_due(), self.poll_due()]
                .into_iter()
                .flatten()
                .min(),
        }
    }

    /// When the next Acknowledge call is due. Returns `None` if there is nothing to acknowledge, or if too many such
    /// calls are in flight.
    fn acknowledge_due(&self) -> Option<Monotonic> {
        let in_flight_count = self.calls.count_in_flight(|call| matches!(call, Outgoing::Acknowledge(_)));
        if self.acknowledgements.ready_count() == 0 || in_flight_count >= ACKNOWLEDGES_IN_FLIGHT_MAX {
            return None;
        }
        let batch_size = ACKNOWLEDGE_GATHERED_MAX.min(self.config.wants.credit.updates as usize / 2);
        let last_sent = self.calls.acknowledged_at.filter(|_| self.acknowledgements.ready_count() < batch_size);
        Some(last_sent.map_or(self.now, |last| last + ACKNOWLEDGE_PAUSE))
    }

    /// Sends all calls that are due, except for calls that must wait until earlier calls are answered.
    pub(crate) fn send_due_calls(&mut self) {
        if !self.link.is_open() || self.calls.paused_until.is_some_and(|until| until > self.now) {
            return;
        }
        self.calls.paused_until = None;
        if self.config.by_name
            && self.calls.count_in_flight(|call| matches!(call, Outgoing::WriteState { .. })) == 0
            && let Some(write) = self.state.next_write()
        {
            self.send(write);
        }
        if self.demands_due().is_some_and(|due| due <= self.now)
            && let Some(call) = self.take_demands()
        {
            self.calls.push(call);
        }
        while let Some(mut call) = self.calls.take_next(self.state.stored_version()) {
            if matches!(call, Outgoing::SetDemands { .. }) && !self.master_has_demands() {
                continue;
            }
            if let Outgoing::Accept { sent, .. } = &mut call {
                *sent = Some(self.epoch);
            }
            self.send(call);
        }
        while self.acknowledge_due().is_some_and(|due| due <= self.now) {
            let batch = self.acknowledgements.take(ITEMS_MAX);
            self.calls.acknowledged_at = Some(self.now);
            self.send(Outgoing::Acknowledge(batch));
        }
        self.poll_if_due();
        while self.calls.count_in_flight(|call| matches!(call, Outgoing::Reconcile(_))) < RECONCILES_IN_FLIGHT_MAX {
            let Some(queries) = self.queries.take(self.now, ITEMS_MAX, &self.tasks) else { break };
            self.send(Outgoing::Reconcile(queries));
        }
        self.keep_alive_if_due();
    }

    pub(crate) fn send(&mut self, call: Outgoing) {
        let Some(subscription) = &self.subscription else {
            debug_assert!(false, "calls are only sent on an open stream, which has a subscription");
            return;
        };
        self.calls.next_call += 1;
        self.calls.sent_at = self.now;
        let id = CallId(self.calls.next_call);
        let session = subscription.session.clone();
        self.out.push(Effect::Call { call: id, session: session.clone(), body: call.to_call() });
        self.calls.in_flight.insert(id, InFlight { call, session });
    }
}

/// Estimates the encoded size of an acceptance, in bytes.
pub(crate) fn weigh(acceptance: &Acceptance) -> usize {
    let executors = acceptance.launches.iter().filter_map(|launch| launch.executor.as_ref());
    let tasks = acceptance.launches.iter().flat_map(|launch| &launch.tasks);
    let launched = executors.map(Weigh::weight).sum::<usize>() + tasks.map(Weigh::weight).sum::<usize>();
    BASE * (1 + acceptance.offers.len()) + launched
}
