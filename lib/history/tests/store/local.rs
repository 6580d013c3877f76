//! The local file: permissions, failures and retention.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use history::{AuditLog, Entry, Error, Filter, Settings};

use crate::support::{eventually, everything, execute, numbers, record, settings, start};

/// A file system of 4 MiB. Mounting needs privileges.
struct SmallDisk(PathBuf);

impl SmallDisk {
    fn mount(path: &Path) -> Self {
        let output = Command::new("mount").args(["-t", "tmpfs", "-o", "size=4m", "tmpfs"]).arg(path).output().unwrap();
        assert!(output.status.success(), "{output:?}");
        Self(path.to_owned())
    }
}

impl Drop for SmallDisk {
    fn drop(&mut self) {
        Command::new("umount").arg("--lazy").arg(&self.0).status().ok();
    }
}

#[harness::test]
async fn only_the_owner_can_read_the_files() {
    let directory = harness::directory("files").unwrap();
    let state = directory.path().join("odd ?#%41");
    let history = start(&state.join("history.db"));
    let changes = history.changes();
    record(&history, 0..1);
    history.flush().await;
    assert!(changes.has_changed().unwrap());
    let mode = |name| fs::metadata(state.join(name)).unwrap().permissions().mode() & 0o777;
    assert_eq!([".", "history.db", "history.db-wal"].map(mode), [0o700, 0o600, 0o600]);
}

#[harness::test]
async fn entries_wait_while_the_disk_is_full() {
    harness::require!(Mounts);
    let directory = harness::directory("files").unwrap();
    let file = directory.path().join("history.db");
    let filler = directory.path().join("filler");
    let _disk = SmallDisk::mount(directory.path());
    let history = start(&file);
    record(&history, 0..10);
    history.flush().await;
    fs::write(&filler, vec![1; 5 << 20]).unwrap_err();

    record(&history, 10..500);
    assert_eq!(numbers(&history).await.len(), 10);
    let outage = history.outage().unwrap();
    assert!(outage.starts_with("490 audit entries") && outage.contains("full"), "{outage}");
    history.receive("other", vec![Entry::default()]).await.unwrap_err();

    fs::remove_file(&filler).unwrap();
    eventually(async || history.outage().is_none()).await;
    let stored = history.read("", "", 0).await.unwrap().entries;
    assert!(stored.iter().map(|entry| entry.object.parse::<u32>().unwrap()).eq(0..500));
}

#[harness::test]
async fn one_entry_reports_an_overflow() {
    let directory = harness::directory("files").unwrap();
    let obstacle = directory.path().join("state");
    fs::write(&obstacle, "").unwrap();
    let history = start(&obstacle.join("history.db"));
    record(&history, 0..100_007);
    history.flush().await;
    assert!(history.outage().unwrap().contains("7 more lost"));

    fs::remove_file(&obstacle).unwrap();
    let last = history.query(&Filter { newest_first: true, limit: 2, ..Filter::default() }).await.unwrap();
    assert!(last[0].message.starts_with("7 audit entries were lost"), "{last:?}");
    assert_eq!(last[1].object, "99999");
    assert_eq!((*history.changes().borrow(), history.outage()), (100_001, None));
}

#[harness::test]
async fn the_first_entries_go_when_there_are_too_many() {
    let directory = harness::directory("files").unwrap();
    let history = AuditLog::start(Settings { size_max: 100, ..settings(&directory.path().join("db")) }).unwrap();
    record(&history, 0..2500);
    eventually(async || numbers(&history).await.into_iter().eq(2400..2500)).await;
}

#[harness::test]
async fn old_entries_go_and_do_not_come_back() {
    let directory = harness::directory("files").unwrap();
    let file = directory.path().join("history.db");
    let old = Entry { id: "old".into(), time_ms: 1000, ..Entry::default() };
    let history = start(&file);
    history.record(old.clone());
    record(&history, 0..1);
    assert_eq!(everything(&history).await.len(), 2);
    drop(history);

    let history = AuditLog::start(Settings { keep: Duration::from_secs(86_400), ..settings(&file) }).unwrap();
    eventually(async || everything(&history).await.len() == 1).await;
    history.receive("other", vec![old]).await.unwrap();
    assert_eq!(*history.changes().borrow(), 0);
    assert_eq!(numbers(&history).await, [0]);
}

#[harness::test]
async fn a_newer_schema_is_refused() {
    let directory = harness::directory("files").unwrap();
    let file = directory.path().join("history.db");
    let first = start(&file);
    everything(&first).await;
    execute(&file, "UPDATE history_store SET schema_number = 99").await;
    let history = start(&file);
    assert!(matches!(history.query(&Filter::default()).await, Err(Error::NewerSchema { found: 99, .. })));
    eventually(async || history.outage().is_some_and(|outage| outage.contains("schema 99"))).await;
}
