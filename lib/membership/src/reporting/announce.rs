//! Tells the leading master about this server and its problems.

use crate::Member;
use futures::{StreamExt, stream::FuturesUnordered};
use proffer_client::datetime;
use proffer_proto::v1::{Announcement, status_service_client::StatusServiceClient};
use proffer_server::{readiness, shutdown::CancellationToken};
use proto_types::retry::Backoff;
use std::time::Duration;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tonic::{Code, Status};

/// Between two announcements without a change. A new leader knows every server after this time.
const INTERVAL: Duration = Duration::from_secs(1);

/// The least time between two announcements.
const PAUSE: Duration = Duration::from_millis(50);

/// After this time without an answer, a further attempt looks for the leader again. The earlier attempts go on.
const ATTEMPT_DELAY: Duration = Duration::from_secs(1);

/// How long one attempt may take.
const TIMEOUT: Duration = Duration::from_secs(6);

/// How long a new server waits for a silent master before it serves.
const FIRST_ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The pause while no leader answers. It doubles with each refusal, since a master records those in its audit log, and
/// a master of an earlier release refuses every announcement.
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(500);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);

impl Member {
    /// The address that it advertises. Empty: the operator has named none.
    #[must_use]
    pub fn advertised(&self) -> &str {
        &self.0.address
    }

    /// Where browsers reach it through a reverse proxy. None: the operator has named no such address.
    #[must_use]
    pub fn console_url(&self) -> Option<&str> {
        Some(self.0.console_url.as_str()).filter(|url| !url.is_empty())
    }

    /// Sends the latest announcement to the leading master on every change and every second, until `stop` or until
    /// its sender is dropped. Does nothing if no master is named.
    pub fn announce(&self, announcements: watch::Receiver<Announcement>, stop: &CancellationToken) {
        self.announce_and_join(announcements, std::future::ready(()), stop);
    }

    /// The same for a server that has only joined the cluster once `condition` is met too.
    pub fn announce_and_join(
        &self,
        announcements: watch::Receiver<Announcement>,
        condition: impl Future<Output = ()> + Send + 'static,
        stop: &CancellationToken,
    ) {
        let accepted = CancellationToken::new();
        if self.0.leader.is_named() {
            let announcing = self.clone().keep_announcing(announcements, accepted.clone());
            tokio::spawn(stop.clone().run_until_cancelled_owned(announcing));
        } else {
            // A server without masters has nobody to wait for.
            accepted.cancel();
        }
        tokio::spawn(stop.clone().run_until_cancelled_owned(async move {
            accepted.cancelled().await;
            condition.await;
            readiness::set_joined(true);
        }));
    }

    /// Waits for the result of the first announcement, but only briefly. Commands find a server once the master lists it.
    pub async fn announced(&self) {
        if self.0.leader.is_named() {
            drop(timeout(FIRST_ANSWER_TIMEOUT, self.0.announced.cancelled()).await);
        }
    }

    async fn keep_announcing(self, mut announcements: watch::Receiver<Announcement>, accepted: CancellationToken) {
        let mut refusals = Backoff::new(RETRY_PAUSE_MIN * 2, RETRY_PAUSE_MAX);
        let mut behind_ms = 0;
        loop {
            let announcement = Announcement { behind_ms: Some(behind_ms), ..announcements.borrow_and_update().clone() };
            let sent = Box::pin(self.send_announcement(&announcement)).await;
            self.0.announced.cancel();
            behind_ms = sent.as_ref().map_or(behind_ms, |master_ms| master_ms.saturating_sub(datetime::now()));
            if let Err(status) = sent {
                tracing::debug!(why = status.message(), "the leading master did not accept the announcement");
                let is_away = matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Unknown);
                if is_away {
                    refusals.reset();
                }
                sleep(if is_away { RETRY_PAUSE_MIN } else { refusals.next_pause() }).await;
                continue;
            }
            accepted.cancel();
            refusals.reset();
            sleep(PAUSE).await;
            if let Ok(Err(_)) = timeout(INTERVAL, announcements.changed()).await {
                return;
            }
        }
    }

    #[must_use]
    pub fn stamp(&self, announcement: Announcement) -> Announcement {
        let now_ms = datetime::now();
        let version = env!("CARGO_PKG_VERSION").to_owned();
        let server_id = self.0.server_id.get().to_owned();
        let started_ms = self.0.started_ms;
        Announcement { now_ms, version, server_id, started_ms, console_url: self.0.console_url.clone(), ..announcement }
    }

    /// A new leader soon counts a silent server as down, so no attempt waits for one that went to a dead leader.
    /// Returns the master's clock.
    async fn send_announcement(&self, announcement: &Announcement) -> Result<u64, Status> {
        let mut attempts = FuturesUnordered::new();
        loop {
            attempts.push(self.attempt_announcement(announcement));
            if let Ok(Some(answer)) = timeout(ATTEMPT_DELAY, attempts.next()).await {
                return answer;
            }
            self.0.leader.remember(None);
        }
    }

    async fn attempt_announcement(&self, announcement: &Announcement) -> Result<u64, Status> {
        let answer = self.ask(|channel| {
            let announcement = self.stamp(announcement.clone());
            async move { StatusServiceClient::new(channel).announce(announcement).await }
        });
        let late = |_| Status::deadline_exceeded("the master does not answer");
        timeout(TIMEOUT, Box::pin(answer)).await.map_err(late)?.map(|response| response.now_ms)
    }
}
