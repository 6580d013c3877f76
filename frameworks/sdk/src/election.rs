//! Following the masters' election, where ZooKeeper keeps it: with the feature `zookeeper`.

use crate::MasterAddress;
use proffer_client::discovery::Election;

/// The election that an address names. None: it names a master.
#[cfg(feature = "zookeeper")]
pub(crate) fn named_by(address: &MasterAddress) -> Option<Election> {
    use std::{
        sync::{Arc, OnceLock},
        time::Duration,
    };
    /// How long ZooKeeper may take before the reason is reported.
    const REPORT_AFTER: Duration = Duration::from_secs(2);
    let address: coordination::Address = address.as_str().parse().ok().filter(|_| address.is_elected())?;
    // A detector needs a runtime, which a client may not have yet.
    let shared = OnceLock::new();
    Some(Arc::new(move || {
        let detector = Arc::clone(shared.get_or_init(|| coordination::Detector::shared(address.clone())));
        Box::pin(async move { Ok(detector.leader(REPORT_AFTER).await?.address) })
    }))
}

/// No address can name an election.
#[cfg(not(feature = "zookeeper"))]
pub(crate) const fn named_by(_: &MasterAddress) -> Option<Election> {
    None
}
