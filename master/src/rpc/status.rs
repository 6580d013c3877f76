//! The status for operators, and the announcements of servers.

use crate::{security::authorise::caller, shared::Shared};
use proffer_proto::v1::{
    self,
    status_service_server::{StatusService, StatusServiceServer},
};
use proffer_server::gate::Caller;
use std::sync::Arc;
use tonic::{Request, Response, Status, service::Routes};

pub(super) fn add(routes: Routes, shared: &Shared) -> Routes {
    let service = StatusServiceServer::new(StatusHandler(shared.clone()));
    routes.add_service(service.max_decoding_message_size(proffer_server::serve::MESSAGE_BYTES_MAX))
}

#[derive(Debug)]
struct StatusHandler(Shared);

#[tonic::async_trait]
impl StatusService for StatusHandler {
    async fn get_status(&self, _: Request<v1::GetStatusRequest>) -> Result<Response<v1::ClusterStatus>, Status> {
        // Waits for a term that is about to begin.
        self.0.security.access().await?;
        Ok(Response::new(Arc::unwrap_or_clone(self.0.monitor.status()?)))
    }

    async fn announce(&self, request: Request<v1::Announcement>) -> Result<Response<v1::AnnounceResponse>, Status> {
        self.0.security.access().await?;
        self.0.monitor.receive_announcement(&Caller::of(request.extensions()), request.into_inner())?;
        Ok(Response::new(v1::AnnounceResponse { now_ms: proffer_client::datetime::now() }))
    }

    async fn remove_server(
        &self,
        request: Request<v1::RemoveServerRequest>,
    ) -> Result<Response<v1::RemoveServerResponse>, Status> {
        let (caller, by) = caller(&request)?;
        let request = request.into_inner();
        caller.set_audit_object(&request.address);
        self.0.security.access().await?;
        Ok(Response::new(v1::RemoveServerResponse { servers: self.0.monitor.remove_servers(by, &request).await? }))
    }
}
