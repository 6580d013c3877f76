//! Reports drained tasks to marathon-lite, so that those that are being killed can end at once.

use super::{
    BACKOFF, Source,
    api::{Api, Error},
};
use clap::Args;
use futures::{StreamExt, stream};
use haproxy_gen_core::source::TaskId;
use membership::Member;
use proffer_framework::operator::v1::{GetStatusRequest, status_service_client::StatusServiceClient};
use proffer_server::shutdown::CancellationToken;
use reqwest::StatusCode;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};
use tokio::{
    sync::{mpsc, watch},
    time::{Instant, sleep_until, timeout},
};

const CONCURRENT_MAX: usize = 16;

const BALANCERS_MAX: u32 = 100;

/// How long the masters' number of load balancers is used, and how long their answer may take.
const COUNT_LIFETIME: Duration = Duration::from_secs(2);

/// Tasks that the source did not know and that are not forgotten yet.
const UNKNOWN_MAX: usize = 1024;

/// When a task is told of again that is still there: a new leader of the source does not know what the one before heard.
const REPEAT_INTERVAL: Duration = Duration::from_secs(5);

/// Identifies this load balancer among those that serve the same apps.
#[derive(Debug, Clone, Args)]
pub struct BalancerIdentity {
    /// Number of load balancers for the same apps, or `auto` for as many as `proffer server list` shows. A draining
    /// instance stops when every load balancer reports that the instance is idle.
    #[arg(long, env = "PROFFER_HAPROXY_BALANCERS", default_value = "1", value_name = "COUNT", value_parser = count)]
    pub balancers: BalancerCount,
    /// Name of this load balancer, required if there are several: letters, digits, dots, - and _.
    #[arg(long, env = "PROFFER_HAPROXY_BALANCER", value_name = "NAME", value_parser = name)]
    pub balancer: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BalancerCount {
    Fixed(u32),
    /// As many as the masters list.
    Listed,
}

impl BalancerIdentity {
    /// Whether the others could take it for themselves.
    #[must_use]
    pub fn lacks_name(&self) -> bool {
        self.balancers != BalancerCount::Fixed(1) && self.balancer.is_none()
    }
}

fn count(text: &str) -> Result<BalancerCount, &'static str> {
    match text.parse() {
        Ok(count @ 1..=BALANCERS_MAX) => Ok(BalancerCount::Fixed(count)),
        _ if text.eq_ignore_ascii_case("auto") => Ok(BalancerCount::Listed),
        _ => Err("write a number from 1 to 100, or auto"),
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
    /// Reports that go nowhere.
    pub(crate) fn unread() -> Self {
        Self { unused: watch::Sender::default(), unknown: mpsc::channel(1).1 }
    }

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

/// Tells the source of tasks until it is asked to stop. `member` asks the masters for the number of load balancers.
#[must_use]
pub fn report_drained(
    source: &Source,
    identity: BalancerIdentity,
    member: Option<Member>,
    stop: CancellationToken,
) -> DrainReports {
    let api = Api::new(source);
    let (sender, unused) = watch::channel(BTreeSet::new());
    let (unknown_sender, unknown) = mpsc::channel(UNKNOWN_MAX);
    let reporter = DrainReporter {
        api,
        identity,
        member,
        listed: None,
        reported: BTreeMap::new(),
        refusal: None,
        unknown: unknown_sender,
    };
    tokio::spawn(stop.run_until_cancelled_owned(reporter.run(unused)));
    DrainReports { unused: sender, unknown }
}

struct DrainReporter {
    api: Api,
    identity: BalancerIdentity,
    member: Option<Member>,
    /// The number of load balancers at the masters, and when it was asked for.
    listed: Option<(u32, Instant)>,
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
        if due.is_empty() {
            return true;
        }
        let Some(count) = self.count().await else { return false };
        let api = &self.api;
        let name = self.identity.balancer.as_deref().unwrap_or(crate::ROLE);
        let requests = stream::iter(due).map(|task| async { (api.drained(&task, name, count).await, task) });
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

    /// None: the masters have never answered.
    async fn count(&mut self) -> Option<u32> {
        if let BalancerCount::Fixed(count) = self.identity.balancers {
            return Some(count);
        }
        if self.listed.is_none_or(|(_, asked)| asked.elapsed() > COUNT_LIFETIME) {
            let call = |channel| async { StatusServiceClient::new(channel).get_status(GetStatusRequest {}).await };
            if let Ok(Ok(status)) = timeout(COUNT_LIFETIME, Box::pin(self.member.as_ref()?.ask(call))).await {
                let servers = status.servers.iter().filter_map(|server| server.announcement.as_ref());
                let count = u32::try_from(servers.filter(|server| server.role == crate::ROLE).count()).ok()?;
                self.listed = Some((count.clamp(1, BALANCERS_MAX), Instant::now()));
            }
        }
        self.listed.map(|(count, _)| count)
    }

    fn note_refusal(&mut self, error: &Error) {
        let why = proffer_client::exit::chain(error);
        if self.refusal.as_ref() != Some(&why) {
            tracing::warn!(why, "Marathon rejects reports of drained tasks, so each task is stopped at its deadline");
            self.refusal = Some(why);
        }
    }
}
