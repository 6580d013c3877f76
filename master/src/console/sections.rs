//! Sections that the pages of several kinds of objects have.

use super::context::PageContext;
use proffer_proto::v1::{self, explain_subject_request::Subject as Question, operator_service_server::OperatorService};
use proto_types::{ResourceName, Scalar, resources::Quantities, subject::Subject, wording};
use tonic::Status;
use web_console::{Body, Cell, Figure, Section};

/// The processors and the memory of a request, each with what is used of it.
pub(super) fn amounts(used: Option<&v1::Usage>, requested: impl Fn(&ResourceName) -> Scalar) -> [Cell; 2] {
    let requested = v1::Usage::requested(requested);
    [Cell::cpus(used, requested.cpus_milli()), Cell::memory(used, requested.memory_bytes())]
}

/// How much of a capacity is requested and used. Graphics processors are only shown where there are any.
pub(super) fn capacity(total: &Quantities, requested: &Quantities, used: &v1::Usage) -> Vec<Figure> {
    let [whole, asked] = [total, requested].map(|amounts| v1::Usage::requested(|name| amounts.get(name)));
    let [gpus, gpus_asked] = [total, requested].map(|amounts| amounts.get(&ResourceName::Gpus).milli());
    let mut figures = vec![
        Figure::shares("CPUs", asked.cpus_milli(), used.cpus_milli, whole.cpus_milli(), wording::cpus),
        Figure::shares("Memory", asked.memory_bytes(), used.memory_bytes, whole.memory_bytes(), wording::bytes),
    ];
    figures.extend((gpus > 0).then(|| Figure::shares("GPUs", gpus_asked, None, gpus, wording::cpus)));
    figures
}

/// A value that is left out of the facts if it is empty.
pub(super) fn unless_empty(value: impl ToString, cell: fn(String) -> Cell) -> Vec<Cell> {
    Some(value.to_string()).filter(|text| !text.is_empty()).map(cell).into_iter().collect()
}

impl PageContext {
    pub(super) fn problems_of(&self, subjects: &[Subject]) -> Section {
        let is_one = |named: &v1::Subject| {
            let is_in = |own: &proto_types::FrameworkId| ["", own.as_str()].contains(&named.framework_id.as_str());
            let is = |own: &Subject| {
                own.kind.name() == named.kind && own.id == named.id && own.framework.as_ref().is_none_or(is_in)
            };
            subjects.iter().any(is)
        };
        let problems = self.problems().iter().filter(|problem| problem.subjects.iter().any(is_one));
        Section::new("", Body::problems(problems, &self.places))
    }

    /// What `proffer why` says.
    pub(super) async fn why(&self, question: Question) -> Section {
        let (operators, request) = self.call(v1::ExplainSubjectRequest { subject: Some(question) });
        let body = match operators.explain_subject(request).await.map(tonic::Response::into_inner) {
            Ok(why) => {
                // Some summaries are only the first reasons in a row.
                let is_repeated = why.reasons.first().is_some_and(|first| why.summary.starts_with(&first.message));
                let summary = (!is_repeated).then_some(&why.summary);
                Body::sentences(summary.into_iter().chain(why.reasons.iter().map(|one| &one.message)))
            }
            Err(status) => Body::down(status.message()),
        };
        Section::new("Why", body)
    }

    /// Events that the viewer may see.
    pub(super) async fn events(&self, request: v1::ListEventsRequest) -> Result<Vec<v1::HistoryEvent>, Status> {
        Ok(self.shared.events.list(&self.request.caller, request).await?.events)
    }

    pub(super) async fn timeline(&self, subject: &Subject) -> Section {
        let events = self.events(Section::timeline_request(subject)).await;
        Section::timeline(subject, events.as_deref().map_err(Status::message), &self.places)
    }

    /// The usage of an object, or of the cluster, over the last hour.
    pub(super) fn last_hour(&self, subject: Option<&Subject>) -> Section {
        Section::last_hour(Body::charts(&self.shared.usages.series(subject)))
    }
}
