//! The parts of a page that come from the master. If it is down, they are greyed out and say why.
//!
//! The server asks with its own credential. So it must check itself that the viewer may see the object.

use crate::{
    Body, Frame, PageRequest, Places, Section,
    output::{Chunks, Source},
    places::encode,
};
use access::Permission;
use futures::StreamExt;
use membership::Member;
use proffer_proto::convert::status::is_unknown_call;
use proffer_proto::v1::{
    self, history_service_client::HistoryServiceClient, operator_service_client::OperatorServiceClient,
    status_service_client::StatusServiceClient, usage_service_client::UsageServiceClient,
};
use proto_types::{
    problem::ProblemKind,
    subject::{Subject, SubjectKind},
};
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;
use tonic::{Code, Response, Status, transport::Channel};

/// How long a page waits for one answer of the master.
const TIMEOUT: Duration = Duration::from_millis(1500);

/// How long the master's status, or its absence, is remembered.
const STATUS_KEPT: Duration = Duration::from_secs(2);

/// The events in an object's timeline.
const EVENTS_SHOWN: u32 = 12;

/// The most pages of usage that are fetched for one page.
const USAGE_PAGES_MAX: usize = 20;

/// Why the master gives no answer, as a sentence for a page.
#[derive(Debug, Clone, thiserror::Error)]
pub enum MasterError {
    #[error("The master does not answer.")]
    Timeout,
    #[error("The master runs an earlier release, which has no console.")]
    OldRelease,
    #[error("The master cannot be reached: {}.", .0.message())]
    Unreachable(Status),
    #[error("The master refuses: {}.", .0.message())]
    Refused(Status),
}

/// The master's status, or why there is none.
type Known = Result<Arc<v1::ClusterStatus>, MasterError>;

/// The way to the master for the pages of another server. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Cluster {
    member: Member,
    known: Arc<Mutex<Option<(Instant, Known)>>>,
}

impl Cluster {
    #[must_use]
    pub fn new(member: Member) -> Self {
        Self { member, known: Arc::default() }
    }

    /// The frame of a server's pages. A framework then applies [`Places::seen_from`] to its places.
    pub async fn frame(&self, server: &str, request: &PageRequest) -> Frame {
        match self.status().await {
            Ok(status) => {
                let problems = if request.caller.may(&Permission::View) { status.problems_by_cause().len() } else { 0 };
                Frame { problems, ..Frame::new(server, Places::of(&status.console_url, &status.servers, request)) }
            }
            Err(why) => Frame { master_down: Some(why.to_string()), ..Frame::new(server, Places::default()) },
        }
    }

    /// The cluster's problems with the traffic of apps. Empty if the master does not tell.
    pub async fn traffic_problems(&self) -> Vec<v1::Problem> {
        let Ok(status) = self.status().await else { return Vec::new() };
        let is_of_app = |problem: &&v1::Problem| {
            problem.kind == ProblemKind::Traffic.name()
                && problem.subjects.iter().any(|subject| subject.kind == SubjectKind::App.name())
        };
        status.problems.iter().filter(is_of_app).cloned().collect()
    }

    /// The section with an object's latest events.
    pub async fn timeline(&self, subject: &Subject, places: &Places) -> Section {
        let events = self.events(Section::timeline_request(subject)).await;
        Section::timeline(subject, events.as_deref(), places)
    }

    /// Events of the history, the newest first. They may contain output, which the viewer may not be allowed to read.
    pub async fn events(&self, request: v1::ListEventsRequest) -> Result<Vec<v1::HistoryEvent>, MasterError> {
        let request = &request;
        let call = |channel| async move { HistoryServiceClient::new(channel).list_events(request.clone()).await };
        Ok(self.ask_if_up(call).await?.events)
    }

    /// The section with an object's usage over the last hour.
    pub async fn charts(&self, subject: &Subject) -> Section {
        let request = &v1::GetUsageSeriesRequest { subject: Some(subject.clone().into()) };
        let call = |channel| async move { UsageServiceClient::new(channel).get_usage_series(request.clone()).await };
        Section::last_hour(self.ask_if_up(call).await.map_or_else(Body::down, |series| Body::charts(&series)))
    }

    /// What the objects of one kind in a framework use now, by their ids. `within` is an app or job, for tasks only.
    /// Empty if the master does not tell.
    pub async fn usage(
        &self,
        kind: SubjectKind,
        framework: &str,
        within: Option<&Subject>,
    ) -> BTreeMap<String, v1::Usage> {
        let kind = kind.name().to_owned();
        let framework_id = framework.to_owned();
        let within = within.cloned().map(Into::into);
        let mut request = v1::ListUsageRequest { kind, framework_id, within, ..Default::default() };
        let mut usage = BTreeMap::new();
        for _ in 0..USAGE_PAGES_MAX {
            let asked = &request;
            let call = |channel| async move { UsageServiceClient::new(channel).list_usage(asked.clone()).await };
            let Ok(page) = self.ask_if_up(call).await else { break };
            usage.extend(page.records.into_iter().filter_map(|record| Some((record.subject?.id, record.used?))));
            if page.next_page_token.is_empty() {
                break;
            }
            request.page_token = page.next_page_token;
        }
        usage
    }

    async fn status(&self) -> Known {
        let mut known = self.known.lock().await;
        if let Some((_, status)) = known.as_ref().filter(|(asked, _)| asked.elapsed() < STATUS_KEPT) {
            return status.clone();
        }
        let call = |channel| async { StatusServiceClient::new(channel).get_status(v1::GetStatusRequest {}).await };
        let status = self.ask(call).await.map(Arc::new);
        known.insert((Instant::now(), status)).1.clone()
    }

    /// A page does not wait for an absent master again and again.
    async fn ask_if_up<T, F>(&self, call: impl Fn(Channel) -> F) -> Result<T, MasterError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        self.status().await?;
        self.ask(call).await
    }

    async fn ask<T, F>(&self, call: impl Fn(Channel) -> F) -> Result<T, MasterError>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let answer = tokio::time::timeout(TIMEOUT, Box::pin(self.member.ask(call))).await;
        answer.map_err(|_| MasterError::Timeout)?.map_err(|status| match status.code() {
            _ if is_unknown_call(&status) => MasterError::OldRelease,
            Code::Unavailable => MasterError::Unreachable(status),
            _ => MasterError::Refused(status),
        })
    }
}

impl Source for Cluster {
    async fn read(&self, request: v1::FileRequest) -> Result<Chunks, Status> {
        let request = &request;
        let call = |channel| async move { OperatorServiceClient::new(channel).read_files(request.clone()).await };
        Ok(Box::pin(self.member.ask(call)).await?.boxed())
    }
}

impl Section {
    #[must_use]
    pub fn timeline_request(subject: &Subject) -> v1::ListEventsRequest {
        v1::ListEventsRequest { subject: Some(subject.clone().into()), limit: EVENTS_SHOWN, ..Default::default() }
    }

    /// An object's latest events, or why they are not known, with a link to its whole history.
    pub fn timeline(subject: &Subject, events: Result<&[v1::HistoryEvent], impl ToString>, places: &Places) -> Self {
        let framework = subject.framework.as_ref().map_or("", |id| id.as_str());
        let kind = subject.kind.name();
        let id = encode(&subject.id);
        let framework = encode(framework);
        let all = places.on_master(&format!("/ui/history?kind={kind}&id={id}&framework={framework}"));
        let has_more = events.as_ref().is_ok_and(|events| events.len() >= EVENTS_SHOWN as usize);
        let body = events.map_or_else(Body::down, |events| Body::timeline(events, places));
        Self::new("What happened", body).more("All events", all.filter(|_| has_more))
    }

    pub fn last_hour(body: Body) -> Self {
        Self::new("Last hour", body).note("blue line: used, dashed line: requested")
    }
}
