//! The one task that owns what is known.

use super::{
    Snapshot, SourceMetrics,
    api::{Api, Error, Listing},
    events::StreamMessage,
    requests::{Request, RequestQueue},
};
use futures::future::BoxFuture;
use haproxy_gen_core::source::{AppCache, AppId, Event, Merge, Next, ParsedApps, SkippedPart, TaskId};
use ipnet::Ipv4Net;
use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep_until},
};

/// How often everything is asked for while no event stream is open.
const POLL: Duration = Duration::from_secs(5);

/// How long a stream may be closed before that matters: usually the next one goes on where it ended.
const RECONNECT_GRACE_PERIOD: Duration = Duration::from_secs(1);

/// How often apps are asked for while some of their instances are not ready.
const READINESS_POLL: Duration = Duration::from_secs(1);

/// Events that are kept to be taken in again behind an answer. With more, everything is asked for again.
const RECENT_MAX: usize = 10_000;

/// Events taken in before a snapshot is made of them.
const BATCH_MAX: usize = 256;

/// What the source said, to which question, and how long it took.
struct Answered {
    request: Request,
    answer: Result<Answer, Error>,
    took: Duration,
}

enum Answer {
    All(Arc<Listing>),
    /// None: there is no such app.
    One(AppId, Option<ParsedApps>),
}

/// Keeps what is known in step with what the source tells and answers.
pub(super) struct Follower {
    api: Api,
    incoming: mpsc::Receiver<StreamMessage>,
    known: AppCache,
    /// The last answer about all apps.
    listing: Option<Arc<Listing>>,
    unread: Vec<SkippedPart>,
    requests: RequestQueue,
    /// Events that came while a question was under way: they may be newer than its answer.
    recent: Vec<Event>,
    resync: Duration,
    resync_at: Instant,
    /// Whether a stream is open and its events are numbered: then nothing is missed.
    in_step: bool,
    is_open: bool,
    /// Questions that were not answered, one after the other.
    failures: usize,
    metrics: SourceMetrics,
    snapshots: watch::Sender<Arc<Snapshot>>,
    is_news: bool,
}

impl Follower {
    pub(super) fn new(
        api: Api,
        incoming: mpsc::Receiver<StreamMessage>,
        healthy: BTreeMap<TaskId, bool>,
        resync: Duration,
        metrics: SourceMetrics,
        snapshots: watch::Sender<Arc<Snapshot>>,
    ) -> Self {
        let now = Instant::now();
        Self {
            api,
            incoming,
            known: AppCache::with_task_health(healthy),
            listing: None,
            unread: Vec::new(),
            requests: RequestQueue::new(now),
            recent: Vec::new(),
            resync,
            resync_at: now + resync,
            in_step: false,
            is_open: false,
            failures: 0,
            metrics,
            snapshots,
            is_news: false,
        }
    }

    /// Follows until nobody watches or the event reader stops.
    pub(super) async fn run(mut self) {
        let mut asking: Option<BoxFuture<'static, Answered>> = None;
        let mut readiness_at = Instant::now();
        loop {
            if asking.is_none() {
                asking = self.requests.next(Instant::now()).map(|request| self.ask(request));
            }
            let due = self.requests.due().filter(|_| asking.is_none());
            tokio::select! {
                incoming = self.incoming.recv() => {
                    let Some(incoming) = incoming else { return };
                    self.receive(incoming, asking.is_some());
                    for _ in 1..BATCH_MAX {
                        let Ok(incoming) = self.incoming.try_recv() else { break };
                        self.receive(incoming, asking.is_some());
                    }
                }
                answered = answer(&mut asking) => self.take(answered),
                () = sleep_until(due.unwrap_or(self.resync_at)), if due.is_some() => {}
                () = sleep_until(self.resync_at) => {
                    self.resync_at = Instant::now() + self.resync;
                    self.requests.want_all();
                }
                () = sleep_until(readiness_at) => {
                    readiness_at = Instant::now() + READINESS_POLL;
                    self.requests.want(self.known.unready_apps().cloned());
                }
                () = self.snapshots.closed() => return,
            }
            self.publish();
        }
    }

    fn ask(&mut self, request: Request) -> BoxFuture<'static, Answered> {
        self.recent.clear();
        let api = self.api.clone();
        let listing = self.listing.clone();
        Box::pin(async move {
            let begun = Instant::now();
            let answer = match &request {
                Request::All => api.apps(listing).await.map(Answer::All),
                Request::App(id) => api.app(id).await.map(|reading| Answer::One(id.clone(), reading)),
            };
            Answered { request, answer, took: begun.elapsed() }
        })
    }

    fn receive(&mut self, incoming: StreamMessage, is_asking: bool) {
        match incoming {
            StreamMessage::Open { resumed } => {
                self.is_open = true;
                self.resync_at = Instant::now() + self.resync;
                if !resumed || self.failures > 0 {
                    self.requests.want_all();
                    self.requests.retry_now(Instant::now());
                }
            }
            StreamMessage::Closed { why } => {
                tracing::debug!(why, "not receiving events for now");
                let pause = if mem::take(&mut self.is_open) { RECONNECT_GRACE_PERIOD } else { POLL };
                self.resync_at = self.resync_at.min(Instant::now() + pause);
                if !self.known.is_answered() {
                    self.requests.want_all();
                }
            }
            StreamMessage::Event { numbered, event } => {
                let event = *event;
                self.metrics.events.inc();
                let was_in_step = mem::replace(&mut self.in_step, numbered);
                if !numbered {
                    if was_in_step {
                        self.requests.want_all();
                    }
                    return self.refetch(event);
                }
                let says_it_all = matches!(event, Event::Task { .. } | Event::Health { .. });
                if is_asking && says_it_all && self.recent.len() <= RECENT_MAX {
                    self.recent.push(event.clone());
                }
                self.apply(event);
            }
        }
    }

    /// Events without numbers may come in any order: they only say what is to be asked.
    fn refetch(&mut self, event: Event) {
        match event {
            Event::Task { app, .. } | Event::Health { app, .. } => self.requests.want([app]),
            Event::AppsChanged(apps) => self.requests.want(apps),
            Event::Changed => self.requests.want_all(),
            Event::Other => {}
        }
    }

    fn apply(&mut self, event: Event) {
        let (merge, next) = self.known.apply(event);
        self.note(&merge);
        match next {
            Next::Nothing => {}
            Next::Apps(apps) => self.requests.want(apps),
            Next::All => self.requests.want_all(),
        }
    }

    fn take(&mut self, answered: Answered) {
        let Answered { request, answer, took } = answered;
        let now = Instant::now();
        let merge = match answer {
            Err(error) => return self.fail(request, &error),
            Ok(Answer::All(listing)) => {
                self.is_news |= self.stable_range() != listing.reading.stable_range;
                self.listing = Some(Arc::clone(&listing));
                self.take_all(listing.reading.clone())
            }
            Ok(Answer::One(app, Some(reading))) => {
                let others = self.unread.iter().filter(|refused| refused.app.as_ref() != Some(&app)).cloned();
                self.note_unread(others.chain(reading.refused.iter().cloned()).collect());
                self.known.merge_app(reading)
            }
            Ok(Answer::One(app, None)) => self.known.remove(&app),
        };
        self.metrics.answers.inc();
        self.requests.answered(now, took);
        if mem::take(&mut self.failures) > 0 || self.metrics.up.get() == 0 {
            self.metrics.up.set(1);
            self.is_news = true;
            tracing::info!(apps = self.known.apps().len(), "Marathon is reachable");
        }
        if merge.doubted {
            tracing::warn!("Marathon reports no apps; waiting for a second answer to confirm this");
            self.resync_at = now + RECONNECT_GRACE_PERIOD;
        }
        self.note(&merge);
        let recent = mem::take(&mut self.recent);
        if recent.len() > RECENT_MAX {
            self.requests.want_all();
        } else {
            recent.into_iter().for_each(|event| self.apply(event));
        }
    }

    fn take_all(&mut self, reading: ParsedApps) -> Merge {
        let pause = if self.is_open { self.resync } else { POLL };
        self.resync_at = Instant::now() + pause;
        self.note_unread(reading.refused.clone());
        let knew = self.known.is_answered();
        let merge = self.known.merge(reading);
        self.is_news |= !knew;
        if knew && self.in_step && self.is_open && self.recent.is_empty() {
            self.metrics.missed.inc_by(merge.changed.len() as u64);
        }
        merge
    }

    fn note_unread(&mut self, unread: Vec<SkippedPart>) {
        let logged: BTreeSet<&SkippedPart> = self.unread.iter().collect();
        for refused in unread.iter().filter(|refused| !logged.contains(refused)) {
            tracing::warn!(
                why = %refused.malformed,
                "cannot parse part of Marathon's answer; that part keeps its last known state"
            );
        }
        self.is_news |= self.unread != unread;
        self.unread = unread;
    }

    fn fail(&mut self, request: Request, error: &Error) {
        let why = proffer_client::exit::chain(error);
        self.metrics.failures.inc();
        self.failures += 1;
        self.api.next_instance();
        self.requests.failed(Instant::now(), request);
        // One that does not answer is no news while another may.
        if self.failures < self.api.count() {
            return;
        }
        // A refusal needs the operator, also if the source was away for another reason before.
        if self.known.away().is_none() || error.is_denial() && self.known.away() != Some(&why) {
            tracing::warn!(why, "Marathon is unreachable; keeping the last known state");
        }
        self.metrics.up.set(0);
        self.is_news |= self.known.away() != Some(&why);
        self.known.source_unreachable(why);
    }

    fn note(&mut self, merge: &Merge) {
        self.is_news |= !merge.changed.is_empty();
    }

    fn publish(&mut self) {
        if !mem::take(&mut self.is_news) {
            return;
        }
        self.metrics.apps.set(i64::try_from(self.known.apps().len()).unwrap_or(i64::MAX));
        let apps = self.known.is_answered().then(|| self.known.apps().clone());
        let away = self.known.away().map(str::to_owned);
        let stable_range = self.stable_range();
        let unread = self.unread.clone();
        self.snapshots.send_replace(Arc::new(Snapshot { apps, stable_range, unread, away }));
    }

    fn stable_range(&self) -> Option<Ipv4Net> {
        self.listing.as_ref()?.reading.stable_range
    }
}

/// The answer that is waited for, if one is.
async fn answer(asking: &mut Option<BoxFuture<'static, Answered>>) -> Answered {
    let Some(request) = asking else { return std::future::pending().await };
    let answered = request.await;
    *asking = None;
    answered
}
