//! Asks several addresses in order of preference, without waiting for a silent one.

use futures_util::{StreamExt, future::BoxFuture, stream::FuturesUnordered};
use std::{collections::VecDeque, time::Duration};
use tokio::time::{Instant, sleep_until};

/// How long a group of addresses may take before the next group is asked too.
pub(super) const STAGGER_DELAY: Duration = Duration::from_millis(250);

/// How long a race lasts at most. A busy server may need several seconds.
const TIME_LIMIT: Duration = Duration::from_secs(8);

/// Questions to addresses of type `A`, with answers of type `T`.
pub(super) struct Race<'a, A, T> {
    ask: Box<dyn Fn(A) -> BoxFuture<'a, T> + Send + Sync + 'a>,
    groups: VecDeque<Vec<A>>,
    running: FuturesUnordered<BoxFuture<'a, (A, T)>>,
    /// Every address that was asked, and why it did not do.
    outcomes: Vec<(A, Option<String>)>,
    /// Addresses that are asked again while others are silent, because their answer may change.
    failed: Vec<A>,
    pause: Duration,
    next_start: Instant,
    end: Instant,
}

impl<'a, A: Clone + PartialEq + Send + 'a, T: 'a> Race<'a, A, T> {
    /// `pause` is the time between two questions to the same address.
    pub(super) fn new(
        groups: impl IntoIterator<Item = Vec<A>>,
        pause: Duration,
        ask: impl Fn(A) -> BoxFuture<'a, T> + Send + Sync + 'a,
    ) -> Self {
        Self {
            ask: Box::new(ask),
            groups: groups.into_iter().collect(),
            running: FuturesUnordered::new(),
            outcomes: Vec::new(),
            failed: Vec::new(),
            pause,
            next_start: Instant::now(),
            end: Instant::now() + TIME_LIMIT,
        }
    }

    /// The next answer. None: all have answered, or the time is up.
    pub(super) async fn next(&mut self) -> Option<(A, T)> {
        loop {
            if self.running.is_empty() {
                let group = self.groups.pop_front()?;
                self.start_group(group);
                continue;
            }
            tokio::select! {
                biased;
                answer = self.running.next() => return answer,
                () = sleep_until(self.end) => return None,
                () = sleep_until(self.next_start) => match self.groups.pop_front() {
                    Some(group) => self.start_group(group),
                    None => {
                        std::mem::take(&mut self.failed).into_iter().for_each(|address| self.start(address));
                        self.next_start = Instant::now() + self.pause;
                    }
                },
            }
        }
    }

    /// Asks an address at once, unless it was asked before. Returns whether it is new.
    pub(super) fn add(&mut self, address: A) -> bool {
        let is_new = self.outcomes.iter().all(|(asked, _)| *asked != address);
        if is_new {
            self.outcomes.push((address.clone(), None));
            self.start(address);
        }
        is_new
    }

    /// Notes why an address did not do.
    pub(super) fn fail(&mut self, address: A, why: String) {
        if let Some((_, outcome)) = self.outcomes.iter_mut().find(|(asked, _)| *asked == address) {
            *outcome = Some(why);
        }
        self.failed.push(address);
    }

    /// Every address that was asked, and why it did not do.
    pub(super) fn failures(self) -> impl Iterator<Item = (A, String)> {
        self.outcomes.into_iter().map(|(address, why)| (address, why.unwrap_or_else(|| "no answer in time".to_owned())))
    }

    fn start_group(&mut self, group: Vec<A>) {
        for address in group {
            if self.add(address) {
                self.next_start = Instant::now() + STAGGER_DELAY;
            }
        }
    }

    fn start(&mut self, address: A) {
        let answer = (self.ask)(address.clone());
        self.running.push(Box::pin(async move { (address, answer.await) }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt;

    fn race(groups: &[&[&'static str]]) -> Race<'static, &'static str, ()> {
        Race::new(groups.iter().map(|group| group.to_vec()), Duration::ZERO, |address| match address {
            "silent" => std::future::pending().boxed(),
            _ => async {}.boxed(),
        })
    }

    #[tokio::test]
    async fn a_silent_address_does_not_hold_up_the_others() {
        let mut race = race(&[&["silent"], &[], &["standby"]]);
        assert_eq!(race.next().await, Some(("standby", ())));
        race.fail("standby", "no leader".to_owned());
        assert_eq!(race.next().await, Some(("standby", ())), "it may know the new leader by now");
        let failures: Vec<_> = race.failures().map(|(address, why)| format!("{address}: {why}")).collect();
        assert_eq!(failures, ["silent: no answer in time", "standby: no leader"]);
    }

    #[tokio::test]
    async fn each_address_is_asked_once_if_none_is_silent() {
        let mut race = race(&[&["a"], &["a", "b"]]);
        let mut asked = Vec::new();
        while let Some((address, ())) = race.next().await {
            race.fail(address, String::new());
            asked.push(address);
        }
        assert_eq!(asked, ["a", "b"]);
    }
}
