//! The request and the cluster state from which one page is rendered.

use crate::{
    read_model::{Snapshot, records::framework_record},
    rpc::OperatorHandler,
    security::Visibility,
    shared::Shared,
};
use axum::{extract::FromRequestParts, http::request::Parts, response::Response};
use master_core::effect::FrameworkView;
use proffer_proto::v1;
use proto_types::{
    AgentId, FrameworkId, TaskKey,
    subject::{Subject, SubjectKind},
};
use std::sync::Arc;
use web_console::{Area, Cell, Failure, Frame, Page, PageRequest, Places};

/// A request, and the state at that moment. An extractor, which fails if this master does not lead.
pub(super) struct PageContext {
    pub(super) shared: Shared,
    pub(super) request: PageRequest,
    pub(super) visibility: Visibility,
    pub(super) snapshot: Arc<Snapshot>,
    pub(super) status: Arc<v1::ClusterStatus>,
    pub(super) places: Places,
    leader: String,
}

impl FromRequestParts<Shared> for PageContext {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, shared: &Shared) -> Result<Self, Failure> {
        let request = PageRequest::of(parts);
        let model = shared.handle.model()?;
        let status = shared.monitor.status()?;
        Ok(Self {
            shared: shared.clone(),
            visibility: Visibility::of(request.caller.identity()),
            places: Places::through_master("", &status.servers, &request),
            request,
            snapshot: model.snapshot(),
            status,
            leader: model.leader.clone(),
        })
    }
}

impl PageContext {
    pub(super) fn render(&self, page: &Page, area: Area) -> Response {
        let frame = Frame::new(&self.leader, self.places.clone());
        page.render(&Frame { problems: self.causes().len(), ..frame }, area, &self.request)
    }

    /// The cluster's problems, if the viewer may see them.
    pub(super) fn problems(&self) -> &[v1::Problem] {
        if self.visibility.is_complete() { &self.status.problems } else { &[] }
    }

    /// The same, with one entry per cause.
    pub(super) fn causes(&self) -> &[v1::Problem] {
        if self.visibility.is_complete() { &self.status.causes } else { &[] }
    }

    /// The operators' service, and the viewer's request to it. So pages have the same checks as the API.
    pub(super) fn call<T>(&self, message: T) -> (OperatorHandler, tonic::Request<T>) {
        let mut request = tonic::Request::new(message);
        request.extensions_mut().insert(self.request.caller.clone());
        (OperatorHandler::of(&self.shared), request)
    }

    /// The answer for an object that does not exist or is hidden. If it may be hidden, the audit log gets a refusal.
    pub(super) fn missing(&self, message: String) -> Failure {
        if !self.visibility.is_complete() {
            self.request.caller.refused(self.request.caller.lacks(&access::Permission::View));
        }
        Failure::not_found(message)
    }

    pub(super) fn used(&self, subject: &Subject) -> Option<v1::Usage> {
        self.shared.usages.latest(Some(subject))?.used
    }

    /// Whether the viewer may read a task's files, and so also see it.
    pub(super) fn is_own(&self, key: &TaskKey) -> bool {
        self.visibility.owns_task(&self.snapshot, key) || self.request.caller.task.as_ref() == Some(key)
    }

    pub(super) fn sees_task(&self, key: &TaskKey) -> bool {
        self.visibility.is_complete() || self.is_own(key)
    }

    pub(super) fn sees_framework(&self, id: &FrameworkId, framework: &FrameworkView) -> bool {
        self.visibility.is_complete() || self.visibility.framework(&framework_record(id, framework))
    }

    /// An agent's hostname, as a link if the viewer may see agents.
    pub(super) fn agent_link(&self, id: &AgentId, hostname: &str) -> Cell {
        if self.visibility.is_complete() {
            self.places.link(Subject::agent(id, hostname))
        } else {
            Cell::text(hostname)
        }
    }

    /// A framework's name, or its id if the viewer may not see it.
    pub(super) fn framework_name<'a>(&'a self, id: &'a FrameworkId) -> &'a str {
        let framework = self.snapshot.frameworks.get(id).filter(|framework| self.sees_framework(id, framework));
        framework.map_or(id.as_str(), |framework| &framework.info.name)
    }

    pub(super) fn framework_link(&self, id: &FrameworkId) -> Cell {
        self.places.link(Subject::new(SubjectKind::Framework, id).named(self.framework_name(id)))
    }

    /// A role's name, as a link if it has a page that the viewer may see.
    pub(super) fn role_link(&self, role: &proto_types::Role) -> Cell {
        match self.visibility.role(role.as_str()) && self.snapshot.roles.contains_key(role) {
            true => self.places.link(Subject::new(SubjectKind::Role, role)),
            false => Cell::text(role.as_str()),
        }
    }
}
