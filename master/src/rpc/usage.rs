//! The calls about usage: agents report it, and operators read it.

use super::invalid;
use crate::{security::Visibility, shared::Shared, usage::Selection};
use proffer_proto::v1::{
    self,
    usage_service_server::{UsageService, UsageServiceServer},
};
use proffer_server::gate::Caller;
use proto_types::subject::{Subject, SubjectKind};
use std::{fmt::Display, str::FromStr};
use tonic::{Request, Response, Status, service::Routes};

const KINDS: [SubjectKind; 7] = [
    SubjectKind::Task,
    SubjectKind::Executor,
    SubjectKind::Agent,
    SubjectKind::Framework,
    SubjectKind::Role,
    SubjectKind::App,
    SubjectKind::Job,
];

#[derive(Debug)]
struct UsageHandler(Shared);

pub(super) fn add(routes: Routes, shared: &Shared) -> Routes {
    let service = UsageServiceServer::new(UsageHandler(shared.clone()));
    routes.add_service(service.max_decoding_message_size(proffer_server::serve::MESSAGE_BYTES_MAX))
}

#[tonic::async_trait]
impl UsageService for UsageHandler {
    async fn report_usage(
        &self,
        request: Request<v1::UsageReport>,
    ) -> Result<Response<v1::ReportUsageResponse>, Status> {
        let pause = self.0.usages.report(&Caller::of(request.extensions()), request.get_ref())?;
        let pause_ms = u64::try_from(pause.as_millis()).unwrap_or(u64::MAX);
        Ok(Response::new(v1::ReportUsageResponse { pause_ms, now_ms: proffer_client::datetime::now() }))
    }

    async fn list_usage(
        &self,
        request: Request<v1::ListUsageRequest>,
    ) -> Result<Response<v1::ListUsageResponse>, Status> {
        let visibility = visibility(&request);
        let request = request.into_inner();
        let selection = Selection {
            kind: (request.kind != "cluster").then(|| kind(&request.kind, "kind")).transpose()?,
            framework: optional(&request.framework_id, "framework_id")?,
            agent: optional(&request.agent_id, "agent_id")?,
            within: request.within.map(|within| subject(within, "within")).transpose()?,
            apps: request.app_ids.into_iter().collect(),
        };
        self.0.usages.list(&visibility, &selection, &request.page_token).map(Response::new)
    }

    async fn get_usage_series(
        &self,
        request: Request<v1::GetUsageSeriesRequest>,
    ) -> Result<Response<v1::UsageSeries>, Status> {
        let visibility = visibility(&request);
        let snapshot = self.0.handle.model()?.snapshot();
        let subject = request.into_inner().subject.map(|wire| subject(wire, "subject")).transpose()?;
        // An empty answer does not reveal whether the object exists.
        let is_visible = self.0.usages.is_visible(&snapshot, &visibility, subject.as_ref());
        Ok(Response::new(if is_visible { self.0.usages.series(subject.as_ref()) } else { v1::UsageSeries::default() }))
    }
}

fn visibility<T>(request: &Request<T>) -> Visibility {
    Visibility::of(Caller::of(request.extensions()).identity())
}

fn subject(wire: v1::Subject, field: &str) -> Result<Subject, Status> {
    let kind = kind(&wire.kind, &format!("{field}.kind"))?;
    let framework = optional(&wire.framework_id, &format!("{field}.framework_id"))?;
    Ok(Subject { kind, id: wire.id, framework, name: wire.name })
}

fn kind(name: &str, field: &str) -> Result<SubjectKind, Status> {
    let kind = SubjectKind::named(name).filter(|kind| KINDS.contains(kind));
    kind.ok_or_else(|| invalid(field, format!("must be one of {}", KINDS.map(SubjectKind::name).join(", "))))
}

fn optional<T: FromStr<Err: Display>>(text: &str, field: &str) -> Result<Option<T>, Status> {
    (!text.is_empty()).then(|| text.parse().map_err(|error| invalid(field, error))).transpose()
}
