//! Reads from the master what owners hold and have held outside of jobs.

use crate::{driver::Message, term::Term};
use batch_core::{Input, OtherWork, UsagePeriod};
use membership::Member;
use proffer_proto::v1::{self, owner_service_client::OwnerServiceClient};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::time::{Instant, sleep, timeout};

const POLL: Duration = Duration::from_secs(1);

/// The longest wait for the master. After it, the last answer stands.
const TIMEOUT: Duration = Duration::from_secs(2);

/// How often the core gets the usage while nobody's holdings change.
const REFRESH: Duration = Duration::from_secs(60);

/// The least time between two periods that reports end early. Each costs a record for each owner.
const SETTLE_PAUSE: Duration = Duration::from_secs(30);

pub(crate) struct OtherWorkReader {
    member: Member,
    /// The name of this framework. Empty: it has no accounting.
    biller: String,
    /// Held during a call, so that the answers are taken in order.
    asking: tokio::sync::Mutex<()>,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    work: OtherWork,
    /// The end of the last ended period, in milliseconds since 1970.
    ended_ms: u64,
    /// The ended periods that the core has not got yet.
    unbilled: Vec<UsagePeriod>,
    /// The ends of those among them, and of the current one, that another batch framework has in its reports.
    billed_elsewhere: BTreeSet<u64>,
    settled: Option<Instant>,
}

fn amounts(wire: impl IntoIterator<Item = (String, v1::Amounts)>) -> BTreeMap<String, [u64; 3]> {
    wire.into_iter().map(|(owner, v1::Amounts { cpus, mem, gpus })| (owner, [cpus, mem, gpus])).collect()
}

fn period(wire: v1::UsagePeriod) -> UsagePeriod {
    UsagePeriod { end_ms: wire.end_ms, used: amounts(wire.used) }
}

impl State {
    fn take(&mut self, answer: v1::OtherWork) {
        let before = std::mem::take(&mut self.work.current);
        let current = answer
            .current
            .map(period)
            .unwrap_or(UsagePeriod { end_ms: framework_durable::now().wall.0, ..UsagePeriod::default() });
        let mut measurement = self.work.measurement;
        let mut cut_off = None;
        if answer.epoch != measurement.epoch {
            measurement.epoch = answer.epoch;
            measurement.earlier_until_ms = self.ended_ms.max(before.end_ms);
            measurement.since_ms = answer.periods.first().map_or(current.end_ms, |first| first.end_ms);
            // A new leader knows nothing of the period that the last one had begun.
            cut_off = Some(before).filter(|before| !before.used.is_empty());
        }
        for ended in cut_off.into_iter().chain(answer.periods.into_iter().map(period)) {
            self.ended_ms = self.ended_ms.max(ended.end_ms);
            self.unbilled.push(ended);
        }
        self.billed_elsewhere.retain(|end_ms| self.unbilled.iter().any(|period| period.end_ms == *end_ms));
        self.billed_elsewhere.extend(answer.billed_elsewhere);
        measurement.settled_ms = (self.unbilled.is_empty() && current.used.is_empty()).then_some(current.end_ms);
        self.work = OtherWork { held: amounts(answer.held), current, measurement };
    }
}

impl OtherWorkReader {
    pub(crate) fn new(member: &Member, biller: Option<&str>, billed_ms: u64) -> Self {
        let state = Mutex::new(State { ended_ms: billed_ms, ..State::default() });
        Self {
            member: member.clone(),
            biller: biller.unwrap_or_default().to_owned(),
            asking: tokio::sync::Mutex::default(),
            state,
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Has the master end its period, so that the work up to now is stored before a report shows it.
    pub(crate) async fn settle(&self) {
        let is_due = self.state().settled.is_none_or(|last| last.elapsed() >= SETTLE_PAUSE);
        if is_due {
            self.state().settled = Some(Instant::now());
            self.ask(true).await;
        }
    }

    /// Asks the master. Returns the work that goes on, and the end of the last period before it.
    pub(crate) async fn read(&self) -> (OtherWork, u64) {
        self.ask(false).await;
        let state = self.state();
        (state.work.clone(), state.ended_ms)
    }

    /// What this framework bills of the current period, and the end of the last period before it.
    pub(crate) async fn read_own(&self) -> (UsagePeriod, u64) {
        self.ask(false).await;
        let state = self.state();
        let own = Some(&state.work.current).filter(|current| !state.billed_elsewhere.contains(&current.end_ms));
        (own.cloned().unwrap_or_default(), state.ended_ms)
    }

    /// Whether the reports of this framework have a period of [`Self::unbilled`].
    pub(crate) fn is_own(&self, period: &UsagePeriod) -> bool {
        !self.state().billed_elsewhere.contains(&period.end_ms)
    }

    async fn ask(&self, ends_period: bool) {
        let ask = async {
            let _asking = self.asking.lock().await;
            let request =
                &v1::GetOtherWorkRequest { after_ms: self.ended_ms(), framework: self.biller.clone(), ends_period };
            let call = |channel| async move { OwnerServiceClient::new(channel).get_other_work(request.clone()).await };
            // A master of 0.3 measures nothing.
            if let Ok(answer) = self.member.ask(call).await {
                self.state().take(answer);
            }
        };
        drop(timeout(TIMEOUT, Box::pin(ask)).await);
    }

    pub(crate) fn ended_ms(&self) -> u64 {
        self.state().ended_ms
    }

    /// The ended periods that wait for [`Self::bill`].
    pub(crate) fn unbilled(&self) -> Vec<UsagePeriod> {
        self.state().unbilled.clone()
    }

    /// Gives the core these periods of [`Self::unbilled`].
    pub(crate) async fn bill(&self, term: &Term, periods: Vec<UsagePeriod>) {
        if let Some(last_ms) = periods.iter().map(|period| period.end_ms).max() {
            term.inbox().put(Message::Input(Input::OtherUsage(periods))).await;
            self.state().unbilled.retain(|period| period.end_ms > last_ms);
        }
    }
}

/// Follows the work in the background until the term ends.
pub(crate) fn supply(term: &Arc<Term>) {
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(keep_supplying(Arc::clone(term)))));
}

/// The parts of the work whose change the core gets at once.
#[derive(Default, PartialEq, Eq)]
struct Summary {
    held: BTreeMap<String, [u64; 3]>,
    /// The number of owners with usage in the current period.
    owners: usize,
    /// The end of the last ended period, in milliseconds since 1970.
    ended_ms: u64,
    /// The epoch of the master that measures.
    epoch: u64,
}

async fn keep_supplying(term: Arc<Term>) {
    let mut told = Summary::default();
    let mut told_at = Instant::now();
    loop {
        let (work, ended_ms) = term.other_work.read().await;
        // With accounting, the database gets the periods first.
        if term.accounting.is_none() {
            term.other_work.bill(&term, term.other_work.unbilled()).await;
        }
        let summary = Summary {
            held: work.held.clone(),
            owners: work.current.used.len(),
            ended_ms,
            epoch: work.measurement.epoch,
        };
        if summary != told || told_at.elapsed() >= REFRESH {
            told = summary;
            told_at = Instant::now();
            term.inbox().put(Message::Input(Input::OtherWork(work))).await;
        }
        sleep(POLL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(epoch: u64, ended: &[u64], now_ms: u64) -> v1::OtherWork {
        let used = |end_ms| v1::UsagePeriod { end_ms, used: [("ann".to_owned(), v1::Amounts::default())].into() };
        v1::OtherWork {
            epoch,
            periods: ended.iter().copied().map(used).collect(),
            current: Some(used(now_ms)),
            ..Default::default()
        }
    }

    #[test]
    fn the_period_of_a_master_that_died_is_billed_as_far_as_it_was_seen() {
        let mut state = State::default();
        for answer in [answer(1, &[], 5), answer(1, &[10], 12), answer(2, &[20], 21)] {
            state.take(answer);
        }
        assert_eq!(state.unbilled.iter().map(|period| period.end_ms).collect::<Vec<_>>(), [10, 12, 20]);
    }

    #[test]
    fn a_new_leaders_measurement_says_how_far_the_earlier_ones_were_seen() {
        let mut state = State { ended_ms: 10, ..State::default() };
        let mut seen = |answer| {
            state.take(answer);
            let measurement = state.work.measurement;
            (measurement.earlier_until_ms, measurement.since_ms, measurement.settled_ms)
        };
        assert_eq!(seen(answer(2, &[50, 60], 62)), (10, 50, None));
        assert_eq!(seen(answer(2, &[], 65)), (10, 50, None));
        assert_eq!(seen(answer(3, &[], 68)), (65, 68, None));
    }
}
