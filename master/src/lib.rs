//! The master's shell: everything around `master_core` that touches sockets, disks and clocks.
//!
//! ```text
//!   rpc/  http/  console/            many tasks that convert and authorise requests
//!   status/  usage/  events/         what they share over all terms, with transfers/ and security/
//!   driver/                          one task that owns the core and writes the registry
//!   read_model/                      snapshots, pages and watchers, updated by the driver
//! ```
//!
//! **Architecture invariant:** only the driver touches the core; only the read model answers lists.
//!
//! **Architecture invariant:** imports point down this list, and the top-level modules have no cycle.

mod adopt;
mod console;
mod driver;
mod error;
mod events;
mod framework_servers;
mod http;
mod leadership;
mod lists;
mod metrics;
mod options;
mod read_model;
mod restore;
mod routes;
mod rpc;
mod security;
mod shared;
mod status;
mod transfers;
mod usage;

pub use adopt::{Adopt, adopt};
pub use error::Error;
pub use http::EXTERNAL_ZOOKEEPER;
pub use http::openapi::openapi;
pub use options::Options;
pub use restore::{MasterRestore, RestoreError};
pub use routes::routes;
pub use security::Error as SecurityError;

use coordination::{Address, Embedded, IdFile, Masters, Store, ZooKeeper};
use driver::{handle::Handle, metrics::Metrics};
use futures::future::LocalBoxFuture;
use leadership::Leadership;
use membership::{Member, Setup};
use proffer_server::{origin_check::OriginCheck, shutdown::CancellationToken};
use security::{Policy, Security};
use shared::Shared;
use std::{net::SocketAddr, sync::Arc};

/// Runs a master until it is asked to stop: on the registry in its directory, or, if a ZooKeeper is named, in turn with
/// others on the registry there. `ready` hears the address once it serves.
///
/// The future is boxed, so that this crate compiles it. The binary's crate is optimised for size instead of speed.
pub fn run(
    options: Options,
    stop: CancellationToken,
    ready: fn(SocketAddr),
) -> LocalBoxFuture<'static, Result<(), Error>> {
    Box::pin(run_until_shutdown(options, stop, ready))
}

async fn run_until_shutdown(options: Options, stop: CancellationToken, ready: fn(SocketAddr)) -> Result<(), Error> {
    let id_file = IdFile::of_master(&options.dir);
    match options.zk.clone() {
        None => run_on(&Embedded::new(options.dir.clone()).with_id_file(id_file), options, stop, ready).await,
        Some(address) => {
            let store = ZooKeeper::new(address).with_session_timeout(options.zk_session_timeout).with_id_file(id_file);
            run_on(&store, options, stop, ready).await
        }
    }
}

/// Runs a master on any registry. `ready` hears the address once it leads, or at once where others may.
pub async fn run_on(
    store: &dyn Store,
    options: Options,
    stop: CancellationToken,
    ready: impl FnOnce(SocketAddr),
) -> Result<(), Error> {
    proffer_os::rlimits::raise_open_files();
    // Without --insecure it asks for credentials wherever other machines can reach it.
    let (listener, bound) = proffer_server::listen::tcp(options.listen, true).await?;
    let electors = options.zk.as_ref().map(Address::servers).unwrap_or_default();
    let address = proffer_server::advertise::address(bound, options.advertise.as_deref(), electors).await?;
    let Some(member) = stop.run_until_cancelled(Box::pin(join(&options, &address))).await else { return Ok(()) };
    let member = member.map_err(SecurityError::Member)?;
    let handle = Arc::new(Handle::new(store.leader(), address.clone()));
    let security = Arc::new(Security::new(member.clone(), Policy::of(&options), Arc::clone(&handle)));
    let serving = stop.child_token();
    let ends_serving = serving.clone().drop_guard();
    let shared = Shared::start(&options, &handle, &security, &serving);
    let metrics = Arc::new(Metrics::new());
    let (services, names) = rpc::services(&shared);
    let pages = http::router(&handle, metrics::registry(&shared, &metrics)).merge(console::router(&shared));
    let (router, health) = proffer_server::web::with_grpc(services, &names, pages).map_err(Error::Reflection)?;
    let router = http::telling_zookeeper(router, &options);
    let gate = member.gate_with(routes(), format!("master {address}"), Arc::clone(&security) as _);
    let guard =
        OriginCheck::new(&options.guard).known_as(&address).with_gate(gate).with_error_pages(web_console::error_pages);
    tokio::spawn(serving.clone().run_until_cancelled_owned(member.clone().reload()));
    let server = tokio::spawn(proffer_server::serve::serve(listener, guard, router, serving));
    let leadership = Leadership { options, address, handle, security, metrics, health, stop };
    let held = Box::pin(leadership.run(store, || ready(bound))).await;
    drop(ends_serving);
    let _ = server.await;
    member.flush().await;
    held
}

/// Reads the master's credentials, and joins the cluster if it is told to.
async fn join(options: &Options, address: &str) -> Result<Member, membership::Error> {
    let member = Member::open(&Setup {
        kind: access::Kind::Master,
        options: &options.membership,
        directory: &options.dir,
        masters: options.zk.clone().map(Masters::Elected),
        listen: options.listen,
        advertise: Some(address),
        framework: None,
        host_options: &options.guard,
        is_insecure: options.insecure,
    })?;
    // One that has joined renews its certificate later: it may be the only master that is left.
    if options.membership.join.is_some() && !member.has_joined() {
        if options.zk.is_none() {
            return Err(membership::Error::Refused(
                "additional masters need ZooKeeper for the election; add --zk".to_owned(),
            ));
        }
        member.join().await?;
    }
    Ok(member)
}
