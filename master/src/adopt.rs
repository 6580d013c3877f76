//! `proffer master adopt`: begins a registry in the place of one that was lost.

use crate::error::Error;
use clap::Args;
use coordination::{Address, Candidate, Embedded, Store, ZooKeeper, restore::unreached_epoch};
use proto_types::{ClusterId, Epoch};
use std::{path::PathBuf, time::Duration};

/// How long the command waits for its turn. Where masters stand for election it would wait for ever.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(30);

/// What `master adopt` takes.
#[derive(Debug, Clone, Args)]
pub struct Adopt {
    /// Id of the cluster whose registry was lost. It is in the file cluster-id in a master's --dir.
    #[arg(value_name = "CLUSTER")]
    pub cluster: ClusterId,
    /// ZooKeeper address for the new registry: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH.
    #[arg(long, env = "PROFFER_ZK", hide_env_values = true, value_name = "ADDRESS")]
    zk: Option<Address>,
    /// Directory for the new registry. Not used with --zk.
    #[arg(long, env = "PROFFER_MASTER_DIR", default_value = "proffer-master", value_name = "DIRECTORY")]
    dir: PathBuf,
    /// Highest epoch that the lost registry may have reached. Agents reject leaders with a lower epoch. Default: the
    /// number of hours since 1970.
    #[arg(long, value_name = "EPOCH")]
    above: Option<u64>,
}

/// Begins a registry of the cluster in the place of the one that was lost: where there is none, and while no master
/// stands for election. The masters that are started on it learn from agents and schedulers what there was. Says above
/// which epoch it begins.
///
/// # Errors
/// There is a registry, or where it should be cannot be reached.
pub async fn adopt(adopt: Adopt) -> Result<Epoch, Error> {
    let above = adopt.above.map_or_else(unreached_epoch, Epoch);
    let candidate = Candidate { cluster: Some(adopt.cluster), adopts_above: Some(above), ..Candidate::default() };
    let begun = match adopt.zk {
        None => Embedded::new(adopt.dir).begin(candidate).await,
        Some(address) => {
            let store: ZooKeeper = ZooKeeper::new(address);
            let begun = tokio::time::timeout(ELECTION_TIMEOUT, store.begin(candidate)).await;
            begun.map_err(|_| Error::RegistryInUse(ELECTION_TIMEOUT.as_secs()))?
        }
    };
    let term = begun.map_err(Error::Adoption)?;
    term.log.close().await;
    Ok(above)
}
