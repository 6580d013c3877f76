//! Long-running services through Marathon's v2 REST API: the shell around `marathon_lite_core`.
//!
//! ```text
//!   api/            many tasks; read, check, ask, render
//!     |     \
//!   term     view, events      snapshots and a log that readers keep places in
//!     v     ^
//!   driver (one task owns the core; it is the framework's scheduler) -- keeper (stores before it acts)
//!     |
//!   probes, callbacks          tasks that ask instances and tell subscribers
//! ```
//!
//! **Architecture invariant:** only the driver touches the core; reads are answered from the view alone; nothing is shown
//! or done before what it follows from is stored.

mod api;
mod backup;
mod callbacks;
mod clock;
mod driver;
mod events;
mod homes;
mod metrics;
mod office;
mod options;
mod probes;
mod secrets;
mod term;

pub use api::routes;
pub use options::{EventSubscriber, Options};

use access::Kind;
use api::Api;
use coordination::{Address, Embedded, ObjectChange, Store, ZooKeeper};
use framework_durable::{Seat, proxy::Proxy};
use kit::{guard::Guard, shutdown::CancellationToken};
use membership::{Member, Setup};
use metrics::Metrics;
use office::MarathonOffice;
use std::{net::SocketAddr, sync::Arc};

/// Why marathon-lite cannot run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It cannot listen.
    #[error(transparent)]
    Listen(#[from] kit::listen::Error),
    /// Others could not reach it.
    #[error(transparent)]
    Advertise(#[from] kit::advertise::Error),
    /// There are no secrets where they should be.
    #[error("--secrets-dir")]
    Secrets(#[source] std::io::Error),
    /// It cannot join the cluster.
    #[error(transparent)]
    Join(#[from] membership::Error),
    /// It cannot lead.
    #[error(transparent)]
    Term(#[from] framework_durable::Error),
}

impl Error {
    /// Whether the command was asked for wrongly, rather than failing.
    #[must_use]
    pub fn is_usage(&self) -> bool {
        match self {
            Self::Listen(_) | Self::Advertise(_) | Self::Secrets(_) | Self::Join(_) => true,
            Self::Term(error) => error.is_usage(),
        }
    }
}

/// Runs marathon-lite until it is asked to stop: on the store in its directory, or, if a ZooKeeper is named, in turn with
/// others on the store there. `ready` hears the address once it leads, or at once where others may.
///
/// # Errors
/// If it cannot listen, its store cannot be used, or the framework cannot run.
pub async fn run(options: Options, stop: CancellationToken, ready: impl FnOnce(SocketAddr)) -> Result<(), Error> {
    match options.zk.clone() {
        None => run_on(&Embedded::objects(options.dir.clone()), options, stop, ready).await,
        Some(address) => {
            let store = ZooKeeper::objects(address).with_session_timeout(options.zk_session_timeout);
            run_on(&store, options, stop, ready).await
        }
    }
}

/// Runs marathon-lite on any store.
async fn run_on(
    store: &dyn Store<ObjectChange>,
    options: Options,
    stop: CancellationToken,
    ready: impl FnOnce(SocketAddr),
) -> Result<(), Error> {
    kit::limits::raise_open_files();
    // Whoever was first has set the same.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let secrets =
        secrets::store(options.secrets_dir.as_deref(), options.secrets_env.as_deref()).map_err(Error::Secrets)?;
    let Some(member) = stop.run_until_cancelled(Box::pin(Member::start(setup(&options), &stop))).await.transpose()?
    else {
        return Ok(());
    };
    let (listener, bound) = kit::listen::tcp(options.listen, member.may_be_public()).await?;
    let electors = options.zk.as_ref().map(Address::servers).unwrap_or_default();
    let address = kit::advertise::address(bound, options.advertise.as_deref(), electors).await?;
    let seat = Arc::new(Seat::new(address.clone(), store.leader()));
    let (metrics, registry) = Metrics::new(&seat);
    let api = Api {
        seat: Arc::clone(&seat),
        shown: Arc::new(options.shown(bound, &address)),
        metrics: registry,
        counts: Arc::clone(&metrics),
        proxy: Arc::new(Proxy::new(member.credential())),
    };
    let serving = stop.child_token();
    let ends_serving = serving.clone().drop_guard();
    let origins = &options.access_control_allow_origin;
    let gate = member.gate(routes(), format!("marathon {address}"));
    let guard = Guard::new(&options.guard).known_as(&address).with_origins(origins).with_gate(gate);
    let server = tokio::spawn(kit::serve::serve(listener, guard, api::router(api), serving));
    let office = MarathonOffice { options, member: member.clone(), secrets, seat, metrics };
    let held = framework_durable::hold(&office, store, &address, &stop, || ready(bound)).await;
    drop(ends_serving);
    if held.is_ok() {
        let _ = server.await;
    }
    member.history().flush().await;
    Ok(held?)
}

/// What it says about itself when it joins.
fn setup(options: &Options) -> Setup<'_> {
    Setup {
        kind: Kind::Service,
        options: &options.membership,
        directory: &options.dir,
        // The framework says what is wrong with the address.
        masters: options.master.parse().ok(),
        listen: options.listen,
        advertise: options.advertise.as_deref(),
        guard: &options.guard,
        is_insecure: options.insecure,
    }
}
