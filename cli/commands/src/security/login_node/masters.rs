//! Follows the masters for the node's users, and announces the node to the leader.

use super::{HOUR_MS, Signer};
use access::LOGIN_NODE_USER;
use proffer_client::{
    credentials::{Credential, is_loopback},
    datetime,
    discovery::Discovery,
    secrets,
};
use proffer_framework::operator::v1::{Announcement, status_service_client::StatusServiceClient};
use proffer_process::readiness;
use proto_types::{retry::Backoff, server::LOGIN_NODE_ROLE};
use std::{fs, io, os::unix::fs::PermissionsExt, path::Path, time::Duration};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};

/// Between two announcements. The leader counts a server as down after ten seconds of silence.
const INTERVAL: Duration = Duration::from_secs(1);

const ANSWER_TIMEOUT: Duration = Duration::from_secs(3);

/// The longest pause after a refusal. A master of 0.5 refuses each announcement, and records that in its audit log.
const REFUSAL_PAUSE_MAX: Duration = Duration::from_secs(600);

/// Runs for ever. `file` is the one of [`record`].
pub(super) async fn follow(signer: &Signer, file: &Path) {
    let own = Announcement {
        role: LOGIN_NODE_ROLE.to_owned(),
        address: nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        started_ms: datetime::now(),
        ..Announcement::default()
    };
    loop {
        let credential = Credential::of_token(signer.token(LOGIN_NODE_USER, datetime::now()), "as the login node");
        let discovery = signer.discovery.with_credential(credential);
        let work =
            async { tokio::join!(discovery.follow(), keep_announcing(&discovery, &own), keep_recording(signer, file)) };
        // Each round has a new token.
        let _ = timeout(Duration::from_millis(HOUR_MS), Box::pin(work)).await;
    }
}

async fn keep_announcing(discovery: &Discovery, own: &Announcement) {
    let mut refusals = Backoff::new(INTERVAL, REFUSAL_PAUSE_MAX);
    loop {
        match Box::pin(announce(discovery, own)).await {
            Ok(()) => {
                refusals.reset();
                readiness::set_joined(true);
            }
            Err(status) if matches!(status.code(), Code::PermissionDenied | Code::Unauthenticated) => {
                tracing::warn!("the leading master refuses this node's report: {}", status.message());
                if status.code() == Code::PermissionDenied {
                    // A master of 0.5 lists no login nodes, but it has accepted the token.
                    readiness::set_joined(true);
                }
                // The next leader may be of this release.
                let replaced = async {
                    match discovery.connected() {
                        Some(leader) => drop(discovery.replaced(&leader).await),
                        None => std::future::pending().await,
                    }
                };
                let _ = timeout(refusals.next_pause(), Box::pin(replaced)).await;
            }
            Err(_) => discovery.forget(None),
        }
        sleep(INTERVAL).await;
    }
}

async fn announce(discovery: &Discovery, own: &Announcement) -> Result<(), Status> {
    let leader = discovery.leader().await.map_err(|missing| Status::unavailable(missing.to_string()))?;
    let mut client = StatusServiceClient::new(leader.channel.clone());
    let answer = timeout(ANSWER_TIMEOUT, client.announce(Announcement { now_ms: datetime::now(), ..own.clone() }));
    answer.await.map_err(|_| Status::deadline_exceeded("the master does not answer"))?.map(drop)
}

async fn keep_recording(signer: &Signer, file: &Path) {
    let mut recorded = Vec::new();
    loop {
        let masters = signer.masters();
        if masters != recorded && record(file, &masters).is_ok() {
            recorded = masters;
        }
        sleep(INTERVAL).await;
    }
}

/// Tells commands their cluster for the time when this service is down. Loopback addresses are left out, because any user
/// can take them while the cluster is down too.
pub(super) fn record(file: &Path, masters: &[String]) -> io::Result<()> {
    let is_remote = |master: &&str| master.rsplit_once(':').is_some_and(|(host, _)| !is_loopback(host));
    let remote: Vec<&str> = masters.iter().map(String::as_str).filter(is_remote).collect();
    secrets::write(file, remote.join(",").as_bytes())?;
    fs::set_permissions(file, fs::Permissions::from_mode(0o644))
}
