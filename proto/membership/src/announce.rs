//! Tells the leading master about this server and its problems.

use crate::Member;
use kit::{moment, shutdown::CancellationToken};
use proffer_proto::v1::{Announcement, status_service_client::StatusServiceClient};
use std::time::Duration;
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use tonic::{Code, Status};

/// Between two announcements without a change. A new leader knows every server after this time.
const INTERVAL: Duration = Duration::from_secs(2);

/// The least time between two announcements.
const PAUSE: Duration = Duration::from_millis(50);

/// How long an answer may take. A leader that stands still is then looked for again.
const PATIENCE: Duration = Duration::from_secs(6);

/// The pause while no leader answers. It doubles with each refusal, since a master records those in its audit log, and
/// a master of an earlier release refuses every announcement.
const RETRY_PAUSE_MIN: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(60);

impl Member {
    /// The address that it advertises. Empty: the operator has named none.
    #[must_use]
    pub fn advertised(&self) -> &str {
        &self.0.address
    }

    /// Sends the latest announcement to the leading master on every change and every few seconds, until `stop` or until
    /// its sender is dropped. Fills in `now_ms` and `version`. Does nothing if no master is named.
    pub fn announce(&self, announcements: watch::Receiver<Announcement>, stop: &CancellationToken) {
        if self.0.leader.is_named() {
            tokio::spawn(stop.clone().run_until_cancelled_owned(self.clone().keep_announcing(announcements)));
        }
    }

    async fn keep_announcing(self, mut announcements: watch::Receiver<Announcement>) {
        let mut retry_pause = RETRY_PAUSE_MIN;
        loop {
            let announcement = announcements.borrow_and_update().clone();
            if let Err(status) = Box::pin(self.send_announcement(&announcement)).await {
                tracing::debug!(why = status.message(), "the leading master did not accept the announcement");
                let is_away = matches!(status.code(), Code::Unavailable | Code::DeadlineExceeded | Code::Unknown);
                retry_pause = if is_away { RETRY_PAUSE_MIN } else { (retry_pause * 2).min(RETRY_PAUSE_MAX) };
                sleep(retry_pause).await;
                continue;
            }
            retry_pause = RETRY_PAUSE_MIN;
            sleep(PAUSE).await;
            if let Ok(Err(_)) = timeout(INTERVAL, announcements.changed()).await {
                return;
            }
        }
    }

    async fn send_announcement(&self, announcement: &Announcement) -> Result<(), Status> {
        let answer = self.ask(|channel| {
            let version = env!("CARGO_PKG_VERSION").to_owned();
            let announcement = Announcement { now_ms: moment::now(), version, ..announcement.clone() };
            async move { StatusServiceClient::new(channel).announce(announcement).await }
        });
        let Ok(answer) = timeout(PATIENCE, answer).await else {
            self.0.leader.remember(None);
            return Err(Status::deadline_exceeded("the master does not answer"));
        };
        answer.map(drop)
    }
}
