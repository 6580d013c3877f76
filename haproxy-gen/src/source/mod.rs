//! What runs, as the API of marathon-lite or of Marathon tells it: events as they come, and questions about what they do
//! not say.
//!
//! ```text
//!   events  -- events -->  follow (one task owns what is known)  -- snapshots -->  whoever watches
//!                            |  ^
//!                            v  |
//!                           requests, one at a time
//! ```
//!
//! **Architecture invariant:** what is known never shrinks because the source is away, answers garbage or stops in the
//! middle of a word. It then stays as it is, and the snapshot says so.

mod acme;
mod api;
mod backoff;
mod drained;
mod events;
mod follow;
mod load;
mod metrics;
mod requests;
mod sse;

pub(crate) use acme::fetch_certificates;
pub(crate) use api::no_credential;
pub use backoff::BACKOFF;
pub use drained::{BalancerCount, BalancerIdentity, DrainReports, report_drained};
pub(crate) use load::{LoadReport, LoadReports, report_load};
pub use metrics::SourceMetrics;

use api::Api;
use clap::Args;
use follow::Follower;
use haproxy_gen_core::{
    problems::Findings,
    source::{Apps, SkippedPart, TaskId},
};
use ipnet::Ipv4Net;
use proffer_client::{
    api_address::ApiAddress,
    discovery::{Discovery, Instances, Wanted},
};
use proffer_server::shutdown::CancellationToken;
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::sync::{mpsc, watch};

/// Events that may wait while an answer is taken in. With more, the source waits.
const EVENTS_WAITING_MAX: usize = 1024;

/// The role of marathon-lite, and the default name of its framework.
pub(crate) const MARATHON: &str = "marathon";

/// The address of the source if no master lists one.
const USUAL_ADDRESS: &str = "127.0.0.1:8080";

/// Which source is followed.
#[derive(Debug, Clone, Args)]
pub struct SourceOptions {
    /// Address of marathon-lite or Marathon: [http://USER:PASSWORD@]HOST:PORT. If several are given, separated by
    /// commas, the next one is used when one fails. The password may be a token of a secured cluster. Default: ask the
    /// masters, or 127.0.0.1:8080 if they list none.
    #[arg(long, env = "PROFFER_MARATHON", hide_env_values = true, value_name = "HOST:PORT", value_delimiter = ',')]
    pub marathon: Vec<ApiAddress>,
    /// Interval between full updates, in case events were missed.
    #[arg(long, env = "PROFFER_MARATHON_RESYNC", default_value = "1m", value_name = "TIME", value_parser = at_least_a_second)]
    pub resync: Duration,
}

/// A source, and the masters that know its other instances.
#[derive(Debug, Clone)]
pub struct Source {
    wanted: Wanted,
    masters: Option<Discovery>,
    resync: Duration,
    user_agent: &'static str,
    /// Whether pods with stable addresses count as apps.
    with_pods: bool,
    /// The start of the paths of apps and events.
    root: &'static str,
}

impl SourceOptions {
    /// The source at the given addresses, or else the marathon-lite of this name.
    #[must_use]
    pub fn locate(&self, masters: Option<Discovery>, name: &str) -> Source {
        let wanted = Wanted::usual(MARATHON, self.marathon.clone(), USUAL_ADDRESS);
        Source {
            wanted: Wanted { name: name.to_owned(), ..wanted },
            masters,
            resync: self.resync,
            user_agent: proffer_client::framework_api::BALANCER_USER_AGENT,
            with_pods: false,
            root: "/v2",
        }
    }
}

impl Source {
    /// The same for a DNS server, which marathon-lite must not take for a load balancer.
    #[must_use]
    pub fn for_dns(self) -> Self {
        Self { user_agent: proffer_client::framework_api::DNS_USER_AGENT, with_pods: true, ..self }
    }

    /// The same for a proxy for stable addresses.
    pub(crate) fn for_vip_proxy(self) -> Self {
        Self { user_agent: proffer_client::framework_api::VIP_PROXY_USER_AGENT, with_pods: true, ..self }
    }

    /// The same for an agent's network, which may only read addresses.
    #[must_use]
    pub fn for_agent(self) -> Self {
        Self { root: "/v2/network", ..self.for_vip_proxy() }
    }

    fn instances(&self) -> Instances {
        Instances::new(self.wanted.clone(), self.masters.clone())
    }
}

fn at_least_a_second(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if time < Duration::from_secs(1) {
        return Err("must be at least 1s".to_owned());
    }
    Ok(time)
}

/// What is believed to run, at one moment.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    /// All apps with their tasks; none until the source has told them for the first time. An app that did not change is the
    /// same `Arc` as in the snapshot before.
    pub apps: Option<Apps>,
    /// The range of stable addresses. A Marathon has none.
    pub stable_range: Option<Ipv4Net>,
    /// What of the source's answers could not be read. Such apps and tasks stay as they were.
    pub unread: Vec<SkippedPart>,
    /// Why the source cannot be reached, while it cannot.
    pub away: Option<String>,
}

impl Snapshot {
    #[must_use]
    pub fn findings(&self) -> Findings<'_> {
        let apps = self.apps.as_ref().map(Apps::len);
        Findings { away: self.away.as_deref(), apps, unread: &self.unread, ..Findings::default() }
    }
}

/// Follows the source until it is asked to stop or nobody watches any more. Begins with what was known of the tasks'
/// health, so that a restart forgets nobody who is healthy.
#[must_use]
pub fn follow(
    source: &Source,
    healthy: BTreeMap<TaskId, bool>,
    metrics: SourceMetrics,
    stop: CancellationToken,
) -> watch::Receiver<Arc<Snapshot>> {
    let api = Api::new(source);
    let (send, incoming) = mpsc::channel(EVENTS_WAITING_MAX);
    let (sender, snapshots) = watch::channel(Arc::default());
    let follower = Follower::new(api.clone(), incoming, healthy, source.resync, metrics, sender);
    tokio::spawn(async move {
        tokio::select! {
            () = stop.cancelled() => {}
            () = events::listen(api, send) => {}
            () = follower.run() => {}
        }
    });
    snapshots
}
