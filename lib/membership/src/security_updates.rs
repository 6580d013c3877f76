//! Receives security updates from the leading master: the trusted authorities, and changes of permissions.

use crate::Member;
use access::Kind;
use proffer_client::datetime;
use proffer_proto::v1::{FollowRequest, Standing};
use proto_types::retry::Backoff;
use std::time::Duration;
use tokio::time::sleep;
use tonic::{Code, Status};
use tracing::{debug, warn};

/// The first and the longest pause before a broken stream is opened again.
const PAUSE_MIN: Duration = Duration::from_millis(50);
const PAUSE_MAX: Duration = Duration::from_secs(1);

/// How long an agent waits for its next link before it follows over a connection of its own.
const AGENT_PAUSE: Duration = Duration::from_secs(60);

/// The largest difference between this machine's clock and the master's that is not reported, in milliseconds.
const CLOCK_DIFFERENCE_MAX_MS: u64 = 5 * 60 * 1000;

impl Member {
    pub(crate) async fn follow(&self) {
        // It can only fail if the keyring is gone, which is held here.
        let _ = self.0.keyring.trusted().wait_for(|trusted| !trusted.is_empty()).await;
        let is_agent = self.0.kind == Kind::Agent;
        let mut linked = self.0.linked.subscribe();
        let mut backoff = Backoff::new(PAUSE_MIN, PAUSE_MAX);
        if is_agent {
            let _ = linked.changed().await;
        }
        loop {
            let delay = *linked.borrow_and_update();
            sleep(delay).await;
            let status = tokio::select! {
                status = self.listen(&mut backoff) => status,
                // The previous leader may be cut off, and silent for a long time.
                _ = linked.changed() => continue,
                () = self.0.reloaded.notified() => continue,
            };
            self.0.answers.disconnected(status.code() == Code::Unauthenticated);
            debug!(%status, "lost the stream of security updates from the master");
            if status.code() == Code::Unauthenticated {
                self.refused();
            }
            if !is_agent {
                sleep(backoff.next_pause()).await;
            } else if tokio::time::timeout(AGENT_PAUSE, linked.changed()).await.is_err() {
                debug!("no new link to a master yet; requesting security updates again");
            }
        }
    }

    /// Takes in what the leader says until the stream ends, and returns why it did.
    async fn listen(&self, backoff: &mut Backoff) -> Status {
        let certificate_expires_ms = self.operator_certificate().map(|certificate| certificate.expires_ms);
        let request =
            FollowRequest { is_insecure: self.0.is_insecure, certificate_expires_ms, address: self.0.address.clone() };
        let call = self.0.leader.call(|mut client| {
            let request = request.clone();
            async move { client.follow(request).await }
        });
        let mut stream = match call.await {
            Ok(stream) => stream,
            Err(status) => return status,
        };
        // An agent starts over with each new link.
        let mut replaced = std::pin::pin!(self.0.leader.replaced());
        loop {
            let message = tokio::select! {
                message = stream.message() => message,
                () = &mut replaced, if self.0.kind != Kind::Agent => return Status::unavailable("another master leads"),
            };
            match message {
                Ok(Some(standing)) => self.update_security(standing),
                Ok(None) => return Status::unavailable("the master ended the stream"),
                Err(status) => return status,
            }
            backoff.reset();
        }
    }

    /// Applies a security update. Every earlier answer about a credential may be wrong now.
    pub fn update_security(&self, standing: Standing) {
        let mut state = self.current().state.clone();
        let is_news = state.fingerprints != standing.fingerprints || state.is_open != standing.is_open;
        if is_news && !standing.fingerprints.is_empty() && !state.principal.is_empty() {
            state.fingerprints = standing.fingerprints;
            state.is_open = standing.is_open;
            if let Err(error) = self.0.files.write_state(&state) {
                warn!("cannot store the cluster's certificate authorities, so they are only kept in memory: {error}");
            }
            self.change(|current| {
                current.state.fingerprints = state.fingerprints;
                current.state.is_open = state.is_open;
            });
            self.0.renewal.notify_one();
        }
        if !self.0.answers.renew() {
            check_clock(standing.now_ms);
        }
    }
}

/// Warns if this machine's clock differs from the master's.
pub(crate) fn check_clock(master_ms: u64) {
    let own_ms = datetime::now();
    if own_ms.abs_diff(master_ms) > CLOCK_DIFFERENCE_MAX_MS {
        let own = datetime::show(own_ms);
        let master = datetime::show(master_ms);
        warn!(
            "this machine's clock says {own}, and the master's says {master}; set the clocks, or certificates will be refused"
        );
    }
}
