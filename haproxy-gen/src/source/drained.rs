//! Reports drained tasks to marathon-lite, so that those that are being killed can end at once.

use super::{
    BACKOFF, Source,
    api::{Api, Error},
};
use clap::Args;
use futures::{StreamExt, stream};
use haproxy_gen_core::source::TaskId;
use proffer_server::shutdown::CancellationToken;
use reqwest::StatusCode;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep_until},
};

const CONCURRENT_MAX: usize = 16;

/// Tasks that the source did not know and that are not forgotten yet.
const UNKNOWN_MAX: usize = 1024;

/// When a task is told of again that is still there: a new leader of the source does not know what the one before heard.
const REPEAT_INTERVAL: Duration = Duration::from_secs(5);

/// Identifies this load balancer among those that serve the same apps.
#[derive(Debug, Clone, Args)]
pub struct BalancerIdentity {
    /// Number of load balancers for the same apps. A draining instance stops when every load balancer reports that
    /// the instance is idle.
    #[arg(long, env = "PROFFER_HAPROXY_BALANCERS", default_value_t = 1, value_name = "COUNT",
          value_parser = clap::value_parser!(u32).range(1..=100))]
    pub balancers: u32,
    /// Name of this load balancer, required if there are several: letters, digits, dots, - and _.
    #[arg(long, env = "PROFFER_HAPROXY_BALANCER", value_name = "NAME", value_parser = name)]
    pub balancer: Option<String>,
}

impl BalancerIdentity {
    /// Whether the others could take it for themselves.
    #[must_use]
    pub fn lacks_name(&self) -> bool {
        self.balancers > 1 && self.balancer.is_none()
    }
}

fn name(text: &str) -> Result<String, String> {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.".contains(letter);
    let is_name = (1..=255).contains(&text.len()) && text.chars().all(is_plain);
    is_name.then(|| text.to_owned()).ok_or_else(|| "write 1 to 255 letters, digits, dots, - and _".to_owned())
}

#[derive(Debug)]
pub struct DrainReports {
    unused: watch::Sender<BTreeSet<TaskId>>,
    unknown: mpsc::Receiver<TaskId>,
}

impl DrainReports {
    /// From now on it is these.
    pub fn send(&self, unused: BTreeSet<TaskId>) {
        self.unused.send_if_modified(|before| {
            let is_news = *before != unused;
            *before = unused;
            is_news
        });
    }

    /// The next of them that the source does not know: it has ended, or the source is a Marathon, which waits for nobody.
    pub fn next_unknown(&mut self) -> Option<TaskId> {
        self.unknown.try_recv().ok()
    }
}

/// Tells the source of tasks until it is asked to stop.
#[must_use]
pub fn report_drained(source: &Source, identity: BalancerIdentity, stop: CancellationToken) -> DrainReports {
    let api = Api::new(source);
    let (sender, unused) = watch::channel(BTreeSet::new());
    let (unknown_sender, unknown) = mpsc::channel(UNKNOWN_MAX);
    let reporter = DrainReporter { api, identity, reported: BTreeMap::new(), refusal: None, unknown: unknown_sender };
    tokio::spawn(stop.run_until_cancelled_owned(reporter.run(unused)));
    DrainReports { unused: sender, unknown }
}

struct DrainReporter {
    api: Api,
    identity: BalancerIdentity,
    /// When each is told of again.
    reported: BTreeMap<TaskId, Instant>,
    refusal: Option<String>,
    unknown: mpsc::Sender<TaskId>,
}

impl DrainReporter {
    async fn run(mut self, mut unused: watch::Receiver<BTreeSet<TaskId>>) {
        let mut backoff = BACKOFF;
        loop {
            let now = unused.borrow_and_update().clone();
            self.reported.retain(|task, _| now.contains(task));
            let pause = match self.send(&now).await {
                true => {
                    backoff.reset();
                    None
                }
                false => {
                    self.api.next_instance();
                    Some(backoff.next_pause())
                }
            };
            let again = self.reported.values().min().copied();
            let again = pause.map(|pause| Instant::now() + pause).or(again);
            tokio::select! {
                changed = unused.changed() => if changed.is_err() { return },
                () = sleep_until(again.unwrap_or_else(Instant::now)), if again.is_some() => {}
            }
        }
    }

    /// Tells of all that are due; false if nobody answers.
    async fn send(&mut self, unused: &BTreeSet<TaskId>) -> bool {
        let begun = Instant::now();
        let is_due = |task: &&TaskId| self.reported.get(*task).is_none_or(|again| *again <= begun);
        let due: Vec<TaskId> = unused.iter().filter(is_due).cloned().collect();
        let (api, identity) = (&self.api, &self.identity);
        let requests = stream::iter(due).map(|task| async { (api.drained(&task, identity).await, task) });
        let answers: Vec<(Result<(), Error>, TaskId)> = requests.buffer_unordered(CONCURRENT_MAX).collect().await;
        let mut is_answered = true;
        for (answer, task) in answers {
            let again = match answer {
                Ok(()) => Instant::now() + REPEAT_INTERVAL,
                Err(Error::Refused { status: StatusCode::NOT_FOUND | StatusCode::METHOD_NOT_ALLOWED, .. }) => {
                    // If there is no room it is told again.
                    let _ = self.unknown.try_send(task.clone());
                    Instant::now() + REPEAT_INTERVAL
                }
                // It is about to be killed.
                Err(Error::Refused { status: StatusCode::CONFLICT, .. }) => Instant::now() + REPEAT_INTERVAL,
                Err(error @ Error::Refused { status, .. }) if status.is_client_error() => {
                    self.note_refusal(&error);
                    Instant::now() + REPEAT_INTERVAL
                }
                Err(error) => {
                    let why = proffer_client::exit::chain(&error);
                    tracing::debug!(%task, why, "cannot report a drained task to Marathon");
                    is_answered = false;
                    continue;
                }
            };
            self.reported.insert(task, again);
        }
        is_answered
    }

    fn note_refusal(&mut self, error: &Error) {
        let why = proffer_client::exit::chain(error);
        if self.refusal.as_ref() != Some(&why) {
            tracing::warn!(why, "Marathon rejects reports of drained tasks, so each task is stopped at its deadline");
            self.refusal = Some(why);
        }
    }
}
