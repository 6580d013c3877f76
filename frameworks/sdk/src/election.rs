//! Follows the masters' election in ZooKeeper. This needs the feature `zookeeper`.

use crate::MasterAddress;
use proffer_client::discovery::Election;

/// Returns the leader election that a ZooKeeper address refers to. Returns `None` for the plain address of a master.
#[cfg(feature = "zookeeper")]
pub(crate) fn named_by(address: &MasterAddress) -> Option<Election> {
    use std::{
        sync::{Arc, OnceLock},
        time::Duration,
    };
    /// If ZooKeeper has named no leader after this long, the lookup reports why no leader is known.
    const REPORT_AFTER: Duration = Duration::from_secs(2);
    let address: coordination::Address = address.as_str().parse().ok().filter(|_| address.is_elected())?;
    // The detector is created on first use, because it needs an async runtime, which may not exist yet.
    let shared = OnceLock::new();
    Some(Arc::new(move || {
        let detector = Arc::clone(shared.get_or_init(|| coordination::Detector::shared(address.clone())));
        Box::pin(async move { Ok(detector.leader(REPORT_AFTER).await?.address) })
    }))
}

/// Always returns `None`, because ZooKeeper addresses are not supported without the feature `zookeeper`.
#[cfg(not(feature = "zookeeper"))]
pub(crate) const fn named_by(_: &MasterAddress) -> Option<Election> {
    None
}
