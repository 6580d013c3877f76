//! The values that the acknowledged changes of a history allow. Times are milliseconds since 1970.

use crate::operations::record::Period;
use anyhow::{Result, ensure};
use std::collections::{BTreeMap, BTreeSet};

/// A command without a clear answer has no effect later than this after its end.
const LATE_MS: u64 = 45_000;

/// The value of something that does not exist.
pub(super) const ABSENT: &str = "absent";

/// The value of a container that has exited or was never started. `docker stop` changes neither.
pub(super) const STOPPED: &str = "stopped";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    Done,
    Refused,
    Unknown,
}

/// A command's change of one named value.
#[derive(Debug, Clone)]
pub(super) struct Change {
    pub(super) name: String,
    /// None: the test cannot know it, as after a rollback.
    pub(super) value: Option<String>,
    /// The commands that may take this change back, because it belongs to a release that has not succeeded yet.
    pub(super) undone_by: Vec<Undo>,
}

/// A command that brings a working release back, with its number of instances.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Undo {
    /// The rollback of this app.
    RollBack(String),
    /// A new value of the secret. An app whose release does not work gets it with its working release.
    SetSecret,
}

#[derive(Debug, Clone)]
struct Write {
    value: Option<String>,
    undone_by: Vec<Undo>,
    time: Period,
    outcome: Outcome,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Owner {
    User,
    Admin,
}

/// A job that the present round has submitted.
#[derive(Debug, Clone)]
pub(super) struct Job {
    /// The job's name in the cluster. Two owners may use the same one.
    pub(super) name: String,
    /// What the job's elements write into the evidence. No other job has the same mark.
    pub(super) mark: String,
    pub(super) owner: Owner,
    pub(super) elements: u64,
    pub(super) outcome: Outcome,
    pub(super) is_cancelled: bool,
}

#[derive(Debug, Default)]
pub(super) struct Model {
    writes: BTreeMap<String, Vec<Write>>,
    /// From each backup until its restore had ended. The changes in between may be lost.
    restores: Vec<Period>,
    /// Each such command, with the last time at which it may have taken effect.
    undos: Vec<(Undo, u64)>,
    pub(super) jobs: Vec<Job>,
    /// The names that the administrator has used too. `jobs` lacks a job until its submission has an answer.
    pub(super) shared_job_names: BTreeSet<String>,
    /// The containers that were asked for.
    pub(super) containers: BTreeSet<String>,
    /// The name and time of each `docker run` or `create` of the present round that may have created a container.
    pub(super) creations: Vec<(String, Period)>,
    names: u64,
}

impl Model {
    /// A name that no earlier change has used.
    pub(super) fn unique(&mut self, prefix: &str) -> String {
        self.names += 1;
        format!("{prefix}{}", self.names)
    }

    pub(super) fn write(&mut self, change: Change, time: Period, outcome: Outcome) {
        if outcome != Outcome::Refused {
            let write = Write { value: change.value, undone_by: change.undone_by, time, outcome };
            self.writes.entry(change.name).or_default().push(write);
        }
    }

    pub(super) fn undo(&mut self, undo: Undo, end: u64, outcome: Outcome) {
        match outcome {
            Outcome::Done => self.undos.push((undo, end)),
            Outcome::Unknown => self.undos.push((undo, end + LATE_MS)),
            Outcome::Refused => {}
        }
    }

    pub(super) fn restore(&mut self, time: Period) {
        self.restores.push(time);
    }

    /// Whether a restore may have hidden a container of this name, so that a later container got the name too.
    fn may_have_twin(&self, name: &str) -> bool {
        let runs: Vec<&Period> = self.creations.iter().filter(|(own, _)| own == name).map(|(_, time)| time).collect();
        self.restores.iter().any(|restore| {
            let is_hidden = runs.iter().any(|run| run.end > restore.start && run.start < restore.end);
            is_hidden && runs.iter().filter(|run| run.end > restore.start).count() > 1
        })
    }

    /// The Docker front may only rename a container whose name another one has got.
    pub(super) fn check_container_name(&self, name: &str) -> Result<()> {
        let Some((former, _)) = name.split_once("-renamed-") else { return Ok(()) };
        let is_of_earlier_round = self.writes.contains_key(name);
        ensure!(is_of_earlier_round || self.may_have_twin(former), "nothing explains the name {name}");
        Ok(())
    }

    /// Fails unless this value was written, and no acknowledged write has begun after that one had ended.
    pub(super) fn check(&self, name: &str, value: &str) -> Result<()> {
        let Some(writes) = self.writes.get(name) else { return Ok(()) };
        // The hidden container keeps its name if it is found after the later one's removal.
        if self.may_have_twin(name) && writes.iter().any(|write| write.value.as_deref() == Some(ABSENT)) {
            return Ok(());
        }
        let may_be_lost = |write: &Write| {
            self.restores.iter().any(|restore| write.time.end > restore.start && write.time.start < restore.end)
        };
        let may_be_undone = |write: &Write| {
            self.undos.iter().any(|(undo, end)| write.undone_by.contains(undo) && *end >= write.time.start)
        };
        let lasting = writes
            .iter()
            .filter(|write| write.outcome == Outcome::Done && !may_be_lost(write) && !may_be_undone(write));
        let Some(latest) = lasting.map(|write| write.time.start).max() else { return Ok(()) };
        let end = |write: &Write| write.time.end + if write.outcome == Outcome::Done { 0 } else { LATE_MS };
        let allowed: Vec<_> = writes.iter().filter(|write| end(write) >= latest).map(|write| &write.value).collect();
        let is_allowed = allowed.iter().any(|written| written.as_deref().is_none_or(|written| written == value));
        ensure!(is_allowed, "{name} is {value}, but the history only allows {allowed:?}");
        Ok(())
    }

    /// The next round begins with the value that this one has ended with.
    pub(super) fn settle(&mut self, name: &str, value: &str, now: u64) {
        let seen =
            Write { value: Some(value.to_owned()), undone_by: Vec::new(), time: now..now, outcome: Outcome::Done };
        self.writes.insert(name.to_owned(), vec![seen]);
        self.creations.retain(|(own, _)| own != name);
    }
}

#[harness::test]
fn a_value_is_allowed_until_a_later_write_is_acknowledged() {
    let mut model = Model::default();
    let write = |model: &mut Model, value: &str, second: u64, outcome| {
        let change = Change { name: "x".to_owned(), value: Some(value.to_owned()), undone_by: Vec::new() };
        model.write(change, second * 1000..second * 1000 + 1500, outcome);
    };
    let allowed =
        |model: &Model| -> String { "abcde".chars().filter(|x| model.check("x", &x.to_string()).is_ok()).collect() };
    write(&mut model, "a", 0, Outcome::Done);
    write(&mut model, "b", 1, Outcome::Done);
    assert_eq!(allowed(&model), "ab", "they overlap");
    write(&mut model, "c", 10, Outcome::Unknown);
    write(&mut model, "d", 11, Outcome::Refused);
    write(&mut model, "e", 20, Outcome::Done);
    assert_eq!(allowed(&model), "ce", "an unanswered write may come late");
    model.restore(15_000..30_000);
    assert_eq!(allowed(&model), "abce");
    model.settle("x", "b", 100_000);
    assert_eq!(allowed(&model), "b");
}

#[harness::test]
fn only_a_later_command_brings_back_the_values_before_a_bad_release() {
    let mut model = Model::default();
    model.settle("instances", "3", 0);
    model.undo(Undo::SetSecret, 1_000, Outcome::Done);
    let change = Change { name: "instances".to_owned(), value: Some("2".to_owned()), undone_by: vec![Undo::SetSecret] };
    model.write(change, 2_000..3_000, Outcome::Done);
    model.undo(Undo::SetSecret, 4_000, Outcome::Refused);
    model.undo(Undo::RollBack("/other".to_owned()), 5_000, Outcome::Done);
    assert!(model.check("instances", "3").is_err());
    model.undo(Undo::SetSecret, 6_000, Outcome::Done);
    assert_eq!(["1", "2", "3"].map(|count| model.check("instances", count).is_ok()), [false, true, true]);
}

#[harness::test]
fn only_a_second_container_after_a_restore_explains_a_new_name_or_a_return() {
    let mut model = Model::default();
    let is_allowed =
        |model: &Model| [model.check("web", "running"), model.check_container_name("web-renamed-1")].map(|x| x.is_ok());
    model.creations.push(("web".to_owned(), 1_000..2_000));
    model.restore(0..10_000);
    let removal = Change { name: "web".to_owned(), value: Some(ABSENT.to_owned()), undone_by: Vec::new() };
    model.write(removal, 20_000..21_000, Outcome::Done);
    assert_eq!(is_allowed(&model), [false, false]);
    model.creations.push(("web".to_owned(), 11_000..12_000));
    assert_eq!(is_allowed(&model), [true, true]);
}
