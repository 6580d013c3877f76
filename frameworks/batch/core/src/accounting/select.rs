//! Adds the records from the database to a listing of the jobs that the framework still has.

use super::Record;
use crate::{Caller, View};
use batch_api::{
    JobId, Outcome,
    listing::{Listing, Part, Period, Row, Selection, State, Target, ranges},
    slurm::hostlist,
    spec::Array,
};
use std::collections::{BTreeMap, BTreeSet};

impl View {
    /// Whether the framework still has the job with this number and time of submission.
    #[must_use]
    pub fn has_job(&self, id: JobId, submitted_ms: u64) -> bool {
        self.jobs.get(&id).is_some_and(|job| job.submitted_ms == submitted_ms)
    }

    /// Adds the selected records that the listing lacks. Earlier attempts only appear with `all_attempts`.
    pub fn add_records(
        &self,
        listing: &mut Listing,
        mut records: Vec<Record>,
        (caller, selection): (&Caller, &Selection),
        all_attempts: bool,
    ) {
        records.retain(|record| {
            let is_hidden = !all_attempts && self.has_job(record.row.job, record.row.submitted_ms);
            let is_missing = !is_hidden && !self.shows(&record.row);
            (is_missing || self.is_corrected_by(record)) && caller.sees_user(self, &record.request.user)
        });
        let corrected = records.iter().filter(|record| self.is_corrected_by(record));
        let corrected: BTreeSet<_> = corrected.map(|record| position(&record.row)).collect();
        listing.rows.retain(|row| !corrected.contains(&position(row)));
        // The last attempt of an element comes first, and so it is the one that stays.
        records.sort_by_key(|record| (position(&record.row), std::cmp::Reverse(record.row.end_ms)));
        if !all_attempts {
            records.dedup_by_key(|record| position(&record.row));
        }
        let mut targets = BTreeMap::<u64, Vec<&Target>>::new();
        selection.jobs.iter().for_each(|target| targets.entry(target.number.0).or_default().push(target));
        let mut found = BTreeSet::new();
        for mut record in records {
            found.extend([record.row.job.0, record.number()]);
            if record.is_selected(selection, listing.now_ms) && (targets.is_empty() || narrow(&mut record, &targets)) {
                push(listing, record, selection);
            }
        }
        listing.unknown.retain(|number| !found.contains(&number.0));
        if !found.is_empty() {
            listing.rows.sort_by_key(|row| (position(row), row.end_ms.unwrap_or(u64::MAX)));
        }
    }

    /// Whether this is the record of a restored job's last attempt. The backup lacks what has happened since, but the
    /// record may be from before the restore.
    fn is_corrected_by(&self, Record { row, attempt, .. }: &Record) -> bool {
        let job = self
            .jobs
            .get(&row.job)
            .filter(|job| job.submitted_ms == row.submitted_ms && self.restore.has_restored(job.id));
        let index = if let Part::Element { index, .. } = row.part { index } else { 0 };
        let element = job.and_then(|job| job.elements.get(&index)).filter(|element| element.attempt == *attempt);
        // The cancellation may have come after the attempt.
        let is_its_end = |outcome| outcome != Outcome::Cancelled || row.state == State::Ended(outcome);
        row.start_ms.is_some() && element.and_then(|element| element.outcome()).is_some_and(is_its_end)
    }

    /// Whether a listing of this view has the row of a record.
    fn shows(&self, row: &Row) -> bool {
        let Some(job) = self.jobs.get(&row.job).filter(|job| job.submitted_ms == row.submitted_ms) else {
            return false;
        };
        let index = match row.part {
            Part::Whole => 0,
            Part::Element { index, .. } => index,
            Part::Rest(_) => return true,
        };
        let end_ms = |element: &crate::Element| element.outcome().and(element.end.as_ref()).map(|end| end.at_ms);
        job.elements.get(&index).is_none_or(|element| end_ms(element) == row.end_ms)
    }
}

impl Record {
    /// Its `SLURM_JOB_ID`.
    #[must_use]
    pub const fn number(&self) -> u64 {
        if let Part::Element { number, .. } = self.row.part { number } else { self.row.job.0 }
    }

    /// Whether it meets the conditions of a selection, apart from its list of jobs.
    fn is_selected(&self, selection: &Selection, now_ms: u64) -> bool {
        let row = &self.row;
        let (from, to) = selection.period.first_and_last(now_ms);
        let end_ms = row.end_ms.unwrap_or(now_ms);
        let overlaps = |first: u64, last: u64| first <= to && last >= from;
        let has = |wanted: &BTreeSet<String>, value: &str| wanted.is_empty() || wanted.contains(value);
        let was_in = |wanted: &State| match (selection.period, wanted) {
            (Period::Between(..), State::Pending) => overlaps(row.submitted_ms, row.start_ms.unwrap_or(end_ms)),
            (Period::Between(..), State::Running) => row.start_ms.is_some_and(|start| overlaps(start, end_ms)),
            (_, State::Ended(Outcome::Cancelled)) if self.is_requeued() => false,
            _ => *wanted == row.state && end_ms <= to,
        };
        let is_named = |host: &str| selection.hosts.iter().any(|name| hostlist::matches_host(name, host));
        overlaps(row.submitted_ms, end_ms)
            && (has(&selection.users, &self.request.user) || has(&selection.users, access::name_of(&self.request.user)))
            && has(&selection.names, &row.name)
            && selection.labels.iter().all(|(name, wanted)| self.label(name).split(',').any(|one| has(wanted, one)))
            && selection.states.as_ref().is_none_or(|states| states.iter().any(was_in))
            && (selection.hosts.is_empty() || row.run.iter().flat_map(|run| &run.hosts).any(|(host, _)| is_named(host)))
    }

    fn is_requeued(&self) -> bool {
        self.row.run.as_ref().is_some_and(|run| run.ending == Some(batch_api::Ending::Requeued))
    }
}

/// The order of a listing. The rest of an array follows its other elements.
const fn position(row: &Row) -> (JobId, u64, u64) {
    let index = match row.part {
        Part::Whole => 0,
        Part::Element { index, .. } => index as u64,
        Part::Rest(_) => u64::MAX,
    };
    (row.job, row.submitted_ms, index)
}

/// Reduces a record to the elements that are named. Returns whether any is left.
fn narrow(record: &mut Record, targets: &BTreeMap<u64, Vec<&Target>>) -> bool {
    let named = |number: u64| targets.get(&number).into_iter().flatten().map(|target| target.elements.as_ref());
    let job = record.row.job.0;
    if named(job).chain(named(record.number())).any(|elements| elements.is_none()) {
        return true;
    }
    let is_named = |index: &u32| named(job).flatten().any(|elements| elements.has(*index));
    match &mut record.row.part {
        Part::Whole => false,
        Part::Element { index, .. } => is_named(index),
        Part::Rest(text) => {
            let left: Vec<u32> = text.parse::<Array>().iter().flat_map(Array::indices).filter(is_named).collect();
            *text = ranges(&left);
            !left.is_empty()
        }
    }
}

fn push(listing: &mut Listing, Record { request, mut row, .. }: Record, selection: &Selection) {
    if listing.requests.last() != Some(&request) {
        listing.requests.push(request);
    }
    row.request = listing.requests.len() - 1;
    row.details.take_if(|_| !selection.details);
    if let Some(run) = row.run.as_mut().filter(|_| !selection.steps) {
        run.steps.clear();
    }
    listing.rows.push(row);
}
