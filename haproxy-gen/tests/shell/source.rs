//! What is known of a source that breaks the rules.

use crate::api::FakeApi;
use haproxy_gen::source::{Snapshot, SourceMetrics, SourceOptions, follow};
use harness::wait::WAIT_TIMEOUT;
use proffer_server::shutdown::CancellationToken;
use serde_json::{Value, json};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio::{sync::watch, time::timeout};

fn app(id: &str, tasks: &[&str]) -> Value {
    let task = |id: &&str| json!({"id": id, "host": "10.0.0.1", "ports": [31000], "state": "TASK_RUNNING"});
    json!({"id": id, "labels": {}, "portDefinitions": [{"port": 10000}], "tasks": tasks.iter().map(task).collect::<Value>()})
}

fn update(task: &str, state: &str) -> Value {
    json!({"eventType": "status_update_event", "appId": "/a", "taskId": task, "taskStatus": state, "host": "10.0.0.1",
           "ports": [31000], "timestamp": "2026-01-01T00:00:00.000Z"})
}

/// What is known of the sources.
struct Watched {
    snapshots: watch::Receiver<Arc<Snapshot>>,
    stop: CancellationToken,
}

impl Drop for Watched {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl Watched {
    fn of(sources: &[&str], resync: Duration) -> Self {
        let marathon = sources.iter().map(|source| source.parse().expect("an address")).collect();
        let stop = CancellationToken::new();
        let options = SourceOptions { marathon, resync }.locate(None, "marathon");
        let snapshots = follow(&options, BTreeMap::new(), SourceMetrics::default(), stop.clone());
        Self { snapshots, stop }
    }

    async fn until(&mut self, what: &str, is_so: impl Fn(&Snapshot) -> bool) -> Arc<Snapshot> {
        let found = timeout(WAIT_TIMEOUT, self.snapshots.wait_for(|snapshot| is_so(snapshot))).await;
        Arc::clone(&found.unwrap_or_else(|_| panic!("still not so: {what}")).expect("it is followed"))
    }

    /// Waits until these apps with these numbers of tasks are known.
    async fn knows(&mut self, expected: &[(&str, usize)]) -> Arc<Snapshot> {
        let expected: Vec<(String, usize)> = expected.iter().map(|(id, tasks)| ((*id).to_owned(), *tasks)).collect();
        self.until(&format!("{expected:?}"), |snapshot| {
            let apps = snapshot.apps.iter().flatten();
            snapshot.apps.is_some()
                && apps.map(|(id, app)| (id.to_string(), app.tasks.len())).eq(expected.iter().cloned())
        })
        .await
    }
}

/// So rarely that a test never sees it.
const NEVER: Duration = Duration::from_secs(100_000);

#[harness::test]
async fn a_stream_that_stops_in_the_middle_of_an_event_goes_on_where_it_ended() {
    let api = FakeApi::start().await;
    api.has(&[app("/a", &["a.1"]), app("/b", &[])]);
    let mut watched = Watched::of(&[&api.address], NEVER);
    let stream = api.stream().await;
    assert_eq!(stream.last, None);
    let before = watched.knows(&[("/a", 1), ("/b", 0)]).await;
    stream.send_event(Some("7-1"), &update("a.2", "TASK_RUNNING"));
    let after = watched.knows(&[("/a", 2), ("/b", 0)]).await;
    let other =
        |snapshot: &Snapshot| Arc::clone(snapshot.apps.as_ref().expect("apps").values().next_back().expect("/b"));
    assert!(Arc::ptr_eq(&other(&before), &other(&after)), "what did not change is the same");
    stream.send("id: 7-2\r\nevent: x\r\ndata: {\"eventType\": \"status_upd");
    drop(stream);
    let stream = api.stream().await;
    assert_eq!(stream.last.as_deref(), Some("7-1"));
    stream.send_event(Some("7-2"), &update("a.1", "TASK_KILLED"));
    watched.knows(&[("/a", 1), ("/b", 0)]).await;
    stream.send_event(None, &json!({"eventType": "events_lost"}));
    api.has(&[app("/c", &[])]);
    watched.knows(&[("/c", 0)]).await;
}

#[harness::test]
async fn a_source_without_numbers_is_asked_about_what_its_events_name() {
    let api = FakeApi::start().await;
    api.has(&[app("/a", &["a.1"])]);
    let mut watched = Watched::of(&[&api.address], NEVER);
    let stream = api.stream().await;
    watched.knows(&[("/a", 1)]).await;
    // The answer counts, not what the event says.
    api.has(&[app("/a", &["a.1", "a.2", "a.3"])]);
    stream.send_event(None, &update("a.1", "TASK_KILLED"));
    watched.knows(&[("/a", 3)]).await;
    api.has(&[]);
    stream.send_event(None, &json!({"eventType": "app_terminated_event", "appId": "/a"}));
    watched.knows(&[]).await;
    assert_eq!((api.asked("/v2/apps"), api.asked("/v2/apps/a")), (1, 2));
}

#[harness::test]
async fn what_is_wrong_here_is_set_right_although_nothing_changed_there() {
    let api = FakeApi::start().await;
    api.has(&[app("/a", &["a.1", "a.2"])]);
    let mut watched = Watched::of(&[&api.address], Duration::from_secs(1));
    let stream = api.stream().await;
    watched.knows(&[("/a", 2)]).await;
    stream.send_event(Some("7-1"), &update("a.2", "TASK_KILLED"));
    watched.knows(&[("/a", 1)]).await;
    watched.knows(&[("/a", 2)]).await;
    assert!(api.spared() > 0, "the answer is not sent again");
}

#[harness::test]
async fn garbage_takes_nothing_away_and_another_instance_is_asked() {
    let one = FakeApi::start().await;
    let other = FakeApi::start().await;
    one.has(&[app("/a", &["a.1"])]);
    other.has(&[app("/a", &["a.1"])]);
    let mut watched = Watched::of(&[&one.address, &other.address], Duration::from_secs(1));
    let stream = one.stream().await;
    watched.knows(&[("/a", 1)]).await;
    one.always_answers("<html>");
    other.always_answers("{\"apps\": [{\"id\": \"/a\"");
    stream.send_event(Some("1-1"), &json!("nonsense"));
    let away = watched.until("both talk nonsense", |snapshot| snapshot.away.is_some()).await;
    assert_eq!(away.apps.as_ref().map(|apps| apps.len()), Some(1));
    let why = away.away.as_deref().expect("a reason");
    assert!(why.contains("sent an invalid answer: the answer is not JSON"), "{why}");
    other.has(&[app("/a", &["a.1", "a.2"])]);
    let back = watched.knows(&[("/a", 2)]).await;
    assert_eq!(back.away, None);
}

#[harness::test]
async fn a_source_that_never_answered_has_no_apps_to_tell_of() {
    // Nobody listens on port 1.
    let mut watched = Watched::of(&["127.0.0.1:1"], NEVER);
    let away = watched.until("it does not answer", |snapshot| snapshot.away.is_some()).await;
    assert!(away.apps.is_none());
    let why = away.away.as_deref().expect("a reason");
    assert!(why.starts_with("http://127.0.0.1:1 does not answer: "), "{why}");
}
