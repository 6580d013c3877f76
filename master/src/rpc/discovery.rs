//! Tells clients where the masters and frameworks are, and that this master still leads.

use super::machines::MachineList;
use crate::shared::Shared;
use access::Kind;
use futures::{
    StreamExt,
    stream::{self, BoxStream},
};
use proffer_proto::v1::{
    self,
    discovery_service_server::{DiscoveryService, DiscoveryServiceServer},
};
use proffer_server::gate::Caller;
use std::time::Duration;
use tokio::time::timeout;
use tonic::{Request, Response, Status, service::Routes};

/// The bounds of the heartbeat interval, in milliseconds. Between them, it grows by one for each connected agent.
const HEARTBEAT_MS: (u32, u32) = (2000, 10_000);

/// After so many messages, the client has to ask again, so that a withdrawn credential stops working.
const MESSAGES_MAX: usize = 30;

pub(super) fn add(routes: Routes, shared: &Shared) -> Routes {
    routes.add_service(DiscoveryServiceServer::new(DiscoveryHandler(shared.clone(), MachineList::default())))
}

#[derive(Debug)]
struct DiscoveryHandler(Shared, MachineList);

#[tonic::async_trait]
impl DiscoveryService for DiscoveryHandler {
    type DiscoverStream = BoxStream<'static, Result<v1::ClusterAddresses, Status>>;

    async fn list_machines(&self, request: Request<v1::ListMachinesRequest>) -> Result<Response<v1::Machines>, Status> {
        self.0.security.access().await?;
        let snapshot = self.0.handle.model()?.snapshot();
        let addresses = self.0.monitor.addresses()?.borrow().clone();
        Ok(Response::new(self.1.answer(&snapshot, &addresses.masters, &request.get_ref().known_digest)))
    }

    async fn look_up_host(
        &self,
        request: Request<v1::LookUpHostRequest>,
    ) -> Result<Response<v1::HostAddresses>, Status> {
        self.0.security.access().await?;
        let found = self.0.monitor.host_names.look_up(&request.get_ref().hostname).await;
        Ok(Response::new(v1::HostAddresses { addresses: found.iter().map(ToString::to_string).collect() }))
    }

    async fn discover(&self, request: Request<v1::DiscoverRequest>) -> Result<Response<Self::DiscoverStream>, Status> {
        let ended = self.0.security.access().await?.ended.clone();
        let caller = Caller::of(request.extensions());
        let is_stranger = caller.kind == Kind::Anonymous && !caller.is_unchecked();
        let agents = self.0.monitor.status()?.cluster.as_ref().map_or(0, |cluster| cluster.agents_connected);
        let heartbeat_interval_ms = agents.clamp(HEARTBEAT_MS.0, HEARTBEAT_MS.1);
        let mut addresses = self.0.monitor.addresses()?;
        addresses.mark_changed();
        let messages = stream::unfold(addresses, move |mut addresses| async move {
            // A change and a heartbeat lead to the same message.
            let _ = timeout(Duration::from_millis(heartbeat_interval_ms.into()), addresses.changed()).await;
            let mut message =
                v1::ClusterAddresses { heartbeat_interval_ms, ..(**addresses.borrow_and_update()).clone() };
            if is_stranger {
                (message.masters, message.frameworks) = Default::default();
            }
            Some((Ok(message), addresses))
        });
        let count = match (request.get_ref().watch, is_stranger) {
            (false, _) => 1,
            (true, true) => 2,
            (true, false) => MESSAGES_MAX,
        };
        Ok(Response::new(messages.take(count).take_until(ended.cancelled_owned()).boxed()))
    }
}
