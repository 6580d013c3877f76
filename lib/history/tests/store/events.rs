//! Events in both databases: searches, their size limit, and their place beside the audit log.

use std::path::Path;
use std::time::Duration;

use history::{Audience, AuditLog, Event, EventFilter, EventLog, Settings, Subject};
use sqlx::ConnectOptions;
use sqlx::sqlite::SqliteConnectOptions;

use crate::server::Server;
use crate::support::{eventually, numbers, record, settings};

fn subject(kind: &str, id: &str, framework: &str, name: &str) -> Subject {
    Subject { kind: kind.into(), id: id.into(), framework: framework.into(), name: name.into() }
}

fn event(id: &str, time_ms: u64, kind: &str, subjects: &[Subject]) -> Event {
    Event { id: id.into(), time_ms, kind: kind.into(), subjects: subjects.to_vec(), ..Event::default() }
}

fn all() -> EventFilter {
    EventFilter { limit: u32::MAX, ..EventFilter::default() }
}

async fn check_searches(writer: &EventLog, reader: &EventLog) {
    let web = subject("app", "/shop/web", "F1", "");
    let agent = subject("agent", "A1", "", "Node1");
    let mut failed = Event {
        summary: "Task t1 failed: 100%'; --".into(),
        is_failure: true,
        details: [("launched_by".into(), "user:joe".into())].into(),
        ..event("a", 10, Event::TASK_ENDED, &[subject("task", "t1", "F1", "web"), web.clone(), agent.clone()])
    };
    let details = [("lines".into(), "1".into()), ("launched_by".into(), "forged".into())].into();
    writer.record(Event { output: "last\0\n".into(), details, ..event("a/output", 10, Event::TASK_OUTPUT, &[]) });
    writer.record(failed.clone());
    writer.record(event("a", 10, "repeated", &[subject("app", "/other", "", "")]));
    writer.record(event("b", 20, "agent_state", &[agent]));
    writer.record(event("c", 20, "action", &[Subject { framework: String::new(), ..web }]));
    writer.record(Event {
        owner: "user:ann".into(),
        ..event("d", 30, Event::TASK_ENDED, &[subject("task", "t1", "F2", "")])
    });
    writer.flush().await;
    eventually(async || reader.query(&all()).await.unwrap().len() == 4).await;

    let about = |kind, id, framework, name| EventFilter { subject: Some(subject(kind, id, framework, name)), ..all() };
    let of = |principal: &str, path: &str| {
        let audience = Audience { principal: principal.into(), subjects: vec![("app".into(), path.into())] };
        EventFilter { audience: Some(audience), ..all() }
    };
    for (filter, expected) in [
        (all(), "dcba"),
        (about("", "t1", "", ""), "da"),
        (about("task", "t1", "F1", ""), "a"),
        (about("app", "t1", "", ""), ""),
        (about("app", "/other", "", ""), ""),
        (about("app", "/shop/web", "F1", ""), "ca"),
        (about("agent", "A1", "", ""), "ba"),
        (about("", "", "", "NODE1"), "b"),
        (EventFilter { before: Some((20, "b".into())), ..about("", "A1", "", "") }, "a"),
        (EventFilter { before: Some((20, "c".into())), limit: 1, ..all() }, "b"),
        (EventFilter { since_ms: Some(11), until_ms: Some(20), ..all() }, "cb"),
        (EventFilter { failures_only: true, ..all() }, "a"),
        (EventFilter { kinds: vec!["action".into(), Event::TASK_ENDED.into()], ..all() }, "dca"),
        (EventFilter { without_kinds: vec![Event::TASK_ENDED.into()], ..all() }, "cb"),
        (EventFilter { words: vec!["tASK".into(), "%';".into()], ..all() }, "a"),
        (EventFilter { without_words: vec!["failed".into()], ..all() }, "dcb"),
        (of("user:ann", "/shop"), "dca"),
        (of("user:joe", "/bank"), "a"),
    ] {
        let found: String = reader.query(&filter).await.unwrap().into_iter().map(|event| event.id).collect();
        assert_eq!(found, expected, "{filter:?}");
    }
    failed.output = "last\u{fffd}\n".into();
    failed.details.insert("lines".into(), "1".into());
    assert_eq!(reader.query(&all()).await.unwrap().pop(), Some(failed));
}

#[harness::test]
async fn the_file_finds_events_and_joins_their_output() {
    let directory = harness::directory("files").unwrap();
    let events = EventLog::start(settings(&directory.path().join("events"))).unwrap();
    check_searches(&events, &events).await;
}

#[harness::test]
async fn postgres_has_events_beside_an_unchanged_audit_log() {
    let server = Server::create().await;
    let directory = harness::directory("files").unwrap();
    let settings = |name| Settings { postgres: Some(server.url()), ..settings(&directory.path().join(name)) };
    let audit = AuditLog::start(settings("audit")).unwrap();
    record(&audit, 0..3);
    // The reader has no local events, so a failing statement cannot fall back to its file unnoticed.
    let [writer, reader] = ["writer", "reader"].map(|name| EventLog::start(settings(name)).unwrap());
    check_searches(&writer, &reader).await;

    let number = async |statement: &'static str| server.number(statement).await.unwrap();
    let strict = EventLog::start(Settings { keep: Duration::from_secs(86_400), ..settings("strict") }).unwrap();
    strict.record(event("new", 0, "action", &[subject("app", "/new", "", "")]));
    eventually(async || number("SELECT count(*) FROM event_subjects").await == 1).await;
    assert_eq!(numbers(&audit).await, [0, 1, 2]);
    assert_eq!(number("SELECT schema_number FROM history_store").await, 1, "earlier releases refuse a higher one");
}

async fn in_file(file: &Path, statement: &'static str) -> i64 {
    let mut connection = SqliteConnectOptions::new().filename(file).connect().await.unwrap();
    sqlx::query_scalar(statement).fetch_one(&mut connection).await.unwrap()
}

#[harness::test]
async fn a_flood_pushes_out_the_oldest_events_with_their_index() {
    let directory = harness::directory("files").unwrap();
    let file = directory.path().join("events");
    let events = EventLog::start(Settings { size_max: 1 << 20, ..settings(&file) }).unwrap();
    for number in (1..=2000).rev() {
        let subjects = [subject("task", &number.to_string(), "F1", "Name"), subject("agent", "A1", "", "")];
        events.record(Event { output: "x".repeat(1500), ..event("", number, Event::TASK_ENDED, &subjects) });
    }
    events.flush().await;
    eventually(async || is_within_limit(&file).await).await;
    let left = events.query(&all()).await.unwrap();
    assert!(left.len() > 200 && left.iter().map(|event| event.time_ms).eq((1..=2000).rev().take(left.len())));
    let strays = "SELECT (SELECT count(*) FROM event_subjects) - 3 * (SELECT count(*) FROM events)";
    assert_eq!(in_file(&file, strays).await, 0);
}

/// Records a few old events of others, and then a crash loop of three times the file's size.
async fn record_crash_loop(events: &EventLog, parent: Option<Subject>) {
    let task = |id: &str, parent: Option<Subject>, framework| {
        let rest = [subject("agent", "A1", "", ""), subject("framework", framework, "", "")];
        [subject("task", id, framework, "")].into_iter().chain(parent).chain(rest).collect::<Vec<_>>()
    };
    let output = |id: &str, time_ms| Event {
        output: "x".repeat(1500),
        ..event(&format!("{id}{}", Event::OUTPUT_SUFFIX), time_ms, Event::TASK_OUTPUT, &[])
    };
    let [quiet, looping] = ["/quiet", "/loop"].map(|path| subject("app", path, "F1", ""));
    events.record(event("joined", 1, "agent_state", &[subject("agent", "A1", "", "")]));
    events.record(event("deployed", 2, "deployment_started", &[subject("deployment", "d", "F1", ""), looping]));
    events.record(event("quiet", 3, Event::TASK_ENDED, &task("quiet", Some(quiet), "F1")));
    events.record(output("quiet", 3));
    for time_ms in 10..1500 {
        let id = time_ms.to_string();
        events.record(event(&id, time_ms, Event::TASK_ENDED, &task(&id, parent.clone(), "F1")));
        events.record(output(&id, time_ms));
    }
    events.flush().await;
}

async fn check_others_have_survived(events: &EventLog) {
    let old = events.query(&EventFilter { until_ms: Some(9), ..all() }).await.unwrap();
    let kept: Vec<_> = old.iter().map(|event| (&*event.id, event.output.len())).collect();
    assert_eq!(kept, [("quiet", 1500), ("deployed", 0), ("joined", 0)]);
    assert_eq!(events.query(&EventFilter { until_ms: Some(1499), limit: 1, ..all() }).await.unwrap()[0].id, "1499");
}

async fn is_within_limit(file: &Path) -> bool {
    let pages = "SELECT page_count - freelist_count FROM pragma_page_count(), pragma_freelist_count()";
    in_file(file, pages).await * 4096 <= 1 << 20
}

#[harness::test]
async fn a_crash_loop_pushes_out_only_its_own_events() {
    for parent in [Some(subject("app", "/loop", "F1", "")), Some(subject("job", "7", "F1", "")), None] {
        let directory = harness::directory("files").unwrap();
        let file = directory.path().join("events");
        let events = EventLog::start(Settings { size_max: 1 << 20, ..settings(&file) }).unwrap();
        record_crash_loop(&events, parent).await;
        eventually(async || is_within_limit(&file).await).await;
        check_others_have_survived(&events).await;
        assert_eq!(in_file(&file, "SELECT schema_number FROM events_store").await, 1, "0.2 refuses a higher one");
    }
}

#[harness::test]
async fn a_crash_loop_pushes_nothing_out_of_postgres_even_if_that_is_down_meanwhile() {
    let mut server = Server::create().await;
    server.stop();
    let directory = harness::directory("files").unwrap();
    let settings = |name| Settings { postgres: Some(server.url()), ..settings(&directory.path().join(name)) };
    let writer = EventLog::start(Settings { size_max: 1 << 20, ..settings("writer") }).unwrap();
    let reader = EventLog::start(settings("reader")).unwrap();
    record_crash_loop(&writer, Some(subject("app", "/loop", "F1", ""))).await;
    let losses = EventFilter { kinds: vec!["events_lost".into()], ..all() };
    eventually(async || writer.query(&losses).await.is_ok_and(|found| !found.is_empty())).await;
    server.start().await;
    eventually(async || reader.query(&losses).await.is_ok_and(|found| !found.is_empty())).await;
    check_others_have_survived(&reader).await;
}

#[harness::test]
async fn memory_is_limited_in_bytes_while_the_file_fails() {
    let directory = harness::directory("files").unwrap();
    let obstacle = directory.path().join("state");
    std::fs::write(&obstacle, "").unwrap();
    let events = EventLog::start(settings(&obstacle.join("events"))).unwrap();
    let output = "x".repeat(16 * 1024 - 1);
    (0..4100).for_each(|_| events.record(Event { id: "i".into(), output: output.clone(), ..Event::default() }));
    events.flush().await;
    let outage = events.outage().unwrap();
    assert!(outage.starts_with("4096 events are waiting for the local file (4 more lost)"), "{outage}");
}
