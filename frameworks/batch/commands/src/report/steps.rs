//! The steps of a job as entries of their own, for `sacct` and `squeue --steps`.

use super::{
    arguments::{Id, Step},
    entry::{self, Entry},
    format::{
        layout::{Column, Layout, NO_LETTER},
        notation::{limit, moment, short_clock},
    },
};
use crate::{BatchClient, Failure};
use batch_api::{
    Outcome, ResourceUsage,
    listing::{Amounts, Run, Selection, State},
    slurm::{CLUSTER, StepRecord},
    spec::Array,
};
use std::collections::BTreeSet;

/// The default format of `squeue --steps`.
const DEFAULT_FORMAT: &str = "%.15i %.8j %.9P %.8u %.9M %N";

/// The columns of `squeue --steps`.
const COLUMNS: &[Column<StepEntry>] = &[
    ('A', "NumTasks", "TASKS", |step| step.tasks.to_string()),
    ('i', "StepID", "STEPID", |step| format!("{}.{}", step.entry.id(), step.step)),
    ('j', "StepName", "NAME", |step| step.entry.row.name.clone()),
    ('l', "TimeLimit", "TIME_LIMIT", |step| limit(step.entry.request.time_limit_seconds, short_clock)),
    ('M', "TimeUsed", "TIME", |step| short_clock(step.entry.elapsed())),
    ('N', "Nodes", "NODELIST", |step| step.entry.host_list()),
    ('P', "Partition", "PARTITION", |step| step.entry.partition().to_owned()),
    ('S', "StartTime", "START_TIME", |step| moment(step.entry.row.start_ms, "N/A")),
    ('u', "UserName", "USER", |step| step.entry.request.user.clone()),
    ('U', "UserID", "UID", |step| step.entry.owner().uid.to_string()),
    (NO_LETTER, "ArrayJobID", "ARRAY_JOB_ID", |step| {
        step.entry.index().map_or(0, |_| step.entry.row.job.0).to_string()
    }),
    (NO_LETTER, "ArrayTaskID", "ARRAY_TASK_ID", |step| step.entry.indices().unwrap_or_else(|| "N/A".to_owned())),
    (NO_LETTER, "Cluster", "CLUSTER", |_| CLUSTER.to_owned()),
    (NO_LETTER, "JobID", "JOB_ID", |step| step.entry.number().to_string()),
    (NO_LETTER, "NumCPUs", "NUM_CPUS", |step| step.entry.amounts().cpus.to_string()),
    (NO_LETTER, "StepState", "STATE", |step| step.entry.row.state.name().to_owned()),
];

pub(super) struct StepEntry {
    pub(super) step: Step,
    pub(super) tasks: u32,
    /// Its job, with the step's own name, times, agents, result and usage.
    pub(super) entry: Entry,
}

/// The steps that a list of ids means, by job number and index. None stands for all indices or all steps.
pub(super) struct Named(BTreeSet<(u64, Option<u32>, Option<Step>)>);

impl Named {
    /// No ids mean all steps.
    pub(super) fn by(ids: &[Id]) -> Self {
        let keys = ids.iter().flat_map(|id| {
            let elements = &id.target.elements;
            let indices = elements.iter().flat_map(Array::indices).map(Some).chain(elements.is_none().then_some(None));
            indices.map(|index| (id.target.number.0, index, id.step))
        });
        Self(keys.collect())
    }

    /// The script and the recorded steps of a job, as far as they are meant.
    pub(super) fn steps_of(&self, job: &Entry) -> Vec<StepEntry> {
        let mut bare = job.clone();
        let records = bare.row.run.as_mut().map(|run| std::mem::take(&mut run.steps)).unwrap_or_default();
        let names = [(job.row.job.0, None), (job.row.job.0, job.index()), (job.number(), None)];
        let is_meant = |step| names.iter().any(|(number, index)| self.0.contains(&(*number, *index, step)));
        let all = script(&bare, &records).into_iter().chain(records.iter().map(|record| numbered(&bare, record)));
        all.filter(|one| self.0.is_empty() || is_meant(None) || is_meant(Some(one.step))).collect()
    }
}

/// The output of `squeue --steps`. `formats` are those of `--format` and `--Format`.
pub(super) async fn running(
    mut selection: Selection,
    ids: &[Id],
    formats: (Option<&str>, Option<&str>),
    has_header: bool,
) -> Result<String, Failure> {
    let layout = match formats {
        (None, Some(names)) => Layout::of_names(names, COLUMNS),
        (letters, _) => Layout::of_letters(letters.unwrap_or(DEFAULT_FORMAT), COLUMNS),
    };
    layout.invalid.iter().for_each(|name| eprintln!("squeue: error: Invalid job step format specification: {name}"));
    selection.jobs.extend(ids.iter().map(|id| id.target.clone()));
    selection.states = Some(vec![State::Running, State::Suspended, State::Completing]);
    selection.steps = true;
    let jobs = entry::fetch(&BatchClient::from_environment()?, &selection).await?;
    let named = Named::by(ids);
    let mut steps: Vec<StepEntry> = jobs.iter().flat_map(|job| named.steps_of(job)).collect();
    steps.retain(|step| step.entry.row.end_ms.is_none());
    steps.sort_by_key(|step| (step.entry.number(), step.step == Step::Batch));
    Ok(layout.render(&steps, has_header))
}

/// The `.batch` step, which has all cpu time that belongs to no recorded step. None unless the script has started.
fn script(job: &Entry, records: &[StepRecord]) -> Option<StepEntry> {
    let start_ms = job.started_ms().filter(|_| job.request.script)?;
    let mut entry = job.clone();
    entry.row.name = "batch".to_owned();
    entry.row.submitted_ms = start_ms;
    let run = entry.row.run.as_mut()?;
    run.hosts.truncate(1);
    let steps =
        records.iter().filter_map(|record| record.result?.consumed).fold(ResourceUsage::default(), ResourceUsage::plus);
    if let Some(all) = &mut run.consumed {
        all.user_ms = all.user_ms.saturating_sub(steps.user_ms);
        all.system_ms = all.system_ms.saturating_sub(steps.system_ms);
    }
    Some(StepEntry { step: Step::Batch, tasks: 1, entry })
}

fn numbered(job: &Entry, record: &StepRecord) -> StepEntry {
    let mut entry = job.clone();
    let result = record.result.unwrap_or_default();
    let row = &mut entry.row;
    row.name = record.name.clone();
    row.submitted_ms = record.start_ms;
    row.start_ms = Some(record.start_ms);
    row.end_ms = record.end_ms.or(row.end_ms);
    row.state = match record.result {
        None if row.end_ms.is_none() => State::Running,
        Some(result) if result.out_of_memory => State::Ended(Outcome::OutOfMemory),
        Some(result) if result.exit_code == 0 => State::Ended(Outcome::Completed),
        Some(result) if result.signal == 0 => State::Ended(Outcome::Failed),
        _ => State::Ended(Outcome::Cancelled),
    };
    let exit_code = if result.signal == 0 { result.exit_code } else { 0 };
    let hosts = hosts(job, record);
    let signal = result.signal;
    let consumed = result.consumed;
    row.run = Some(Box::new(Run { hosts, exit_code, signal, consumed, ..Run::default() }));
    StepEntry { step: Step::Numbered(record.number), tasks: record.tasks, entry }
}

/// The agents of a step. Only the sum of its cpus is recorded, so the first agent has them all.
fn hosts(job: &Entry, record: &StepRecord) -> Vec<(String, Amounts)> {
    let positions = record.nodes.parse::<Array>();
    let mut cpus = u64::from(record.cpus);
    let hosts = positions.iter().flat_map(Array::indices).filter_map(|position| job.hosts().get(position as usize));
    hosts.map(|(name, held)| (name.clone(), Amounts { cpus: std::mem::take(&mut cpus), ..*held })).collect()
}
