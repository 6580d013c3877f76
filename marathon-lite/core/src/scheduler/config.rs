//! What an operator can set.

use crate::{
    capabilities::Capabilities,
    launch::{Settings, Unavailable},
};
use std::{fmt, sync::Arc, time::Duration};

/// So many versions are kept, as Marathon does (`--zk_max_versions`).
pub const VERSIONS_KEPT: usize = 50;

#[derive(Debug, Clone)]
pub struct Config {
    pub capabilities: Capabilities,
    pub launch: Settings,
    /// So many deployments at once (`--max_running_deployments`).
    pub deployments_max: usize,
    /// So many versions of each app, of each pod and of the root are kept; the oldest go first.
    pub versions_kept: usize,
    /// How often the master is asked what became of all instances, whatever was told
    /// (`--reconciliation_interval`).
    pub reconcile_every: Duration,
    /// Where the master is found, for events.
    pub master: String,
    pub secrets: SecretStore,
}

/// What secrets hold, by the source that apps name; who sets this server up knows where to look.
#[derive(Clone)]
pub struct SecretStore(Arc<LookUp>);

type LookUp = dyn Fn(&str) -> Result<Arc<[u8]>, Unavailable> + Send + Sync;

impl SecretStore {
    /// One that answers with this function: the same answer every time, as far as possible.
    #[must_use]
    pub fn new(look_up: impl Fn(&str) -> Result<Arc<[u8]>, Unavailable> + Send + Sync + 'static) -> Self {
        Self(Arc::new(look_up))
    }

    /// What the secret holds.
    pub fn get(&self, source: &str) -> Result<Arc<[u8]>, Unavailable> {
        self.0(source)
    }
}

impl fmt::Debug for SecretStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("SecretStore")
    }
}

impl Default for SecretStore {
    fn default() -> Self {
        Self::new(|_| Err(Unavailable::NotFound))
    }
}

impl Default for Config {
    fn default() -> Self {
        Self {
            capabilities: Capabilities::default(),
            launch: Settings::default(),
            deployments_max: 100,
            versions_kept: VERSIONS_KEPT,
            reconcile_every: Duration::from_secs(600),
            master: String::new(),
            secrets: SecretStore::default(),
        }
    }
}
