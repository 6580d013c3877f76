//! Converts the options of a task. On the wire, most of them have both a field and an [old form](old_forms).

use super::image::resolved_image;
use crate::{
    convert::{
        Invalid, MESSAGE_BYTES_MAX,
        field_path::{FieldPath, list, optional},
        text::{self, without_nul},
    },
    v1,
};
use prost::Message;
use proto_types::{
    GpuDevice, JobDetails, JobStart, Labels, Login, ResolvedImage, Scalar, TaskOptions,
    health::is_host_name,
    ipc::PrivateIpc,
    limits::{Limit, ResourceLimits},
    old_forms::{self, Contradiction},
};
use std::{mem, time::Duration};

/// The old forms of a task need at most so many more bytes than they weigh.
const FRAMING_MAX: usize = 1024;

/// More GPUs than a machine has. They do not count towards the size of a task.
const GPUS_MAX: usize = 128;

/// Takes the options out of a task, in both forms.
pub(super) fn take(wire: &mut v1::TaskInfo, at: &FieldPath<'_>) -> Result<TaskOptions, Invalid> {
    let cores = wire.exclusive_cores;
    let usage = wire.report_usage;
    let output = wire.report_output;
    let fields = take_fields(wire, at)?;
    let mut none = Labels::new();
    let variables = wire.command.as_mut().map_or(&mut none, |command| &mut command.environment);
    let options = old_forms::merge(fields, &mut wire.labels, variables).map_err(|why| contradiction(&why, at))?;
    let switches = [
        ("exclusive_cores", cores, options.exclusive_cores),
        ("report_usage", usage, options.report_usage),
        ("report_output", output, options.report_output),
    ];
    match switches.into_iter().find(|(_, field, is_on)| *field == Some(false) && *is_on) {
        Some((name, ..)) => {
            Err(at.field(name).invalid("contradicts its old form, which is on; leave out the old form"))
        }
        None => Ok(options),
    }
}

pub(super) fn contradiction(why: &Contradiction, at: &FieldPath<'_>) -> Invalid {
    at.field(why.field).invalid(why)
}

fn take_fields(wire: &mut v1::TaskInfo, at: &FieldPath<'_>) -> Result<TaskOptions, Invalid> {
    let filled = |text: &mut String| Some(mem::take(text)).filter(|text| !text.is_empty());
    let start = v1::JobStart::try_from(mem::take(&mut wire.job_start)).unwrap_or_default();
    Ok(TaskOptions {
        owner: filled(&mut wire.owner),
        app_id: filled(&mut wire.app_id),
        job_id: wire.job_id.take(),
        job_details: wire.job_details.take().and_then(job_details),
        job_start: Option::<JobStart>::from(start).or_else(|| old_forms::job_start(&wire.command.as_ref()?.value)),
        successor_of: filled(&mut wire.successor_of),
        limits: wire.limits.take().map(limits).unwrap_or_default(),
        report_output: wire.report_output.take().unwrap_or_default(),
        report_usage: wire.report_usage.take().unwrap_or_default(),
        exclusive_cores: wire.exclusive_cores.take().unwrap_or_default(),
        private_ipc: optional(wire.private_ipc.take(), &at.field("private_ipc"), private_ipc)?,
        keep_output_mib: optional(wire.keep_output_mib.take(), &at.field("keep_output_mib"), mebibytes)?,
        keep_place: optional(wire.keep_place_ms.take(), &at.field("keep_place_ms"), keep_place)?,
        pinned_image: optional(wire.pinned_image.take(), &at.field("pinned_image"), resolved_image)?.map(Box::new),
        pinned_gpus: gpus(mem::take(&mut wire.pinned_gpus), &at.field("pinned_gpus"))?,
        avoided_gpus: optional(wire.avoided_gpus.take(), &at.field("avoided_gpus"), |avoided, at| {
            gpus(avoided.gpus, &at.field("gpus"))
        })?,
        stop_without_agent: wire.stop_without_agent_ms.take().map(text::millis),
        kept_image_digests: digests(mem::take(&mut wire.kept_image_digests), &at.field("kept_image_digests"))?,
        volume_paths: by_volume(mem::take(&mut wire.volume_paths), &at.field("volume_paths"))?,
        volume_owners: by_volume(mem::take(&mut wire.volume_owners), &at.field("volume_owners"))?,
        volume_frameworks: by_volume(mem::take(&mut wire.volume_frameworks), &at.field("volume_frameworks"))?,
        volume_note: optional(filled(&mut wire.volume_note), &at.field("volume_note"), volume_note)?,
        demand_id: optional(filled(&mut wire.demand_id), &at.field("demand_id"), demand_id)?,
        on_every_agent: mem::take(&mut wire.on_every_agent),
        login: optional(wire.login.take(), &at.field("login"), login)?,
        health_check_host: optional(filled(&mut wire.health_check_host), &at.field("health_check_host"), host_name)?,
    })
}

/// Checks the size of a task whose options were taken out. The old forms count and the fields do not, so that the
/// masters and agents of all releases measure the same.
pub(super) fn check_size(rest: &v1::TaskInfo, options: &TaskOptions, at: &FieldPath<'_>) -> Result<(), Invalid> {
    if rest.encoded_len() + old_forms::weight(options) + FRAMING_MAX <= MESSAGE_BYTES_MAX {
        return Ok(());
    }
    text::check_size(&with_old_forms(rest.clone(), options), MESSAGE_BYTES_MAX, at)
}

pub(super) fn with_old_forms(mut wire: v1::TaskInfo, options: &TaskOptions) -> v1::TaskInfo {
    old_forms::add_labels(options, &mut wire.labels);
    old_forms::add_variables(options, &mut wire.command.get_or_insert_default().environment);
    wire
}

/// A message with only the fields of these options.
pub(super) fn fields(options: &TaskOptions) -> v1::TaskInfo {
    v1::TaskInfo {
        owner: options.owner.clone().unwrap_or_default(),
        app_id: options.app_id.clone().unwrap_or_default(),
        job_id: options.job_id,
        job_details: options.job_details.as_deref().map(job_details_to_wire),
        job_start: v1::JobStart::from(options.job_start).into(),
        successor_of: options.successor_of.clone().unwrap_or_default(),
        limits: (!options.limits.is_empty()).then(|| limits_to_wire(options.limits)),
        report_output: options.report_output.then_some(true),
        report_usage: options.report_usage.then_some(true),
        exclusive_cores: options.exclusive_cores.then_some(true),
        private_ipc: options
            .private_ipc
            .clone()
            .map(|ipc| v1::PrivateIpc { shm_size_mib: ipc.shm_size, name: ipc.name }),
        keep_output_mib: options.keep_output_mib,
        keep_place_ms: options.keep_place.map(text::to_millis),
        pinned_image: options.pinned_image.as_deref().cloned().map(Into::into),
        pinned_gpus: gpus_to_wire(&options.pinned_gpus),
        avoided_gpus: options.avoided_gpus.as_deref().map(|gpus| v1::AvoidedGpus { gpus: gpus_to_wire(gpus) }),
        stop_without_agent_ms: options.stop_without_agent.map(text::to_millis),
        kept_image_digests: options.kept_image_digests.clone(),
        volume_paths: options.volume_paths.iter().map(|(id, path)| (id.to_string(), path.clone())).collect(),
        volume_owners: options.volume_owners.iter().map(|(id, owner)| (id.to_string(), owner.to_string())).collect(),
        volume_frameworks: options.volume_frameworks.iter().map(|(id, by)| (id.to_string(), by.to_string())).collect(),
        volume_note: options.volume_note.clone().unwrap_or_default(),
        demand_id: options.demand_id.clone().unwrap_or_default(),
        on_every_agent: options.on_every_agent,
        login: options.login.map(|Login { uid, gid, umask, .. }| v1::Login { uid, gid, umask }),
        health_check_host: options.health_check_host.clone().unwrap_or_default(),
        ..v1::TaskInfo::default()
    }
}

fn login(v1::Login { uid, gid, umask }: v1::Login, at: &FieldPath<'_>) -> Result<Login, Invalid> {
    if umask > Login::UMASK_MAX {
        return Err(at.field("umask").invalid("must be at most 0777"));
    }
    Ok(Login::new(uid, gid, umask))
}

fn host_name(name: String, at: &FieldPath<'_>) -> Result<String, Invalid> {
    if is_host_name(&name) { Ok(name) } else { Err(at.invalid("must be a host name without a port")) }
}

fn demand_id(id: String, at: &FieldPath<'_>) -> Result<String, Invalid> {
    const MOST: usize = proto_types::demand::DEMAND_ID_BYTES_MAX;
    if id.len() > MOST { Err(at.invalid(format!("must have at most {MOST} bytes"))) } else { Ok(id) }
}

fn volume_note(note: String, at: &FieldPath<'_>) -> Result<String, Invalid> {
    const MOST: usize = proto_types::VolumeInfo::NOTE_BYTES_MAX;
    if note.len() > MOST { Err(at.invalid(format!("must have at most {MOST} bytes"))) } else { Ok(note) }
}

fn by_volume<T: std::str::FromStr<Err: std::fmt::Display>>(
    wire: impl IntoIterator<Item = (String, String)>,
    at: &FieldPath<'_>,
) -> Result<std::collections::BTreeMap<proto_types::VolumeId, T>, Invalid> {
    let read = |(id, value): (String, String)| Ok((text::id(&id, at)?, value.parse().map_err(|why| at.invalid(why))?));
    wire.into_iter().map(read).collect()
}

fn job_details(wire: v1::JobDetails) -> Option<Box<JobDetails>> {
    let v1::JobDetails { number, index, partition, account, qos } = wire;
    JobDetails { number, index, partition, account, qos }.unless_empty()
}

fn job_details_to_wire(details: &JobDetails) -> v1::JobDetails {
    let JobDetails { number, index, partition, account, qos } = details.clone();
    v1::JobDetails { number, index, partition, account, qos }
}

fn limits(wire: v1::ResourceLimits) -> ResourceLimits {
    let limit = |milli: u64| if milli == 0 { Limit::Unlimited } else { Limit::Amount(Scalar::from_milli(milli)) };
    ResourceLimits::new(wire.cpus_milli.map(limit), wire.mem_milli.map(limit))
}

fn limits_to_wire(limits: ResourceLimits) -> v1::ResourceLimits {
    let milli = |limit: Limit| limit.amount().map_or(0, Scalar::milli);
    v1::ResourceLimits { cpus_milli: limits.cpus.map(milli), mem_milli: limits.mem.map(milli) }
}

fn private_ipc(wire: v1::PrivateIpc, at: &FieldPath<'_>) -> Result<PrivateIpc, Invalid> {
    Ok(PrivateIpc {
        shm_size: mebibytes(wire.shm_size_mib, &at.field("shm_size_mib"))?,
        name: optional(wire.name, &at.field("name"), without_nul)?,
    })
}

fn keep_place(milliseconds: u64, at: &FieldPath<'_>) -> Result<Duration, Invalid> {
    let most = text::to_millis(TaskOptions::KEEP_PLACE_MAX);
    if milliseconds > most {
        return Err(at.invalid(format_args!("is {milliseconds}, but at most {most} are allowed")));
    }
    Ok(text::millis(milliseconds))
}

fn gpus(names: Vec<String>, at: &FieldPath<'_>) -> Result<Vec<GpuDevice>, Invalid> {
    if names.len() > GPUS_MAX {
        return Err(at.invalid(format_args!("has {} GPUs, but at most {GPUS_MAX} are allowed", names.len())));
    }
    list(names, at, |name, at| GpuDevice::new(&name).map_err(|why| at.invalid(why)))
}

/// They do not count towards the size of a task.
fn digests(digests: Vec<String>, at: &FieldPath<'_>) -> Result<Vec<String>, Invalid> {
    let most = TaskOptions::KEPT_IMAGES_MAX;
    if digests.len() > most {
        return Err(at.invalid(format_args!("has {} digests, but at most {most} are allowed", digests.len())));
    }
    list(digests, at, |digest, at| match ResolvedImage::is_reportable(&digest) {
        true => Ok(digest),
        false => Err(at.invalid("must be a digest, such as sha256:…")),
    })
}

fn gpus_to_wire(gpus: &[GpuDevice]) -> Vec<String> {
    gpus.iter().map(ToString::to_string).collect()
}

fn mebibytes(size: u32, at: &FieldPath<'_>) -> Result<u32, Invalid> {
    if size == 0 { Err(at.invalid("must be at least 1 MiB")) } else { Ok(size) }
}

impl From<v1::JobStart> for Option<JobStart> {
    fn from(wire: v1::JobStart) -> Self {
        match wire {
            v1::JobStart::Unspecified => None,
            v1::JobStart::Supervisor => Some(JobStart::Supervisor),
            v1::JobStart::Redirected => Some(JobStart::Redirected),
        }
    }
}

impl From<Option<JobStart>> for v1::JobStart {
    fn from(start: Option<JobStart>) -> Self {
        match start {
            None => Self::Unspecified,
            Some(JobStart::Supervisor) => Self::Supervisor,
            Some(JobStart::Redirected) => Self::Redirected,
        }
    }
}
