//! Copying to PostgreSQL and searching there.

use std::path::Path;
use std::time::Duration;

use history::{AuditLog, Error, Filter, Settings};

use crate::filters::{check_filters, check_texts};
use crate::server::Server;
use crate::support::{eventually, numbers, record, settings};

fn with_postgres(file: &Path, url: &str) -> Settings {
    Settings { postgres: Some(url.to_owned()), ..settings(file) }
}

#[harness::test]
async fn postgres_filters_expires_and_refuses_a_newer_schema() {
    let server = Server::create().await;
    let directory = harness::directory("files").unwrap();
    let settings = |name| with_postgres(&directory.path().join(name), &server.url());
    let history = AuditLog::start(settings("first")).unwrap();
    // The reader has no local entries, so a failing statement cannot fall back to its file unnoticed.
    let reader = AuditLog::start(settings("reader")).unwrap();
    check_filters(&history, &reader).await;
    check_texts(&history, &reader).await;
    assert_eq!((server.count().await, history.outage()), (Some(5), None));

    let strict = AuditLog::start(Settings { keep: Duration::from_secs(86_400), ..settings("strict") }).unwrap();
    record(&strict, 0..1);
    eventually(async || server.count().await == Some(2)).await;

    server.execute("UPDATE history_store SET schema_number = 99").await;
    let outdated = AuditLog::start(settings("outdated")).unwrap();
    assert!(matches!(outdated.query(&Filter::default()).await, Err(Error::NewerSchema { found: 99, .. })));
}

#[harness::test]
async fn two_writers_lose_nothing_in_an_outage() {
    let mut server = Server::create().await;
    let directory = harness::directory("files").unwrap();
    let [first, second] = ["first", "second"].map(|name| {
        AuditLog::start(Settings { size_max: 50, ..with_postgres(&directory.path().join(name), &server.url()) })
            .unwrap()
    });
    record(&first, 0..1500);
    record(&second, 1500..3000);
    for history in [&first, &second] {
        eventually(async || server.count().await == Some(3000)).await;
        eventually(async || history.read("", "", 0).await.unwrap().entries.len() == 50).await;
    }

    record(&second, 3000..3200);
    server.stop();
    record(&first, 3200..4400);
    record(&second, 4400..5000);
    eventually(async || first.outage().is_some_and(|outage| outage.starts_with("1200 audit entries"))).await;
    assert!(!format!("{:?} {first:?}", first.outage()).contains("secret"));
    // The file drops the entries that PostgreSQL has and keeps all others, although they exceed its limit.
    eventually(async || numbers(&first).await.into_iter().eq(3200..4400)).await;

    server.start().await;
    eventually(async || server.count().await == Some(5000)).await;
    eventually(async || first.outage().is_none() && second.outage().is_none()).await;
    assert!(numbers(&first).await.into_iter().eq(0..5000));
}

#[harness::test]
async fn a_malformed_url_is_refused_without_showing_it() {
    let directory = harness::directory("files").unwrap();
    for url in [
        "secret",
        "mysql://user:secret@127.0.0.1/audit",
        "postgres://user:secret@127.0.0.1:port/audit",
        "postgres://user:12/secret@127.0.0.1/audit",
        "postgres://127.0.0.1/audit?sslmode=secret",
        "postgres://127.0.0.1/audit?sslpassword=secret",
    ] {
        let settings = with_postgres(&directory.path().join("history.db"), url);
        let error = AuditLog::start(settings.clone()).unwrap_err();
        assert!(!format!("{error} {error:?} {settings:?}").contains("secret"), "{url}");
    }
}

#[harness::test]
async fn all_tables_work_under_a_publication() {
    let server = Server::create().await;
    let directory = harness::directory("files").unwrap();
    server.execute("CREATE PUBLICATION everything FOR ALL TABLES").await;
    let history = AuditLog::start(with_postgres(&directory.path().join("audit"), &server.url())).unwrap();
    record(&history, 0..1);
    eventually(async || server.count().await == Some(1)).await;
    let events = history::EventLog::start(with_postgres(&directory.path().join("events"), &server.url())).unwrap();
    events.query(&history::EventFilter::default()).await.unwrap();
    history::JobStore::new(&directory.path().join("jobs"), Some(&server.url()), "batch")
        .unwrap()
        .insert(&[])
        .await
        .unwrap();
    server
        .execute("DELETE FROM audit; DELETE FROM events; DELETE FROM job_records; UPDATE job_store SET id = id")
        .await;
}
