//! The journal across releases.

use super::{
    tests::{facts, files, holds, secret_launch},
    *,
};
use crate::work_directory::WorkDirectory;
use proffer_proto::storage::v1::Header;
use proto_types::{TaskId, TaskInfo, ipc::PRIVATE_IPC};
use tempfile::TempDir;

/// A work directory whose journal has these facts, and the journal's directory.
fn work_directory(facts: &[Fact]) -> (TempDir, PathBuf) {
    let work = tempfile::tempdir().unwrap();
    let directory = WorkDirectory::take(work.path()).unwrap().layout().journal();
    Journal::open(&directory, "boot-1").unwrap().0.rotate(facts).unwrap();
    (work, directory)
}

/// Replaces the journal with one of this version, which has these records after its header.
fn write_as(directory: &Path, version: &str, minimum_reader: u32, records: &[JournalRecord]) {
    let header = Some(Header { cluster_id: String::new(), format: minimum_reader, minimum_reader });
    let header = JournalHeader { header, version: version.to_owned(), ..JournalHeader::default() };
    let mut bytes = Vec::new();
    for record in [&JournalRecord { record: Some(Record::Header(header)) }].into_iter().chain(records) {
        frame::write(&mut bytes, record).unwrap();
    }
    fs::write(newest(directory).unwrap().unwrap().1, bytes).unwrap();
}

fn header_in(directory: &Path) -> JournalHeader {
    let bytes = fs::read(newest(directory).unwrap().unwrap().1).unwrap();
    let frame::Frame::Whole(body, _) = frame::read(&bytes) else { panic!("the first record is whole") };
    let Some(Record::Header(header)) = JournalRecord::decode(body).unwrap().record else { panic!("it is a header") };
    header
}

/// The agent's identity, a built-in executor, and its task with a secret.
fn running(change: impl FnOnce(&mut TaskInfo)) -> Vec<Fact> {
    let Fact::TaskLaunched(mut launch) = secret_launch() else { panic!("it is a launch") };
    change(Arc::make_mut(&mut launch.tasks[0]));
    [&facts()[..4], &[Fact::TaskLaunched(launch)]].concat()
}

fn downgrade(work: &Path) -> Result<String, DowngradeError> {
    Downgrade { dir: work.to_owned() }.run()
}

fn shows_secret(directory: &Path) -> bool {
    files(directory).iter().any(|(bytes, _)| holds(bytes, "open-sesame"))
}

#[test]
fn a_newer_journal_that_cannot_be_read_is_refused_unchanged() {
    let unknown = [JournalRecord { record: Some(Record::Header(JournalHeader::default())) }];
    for (minimum_reader, records) in [(FORMAT + 1, &unknown[..0]), (FORMAT, &unknown[..])] {
        let (_work, directory) = work_directory(&[]);
        write_as(&directory, "99.7.0", minimum_reader, records);
        let before = files(&directory);
        let message = proffer_client::exit::chain(&Journal::open(&directory, "boot-1").unwrap_err());
        assert!(message.contains("99.7.0") && message.contains(VERSION), "{message}");
        assert_eq!(files(&directory), before);
    }
}

#[test]
fn a_readable_journal_of_any_release_opens_and_then_names_this_version() {
    for (version, format) in [("", 1), ("0.0.1", 1), ("0.1.0", 1), ("0.2.0", 2), ("99.7.0", FORMAT)] {
        let (work, directory) = work_directory(&[]);
        write_as(&directory, version, format, &[]);
        WorkDirectory::take(work.path()).unwrap();
        Journal::open(&directory, "boot-1").unwrap();
        assert_eq!(header_in(&directory).version, VERSION, "{version}");
    }
}

#[test]
fn a_downgraded_journal_is_plain_until_this_version_opens_it_again() {
    let snapshot = running(|task| task.follow(&TaskId::new("first").unwrap()));
    let (work, directory) = work_directory(&snapshot);
    downgrade(work.path()).unwrap();
    let header = header_in(&directory);
    assert_eq!((header.header.unwrap().minimum_reader, &*header.boot_id), (1, "boot-1"));
    assert!(shows_secret(&directory) && files(&directory).iter().all(|(_, mode)| *mode == 0o600));
    let (_, opened) = Journal::open(&directory, "boot-1").unwrap();
    assert!(snapshot.iter().all(|fact| opened.facts.contains(fact)), "{:?}", opened.facts);
    assert!(!shows_secret(&directory));
}

#[test]
fn a_downgrade_leaves_out_the_secrets_of_ended_tasks() {
    let ended = facts().into_iter().filter(|fact| matches!(fact, Fact::UpdateMade(_)));
    let (work, directory) = work_directory(&[running(|_| {}), ended.collect()].concat());
    downgrade(work.path()).unwrap();
    assert!(!shows_secret(&directory));
}

#[test]
fn a_task_that_the_previous_release_cannot_read_prevents_a_downgrade() {
    let private = |task: &mut TaskInfo| drop(task.command.environment.insert(PRIVATE_IPC.to_owned(), "1".to_owned()));
    let (work, directory) = work_directory(&running(private));
    let before = files(&directory);
    assert!(matches!(downgrade(work.path()), Err(DowngradeError::Task { task, .. }) if task == "a"));
    assert_eq!(files(&directory), before);

    let path = newest(&directory).unwrap().unwrap().1;
    fs::write(&path, [fs::read(&path).unwrap(), vec![7]].concat()).unwrap();
    downgrade(work.path()).unwrap_err();
    let (_, opened) = Journal::open(&directory, "boot-1").unwrap();
    assert_eq!((opened.incomplete, &*opened.boot_id), (true, "boot-1"), "a torn record is not forgotten");
}

#[test]
fn only_the_directory_of_a_stopped_agent_is_downgraded() {
    let (work, _) = work_directory(&[]);
    let _agent = WorkDirectory::take(work.path()).unwrap();
    assert!(matches!(downgrade(work.path()), Err(DowngradeError::Running(_))));
    let missing = work.path().join("missing");
    assert!(matches!(downgrade(&missing), Err(DowngradeError::NoJournal(_))));
    assert!(!missing.exists());
}
