//! What an operator can set.

use crate::{
    capabilities::Capabilities,
    launch::{Settings, Unavailable},
    secrets::{Catalog, Content, Kind, Name, Source},
};
use std::{fmt, sync::Arc, time::Duration};

/// So many versions are kept, as Marathon does (`--zk_max_versions`).
pub const VERSIONS_KEPT: usize = 50;

#[derive(Debug, Clone)]
pub struct Config {
    pub capabilities: Capabilities,
    pub launch: Settings,
    /// The most deployments at a time in one top-level group (`--max-running-deployments`).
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
pub struct SecretStore {
    look_up: Arc<LookUp>,
    decrypt: Arc<Decrypt>,
}

type Decrypt = dyn Fn(&Name, &[u8]) -> Result<Arc<[u8]>, Unavailable> + Send + Sync;

type LookUp = dyn Fn(&str) -> Result<Arc<[u8]>, Unavailable> + Send + Sync;

impl SecretStore {
    /// One that answers with this function: the same answer every time, as far as possible.
    #[must_use]
    pub fn new(look_up: impl Fn(&str) -> Result<Arc<[u8]>, Unavailable> + Send + Sync + 'static) -> Self {
        Self { look_up: Arc::new(look_up), decrypt: Arc::new(|_: &Name, stored: &[u8]| Ok(stored.into())) }
    }

    /// Decrypts stored secrets with this function. Without it, they are used as they are.
    #[must_use]
    pub fn decrypting(
        self,
        decrypt: impl Fn(&Name, &[u8]) -> Result<Arc<[u8]>, Unavailable> + Send + Sync + 'static,
    ) -> Self {
        Self { decrypt: Arc::new(decrypt), ..self }
    }

    /// The value for any source: from the catalog, or from where the server looks.
    pub(crate) fn resolve(&self, catalog: &Catalog, source: &str) -> Result<Arc<[u8]>, Unavailable> {
        let Some(Source { name, version }) = Source::valid(source) else { return self.get(source) };
        self.open(&name, catalog.content(&name, version).map_err(Unavailable::Unusable)?.1)
    }

    pub(crate) fn open(&self, name: &Name, content: &Content) -> Result<Arc<[u8]>, Unavailable> {
        match name.kind {
            Kind::Secret => (self.decrypt)(name, &content.0),
            Kind::Config => Ok(Arc::clone(&content.0)),
        }
    }

    /// What the secret holds.
    pub fn get(&self, source: &str) -> Result<Arc<[u8]>, Unavailable> {
        (self.look_up)(source)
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
