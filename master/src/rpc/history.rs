//! The gRPC service of the history: for operators, servers that report events, and standbys.

use crate::{events::Events, shared::Shared};
use proffer_proto::v1::{
    self,
    history_service_server::{HistoryService, HistoryServiceServer},
};
use proffer_server::gate::Caller;
use std::sync::Arc;
use tonic::{Request, Response, Status, service::Routes};

type Answer<T> = Result<Response<T>, Status>;

pub(super) fn add(routes: Routes, shared: &Shared) -> Routes {
    routes.add_service(HistoryServiceServer::new(HistoryHandler { events: Arc::clone(&shared.events) }))
}

struct HistoryHandler {
    events: Arc<Events>,
}

#[tonic::async_trait]
impl HistoryService for HistoryHandler {
    async fn list_events(&self, request: Request<v1::ListEventsRequest>) -> Answer<v1::ListEventsResponse> {
        let caller = Caller::of(request.extensions());
        // Callers expect to see what they have just done.
        self.events.flush().await;
        self.events.list(&caller, request.into_inner()).await.map(Response::new)
    }

    async fn report_events(&self, request: Request<v1::ReportEventsRequest>) -> Answer<v1::ReportEventsResponse> {
        let caller = Caller::of(request.extensions());
        let store = self.events.receive(&caller, request.into_inner()).await?;
        Ok(Response::new(v1::ReportEventsResponse { store }))
    }

    async fn replicate_events(
        &self,
        request: Request<v1::ReplicateEventsRequest>,
    ) -> Answer<v1::ReplicateEventsResponse> {
        self.events.read(request.into_inner()).await.map(Response::new)
    }
}
