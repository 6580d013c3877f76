//! Long-running services through Marathon's v2 REST API: the shell around `marathon_lite_core`.
//!
//! ```text
//!   api/, console/  many tasks; read, check, ask, render
//!     |     \
//!   term     view, events      snapshots and a log that readers keep places in
//!     v     ^
//!   driver (one task owns the core; it is the framework's scheduler) -- store (writes before it acts)
//!     |
//!   probes, callbacks          tasks that ask instances and tell subscribers
//! ```
//!
//! **Architecture invariant:** only the driver touches the core; reads are answered from the view alone; nothing is shown
//! or done before what it follows from is stored.

mod acme;
mod addresses;
mod api;
mod balancers;
mod cipher;
mod clock;
mod console;
mod events;
mod leader;
mod master;
mod metrics;
mod options;
mod probes;
mod secrets;
mod settings;

pub use acme::{AcmeError, AcmeOptions, acme_email, read_acme_ca};
pub use api::{openapi, routes};
pub use options::Options;
pub use settings::{EventSubscriber, Settings, acme_url};

use crate::leader::{factory::MarathonLeaderFactory, term::Term};
use api::Api;
use console::Console;
use framework_durable::{Instance, Service};
use marathon_lite_core::app::Timestamp;
use metrics::Metrics;
use proffer_server::shutdown::CancellationToken;
use std::{net::SocketAddr, sync::Arc};
use web_console::Cluster;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// There are no secrets where they should be.
    #[error("--secrets-dir")]
    Secrets(#[source] std::io::Error),
    #[error(transparent)]
    Acme(#[from] AcmeError),
    /// It cannot join, listen or lead.
    #[error(transparent)]
    Instance(#[from] framework_durable::Error),
}

impl Error {
    /// Whether the command was asked for wrongly, rather than failing.
    #[must_use]
    pub fn is_usage(&self) -> bool {
        match self {
            Self::Acme(_) | Self::Secrets(_) => true,
            Self::Instance(error) => error.is_usage(),
        }
    }
}

/// Runs marathon-lite until it is asked to stop. `ready` gets the address once it leads, or at once if others may lead.
pub async fn run(options: Options, stop: CancellationToken, ready: impl FnOnce(SocketAddr)) -> Result<(), Error> {
    let secrets =
        secrets::store(options.secrets_dir.as_deref(), options.secrets_env.as_deref()).map_err(Error::Secrets)?;
    let acme_ca = options.acme.check(options.settings.own().acme_server.as_ref())?;
    let Some((instance, listener)) = Instance::start(&options.instance, stop).await? else { return Ok(()) };
    let cipher = cipher::Cipher::of(instance.member.clone());
    let secrets = secrets::with_cipher(secrets, cipher.clone());
    let (metrics, registry) = Metrics::new(&instance.leadership);
    instance.announce(|term: &Term, now| {
        let full = leader::store_budget::problem(&term.store_usage());
        term.problems(Timestamp::from_millis(now.wall.0)).into_iter().chain(full).collect()
    });
    let api = Api {
        leadership: Arc::clone(&instance.leadership),
        shown: Arc::new(options.shown(instance.bound, instance.leadership.address())),
        metrics: registry,
        counts: Arc::clone(&metrics),
        proxy: instance.proxy(),
        cipher,
        dry_runs: api::DryRunContext::new(&options),
    };
    let cluster = Cluster::new(instance.member.clone());
    let console = Console {
        leadership: Arc::clone(&api.leadership),
        proxy: Arc::clone(&api.proxy),
        dry_runs: api.dry_runs.clone(),
        cluster,
    };
    let guard = instance.guard(&options.instance, routes()).with_origins(&options.access_control_allow_origin);
    let guard = guard.with_error_pages(web_console::error_pages);
    let router = console::around(api::router(api), console).merge(instance.backup_router(&options.instance));
    let service = Service { listeners: vec![listener], guard, router };
    Ok(instance.run(&MarathonLeaderFactory { options, acme_ca, secrets, metrics }, service, ready).await?)
}

/// Checks the settings that other frameworks do not have, without a change.
pub fn check(options: &Options) -> Result<(), Error> {
    secrets::store(options.secrets_dir.as_deref(), options.secrets_env.as_deref()).map_err(Error::Secrets)?;
    options.acme.check(options.settings.own().acme_server.as_ref())?;
    Ok(())
}
