//! The records of jobs: what has one, and that none is lost or doubled.

use crate::world::World;
use batch_core::{
    Caller, Command, Config, Input, JobId,
    accounting::{Record, RecordKey, months},
    listing::{Listing, Part, Period, Selection, State},
};
use proto_types::TaskState;
use std::{collections::BTreeMap, time::Duration};

type Database = BTreeMap<RecordKey, Record>;

impl World {
    /// One with accounting that forgets ended jobs as soon as it may.
    fn accounted() -> Self {
        let mut world = Self::new(&[("a", "cpus:2;mem:4096")]);
        world.config = Config { accounting: true, keep: Duration::ZERO, ..Config::default() };
        world.crash();
        world.settle();
        world
    }

    fn write_to(&mut self, database: &mut Database) {
        let records: Vec<_> = self.view().unconfirmed_records(self.now).collect();
        assert_eq!(records.len(), self.view().unconfirmed_count());
        self.input(Input::Accounted(records.iter().map(|(key, _)| *key).collect()));
        for (key, record) in records {
            database.entry(key).or_insert(record);
        }
        self.settle();
    }

    fn fail_running(&mut self) {
        let task = self.running()[0].to_owned();
        self.end(&task, TaskState::Failed, None);
        self.settle();
    }

    fn sacct(&self, database: &Database, selection: &Selection, all_attempts: bool) -> Listing {
        let (view, records) = (self.view(), database.values().cloned().collect());
        let mut listing = view.list(&Caller::Unknown, selection, &[], self.now).unwrap();
        view.add_records(&mut listing, records, (&Caller::Unknown, selection), all_attempts);
        listing
    }
}

/// The state of each record, and the seconds that it ran.
fn lines(database: &Database) -> Vec<(&'static str, Option<u64>)> {
    let ran = |record: &Record| Some((record.row.end_ms? - record.row.start_ms?) / 1000);
    database.values().map(|record| (record.row.state.name(), ran(record))).collect()
}

#[test]
fn every_attempt_is_recorded_once_wherever_the_leader_dies() {
    for crash_after in 0..60 {
        let (mut world, mut database) = (World::accounted(), Database::new());
        let job = world.submit("ann", r#"{"command": ["x"], "array": "1-4", "retries": 1}"#);
        world.crash_after = Some(crash_after);
        world.fail_running();
        for round in 0..60 {
            world.finish_all();
            world.pass(1);
            if round % 2 == crash_after % 2 {
                world.write_to(&mut database);
            }
        }
        world.write_to(&mut database);
        let mut states: Vec<_> = database.iter().map(|(key, record)| (record.row.state.name(), key.index)).collect();
        states.sort_unstable();
        let wanted = [1, 2, 3, 4].map(|index| ("COMPLETED", Some(index)));
        assert_eq!(states, [&wanted[..], &[("FAILED", Some(1))]].concat(), "job {job}, crash after {crash_after}");
    }
}

#[test]
fn nothing_is_forgotten_while_the_database_is_away() {
    let (mut world, mut database) = (World::accounted(), Database::new());
    world.submit("ann", r#"{"command": ["x"], "retries": 1}"#);
    world.pass(5);
    world.fail_running();
    world.pass(100);
    world.finish_all();
    world.pass(1000);
    world.crash();
    world.pass(100);
    world.write_to(&mut database);
    assert!(matches!(lines(&database)[..], [("FAILED", Some(5)), ("COMPLETED", Some(_))]), "{database:?}");
    world.pass(61);
    let left: Vec<_> =
        world.store.keys().filter(|key| key.starts_with("jobs/") || key.starts_with("records/")).collect();
    assert!(left.is_empty(), "{left:?}");
}

#[test]
fn a_requeue_keeps_the_record_of_the_attempt_before() {
    let (mut world, mut database) = (World::accounted(), Database::new());
    let job = world.submit("ann", r#"{"command": ["x"]}"#);
    world.pass(2);
    world.ask(Command::Requeue { job, elements: None }).unwrap();
    world.pass(3);
    world.finish_all();
    world.ask(Command::Requeue { job, elements: None }).unwrap();
    world.crash();
    world.write_to(&mut database);
    assert_eq!(lines(&database), [("CANCELLED", Some(2)), ("COMPLETED", Some(3))]);
    let states = |all| {
        Vec::from_iter(world.sacct(&database, &Selection::default(), all).rows.iter().map(|row| row.state.code()))
    };
    assert_eq!((states(false), states(true)), (vec!["R"], vec!["CA", "CD", "R"]));
}

#[test]
fn the_wait_for_a_retry_is_no_usage() {
    let (mut world, mut database) = (World::accounted(), Database::new());
    let job = world.submit("ann", r#"{"command": ["x"], "retries": 1}"#);
    world.pass(4);
    world.ask(Command::Hold(job)).unwrap();
    world.fail_running();
    world.pass(30);
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    world.crash();
    world.write_to(&mut database);
    assert_eq!(lines(&database), [("FAILED", Some(4)), ("CANCELLED", None)]);
}

#[test]
fn forgotten_jobs_are_selected_like_the_others() {
    let (mut world, mut database) = (World::accounted(), Database::new());
    let array = world.submit("ann", r#"{"command": ["x"], "array": "1-9", "name": "many"}"#);
    world.pass(2);
    world.fail_running();
    world.ask(Command::Cancel { job: array, elements: None }).unwrap();
    world.submit("bob", r#"{"command": ["x"], "account": "physics"}"#);
    world.pass(3);
    world.finish_all();
    world.write_to(&mut database);
    let (all, during) = (Selection::default, Period::Between(Some(1_003_000), Some(1_004_000)));
    let selections = [
        Selection { details: true, steps: true, ..all() },
        Selection { users: ["bob".to_owned()].into(), hosts: ["a".to_owned()].into(), ..all() },
        Selection { names: ["many".to_owned()].into(), ..all() },
        Selection { labels: [("account".to_owned(), ["physics".to_owned()].into())].into(), ..all() },
        Selection { jobs: ["1_1", "1_[8-9]", "77"].map(|text| text.parse().unwrap()).into(), ..all() },
        Selection { states: Some(vec![State::Running]), period: during, ..all() },
    ];
    let list = |world: &World| {
        selections.each_ref().map(|selection| Listing { now_ms: 0, ..world.sacct(&database, selection, false) })
    };
    let before = list(&world);
    world.pass(61);
    assert!(world.view().jobs.is_empty());
    assert_eq!(list(&world), before);
    assert!(before.iter().all(|listing| !listing.rows.is_empty()));
    assert_eq!((&before[4].rows[1].part, &before[4].unknown[..]), (&Part::Rest("8-9".to_owned()), &[JobId(77)][..]));
}

#[test]
fn a_running_job_counts_with_its_time_in_each_period() {
    let mut world = World::accounted();
    world.submit("ann", r#"{"command": ["x"], "cpus": 2}"#);
    world.pass(10);
    let sums = world.view().running_usage(&[0..999_000, 999_000..1_004_000, 1_004_000..u64::MAX], world.now).unwrap();
    assert_eq!(Vec::from_iter(sums.concat().iter().map(|sum| (sum.jobs, sum.cpu_seconds))), [(1, 8.0), (0, 12.0)]);
}

#[test]
fn a_record_stays_small_whatever_its_job_says() {
    let (mut world, mut database, long) = (World::accounted(), Database::new(), "é".repeat(25_000));
    let mut labels: BTreeMap<_, _> = (0..200).map(|number| (format!("x{number}"), "x".repeat(500))).collect();
    labels.extend(["comment", "wckey"].map(|name| (name.to_owned(), long.clone())));
    let spec = serde_json::json!({ "command": ["x", long], "name": long, "held": true, "slurm": { "labels": labels } });
    let job = world.submit("ann", &spec.to_string());
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    world.write_to(&mut database);
    let record = database.values().next().unwrap();
    assert!(record.row.name.ends_with("é…"));
    assert!(serde_json::to_string(record).unwrap().len() < 60_000);
}

#[test]
fn months_are_counted_back_from_the_current_one() {
    let day = 86_400_000;
    assert_eq!(months(40 * day, 2), [("1970-02".to_owned(), 31 * day..59 * day), ("1970-01".to_owned(), 0..31 * day)]);
}
