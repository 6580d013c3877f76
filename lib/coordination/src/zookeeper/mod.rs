//! Leading and following through ZooKeeper: the shell around `coordination_core`.
//!
//! One client serves one session, and a candidacy ends with its session.

mod campaign;
mod client;
mod detector;
mod diagnosis;
mod error_codes;
mod leader_state;
mod log;
mod node;
mod runtime;
mod server_kind;
mod session;
mod store;
pub mod takeover;
#[cfg(test)]
mod test_server;
mod tunnel;
mod watches;

pub use detector::{Detector, NoLeader};
pub use diagnosis::{NO_MAJORITY, examine_servers, server_modes, server_version};
pub use leader_state::LeaderState;
pub use node::{Node, NodeError};
pub use session::{Session, SessionError, Versioned, Voters};
pub use store::ZooKeeper;

use crate::{
    Leader,
    entry::{FORMAT, MINIMUM_READER},
};
use proffer_proto::storage::v1::{Header, LeaderAnnouncement};
use prost::Message;
use proto_types::{ClusterId, Epoch, time::Monotonic};
use std::{
    sync::OnceLock,
    time::{Duration, Instant},
};

/// The session timeout if nobody says otherwise. Mesos's.
pub const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

/// How often the machines look at their clocks.
const TICK: Duration = Duration::from_millis(100);

/// Says why ZooKeeper does not do what it is asked for.
fn report_delay(path: &str, why: &str) {
    tracing::warn!("ZooKeeper delays requests below {path}: {why}. They are repeated until they succeed");
}

/// A clock for the machines.
pub(crate) fn now() -> Monotonic {
    static START: OnceLock<Instant> = OnceLock::new();
    Monotonic(START.get_or_init(Instant::now).elapsed())
}

/// What a leader shows of itself to those who look for it.
#[must_use]
pub fn announcement(cluster: &ClusterId, epoch: Epoch, address: &str) -> Vec<u8> {
    let header = Header { cluster_id: cluster.to_string(), format: FORMAT, minimum_reader: MINIMUM_READER };
    LeaderAnnouncement { header: Some(header), address: address.to_owned(), epoch: epoch.0 }.encode_to_vec()
}

/// Who leads by what it shows; none: this version cannot read it.
#[must_use]
pub fn leader(bytes: &[u8]) -> Option<Leader> {
    let announced = LeaderAnnouncement::decode(bytes).ok()?;
    let readable = announced.header?.minimum_reader <= FORMAT && !announced.address.is_empty();
    readable.then_some(Leader { address: announced.address, epoch: Epoch(announced.epoch) })
}

/// The id of the log in a leader's announcement.
fn announced_id(bytes: &[u8]) -> Option<ClusterId> {
    ClusterId::new(LeaderAnnouncement::decode(bytes).ok()?.header?.cluster_id).ok()
}
