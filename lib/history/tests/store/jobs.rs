//! The records of jobs in both databases.

use std::ops::RangeInclusive;
use std::path::Path;

use history::{JobFilter, JobNumber, JobRecord, JobStore};

use crate::server::Server;
use crate::support::execute;

const HOUR: u64 = 3_600_000;

/// A job of ann with 2 cpus that ran from its submission to its end, in hours.
fn record(job: u64, start: u64, end: u64) -> JobRecord {
    JobRecord {
        job,
        number: job,
        attempt: 1,
        owner: "ann".to_owned(),
        submitted_ms: start * HOUR,
        start_ms: start * HOUR,
        end_ms: end * HOUR,
        cpus: 2,
        mem: 1024,
        body: r#"{"name":"'); -- \u0000 é"}"#.to_owned(),
        ..JobRecord::default()
    }
}

fn during(hours: RangeInclusive<u64>) -> JobFilter {
    JobFilter {
        numbers: Vec::new(),
        owners: Vec::new(),
        period: hours.start() * HOUR..=hours.end() * HOUR,
        limit: 10_000,
    }
}

async fn numbers(store: &JobStore, filter: &JobFilter) -> Vec<u64> {
    let mut numbers: Vec<u64> = store.query(filter).await.unwrap().iter().map(|record| record.number).collect();
    numbers.sort_unstable();
    numbers
}

async fn check_store(file: &Path, postgres: Option<&str>) {
    let store = JobStore::new(file, postgres, "batch").unwrap();
    let element = |index: u32| JobRecord { element: index.into(), number: 11 + u64::from(index), ..record(10, 9, 10) };
    let odd = JobRecord { owner: format!("b'\0{}", "é".repeat(5000)), ..record(4, 101, 102) };
    let records = [record(1, 99, 100), record(2, 1, 5000), record(3, 103, 104), odd.clone(), element(0), element(1)];
    store.insert(&records[..3]).await.unwrap();
    store.insert(&[&records[..], &records[..]].concat()).await.unwrap();
    JobStore::new(file, postgres, "other").unwrap().insert(&[record(1, 99, 100), record(11, 99, 101)]).await.unwrap();

    assert_eq!(store.query(&during(2000..=2000)).await.unwrap(), [record(2, 1, 5000)]);
    assert_eq!(numbers(&store, &during(100..=102)).await, [1, 2, 4]);
    assert_eq!(numbers(&store, &JobFilter { owners: vec![odd.owner], ..during(0..=9000) }).await, [4]);
    assert_eq!(numbers(&store, &JobFilter { limit: 2, ..during(0..=9000) }).await.len(), 2);
    for (number, elements, found) in
        [(10, 0..=9, &[11, 12][..]), (10, 1..=1, &[12]), (12, 0..=9, &[12]), (13, 0..=9, &[])]
    {
        let filter = JobFilter { numbers: vec![JobNumber { number, elements }; 2], ..during(0..=0) };
        assert_eq!(numbers(&store, &filter).await, found, "{number}");
    }

    // Job 2 counts with the 2 hours in the period, and job 1 once although it was sent three times.
    let [ann] = &store.usage(99 * HOUR..101 * HOUR).await.unwrap()[..] else { panic!("only ann's jobs ran") };
    assert_eq!((ann.jobs, ann.cpu_ms, ann.mem_seconds, ann.gpu_ms), (1, 3 * 2 * HOUR, 3 * 1024 * 3600, 0));
    check_attempts(&JobStore::new(file, postgres, "attempts").unwrap()).await;
    check_originals(&JobStore::new(file, postgres, "originals").unwrap()).await;
}

/// What a restored framework makes of an attempt that was submitted in hour 1.
fn restored(job: u64, start: u64, end: u64) -> JobRecord {
    JobRecord { submitted_ms: HOUR, body: r#"{"is_restored":true}"#.to_owned(), ..record(job, start, end) }
}

async fn check_originals(store: &JobStore) {
    let guesses = [restored(1, 2, 2), restored(2, 1, 8)];
    let originals = [record(1, 1, 2), record(2, 1, 3)];
    for records in [&guesses, &originals, &guesses] {
        store.insert(records).await.unwrap();
    }
    assert_eq!(store.page(Default::default()).await.unwrap(), originals);
    let ann = store.usage(0..9 * HOUR).await.unwrap().remove(0);
    assert_eq!((ann.jobs, ann.cpu_ms), (2, 3 * 2 * HOUR));
}

async fn check_attempts(store: &JobStore) {
    let large = JobRecord { body: "x".repeat(600_000), ..record(1, 1, 2) };
    let cancelled = JobRecord { start_ms: 0, ..record(1, 1, 3) };
    let suspended = JobRecord { body: r#"{"row":{"run":{"suspended_ms":3600000}}}"#.to_owned(), ..record(2, 1, 3) };
    let kept = [large, cancelled, record(1, 7, 8), suspended];
    store.insert(&[&kept[..], &[record(1, 1, 4)]].concat()).await.unwrap();
    store.insert(&[record(1, 1, 5)]).await.unwrap();
    assert_eq!(store.page(Default::default()).await.unwrap(), kept[..1]);
    assert_eq!(store.page(kept[0].key()).await.unwrap(), kept[1..]);
    assert_eq!(store.page(kept[3].key()).await.unwrap(), []);
    let ann = store.usage(0..9 * HOUR).await.unwrap().remove(0);
    assert_eq!((ann.jobs, ann.cpu_ms), (3, 3 * 2 * HOUR));
}

/// What 0.3 has stored of 6,000 jobs that ran for 3 s, were suspended for 1 s, and ended again at a restore.
const STORED_TWICE: &str = r#"
    WITH RECURSIVE jobs (job) AS (SELECT 1 UNION ALL SELECT job + 1 FROM jobs WHERE job < 6000),
        ends (end_ms) AS (VALUES (9000), (5000))
    INSERT INTO job_records (framework, job, element, number, attempt, owner, account, partition_name, submitted_ms,
        start_ms, end_ms, cpus, mem, gpus, span, body)
    SELECT 'old', job, 0, job, 1, 'ann', '', '', 1000, 1000, end_ms, 1, 0, 0, 0, '{"row":{"run":{"suspended_ms":1000}}}'
    FROM jobs, ends;
    INSERT INTO job_usage VALUES ('old', 0, 'ann', '', '', 12000, 72000000, 0, 0)"#;

#[harness::test]
async fn duplicates_and_suspensions_of_0_3_are_corrected_once() {
    let server = Server::create().await;
    let directory = harness::directory("files").unwrap();
    let file = directory.path().join("jobs");
    let url = server.url();
    for postgres in [None, Some(url.as_str())] {
        JobStore::new(&file, postgres, "creator").unwrap().insert(&[]).await.unwrap();
        match postgres {
            Some(_) => server.execute(STORED_TWICE).await,
            None => execute(&file, STORED_TWICE).await,
        }
        for _ in 0..2 {
            let store = JobStore::new(&file, postgres, "old").unwrap();
            assert_eq!(numbers(&store, &during(0..=1)).await, Vec::from_iter(1..=6000));
            let ann = store.usage(0..HOUR).await.unwrap().remove(0);
            assert_eq!((ann.jobs, ann.cpu_ms), (6000, 6000 * 3000));
        }
    }
}

#[harness::test]
async fn sqlite_stores_and_sums_each_job_once() {
    check_store(&harness::directory("files").unwrap().path().join("jobs"), None).await;
}

#[harness::test]
async fn postgres_stores_and_sums_each_job_once_and_takes_over_a_file() {
    let server = Server::create().await;
    let directory = harness::directory("files").unwrap();
    let file = directory.path().join("jobs");
    let url = server.url();
    check_store(&file, Some(&url)).await;
    let earlier = &JobStore::new(&file, None, "batch").unwrap();
    let store = JobStore::new(&file, Some(&url), "batch").unwrap();
    earlier.insert(&[record(3, 103, 104), record(7, 103, 104)]).await.unwrap();
    store.pull(earlier).await.unwrap();
    assert_eq!(numbers(&store, &during(103..=104)).await, [2, 3, 7]);
}

#[harness::test]
async fn a_failed_write_leaves_neither_records_nor_sums() {
    let directory = harness::directory("files").unwrap();
    let file = directory.path().join("jobs");
    let store = JobStore::new(&file, None, "batch").unwrap();
    store.insert(&[]).await.unwrap();
    execute(&file, "CREATE TRIGGER broken BEFORE INSERT ON job_usage BEGIN SELECT RAISE(FAIL, 'disk is full'); END")
        .await;
    assert!(store.insert(&[record(1, 1, 2)]).await.unwrap_err().to_string().contains("disk is full"));
    execute(&file, "DROP TRIGGER broken").await;
    store.insert(&[record(1, 1, 2)]).await.unwrap();
    assert_eq!(store.usage(0..9 * HOUR).await.unwrap()[0].cpu_ms, 2 * HOUR);
}

#[harness::test]
async fn files_complete_each_other_when_the_leader_changes() {
    let directory = harness::directory("files").unwrap();
    let [first, second] =
        &["first", "second"].map(|name| JobStore::new(&directory.path().join(name), None, "batch").unwrap());
    first.insert(&(1..=1200).map(|job| record(job, 1, 2)).collect::<Vec<_>>()).await.unwrap();
    second.pull(first).await.unwrap();
    first.insert(&[record(1201, 1, 2)]).await.unwrap();
    second.insert(&[record(1202, 1, 2)]).await.unwrap();
    // The second leads now, and only the standby calls the other.
    first.pull(second).await.unwrap();
    first.push(second).await.unwrap();
    for store in [first, second] {
        assert_eq!(numbers(store, &during(0..=9)).await, Vec::from_iter(1..=1202));
        assert_eq!(store.usage(0..9 * HOUR).await.unwrap()[0].jobs, 1202);
    }
}

#[harness::test]
async fn an_original_record_that_returns_after_a_restore_reaches_every_file() {
    let directory = harness::directory("files").unwrap();
    let [leader, standby, late] =
        &["leader", "standby", "late"].map(|name| JobStore::new(&directory.path().join(name), None, "batch").unwrap());
    late.insert(&[record(1, 1, 2)]).await.unwrap();
    leader.insert(&[restored(1, 2, 2)]).await.unwrap();
    for store in [standby, late, standby] {
        store.push(leader).await.unwrap();
        store.pull(leader).await.unwrap();
    }
    for store in [leader, standby, late] {
        assert_eq!(store.query(&during(0..=9)).await.unwrap(), [record(1, 1, 2)]);
    }
}
