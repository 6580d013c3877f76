//! Tells open pages that they should load themselves again, through server-sent events.
//!
//! An event carries no data, so it needs no check of what the viewer may see.

use axum::response::{
    IntoResponse, Response,
    sse::{Event, KeepAlive, Sse},
};
use futures::{
    FutureExt, StreamExt,
    stream::{self, BoxStream},
};
use std::{convert::Infallible, time::Duration};
use tokio::sync::watch;

/// The shortest time between two events to one page.
const PAUSE: Duration = Duration::from_millis(60);

/// One item whenever something has changed.
pub type Ticks = BoxStream<'static, ()>;

/// The changes of a watched value from now on. They end when its sender is dropped.
pub fn ticks<T: Send + Sync + 'static>(mut receiver: watch::Receiver<T>) -> Ticks {
    receiver.mark_unchanged();
    stream::unfold(receiver, |mut receiver| async { receiver.changed().await.ok().map(|()| ((), receiver)) }).boxed()
}

/// The answer to `GET /ui/changes`: one event at once, and one after every change. It ends when any source ends, and
/// the page then connects again. Without any change, pages still load themselves every 15 seconds.
pub fn changes(sources: impl IntoIterator<Item = Ticks>) -> Response {
    let until_end = |source: Ticks| source.map(|()| true).chain(stream::iter([false])).boxed();
    let sources = sources.into_iter().map(until_end).chain([stream::pending().boxed()]);
    let later = stream::unfold(stream::select_all(sources), |mut sources| async {
        tokio::time::sleep(PAUSE).await;
        let mut goes_on = sources.next().await?;
        // One event covers all sources that changed meanwhile.
        for _ in 1..sources.len() {
            goes_on &= sources.next().now_or_never().flatten().unwrap_or(true);
        }
        goes_on.then_some(((), sources))
    });
    let events = stream::iter([()]).chain(later).map(|()| Ok::<_, Infallible>(Event::default().data("changed")));
    Sse::new(events).keep_alive(KeepAlive::default()).into_response()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn changes_are_told_until_a_source_ends() {
        let first = watch::Sender::new(0);
        let second = watch::Sender::new(0);
        let mut events = changes([ticks(first.subscribe()), ticks(second.subscribe())]).into_body().into_data_stream();
        assert_eq!(events.next().await.unwrap().unwrap(), "data: changed\n\n");
        first.send_replace(1);
        second.send_replace(1);
        assert!(events.next().await.is_some());
        drop(second);
        assert!(events.next().await.is_none(), "both changes were one event");
    }
}
