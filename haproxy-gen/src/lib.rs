//! haproxy-gen routes traffic to running apps through HAProxy. This is the shell around `haproxy_gen_core`.
//!
//! ```text
//!   source  -- snapshots -->  driver (one task owns HAProxy)  -- status -->  web, metrics
//!                              |  ^
//!                    config <--'  '--  haproxy: its files, its sockets, its process
//! ```
//!
//! **Architecture invariant:** what HAProxy is to do follows from what HAProxy says of itself, never from what was once sent
//! to it; so whatever was lost or changed by hand is set right.
//!
//! **Architecture invariant:** nothing that goes wrong (a source, a label, a template, a file, HAProxy itself) takes away
//! what is served already.

mod agent_proxy;
pub mod announcer;
mod app_metrics;
mod config;
pub mod console;
mod driver;
mod haproxy;
pub mod hosts;
pub mod join;
mod metrics;
mod once;
mod options;
mod saved_state;
pub mod source;
mod stable;
mod status;
mod web;

pub use agent_proxy::AgentProxy;
pub use haproxy_gen_core::labels::LIST as LABELS;
pub use join::JoinError;
pub use options::{Options, PROGRAM};
pub use stable::{add_address, may_add_routes, remove_address, remove_route};
pub use web::routes;

use announcer::Announcer;
use config::Generator;
use console::Console;
use driver::{Driver, Parts};
use haproxy::{control::Haproxy, files::Files, program::Program};
use membership::Member;
use metrics::Metrics;
use proffer_server::{origin_check::OriginCheck, shutdown::CancellationToken};
use prometheus_client::registry::Registry;
use saved_state::SavedState;
use source::SourceMetrics;
use std::{
    io,
    net::SocketAddr,
    path::{Path, PathBuf},
    sync::Arc,
};
use web::WebState;
use web_console::Cluster;

const ROLE: &str = "haproxy-gen";

/// The role of a haproxy-gen with `--stable-addresses`.
const PROXY_ROLE: &str = "vip-proxy";

/// What an error follows from.
type Cause = Box<dyn std::error::Error + Send + Sync>;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Listen(#[from] proffer_server::listen::Error),
    #[error(
        "{flag}: port {port} is in use; stop the program that `ss -ltnp sport = :{port}` shows, or choose another port"
    )]
    Taken { flag: &'static str, port: u16 },
    /// HAProxy's statistics would be open to others.
    #[error(
        "--stats: {0} is reachable from other machines without authentication; pass --insecure if you trust the network"
    )]
    Open(SocketAddr),
    /// The source could not tell it from the others.
    #[error("--balancer: required when --balancers is more than 1")]
    MissingBalancerName,
    #[error("--dir")]
    Directory(#[source] Cause),
    #[error("--dir: {} contains characters that HAProxy's configuration does not allow; choose a directory without \
             spaces, quotes, # or \\", .0.display())]
    Name(PathBuf),
    /// There is no HAProxy that will do.
    #[error("--haproxy")]
    Program(#[source] Cause),
    #[error(transparent)]
    Join(#[from] JoinError),
    /// There is no place for a configuration that is only looked at.
    #[error("cannot create a temporary directory")]
    TempDir(#[source] io::Error),
    /// It cannot be told to look again.
    #[error("cannot listen for signals")]
    Signal(#[source] io::Error),
    #[error("--marathon: {0}")]
    Away(String),
    /// There is no configuration that HAProxy takes.
    #[error("cannot generate a valid configuration")]
    Nothing(#[source] Cause),
    /// It was asked to stop before it was done.
    #[error("stopped before finishing")]
    Stopped,
}

impl Error {
    #[must_use]
    pub fn is_usage(&self) -> bool {
        matches!(
            self,
            Self::Listen(_)
                | Self::Taken { .. }
                | Self::Join(_)
                | Self::MissingBalancerName
                | Self::Open(_)
                | Self::Directory(_)
                | Self::Name(_)
                | Self::Program(_)
        )
    }
}

/// Whether HAProxy is installed where packages put it.
///
/// # Errors
/// If it is one that will not do.
pub async fn find_program() -> Result<bool, Error> {
    let program = Program(PROGRAM.into());
    if !program.0.exists() {
        return Ok(false);
    }
    program.version().await.map(|_| true).map_err(|error| Error::Program(error.into()))
}

/// Checks the settings without a change.
pub async fn check(mut options: Options) -> Result<(), Error> {
    if options.identity.lacks_name() {
        return Err(Error::MissingBalancerName);
    }
    options.restrict_to_stable_addresses();
    Program(options.haproxy.clone()).version().await.map_err(|error| Error::Program(error.into()))?;
    check_stats(&options)?;
    let starts_haproxy = options.master_socket.is_none() && !options.once && !options.dry_run;
    let running = Files::existing(&options.dir).and_then(|files| haproxy::process::noted(&files));
    if starts_haproxy && running.is_none() {
        check_ports(&options)?;
    }
    Ok(options.join_options().check().map_err(with_own_flag)?)
}

/// Fails if another program has a port that a new HAProxy needs.
fn check_ports(options: &Options) -> Result<(), Error> {
    match options.taken_port() {
        Some((flag, port)) => Err(Error::Taken { flag, port }),
        None => Ok(()),
    }
}

fn check_stats(options: &Options) -> Result<(), Error> {
    match options.stats {
        Some(stats) if !stats.ip().is_loopback() && !options.insecure && !options.once => Err(Error::Open(stats)),
        _ => Ok(()),
    }
}

/// Has HAProxy serve what runs until it is asked to stop, or only writes or compares its files. `ready` receives where
/// haproxy-gen listens.
///
/// # Errors
/// If it cannot begin. What goes wrong later is told and set right, and ends nothing.
pub async fn run(mut options: Options, stop: CancellationToken, ready: impl FnOnce(SocketAddr)) -> Result<(), Error> {
    if options.identity.lacks_name() {
        return Err(Error::MissingBalancerName);
    }
    options.restrict_to_stable_addresses();
    let program = Program(options.haproxy.clone());
    let version = program.version().await.map_err(|error| Error::Program(error.into()))?;
    if options.dry_run {
        return once::compare(options, &program, stop).await;
    }
    check_stats(&options)?;
    let Some(member) = options.join_options().join(&stop).await.map_err(with_own_flag)? else {
        return if options.once { Err(Error::Stopped) } else { Ok(()) };
    };
    options.default_stats(member.has_joined());
    if options.once {
        return once::write(&options, &program, member.discovery(), stop).await;
    }
    tracing::info!(%version, directory = %options.dir.display(), "managing HAProxy");
    let served = Box::pin(serve(&options, program, &member, stop, ready)).await;
    member.audit_log().flush().await;
    served
}

/// Names the flag for haproxy-gen's own certificate as it is called here.
fn with_own_flag(mut error: JoinError) -> JoinError {
    if let JoinError::Membership(membership::Error::File { option: option @ "--certificate", .. }) = &mut error {
        *option = "--own-certificate";
    }
    error
}

fn open_files(directory: &Path) -> Result<Files, Error> {
    let files = Files::open(directory).map_err(|error| Error::Directory(error.into()))?;
    let place = files.directory();
    if place.to_str().is_none_or(|place| place.contains([' ', '\t', '"', '\'', '#', '\\'])) {
        return Err(Error::Name(place.to_owned()));
    }
    Ok(files)
}

async fn serve(
    options: &Options,
    program: Program,
    member: &Member,
    stop: CancellationToken,
    ready: impl FnOnce(SocketAddr),
) -> Result<(), Error> {
    proffer_os::rlimits::raise_open_files();
    let (listener, own) = proffer_server::listen::tcp(options.listen, member.may_be_public()).await?;
    let files = open_files(&options.dir)?;
    let saved = SavedState::read(&files);
    let mut registry = Registry::with_prefix("haproxy_gen");
    let metrics = Metrics::register(&mut registry);
    let source_metrics = SourceMetrics::register(&mut registry);
    let source = options.locate_source(member.discovery());
    let snapshots = source::follow(&source, saved.task_health(), source_metrics, stop.child_token());
    let haproxy = Haproxy::find(&files, &program, options.master_socket.clone()).await;
    if haproxy.is_missing() {
        check_ports(options)?;
    }
    let published = Arc::default();
    let serving = stop.child_token();
    let shown = Arc::clone(&published);
    let stop_streams = serving.clone();
    let state =
        WebState { published: shown, files: files.clone(), master: haproxy.master().clone(), stop: stop_streams };
    let ends_serving = serving.clone().drop_guard();
    let origin_check =
        OriginCheck::new(&options.host_options).with_gate(member.gate(routes(), format!("haproxy-gen {own}")));
    let cluster = (member.has_joined() || options.master.is_some()).then(|| Cluster::new(member.clone()));
    let pages = web::pages::router(Console { role: ROLE, cluster, stop: serving.clone() }, Arc::clone(&published));
    let router = web::router(state, Arc::new(registry)).merge(pages);
    let origin_check = origin_check.with_error_pages(web_console::error_pages);
    let server = tokio::spawn(proffer_server::serve::serve(listener, origin_check, router, serving));
    ready(own);
    let role = if options.stable_addresses.is_some() { PROXY_ROLE } else { ROLE };
    let reporter = announcer::reporter(role, own, &options.source, files.directory());
    let mut driver = Driver::new(Parts {
        announcer: Announcer::start(reporter, member, &stop),
        generator: Generator::of(options, own, &files, &program, &saved).fetching_from(&source, stop.child_token()),
        snapshots,
        drain_reports: source::report_drained(
            &source,
            options.identity.clone(),
            Some(member.clone()),
            stop.child_token(),
        ),
        load_reports: source::report_load(&source, &options.identity, files.directory(), stop.child_token()),
        drain_timeout: options.drain_timeout(),
        reload_interval: options.reload_interval(),
        expiry_warning: options.certificate_warning(),
        route: options.stable_addresses.map(|range| stable::Route::open(range, &files)),
        files,
        program,
        haproxy,
        saved,
        metrics,
        published,
    });
    driver.run(&stop).await.map_err(Error::Signal)?;
    driver.end(options.stop_haproxy).await;
    drop(ends_serving);
    let _ = server.await;
    Ok(())
}
