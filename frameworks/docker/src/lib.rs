//! The Docker Engine API for the whole cluster: the shell around `docker_front_core`.
//!
//! ```text
//!   docker ──► api ──► term ──► driver: the scheduler, whose task owns the core ──► master ──► agent
//!               │                 ▲ reports                                                      │ starts
//!               └──► engines ◄────┴─────────── tunnel ──────────────────────────────────────── node ──► the agent's engine
//! ```

mod api;
mod driver;
mod engines;
mod gone_agents;
mod leader_factory;
mod metrics;
pub mod node;
mod options;
mod owners;
mod policies;
mod ports;
mod term;
mod tunnel;

pub use api::routes;
pub use framework_durable::Error;
pub use options::Options;

use api::{Api, Console};
use framework_durable::{Instance, Service, proxy::Proxy};
use leader_factory::DockerLeaderFactory;
use ports::standby::Standby;
use proffer_server::shutdown::CancellationToken;
use std::{net::SocketAddr, sync::Arc};
use term::Term;

/// Runs the front until it is asked to stop. `ready` receives the address once it leads, or at once if others may lead.
pub async fn run(options: Options, stop: CancellationToken, ready: impl FnOnce(SocketAddr)) -> Result<(), Error> {
    let started = Instance::<Term>::start(&options.instance, stop.clone()).await?;
    let Some((instance, listener)) = started else { return Ok(()) };
    if instance.leadership.is_elected() {
        let leadership = Arc::clone(&instance.leadership);
        let member = instance.member.clone();
        let standby = Standby { leadership, proxy: instance.proxy(), member, ip: instance.bound.ip() };
        tokio::spawn(stop.run_until_cancelled_owned(standby.run()));
    }
    let api = Api {
        leadership: Arc::clone(&instance.leadership),
        proxy: Arc::new(Proxy::splicing(instance.member.credential())),
        metrics: metrics::registry(&instance.leadership),
        console: Console {
            cluster: web_console::Cluster::new(instance.member.clone()),
            problems: instance.announce(|term, now| {
                let full = term.store_usage().problem("containers", |_| "docker container prune".to_owned());
                term.view().problems(now.wall).into_iter().chain(full).collect()
            }),
        },
    };
    let guard = instance.guard(&options.instance, routes()).with_error_pages(web_console::error_pages);
    let router = api::router(api, guard.clone()).merge(instance.backup_router(&options.instance));
    instance.run(&DockerLeaderFactory { options }, Service { listeners: vec![listener], guard, router }, ready).await
}
