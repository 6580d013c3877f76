//! Queues and paces the requests to Marathon.

use super::backoff::{BACKOFF, PAUSE_MAX};
use haproxy_gen_core::source::AppId;
use proto_types::retry::Backoff;
use std::collections::BTreeSet;
use tokio::time::{Duration, Instant};

/// With more apps than this, one question for all is cheaper.
const APPS_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Request {
    All,
    App(AppId),
}

/// What is to be asked. However often something is wanted, it is asked once.
#[derive(Debug)]
pub(super) struct RequestQueue {
    all: bool,
    apps: BTreeSet<AppId>,
    due: Instant,
    backoff: Backoff,
}

impl RequestQueue {
    pub(super) fn new(now: Instant) -> Self {
        Self { all: false, apps: BTreeSet::new(), due: now, backoff: BACKOFF }
    }

    pub(super) fn want_all(&mut self) {
        self.all = true;
    }

    pub(super) fn want(&mut self, apps: impl IntoIterator<Item = AppId>) {
        self.apps.extend(apps);
        self.all |= self.apps.len() > APPS_MAX;
    }

    /// When the next question may be asked; none if there is none.
    pub(super) fn due(&self) -> Option<Instant> {
        (self.all || !self.apps.is_empty()).then_some(self.due)
    }

    /// The next question, if it is due.
    pub(super) fn next(&mut self, now: Instant) -> Option<Request> {
        if self.due().is_none_or(|due| due > now) {
            return None;
        }
        if std::mem::take(&mut self.all) {
            self.apps.clear();
            return Some(Request::All);
        }
        self.apps.pop_first().map(Request::App)
    }

    /// The source came back: it need not be waited for.
    pub(super) fn retry_now(&mut self, now: Instant) {
        self.due = now;
    }

    /// A question was answered. The source has as much time for others as it took.
    pub(super) fn answered(&mut self, now: Instant, took: Duration) {
        self.backoff.reset();
        self.due = now + took.min(PAUSE_MAX);
    }

    /// A question was not answered. It is asked again after a while.
    pub(super) fn failed(&mut self, now: Instant, request: Request) {
        match request {
            Request::All => self.want_all(),
            Request::App(app) => self.want([app]),
        }
        self.due = now + self.backoff.next_pause();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn app(name: &str) -> AppId {
        AppId::new(name).unwrap()
    }

    #[test]
    fn each_is_asked_once_and_many_together() {
        let now = Instant::now();
        let mut requests = RequestQueue::new(now);
        assert_eq!((requests.next(now), requests.due()), (None, None));
        requests.want([app("/a")]);
        requests.want_all();
        assert_eq!(requests.next(now), Some(Request::All), "that includes the app");
        assert_eq!((requests.next(now), requests.due()), (None, None));
        requests.want([app("/b"), app("/a"), app("/b")]);
        assert_eq!(requests.next(now), Some(Request::App(app("/a"))));
        assert_eq!(requests.next(now), Some(Request::App(app("/b"))));
        requests.want((0..=APPS_MAX).map(|number| app(&format!("/{number}"))));
        assert_eq!((requests.next(now), requests.next(now)), (Some(Request::All), None));
    }

    #[test]
    fn a_source_that_is_slow_or_away_is_given_time() {
        let now = Instant::now();
        let mut requests = RequestQueue::new(now);
        requests.want_all();
        let request = requests.next(now).unwrap();
        requests.failed(now, request.clone());
        let first = requests.due().unwrap();
        assert!(first > now && requests.next(now).is_none());
        requests.failed(now, request);
        assert!(requests.due().unwrap() > first);
        requests.retry_now(now);
        assert_eq!(requests.next(now), Some(Request::All));
        requests.answered(now, Duration::from_secs(1));
        requests.want([app("/a")]);
        assert_eq!(requests.due(), Some(now + Duration::from_secs(1)));
    }
}
