//! The history of the cluster, or of one object.

use super::context::PageContext;
use axum::response::Response;
use proffer_proto::v1;
use web_console::{Area, Body, Cell, Page, Section};

pub(super) const TASK_ENDED: &str = "task_ended";

const TABS: [(&str, &str); 3] =
    [("Everything", "/ui/history"), ("Failures", "/ui/history?only=failures"), ("Actions", "/ui/history?only=actions")];

pub(super) async fn page(context: PageContext) -> Response {
    let value = |name| context.request.query.get(name).unwrap_or_default().to_owned();
    let subject =
        v1::Subject { kind: value("kind"), id: value("id"), framework_id: value("framework"), name: String::new() };
    let subject = Some(subject).filter(|subject| !subject.id.is_empty());
    let only = value("only");
    let request = v1::ListEventsRequest {
        subject: subject.clone(),
        words: context.request.words().to_owned(),
        failures_only: only == "failures",
        kinds: (only == "actions").then(|| "action".to_owned()).into_iter().collect(),
        page_token: value("page"),
        ..v1::ListEventsRequest::default()
    };
    let body = match context.shared.events.list(&context.request.caller, request).await {
        Ok(events) => Body::history(&context.request, &events, &context.places),
        Err(status) => Body::down(status.message()),
    };
    let page = match subject {
        Some(subject) => {
            Page::new(format!("History of {} {}", subject.kind, subject.id)).crumb(Cell::link("History", "/ui/history"))
        }
        None => {
            let current = TABS.iter().find(|(label, _)| label.eq_ignore_ascii_case(&only)).unwrap_or(&TABS[0]);
            Page::new("History").tabs(&TABS, current.0)
        }
    };
    context.render(&page.section(Section::new("", body)), Area::History)
}
