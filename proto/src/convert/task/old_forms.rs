//! Translates between the fields of tasks and updates that came with version 0.3, and their old forms: labels and variables.
//!
//! In memory, each value exists once, in its old form, behind a typed method such as [`TaskInfo::exclusive_cores`]. The SDK
//! exports [`TaskInfo`] and [`TaskStatus`], so a new struct field would break every program that builds one with a literal.
//! Version 0.2 also needs the old form in each message and each journal, and drops the fields when it passes a task on.
//!
//! So reading moves each field into its old form, and refuses a field that contradicts it. Writing keeps the old forms and
//! derives the fields from them. A malformed old form gets no field. It travels on, and fails where it did in 0.2.

use crate::{
    convert::{Invalid, field_path::FieldPath, text::without_nul},
    v1,
};
use proto_types::{
    Scalar, TaskInfo, TaskStatus,
    ipc::{PRIVATE_IPC, PrivateIpc},
    limits::{LIMITS, Limit, ResourceLimits},
    metering::{self, CPU_SYSTEM_MS, CPU_USER_MS, EXCLUSIVE_CORES, MEMORY_PEAK_BYTES, REPORT_USAGE},
    output::{self, KEEP_OUTPUT},
    reported_output::REPORT_OUTPUT,
    successors::SUCCESSOR_OF,
    task::{JOB_LABEL, OWNER_LABEL, PATH_LABEL},
};
use std::{collections::BTreeMap, fmt::Display, mem::take, str::FromStr};

/// Moves the fields of a task into their old forms. The result is the task as version 0.2 would have sent it.
pub(super) fn read_task(wire: &mut v1::TaskInfo, at: &FieldPath<'_>) -> Result<(), Invalid> {
    let texts = [
        (take(&mut wire.successor_of), "successor_of", SUCCESSOR_OF),
        (take(&mut wire.owner), "owner", OWNER_LABEL),
        (take(&mut wire.app_id), "app_id", PATH_LABEL),
    ];
    for (text, field, label) in texts {
        if !text.is_empty() {
            labels(&mut wire.labels).merge(label, &text, parsed, &at.field(field))?;
        }
    }
    if let Some(job) = wire.job_id.take() {
        labels(&mut wire.labels).merge(JOB_LABEL, &job, parsed, &at.field("job_id"))?;
    }
    if let Some(limits) = wire.limits.take().map(limits_from_wire).filter(|limits| !limits.is_empty()) {
        labels(&mut wire.labels).merge(LIMITS, &limits, parsed, &at.field("limits"))?;
    }
    // "Off" needs no old form, but must agree with one that is there.
    let parse_switch = |text: &str| Some(u8::from(metering::is_on(text)));
    if let Some(on) = wire.report_output.take().filter(|on| *on || wire.labels.contains_key(REPORT_OUTPUT)) {
        labels(&mut wire.labels).merge(REPORT_OUTPUT, &u8::from(on), parse_switch, &at.field("report_output"))?;
    }
    let switches = [
        (wire.exclusive_cores.take(), "exclusive_cores", EXCLUSIVE_CORES),
        (wire.report_usage.take(), "report_usage", REPORT_USAGE),
    ];
    for (on, field, variable) in switches {
        let has_variable = || wire.command.as_ref().is_some_and(|command| command.environment.contains_key(variable));
        if let Some(on) = on.filter(|on| *on || has_variable()) {
            variables(wire).merge(variable, &u8::from(on), parse_switch, &at.field(field))?;
        }
    }
    if let Some(ipc) = wire.private_ipc.take() {
        let at = at.field("private_ipc");
        let ipc = PrivateIpc {
            shm_size: mebibytes(ipc.shm_size_mib, &at.field("shm_size_mib"))?,
            name: ipc.name.map(|name| without_nul(name, &at.field("name"))).transpose()?,
        };
        variables(wire).merge(PRIVATE_IPC, &ipc, parsed, &at)?;
    }
    if let Some(limit) = wire.keep_output_mib.take() {
        let at = at.field("keep_output_mib");
        let parse = |text: &str| output::parse_limit(text).ok();
        variables(wire).merge(KEEP_OUTPUT, &mebibytes(limit, &at)?, parse, &at)?;
    }
    Ok(())
}

/// A message with only those fields of the task that have an old form.
pub(super) fn task_fields(task: &TaskInfo) -> v1::TaskInfo {
    let ipc = task.private_ipc().ok().flatten();
    v1::TaskInfo {
        successor_of: task.successor_of().unwrap_or_default().to_owned(),
        exclusive_cores: task.exclusive_cores().then_some(true),
        report_usage: task.reports_usage().then_some(true),
        report_output: task.reports_output().then_some(true),
        private_ipc: ipc.map(|ipc| v1::PrivateIpc { shm_size_mib: ipc.shm_size, name: ipc.name }),
        keep_output_mib: task.keep_output_mib().ok().flatten(),
        owner: task.owner().unwrap_or_default().to_owned(),
        app_id: task.app_id().unwrap_or_default().to_owned(),
        job_id: task.job_id(),
        limits: task.limits().ok().filter(|limits| !limits.is_empty()).map(limits_to_wire),
        ..v1::TaskInfo::default()
    }
}

fn limits_from_wire(wire: v1::ResourceLimits) -> ResourceLimits {
    let limit = |milli: u64| if milli == 0 { Limit::Unlimited } else { Limit::Amount(Scalar::from_milli(milli)) };
    ResourceLimits::new(wire.cpus_milli.map(limit), wire.mem_milli.map(limit))
}

fn limits_to_wire(limits: ResourceLimits) -> v1::ResourceLimits {
    let milli = |limit: Limit| limit.amount().map_or(0, Scalar::milli);
    v1::ResourceLimits { cpus_milli: limits.cpus.map(milli), mem_milli: limits.mem.map(milli) }
}

/// Moves the usage of an update into its labels.
pub(super) fn read_status(wire: &mut v1::TaskStatus, at: &FieldPath<'_>) -> Result<(), Invalid> {
    let Some(usage) = wire.usage.take() else { return Ok(()) };
    let at = at.field("usage");
    let numbers = [
        (usage.cpu_user_ms, "cpu_user_ms", CPU_USER_MS),
        (usage.cpu_system_ms, "cpu_system_ms", CPU_SYSTEM_MS),
        (usage.memory_peak_bytes, "memory_peak_bytes", MEMORY_PEAK_BYTES),
    ];
    for (number, field, label) in numbers {
        labels(&mut wire.labels).merge(label, &number, parsed, &at.field(field))?;
    }
    Ok(())
}

pub(super) fn usage_field(status: &TaskStatus) -> Option<v1::TaskUsage> {
    status.usage().map(|usage| v1::TaskUsage {
        cpu_user_ms: usage.cpu_user_ms,
        cpu_system_ms: usage.cpu_system_ms,
        memory_peak_bytes: usage.memory_peak_bytes,
    })
}

/// The labels or the variables of a message.
struct OldForms<'a> {
    kind: &'static str,
    values: &'a mut BTreeMap<String, String>,
}

fn labels(values: &mut BTreeMap<String, String>) -> OldForms<'_> {
    OldForms { kind: "label", values }
}

fn variables(task: &mut v1::TaskInfo) -> OldForms<'_> {
    OldForms { kind: "variable", values: &mut task.command.get_or_insert_default().environment }
}

impl OldForms<'_> {
    /// Adds the old form of the field at `at`. One that is already there must mean the same, and keeps its spelling.
    fn merge<T: PartialEq + Display>(
        self,
        name: &str,
        value: &T,
        parse: impl FnOnce(&str) -> Option<T>,
        at: &FieldPath<'_>,
    ) -> Result<(), Invalid> {
        let Some(text) = self.values.get(name) else {
            self.values.insert(name.to_owned(), value.to_string());
            return Ok(());
        };
        if parse(text).as_ref() == Some(value) {
            return Ok(());
        }
        let kind = self.kind;
        Err(at.invalid(format_args!("contradicts its old form, the {kind} {name}={text}; leave out the {kind}")))
    }
}

fn parsed<T: FromStr>(text: &str) -> Option<T> {
    text.parse().ok()
}

fn mebibytes(size: u32, at: &FieldPath<'_>) -> Result<u32, Invalid> {
    if size == 0 { Err(at.invalid("must be at least 1 MiB")) } else { Ok(size) }
}
