//! Batch jobs on the cluster: the shell around `batch_core`.
//!
//! ```text
//!   api ──► term ──► driver: the framework's scheduler, whose task owns the core ──► the master
//!            view ◄──┘  ▲
//!                       └── keeper: stores before anything is shown or done
//! ```

mod agents;
mod api;
mod driver;
mod keys;
mod metrics;
mod office;
mod options;
mod term;

pub use api::routes;
pub use batch_steps as step;
pub use options::Options;

use api::Api;
use coordination::{Address, Embedded, ObjectChange, Store, ZooKeeper};
use framework_durable::{Seat, proxy::Proxy};
use kit::{guard::Guard, shutdown::CancellationToken};
use membership::{Member, Setup};
use metrics::Metrics;
use office::BatchOffice;
use std::{net::SocketAddr, sync::Arc};

/// Why the framework cannot run.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// It cannot listen.
    #[error(transparent)]
    Listen(#[from] kit::listen::Error),
    /// Others could not reach it.
    #[error(transparent)]
    Advertise(#[from] kit::advertise::Error),
    /// It cannot join the cluster.
    #[error(transparent)]
    Membership(#[from] membership::Error),
    /// It cannot lead.
    #[error(transparent)]
    Term(#[from] framework_durable::Error),
}

impl Error {
    /// Whether the command was asked for wrongly, rather than failing.
    #[must_use]
    pub fn is_usage(&self) -> bool {
        match self {
            Self::Listen(_) | Self::Advertise(_) | Self::Membership(_) => true,
            Self::Term(error) => error.is_usage(),
        }
    }
}

/// Runs the framework until it is asked to stop: on the store in its directory, or, if a ZooKeeper is named, in turn with
/// others on the store there. `ready` hears the address once it leads, or at once where others may.
///
/// # Errors
/// If it cannot join or listen, its store cannot be used, or the framework cannot run.
pub async fn run(options: Options, stop: CancellationToken, ready: impl FnOnce(SocketAddr)) -> Result<(), Error> {
    match options.zk.clone() {
        None => run_on(&Embedded::objects(options.dir.clone()), options, stop, ready).await,
        Some(address) => {
            let store = ZooKeeper::objects(address).with_session_timeout(options.zk_session_timeout);
            run_on(&store, options, stop, ready).await
        }
    }
}

async fn run_on(
    store: &dyn Store<ObjectChange>,
    options: Options,
    stop: CancellationToken,
    ready: impl FnOnce(SocketAddr),
) -> Result<(), Error> {
    kit::limits::raise_open_files();
    // Whoever was first has set the same.
    let _ = rustls::crypto::ring::default_provider().install_default();
    let Some(member) = stop.run_until_cancelled(Box::pin(Member::start(setup(&options), &stop))).await.transpose()?
    else {
        return Ok(());
    };
    let (listener, bound) = kit::listen::tcp(options.listen, member.may_be_public()).await?;
    let socket = kit::local::listen(bound).inspect_err(|error| {
        tracing::warn!(%error, "cannot listen on the Unix socket, so users of this machine are not identified");
    });
    let electors = options.zk.as_ref().map(Address::servers).unwrap_or_default();
    let address = kit::advertise::address(bound, options.advertise.as_deref(), electors).await?;
    let seat = Arc::new(Seat::new(address.clone(), store.leader()));
    let (metrics, registry) = Metrics::new(&seat);
    let proxy = Arc::new(Proxy::new(member.credential()));
    let api = Api { seat: Arc::clone(&seat), proxy, metrics: registry };
    let serving = stop.child_token();
    let ends_serving = serving.clone().drop_guard();
    let guard =
        Guard::new(&options.guard).known_as(&address).with_gate(member.gate(routes(), format!("batch {address}")));
    let router = api::router(api);
    let serve = |listener| tokio::spawn(kit::serve::serve(listener, guard.clone(), router.clone(), serving.clone()));
    let servers: Vec<_> = socket.into_iter().chain([listener]).map(serve).collect();
    let office = BatchOffice { options, seat, member, metrics };
    let held = framework_durable::hold(&office, store, &address, &stop, || ready(bound)).await;
    drop(ends_serving);
    for server in servers.into_iter().filter(|_| held.is_ok()) {
        let _ = server.await;
    }
    office.member.history().flush().await;
    Ok(held?)
}

fn setup(options: &Options) -> Setup<'_> {
    Setup {
        kind: access::Kind::Service,
        options: &options.membership,
        directory: &options.dir,
        // The framework reports a wrong address.
        masters: options.master.parse().ok(),
        listen: options.listen,
        advertise: options.advertise.as_deref(),
        guard: &options.guard,
        is_insecure: options.insecure,
    }
}
