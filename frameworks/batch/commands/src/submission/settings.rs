//! The options that describe a job, apart from its resources and environment.

use super::{agents, labels, whoami};
use crate::{
    Failure, JobOptions, OptionName,
    options::{
        Origin,
        begin::Begin,
        values::{EarlySignal, Mebibytes, OpenMode, TimeLimit},
    },
};
use batch_api::{
    Spec,
    policy::KILL_WAIT_SECONDS,
    slurm::Slurm,
    spec::{JobStrategy, RetryGrowth, Schedule, Source},
};
use batch_steps::process::inherited;
use std::collections::BTreeMap;

/// What `--nice` means without a number.
const NICE: i32 = 100;

/// The settings that all jobs have.
pub(super) fn general(options: &JobOptions) -> Result<Spec, Failure> {
    let defaults = Spec::default();
    let seconds = |name| options.get::<humantime::Duration>(name).map(|time| time.map(|time| time.as_secs()));
    Ok(Spec {
        name: options.get(OptionName::JobName)?.unwrap_or_default(),
        directory: options.get(OptionName::Chdir)?,
        output: options.get(OptionName::Output)?,
        error: options.get(OptionName::Error)?,
        docker: options.get(OptionName::Docker)?,
        run_as: options.get(OptionName::RunAs)?,
        disk: options.get(OptionName::Disk)?.map_or(defaults.disk, |Mebibytes(disk)| disk),
        exclusive: options.has(OptionName::Exclusive),
        array: options.get(OptionName::Array)?,
        dependency: options.get(OptionName::Dependency)?.unwrap_or_default(),
        constraints: agents::constraints(options)?,
        strategy: options.get(OptionName::Strategy)?.map(JobStrategy),
        priority: priority(options)?,
        time_limit_seconds: time_limit(options)?,
        kill_grace_seconds: seconds(OptionName::KillGrace)?,
        retries: options.get(OptionName::Retries)?.unwrap_or(defaults.retries),
        retry_delay_seconds: seconds(OptionName::RetryDelay)?.unwrap_or(defaults.retry_delay_seconds),
        retry_mem: growth(options, OptionName::RetryMem, |text| {
            text.parse().map(|Mebibytes(most)| most.ceil() as u64)
        })?,
        retry_time: growth(options, OptionName::RetryTime, |text| text.parse().map(|TimeLimit(most)| most.as_secs()))?,
        requeue: options
            .last_of(&[OptionName::Requeue, OptionName::NoRequeue])
            .is_none_or(|given| given.name == OptionName::Requeue),
        begin_ms: options.get(OptionName::Begin)?.map(|Begin(at)| at),
        held: options.has(OptionName::Hold),
        schedule: schedule(options)?,
        secret_environment: sources(options, OptionName::SecretEnv)?,
        secret_files: sources(options, OptionName::SecretFile)?,
        ..defaults
    })
}

/// Adds Slurm's conventions. `program` is the script or command as the user named it.
pub(super) fn add_slurm(spec: &mut Spec, options: &JobOptions, program: Option<&String>) -> Result<(), Failure> {
    let labels =
        [OptionName::Comment, OptionName::Wckey].map(|name| (name.long(), options.text(name).map(str::to_owned)));
    let path = program.and_then(|program| std::path::absolute(program).ok()).filter(|path| path.is_file());
    let command = path.map(|path| path.display().to_string()).or(program.filter(|_| spec.script.is_none()).cloned());
    let labels = labels.into_iter().chain([("command", command)]).chain(labels::labels(options));
    let labels = labels.filter_map(|(name, text)| Some((name.to_owned(), text?)));
    let file = |name| {
        options.text(name).map(|path| if path.eq_ignore_ascii_case("none") { "/dev/null" } else { path }.to_owned())
    };
    spec.slurm = Some(Box::new(Slurm {
        labels: labels.collect(),
        input: file(OptionName::Input),
        append: options.get(OptionName::OpenMode)? == Some(OpenMode(true)),
        warning: options.get(OptionName::Signal)?.map(|EarlySignal(warning)| warning),
        survives_invalid_dependency: survives_invalid_dependency(options)?,
        matching: agents::matching(options)?,
        inherited: inherited::own(),
        ..Slurm::default()
    }));
    // Only the steps use this, but a mistake should not wait in the queue.
    options.get::<batch_steps::step::GpuBinding>(OptionName::GpuBind)?;
    spec.directory = Some(directory(options)?);
    spec.run_as = spec.run_as.take().or_else(whoami);
    spec.kill_grace_seconds.get_or_insert(KILL_WAIT_SECONDS);
    if spec.script.is_some() {
        let usual = if spec.array.is_some() { "slurm-%A_%a.out" } else { "slurm-%j.out" };
        spec.output = file(OptionName::Output).or(Some(usual.to_owned()));
        spec.error = file(OptionName::Error);
    } else {
        spec.output = None;
        spec.error = None;
        spec.requeue = false;
    }
    Ok(())
}

/// The absolute path of the working directory.
pub(crate) fn directory(options: &JobOptions) -> Result<String, Failure> {
    let path = std::path::absolute(options.text(OptionName::Chdir).unwrap_or("."));
    let path = path.map_err(|error| Failure::Other(format!("cannot find the working directory: {error}")))?;
    path.into_os_string()
        .into_string()
        .map_err(|path| Failure::Other(format!("the working directory {path:?} is not valid UTF-8")))
}

/// The time limit in seconds. Slurm's own notations are rounded up to whole minutes, as Slurm does.
pub(crate) fn time_limit(options: &JobOptions) -> Result<Option<u64>, Failure> {
    let Some(given) = options.last_of(&[OptionName::Time]) else { return Ok(None) };
    let TimeLimit(limit) = given.parse()?;
    let unit = if given.origin == Origin::Slurm && given.value.contains(':') { 60 } else { 1 };
    Ok((!limit.is_zero()).then(|| limit.as_secs().max(1).next_multiple_of(unit)))
}

/// No error quotes the option's text, which may be a secret that was given by mistake.
fn sources(options: &JobOptions, option: OptionName) -> Result<BTreeMap<String, Source>, Failure> {
    let read = |text: &str| {
        let (name, source) =
            text.rsplit_once('=').ok_or("write a name, '=' and a source, such as PW=secret:/shop/pw")?;
        Ok::<_, &str>((name.to_owned(), source.parse()?))
    };
    let sources: Result<_, _> = options.all(option).map(|given| read(&given.value)).collect();
    sources.map_err(|why| Failure::Usage(format!("Invalid --{option} specification: {why}")))
}

fn growth(
    options: &JobOptions,
    name: OptionName,
    max: fn(&str) -> Result<u64, String>,
) -> Result<Option<RetryGrowth>, Failure> {
    let given = options.last_of(&[name]);
    given.map(|given| RetryGrowth::parse(&given.value, max).map_err(|why| given.invalid(why))).transpose()
}

fn survives_invalid_dependency(options: &JobOptions) -> Result<bool, Failure> {
    let Some(given) = options.last_of(&[OptionName::KillOnInvalidDep]) else { return Ok(false) };
    match given.value.to_ascii_lowercase().as_str() {
        "yes" => Ok(false),
        "no" => Ok(true),
        _ => Err(given.invalid("write yes or no")),
    }
}

fn priority(options: &JobOptions) -> Result<i32, Failure> {
    let Some(given) = options.last_of(&[OptionName::Priority, OptionName::Nice]) else { return Ok(0) };
    match (given.name, given.value.as_str()) {
        (OptionName::Nice, "") => Ok(-NICE),
        (OptionName::Nice, _) => given.parse().map(i32::saturating_neg),
        (_, "TOP") => Ok(i32::MAX),
        _ => given.parse(),
    }
}

fn schedule(options: &JobOptions) -> Result<Option<Schedule>, Failure> {
    let wrong = |why: String| Failure::Usage(format!("--timezone: {why}"));
    match (options.get::<Schedule>(OptionName::Schedule)?, options.text(OptionName::Timezone)) {
        (Some(schedule), Some(zone)) => schedule.in_zone(zone).map(Some).map_err(|error| wrong(error.to_string())),
        (None, Some(_)) => Err(wrong("this option needs --schedule".to_owned())),
        (schedule, None) => Ok(schedule),
    }
}
