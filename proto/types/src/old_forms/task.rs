//! The old forms of a task's options. These are the labels and environment variables that earlier releases used instead
//! of [`TaskOptions`].
//!
//! When a task is read, each such label or variable is removed, and sets its option. When the task is written, the
//! label or variable is added again.
//!
//! Some texts could not be recreated in this way, so they stay in the task unchanged:
//!
//! - A text with an unusual spelling, such as `064` for 64, stays and also sets the option.
//! - A malformed text stays and sets no option. For the limits, the IPC namespace and the kept output, the accessor in
//!   `TaskInfo` then returns an error.

use super::form::{Contradiction, Form, Value};
use crate::{
    JobDetails, JobStart, Labels, TaskOptions,
    ipc::{InvalidIpc, PRIVATE_IPC, PrivateIpc},
    limits::{InvalidLimits, LIMITS, ResourceLimits},
    metering::{self, EXCLUSIVE_CORES, REPORT_USAGE},
    output::{self, InvalidOutputLimit, KEEP_OUTPUT},
    reported_output::REPORT_OUTPUT,
    successors::SUCCESSOR_OF,
    task::{JOB_LABEL, OWNER_LABEL, PATH_LABEL},
};
use std::{fmt, str::FromStr};

/// The shell line of a task whose `job_start` is [`JobStart::Supervisor`]. Agents of release 0.3 do not know that
/// option, and recognise such a task by this line.
pub const SUPERVISOR_LINE: &str = "exec \"$PROFFER_PROGRAM\" job-supervisor";

/// The start of the shell line of a task whose `job_start` is [`JobStart::Redirected`]. Agents of release 0.3 do not
/// know that option, and recognise such a task by this text.
pub const REDIRECTION_COMMENT: &str = "# job-output ";

const OWNER: Form = Form::label("owner", OWNER_LABEL);
const APP: Form = Form::label("app_id", PATH_LABEL);
const JOB: Form = Form::label("job_id", JOB_LABEL);
const SUCCESSOR: Form = Form::label("successor_of", SUCCESSOR_OF);
const RESOURCE_LIMITS: Form = Form::label("limits", LIMITS);
const OUTPUT: Form = Form::label("report_output", REPORT_OUTPUT);
const NUMBER: Form = Form::label("job_details.number", "job_number");
const INDEX: Form = Form::label("job_details.index", "job_index");
const PARTITION: Form = Form::label("job_details.partition", "job_partition");
const ACCOUNT: Form = Form::label("job_details.account", "job_account");
const QOS: Form = Form::label("job_details.qos", "job_qos");
const CORES: Form = Form::variable("exclusive_cores", EXCLUSIVE_CORES);
const USAGE: Form = Form::variable("report_usage", REPORT_USAGE);
const IPC: Form = Form::variable("private_ipc", PRIVATE_IPC);
const KEPT_OUTPUT: Form = Form::variable("keep_output_mib", KEEP_OUTPUT);

/// Builds a task's options from the labels and variables that earlier releases used for them. Like [`merge`], it
/// removes the labels and variables that can be recreated from the options.
pub fn take(labels: &mut Labels, variables: &mut Labels) -> TaskOptions {
    // `merge` only fails if a label or variable contradicts an option that is set. No option is set here.
    merge(TaskOptions::default(), labels, variables).unwrap_or_default()
}

/// Returns `fields`, completed with the options that a task has as labels or environment variables. Removes each of
/// these labels and variables that can be recreated from its option.
///
/// # Errors
/// An option is set in `fields`, and its label or variable has a different value.
pub fn merge(fields: TaskOptions, labels: &mut Labels, variables: &mut Labels) -> Result<TaskOptions, Contradiction> {
    let job_id = JOB.read(fields.job_id, labels)?;
    let limits = Some(fields.limits).filter(|limits| !limits.is_empty());
    Ok(TaskOptions {
        owner: OWNER.read(fields.owner, labels)?,
        app_id: APP.read(fields.app_id, labels)?,
        job_id,
        // Only read the labels for job details if the task is a job. Their names, such as `job_index`, lack the prefix
        // `proffer.`, so other tasks may use the same names for something else.
        job_details: if job_id.is_some() { merge_details(fields.job_details, labels)? } else { None },
        successor_of: SUCCESSOR.read(fields.successor_of, labels)?,
        limits: RESOURCE_LIMITS.read(limits, labels)?.unwrap_or_default(),
        report_output: OUTPUT.read(fields.report_output.then_some(On), labels)?.is_some(),
        report_usage: USAGE.read(fields.report_usage.then_some(On), variables)?.is_some(),
        exclusive_cores: CORES.read(fields.exclusive_cores.then_some(On), variables)?.is_some(),
        private_ipc: IPC.read(fields.private_ipc, variables)?,
        keep_output_mib: KEPT_OUTPUT.read(fields.keep_output_mib.map(Mebibytes), variables)?.map(|kept| kept.0),
        ..fields
    })
}

fn merge_details(
    fields: Option<Box<JobDetails>>,
    labels: &mut Labels,
) -> Result<Option<Box<JobDetails>>, Contradiction> {
    let fields = fields.map_or_else(JobDetails::default, |fields| *fields);
    let details = JobDetails {
        number: NUMBER.read(fields.number, labels)?,
        index: INDEX.read(fields.index, labels)?,
        partition: PARTITION.read(fields.partition, labels)?,
        account: ACCOUNT.read(fields.account, labels)?,
        qos: QOS.read(fields.qos, labels)?,
    };
    Ok(details.unless_empty())
}

/// Derives the option `job_start` from a job's shell line. This is needed if the job's scheduler, master or agent is
/// too old to know that option.
#[must_use]
pub fn job_start(line: &str) -> Option<JobStart> {
    if line == SUPERVISOR_LINE {
        return Some(JobStart::Supervisor);
    }
    line.starts_with(REDIRECTION_COMMENT).then_some(JobStart::Redirected)
}

/// Adds the labels with which earlier releases expressed these options.
pub fn add_labels(options: &TaskOptions, labels: &mut Labels) {
    for_each_label(options, &mut |form, value| form.write(value, labels));
}

/// Adds the environment variables that earlier releases used for these options. If `variables` already has one of them
/// with a different value, the option's value replaces that value.
pub fn add_variables(options: &TaskOptions, variables: &mut Labels) {
    for_each_variable(options, &mut |form, value| form.write(value, variables));
}

/// Estimates how many bytes [`add_labels`] and [`add_variables`] add to a task with these options.
#[must_use]
pub fn weight(options: &TaskOptions) -> usize {
    let mut bytes = 0;
    for_each_label(options, &mut |form, value| bytes += form.weight(value));
    for_each_variable(options, &mut |form, value| bytes += form.weight(value));
    bytes
}

type Visitor<'a> = &'a mut dyn FnMut(Form, &dyn Value);

fn for_each_label(options: &TaskOptions, visitor: Visitor<'_>) {
    visit(OWNER, options.owner.as_ref(), visitor);
    visit(APP, options.app_id.as_ref(), visitor);
    visit(JOB, options.job_id.as_ref(), visitor);
    visit(SUCCESSOR, options.successor_of.as_ref(), visitor);
    visit(RESOURCE_LIMITS, (!options.limits.is_empty()).then_some(&options.limits), visitor);
    visit(OUTPUT, options.report_output.then_some(&On), visitor);
    let Some(details) = &options.job_details else { return };
    visit(NUMBER, details.number.as_ref(), visitor);
    visit(INDEX, details.index.as_ref(), visitor);
    visit(PARTITION, details.partition.as_ref(), visitor);
    visit(ACCOUNT, details.account.as_ref(), visitor);
    visit(QOS, details.qos.as_ref(), visitor);
}

fn for_each_variable(options: &TaskOptions, visitor: Visitor<'_>) {
    visit(CORES, options.exclusive_cores.then_some(&On), visitor);
    visit(USAGE, options.report_usage.then_some(&On), visitor);
    visit(IPC, options.private_ipc.as_ref(), visitor);
    visit(KEPT_OUTPUT, options.keep_output_mib.map(Mebibytes).as_ref(), visitor);
}

fn visit(form: Form, value: Option<&impl Value>, visitor: Visitor<'_>) {
    if let Some(value) = value {
        visitor(form, value);
    }
}

/// Reads a task's resource limits from the label that earlier releases used for them.
///
/// # Errors
/// The label is malformed.
pub fn limits(labels: &Labels) -> Result<ResourceLimits, InvalidLimits> {
    labels.get(LIMITS).map_or(Ok(ResourceLimits::default()), |text| text.parse())
}

/// Reads a task's request for a private IPC namespace from the variable that earlier releases used for it.
///
/// # Errors
/// The variable is malformed.
pub fn private_ipc(variables: &Labels) -> Result<Option<PrivateIpc>, InvalidIpc> {
    variables.get(PRIVATE_IPC).map(|text| text.parse()).transpose()
}

/// Reads how many MiB of a task's output to keep, from the variable that earlier releases used for this limit.
///
/// # Errors
/// The variable is malformed.
pub fn keep_output_mib(variables: &Labels) -> Result<Option<u32>, InvalidOutputLimit> {
    variables.get(KEEP_OUTPUT).map(|text| output::parse_limit(text)).transpose()
}

/// Stands for a boolean option that is true, and is written as `1`. An option that is false has no label or variable.
#[derive(PartialEq)]
struct On;

impl FromStr for On {
    type Err = ();

    fn from_str(text: &str) -> Result<Self, ()> {
        metering::is_on(text).then_some(Self).ok_or(())
    }
}

impl fmt::Display for On {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("1")
    }
}

#[derive(PartialEq)]
struct Mebibytes(u32);

impl FromStr for Mebibytes {
    type Err = InvalidOutputLimit;

    fn from_str(text: &str) -> Result<Self, InvalidOutputLimit> {
        output::parse_limit(text).map(Self)
    }
}

impl fmt::Display for Mebibytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
