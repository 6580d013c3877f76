//! A standby listens on the published ports too, and passes their connections on to the leader. So an address keeps
//! working when another instance takes over.

use super::{RETRY_INTERVAL, accept, addresses};
use crate::{term::Term, tunnel};
use axum::{Extension, Json, http::Method};
use docker_front_core::View;
use framework_durable::{Leadership, proxy::Proxy};
use membership::Member;
use proffer_server::{listen, shutdown::CancellationToken};
use proto_types::{AgentId, resources::Ranges};
use serde::{Deserialize, Serialize};
use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::copy_bidirectional,
    net::TcpStream,
    time::{sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

pub(crate) const PATH: &str = "/proffer/ports";

/// The leader answers after this time, also if nothing has changed.
const ANSWER_WITHIN: Duration = Duration::from_secs(10);

#[derive(Serialize, Deserialize)]
pub(crate) struct PortsRequest {
    /// The standby's [`tunnel::own_network`].
    network: String,
    /// The last answer. The leader waits until it has another one.
    known: BTreeSet<u16>,
}

/// The leader's side: the ports on which a standby should listen.
pub(crate) async fn list(
    Extension(term): Extension<Arc<Term>>,
    Json(asked): Json<PortsRequest>,
) -> Json<BTreeSet<u16>> {
    let ports = || match term.engines.agents_in(&asked.network).filter(|_| term.ports.0.is_some()) {
        Some(neighbours) => ports_beside(&term.view(), &neighbours),
        None => BTreeSet::new(),
    };
    let mut views = term.views();
    let change = async {
        loop {
            let seen = Arc::clone(&views.borrow());
            if ports() != asked.known {
                return Some(());
            }
            let has_changed =
                |view: &Arc<View>| !view.published.ptr_eq(&seen.published) || !view.nodes.ptr_eq(&seen.nodes);
            views.wait_for(has_changed).await.ok()?;
        }
    };
    // A change and the timeout lead to the same answer.
    let _ = timeout(ANSWER_WITHIN, change).await;
    Json(ports())
}

/// Agents on the standby's machine need the ports of their own containers, and those that they offer to tasks.
fn ports_beside(view: &View, neighbours: &[AgentId]) -> BTreeSet<u16> {
    let nodes = neighbours.iter().filter_map(|agent| view.nodes.get(agent));
    let offered = nodes.fold(Ranges::default(), |all, node| all.union(&node.info.resources.ports()));
    let elsewhere = view.published.values().filter(|container| !neighbours.contains(&container.agent));
    let addresses = elsewhere.flat_map(|container| addresses(container, Ipv4Addr::UNSPECIFIED.into()));
    let ports = addresses.filter(|address| !address.ip().is_loopback()).map(|address| address.port());
    ports.filter(|port| !offered.contains(&Ranges::single((*port).into()))).collect()
}

pub(crate) struct Standby {
    pub(crate) leadership: Arc<Leadership<Term>>,
    pub(crate) proxy: Arc<Proxy>,
    pub(crate) member: Member,
    pub(crate) ip: IpAddr,
}

impl Standby {
    /// Never returns.
    pub(crate) async fn run(self) {
        let Some(network) = tunnel::own_network() else { return };
        loop {
            let Some(leader) = self.leadership.other_leader() else {
                sleep(RETRY_INTERVAL).await;
                continue;
            };
            tokio::select! {
                () = Box::pin(self.follow(&leader, network.clone())) => {}
                () = self.leadership.replaced(&leader) => {}
            }
        }
    }

    async fn follow(&self, leader: &str, network: String) {
        let mut request = PortsRequest { network, known: BTreeSet::new() };
        let mut open = BTreeMap::new();
        let disconnect = CancellationToken::new();
        let _disconnects = disconnect.clone().drop_guard();
        loop {
            match self.ask(leader, &request).await {
                Ok(ports) => request.known = ports,
                Err(why) => {
                    tracing::debug!(leader, why, "cannot ask for the published ports");
                    sleep(ANSWER_WITHIN).await;
                }
            }
            open.retain(|port, _| request.known.contains(port));
            for &port in &request.known {
                if !open.contains_key(&port) {
                    open.extend(self.listen(leader, port, disconnect.clone()).await.map(|task| (port, task)));
                }
            }
        }
    }

    async fn ask(&self, leader: &str, request: &PortsRequest) -> Result<BTreeSet<u16>, String> {
        let body = serde_json::to_vec(request).map_err(|error| error.to_string())?;
        let asked = self.proxy.ask(leader, self.member.scheme() == "https", (Method::POST, PATH), &[], body);
        let answer = timeout(ANSWER_WITHIN * 2, asked).await.map_err(|_| "it does not answer".to_owned())??;
        serde_json::from_slice(&answer).map_err(|error| error.to_string())
    }

    /// None: another program has the port.
    async fn listen(&self, leader: &str, port: u16, disconnect: CancellationToken) -> Option<AbortOnDropHandle<()>> {
        let target = format!("{}:{port}", leader.rsplit_once(':')?.0);
        let (listener, _) = listen::tcp(SocketAddr::new(self.ip, port), true).await.ok()?;
        let relay = move |mut client: TcpStream| {
            let target = target.clone();
            async move {
                let mut leader = TcpStream::connect(target).await?;
                leader.set_nodelay(true)?;
                copy_bidirectional(&mut client, &mut leader).await
            }
        };
        Some(AbortOnDropHandle::new(tokio::spawn(accept(listener, disconnect, relay))))
    }
}
