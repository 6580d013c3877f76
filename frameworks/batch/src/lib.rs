//! Batch jobs on the cluster: the shell around `batch_core`.
//!
//! ```text
//!   api ──► term ──► driver: the framework's scheduler, whose task owns the core ──► the master
//!            view ◄──┘  ▲
//!                       └── durable core: stores before anything is shown or done
//! ```

mod accounting;
mod agents;
mod api;
mod archive;
mod budgets;
mod driver;
mod exchange;
mod keys;
mod leader_factory;
mod mail;
mod metrics;
mod options;
mod other_work;
mod problem_detector;
mod restore;
mod round_times;
mod secret_holds;
mod secrets;
mod starts;
mod step_files;
mod term;
mod users;

pub use accounting::backup;
pub use api::{openapi, routes};
pub use batch_steps as step;
pub use framework_durable::Error;
pub use options::Options;

use accounting::Accounting;
use api::{Api, Console};
use framework_durable::{Instance, Service};
use leader_factory::BatchLeaderFactory;
use metrics::Metrics;
use problem_detector::ProblemDetector;
use proffer_server::shutdown::CancellationToken;
use std::{net::SocketAddr, pin::Pin, sync::Arc};

/// Runs the framework until it is asked to stop. `ready` receives the address once it leads, or at once if others may lead.
///
/// The future is boxed, so that this crate compiles it. The binary's crate is optimised for size instead of speed.
pub fn run(
    options: Options,
    stop: CancellationToken,
    ready: fn(SocketAddr),
) -> Pin<Box<dyn Future<Output = Result<(), Error>>>> {
    Box::pin(serve(options, stop, ready))
}

async fn serve(options: Options, stop: CancellationToken, ready: fn(SocketAddr)) -> Result<(), Error> {
    let Some((instance, listener)) = Instance::start(&options.instance, stop.clone()).await? else { return Ok(()) };
    let socket = proffer_server::listen::beside(instance.bound).inspect_err(|error| {
        tracing::warn!(%error, "cannot listen on the Unix socket, so local users cannot be identified");
    });
    let accounting = options.accounting.then(|| Accounting::new(&options).map(Arc::new)).transpose();
    let accounting = accounting.map_err(membership::Error::from)?;
    let archive = Arc::new(archive::Archive::new(&options).map_err(membership::Error::from)?);
    if let Some(accounting) = accounting.clone() {
        tokio::spawn(stop.clone().run_until_cancelled_owned(Box::pin(accounting.hand_over_file())));
    }
    let copying = exchange::run(
        accounting.clone(),
        Arc::clone(&archive),
        Arc::clone(&instance.leadership),
        instance.member.clone(),
    );
    tokio::spawn(stop.clone().run_until_cancelled_owned(Box::pin(copying)));
    tokio::spawn(stop.run_until_cancelled_owned(Box::pin(Arc::clone(&archive).clean())));
    let (metrics, registry) = Metrics::new(&instance.leadership);
    let mut detector = ProblemDetector::new(Arc::clone(&instance.leadership));
    let console = Console {
        cluster: web_console::Cluster::new(instance.member.clone()),
        descriptions: detector.descriptions(),
        problems: instance.announce(move |term, now| detector.problems(term, now)),
    };
    let api = Api { leadership: Arc::clone(&instance.leadership), proxy: instance.proxy(), metrics: registry, console };
    let service = Service {
        listeners: socket.into_iter().chain([listener]).collect(),
        guard: instance.guard(&options.instance, routes()).with_error_pages(web_console::error_pages),
        router: api::router(api).merge(instance.backup_router(&options.instance)),
    };
    Box::pin(instance.run(&BatchLeaderFactory { options, metrics, accounting, archive }, service, ready)).await
}
