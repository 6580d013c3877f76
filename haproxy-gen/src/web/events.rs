//! Streams changes of the status as server-sent events.

use crate::status::{PublishedStatus, Report, Status};
use axum::response::{
    IntoResponse, Response,
    sse::{Event, KeepAlive, Sse},
};
use futures::{StreamExt, stream};
use proffer_server::shutdown::CancellationToken;
use std::{collections::BTreeSet, convert::Infallible, sync::Arc};

/// Tells what is not done as apps ask for it (`report`), and what is again (`report_over`); likewise of HAProxy itself
/// (`trouble`, `trouble_over`). First of all comes what is so already.
pub(crate) fn follow(published: &PublishedStatus, stop: CancellationToken) -> Response {
    let mut statuses = published.watch();
    statuses.mark_changed();
    let events = stream::unfold((statuses, Arc::new(Status::default())), |(mut statuses, before)| async move {
        statuses.changed().await.ok()?;
        let now = Arc::clone(&statuses.borrow_and_update());
        let news: Vec<Event> = status_events(&before, &now).into_iter().filter_map(Result::ok).collect();
        Some((stream::iter(news.into_iter().map(Ok::<_, Infallible>)), (statuses, now)))
    });
    let events = events.flatten().take_until(stop.cancelled_owned());
    Sse::new(events).keep_alive(KeepAlive::default()).into_response()
}

fn status_events(before: &Status, now: &Status) -> Vec<Result<Event, axum::Error>> {
    let send = |name: &'static str, report: &Report| Event::default().event(name).json_data(report);
    let [old, new] = [before, now].map(|status| status.reports.iter().collect::<BTreeSet<_>>());
    let mut news: Vec<_> = new.difference(&old).map(|one| send("report", one)).collect();
    news.extend(old.difference(&new).map(|one| send("report_over", one)));
    if before.error != now.error {
        news.push(match &now.error {
            Some(error) => Ok(Event::default().event("trouble").data(error.replace(['\r', '\n'], " "))),
            None => Ok(Event::default().event("trouble_over")),
        });
    }
    news
}
