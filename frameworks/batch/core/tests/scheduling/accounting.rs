//! The records of jobs: what has one, and that none is lost or doubled.

use crate::world::World;
use batch_api::{
    JobId,
    listing::{Listing, Part, Period, Selection, State},
    slurm::{StepRecord, StepReport},
};
use batch_core::{
    Caller, Command, Config, Evidence, Input, RestoreCheck, SeenTask,
    accounting::{Record, RecordKey, months},
};
use proptest::prelude::*;
use proto_types::{SchedulerEvent, TaskState, TaskStatus, status::Source, time::Wall};
use std::{collections::BTreeMap, sync::Arc, time::Duration};

type Database = BTreeMap<RecordKey, Record>;

impl World {
    /// One with accounting that forgets ended jobs as soon as it may.
    fn accounted() -> Self {
        let mut world = Self::new(&[("a", "cpus:2;mem:4096;ports:[1-9]")]);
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

    /// The first running task ends, and the next leader starts 30 seconds later.
    fn end_during_outage(&mut self, state: TaskState) {
        let task = self.running()[0].to_owned();
        self.end(&task, state, None);
        self.now.wall.0 += 30_000;
        self.crash();
        self.settle();
    }

    fn fail_running(&mut self) {
        let task = self.running()[0].to_owned();
        self.end(&task, TaskState::Failed, None);
        self.settle();
    }

    fn sacct(&self, database: &Database, selection: &Selection, all_attempts: bool) -> Listing {
        let view = self.view();
        let records = database.values().cloned().collect();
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
        let mut world = World::accounted();
        let mut database = Database::new();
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
    let mut world = World::accounted();
    let mut database = Database::new();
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
    let mut world = World::accounted();
    let mut database = Database::new();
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
    let mut world = World::accounted();
    let mut database = Database::new();
    world.config.keep = Duration::MAX;
    let job = world.submit("ann", r#"{"command": ["x"], "retries": 1}"#);
    world.pass(4);
    world.ask(Command::Hold(job)).unwrap();
    world.fail_running();
    world.pass(30);
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    world.crash();
    world.write_to(&mut database);
    assert_eq!(lines(&database), [("FAILED", Some(4)), ("CANCELLED", None)]);
    world.pass(700);
    world.crash();
    database.clear();
    world.write_to(&mut database);
    assert_eq!(lines(&database), [("CANCELLED", None)], "a leader with an empty database");
}

#[test]
fn a_job_that_is_cancelled_while_it_waits_for_a_retry_shows_no_run_time() {
    let mut world = World::accounted();
    let mut database = Database::new();
    world.config.keep = Duration::MAX;
    let job = world.submit("ann", r#"{"command": ["x"], "retries": 1}"#);
    world.pass(2);
    world.ask(Command::Hold(job)).unwrap();
    world.fail_running();
    world.pass(20);
    world.ask(Command::Cancel { job, elements: None }).unwrap();
    world.crash();
    world.write_to(&mut database);
    let rows = world.sacct(&database, &Selection::default(), true).rows;
    let starts = Vec::from_iter(rows.iter().map(|row| (row.state.name(), row.start_ms)));
    assert_eq!(starts, [("FAILED", Some(1_000_000)), ("CANCELLED", None)]);
    let run = world.job(job).run(0).unwrap();
    assert_eq!(run.end.map(|end| end.at_ms), Some(run.begun_ms));
    assert_eq!(run.tasks.len(), 1, "the output of the failed attempt can still be found");
}

/// Something that happens to the first job of a world.
#[derive(Debug, Clone)]
enum Operation {
    Command(Command),
    End(TaskState),
    Crash,
}

fn operation() -> impl Strategy<Value = Operation> {
    let job = JobId(1);
    proptest::sample::select(vec![
        Operation::Command(Command::Hold(job)),
        Operation::Command(Command::Release(job)),
        Operation::Command(Command::Requeue { job, elements: None }),
        Operation::Command(Command::Cancel { job, elements: None }),
        Operation::Command(Command::Cancel { job, elements: Some(1.into()) }),
        Operation::End(TaskState::Failed),
        Operation::End(TaskState::Finished),
        Operation::Crash,
    ])
}

proptest! {
    #[test]
    fn only_the_time_of_tasks_is_listed_as_run_time(operations in proptest::collection::vec(operation(), 1..12)) {
        let mut world = World::accounted();
        let mut database = Database::new();
        world.config.keep = Duration::MAX;
        world.submit("ann", r#"{"command": ["x"], "array": "1-2", "retries": 2}"#);
        let mut ran_ms = 0;
        for operation in operations {
            ran_ms += 1000 * world.running().len() as u64;
            world.pass(1);
            match operation {
                Operation::Command(command) => drop(world.ask(command)),
                Operation::End(state) => {
                    let task = world.running().first().copied().unwrap_or_default().to_owned();
                    world.end(&task, state, None);
                }
                Operation::Crash => world.crash(),
            }
            world.settle();
            world.write_to(&mut database);
            let rows = world.sacct(&database, &Selection::default(), true).rows;
            let started = rows.iter().filter(|row| row.run.is_some());
            let listed = started.map(|row| row.end_ms.unwrap_or(world.now.wall.0) - row.start_ms.unwrap());
            prop_assert_eq!(listed.sum::<u64>(), ran_ms);
        }
    }
}

#[test]
fn forgotten_jobs_are_selected_like_the_others() {
    let mut world = World::accounted();
    let mut database = Database::new();
    let array = world.submit("ann", r#"{"command": ["x"], "array": "1-9", "name": "many"}"#);
    world.pass(2);
    world.fail_running();
    world.ask(Command::Cancel { job: array, elements: None }).unwrap();
    world.submit("bob", r#"{"command": ["x"], "account": "physics"}"#);
    world.pass(3);
    world.finish_all();
    world.write_to(&mut database);
    let all = Selection::default;
    let during = Period::Between(Some(1_003_000), Some(1_004_000));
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
    let mut world = World::accounted();
    let mut database = Database::new();
    let long = "é".repeat(25_000);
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

#[test]
fn an_outage_is_not_billed() {
    let mut world = World::accounted();
    let mut database = Database::new();
    world.submit("ann", r#"{"command": ["x"]}"#);
    world.pass(5);
    world.end_during_outage(TaskState::Finished);
    world.write_to(&mut database);
    assert_eq!(lines(&database), [("COMPLETED", Some(5))]);
    let share: serde_json::Value = serde_json::from_slice(&world.store["usage/ann"]).unwrap();
    assert_eq!(share["cpu_seconds"], 5.0);
}

#[test]
fn a_long_successor_keeps_its_start_over_an_outage() {
    let mut world = World::accounted();
    let mut database = Database::new();
    let job = world.submit("ann", r#"{"command": ["x"], "cpus": 2, "array": "1-100"}"#);
    world.finish_all();
    world.finish_all();
    assert!(world.job(job).elements[&3].is_successor);
    world.pass(5);
    world.end_during_outage(TaskState::Failed);
    world.write_to(&mut database);
    assert_eq!(lines(&database)[2], ("FAILED", Some(5)));
}

#[test]
fn an_agents_wrong_clock_changes_no_bill() {
    for start_ms in [400_000, 9_000_000] {
        let mut world = World::accounted();
        let mut database = Database::new();
        world.submit("ann", r#"{"command": ["x"]}"#);
        let task = world.tasks.keys().next().unwrap().clone();
        let update = |state, sequence, at_ms| {
            let status = TaskStatus::new(task.clone(), state, Source::Executor, Wall(at_ms));
            Input::Scheduler(SchedulerEvent::Update(TaskStatus { sequence, ..status }))
        };
        // This leader has not seen the start with the right time.
        world.crash();
        world.input(update(TaskState::Running, 1, start_ms));
        world.pass(60);
        world.crash();
        world.input(update(TaskState::Finished, 2, start_ms + 7000));
        world.write_to(&mut database);
        assert_eq!(lines(&database), [("COMPLETED", Some(7))]);
    }
}

#[test]
fn a_restored_job_is_listed_once_with_its_real_times() {
    let mut world = World::accounted();
    let mut database = Database::new();
    let job = world.submit("ann", r#"{"command": ["x"], "held": true}"#);
    let backup = world.store.clone();
    world.ask(Command::Release(job)).unwrap();
    world.pass(5);
    world.finish_all();
    world.write_to(&mut database);
    let task = world.tasks.keys().next().unwrap().clone();
    let status = TaskStatus::new(task, TaskState::Finished, Source::Executor, world.now.wall);
    world.pass(30);
    world.store = backup;
    world.crash();
    let evidence = Evidence { tasks: vec![SeenTask { status, host: "a".to_owned() }], ..Evidence::default() };
    world.input(Input::RestoreCheck(RestoreCheck::Evidence(evidence)));
    let is_marked = |record: &Record| serde_json::to_string(record).unwrap().contains(r#""is_restored":true"#);
    let (key, again) = world.view().unconfirmed_records(world.now).next().unwrap();
    assert_eq!((is_marked(&database[&key]), is_marked(&again)), (false, true));
    world.write_to(&mut database);
    assert_eq!((world.outcome(job), database.len()), ("COMPLETED", 1));
    for all_attempts in [false, true] {
        let rows = world.sacct(&database, &Selection::default(), all_attempts).rows;
        assert_eq!(Vec::from_iter(rows.iter().map(|row| row.start_ms.zip(row.end_ms))), [Some((1_000_000, 1_005_000))]);
    }
}

#[test]
fn a_record_has_all_steps_from_the_reports_or_from_the_sandbox() {
    let mut world = World::accounted();
    let mut database = Database::new();
    world.config.key = Arc::new(|| "key".to_owned());
    world.crash();
    let job = world.submit("ann", r##"{"script": "#!/bin/sh", "slurm": {}, "retries": 2}"##);
    let steps = Vec::from_iter((0..300).map(|number| StepRecord { number, end_ms: Some(1), ..StepRecord::default() }));
    for part in steps.chunks(100) {
        let report = StepReport { key: "key".to_owned(), steps: part.to_vec(), failure: None, unstarted: false };
        world.ask(Command::RecordSteps { job, report }).unwrap();
    }
    world.fail_running();
    world.write_to(&mut database);
    for state in [TaskState::Failed, TaskState::Finished] {
        world.pass(100);
        world.end_during_outage(state);
        let key = world.view().step_files().next().unwrap().key;
        assert!(world.view().unconfirmed_records(world.now).all(|(other, _)| other != key));
        world.input(Input::StepFile(key, steps.clone()));
        world.settle();
        world.crash();
        world.write_to(&mut database);
    }
    assert_eq!(Vec::from_iter(database.values().map(|record| record.row.run.as_ref().unwrap().steps.len())), [300; 3]);
}

#[test]
fn suspended_time_is_no_usage() {
    let mut world = World::accounted();
    let job = world.submit("ann", r#"{"command": ["x"], "cpus": 2}"#);
    world.pass(4);
    world.ask(Command::Update { job, update: serde_json::from_str(r#"{"suspended": true}"#).unwrap() }).unwrap();
    world.pass(6);
    let sums = world.view().running_usage(std::slice::from_ref(&(0..u64::MAX)), world.now).unwrap();
    assert_eq!(sums[0][0].cpu_seconds, 8.0);
}
