//! Searches and unusual texts. The same checks run against PostgreSQL.

use history::{AuditLog, Entry, Filter, MESSAGE_BYTES_MAX};

use crate::support::{everything, start};

#[harness::test]
async fn filters_select_entries() {
    let directory = harness::directory("files").unwrap();
    let history = start(&directory.path().join("history.db"));
    check_filters(&history, &history).await;
    check_texts(&history, &history).await;
}

pub(crate) async fn check_filters(history: &AuditLog, reader: &AuditLog) {
    for (id, time_ms, principal, action, object, result) in [
        ("d", 30, "user:a:b", "Drain", "agent 100%", "failed"),
        ("a", 20, "alice", "killTask", "task web_1", "refused"),
        ("B", 20, "user:bob", "Submit", "job Web-1", "done"),
        ("c", 10, "user:alice", "KillJob", "job 7", "done"),
    ] {
        let [id, principal, action, object, result] = [id, principal, action, object, result].map(String::from);
        history.record(Entry { id, time_ms, principal, action, object, result, ..Entry::default() });
    }
    assert_eq!(everything(history).await.len(), 4);
    let all = Filter::default;
    let text = |text: &str| Some(text.to_owned());
    for (filter, expected) in [
        (all(), "cBad"),
        (Filter { newest_first: true, limit: 3, ..all() }, "daB"),
        (Filter { by: text("alice"), ..all() }, "ca"),
        (Filter { by: text("alice"), newest_first: true, limit: 1, ..all() }, "a"),
        (Filter { by: text("alice"), after: Some((10, "c".into())), action: text("kill"), ..all() }, "a"),
        (Filter { by: text("user:alice"), ..all() }, "c"),
        (Filter { by: text("a:b"), ..all() }, "d"),
        (Filter { by: text("b"), ..all() }, ""),
        (Filter { since_ms: Some(20), until_ms: Some(20), ..all() }, "Ba"),
        (Filter { since_ms: Some(u64::MAX), ..all() }, ""),
        (Filter { object: text("%"), ..all() }, "d"),
        (Filter { object: text("eb_"), ..all() }, "a"),
        (Filter { object: text("Web"), ..all() }, "B"),
        (Filter { object: text("' OR ''='"), ..all() }, ""),
        (Filter { action: text("KILL"), ..all() }, "ca"),
        (Filter { result: text("done"), ..all() }, "cB"),
        (Filter { after: Some((20, "B".into())), ..all() }, "ad"),
        (Filter { after: Some((20, "a".into())), newest_first: true, ..all() }, "Bc"),
    ] {
        let found: String = reader.query(&filter).await.unwrap().into_iter().map(|entry| entry.id).collect();
        assert_eq!(found, expected, "{filter:?}");
    }
}

pub(crate) async fn check_texts(history: &AuditLog, reader: &AuditLog) {
    let object = "a\0'\"\\u0000\n$1 🦀";
    let server = "007".to_owned();
    let address = "[1, null]".to_owned();
    history.record(Entry { object: object.into(), message: "é".repeat(9000), server, address, ..Entry::default() });
    assert_eq!(everything(history).await.len(), 5);
    let found = reader.query(&Filter { object: Some(object.into()), ..Filter::default() }).await.unwrap();
    let [entry] = &found[..] else { panic!("{found:?}") };
    assert_eq!(entry.object, object.replace('\0', "\u{fffd}"));
    assert_eq!((&*entry.server, &*entry.address), ("007", "[1, null]"));
    assert!(entry.message.len() <= MESSAGE_BYTES_MAX && entry.message.ends_with("é…"));
    assert!(!entry.id.is_empty() && entry.time_ms > 0);
}
