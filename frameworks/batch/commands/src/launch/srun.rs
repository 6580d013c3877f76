//! `srun`.

use super::{allocation::allocate, multi_prog, step_request};
use crate::{
    BatchClient, Failure, JobOptions, Submission,
    failure::print,
    options::{Tool, values::OpenMode},
    submission::{self, GpuRequest, Order},
};
use batch_core::{
    JobId, Progress,
    slurm::{STEP_KEY, Variables},
};
use batch_steps::{
    Allocation,
    process::inherited,
    protocol::messages::Mpi,
    step::{Distribution, GpuBinding, Step},
};
use std::{collections::BTreeMap, time::Duration};

/// Runs a step, in a new job if there is none, and returns its exit code.
pub(crate) async fn srun(arguments: &[String]) -> Result<i32, Failure> {
    let mut variables = inherited::variables();
    let (line, words) = Tool::Srun.parse(arguments)?;
    let options = JobOptions::of_variables(Tool::Srun, &variables).overridden_by(line.clone());
    line.check_conflicts()?;
    let options = submission::distribution::complete(options, &variables)?;
    options.check()?;
    if options.text("mpi") == Some("list") {
        return print("MPI plugin types are...\n\tnone\n\tpmi2\n\tpmix\n").map(|()| 0);
    }
    if options.has("test-only") {
        return Submission::new(Tool::Srun, options, words, None, &variables)?.test_as("srun").await;
    }
    if words.is_empty() {
        return Err(Failure::Other("No command given to execute.".to_owned()));
    }
    if words.iter().any(|word| word == ":") {
        return Err(Failure::Usage("heterogeneous steps with ':' are not supported; use --multi-prog".to_owned()));
    }
    let step = settings(&options, words)?;
    let current = variables.get("SLURM_JOB_ID").and_then(|id| id.parse::<JobId>().ok());
    let id = options.get("jobid")?.or(current);
    if !options.has("quiet") {
        submission::warnings::of_step(&line, &options, id.is_some()).iter().for_each(|note| eprintln!("srun: {note}"));
    }
    let Some(id) = id else {
        let held = allocate(Tool::Srun, options.clone(), &step.command).await?;
        submission::enter_job(&mut variables, held.variables);
        // The job enforces the time limit, and the tasks may use all that it has.
        let bind = step.bind.filter(|_| !options.has("exclusive"));
        let code = run(Step { time_limit: None, is_exact: false, bind, ..step }, &options, variables, true).await?;
        held.hold.release(code).await;
        return Ok(code);
    };
    if Some(id) != current || !variables.contains_key(STEP_KEY) {
        let Progress::Running { variables: of_job } = BatchClient::from_environment()?.progress(id, "now").await?
        else {
            return Err(Failure::Other(format!("Unable to create step for job {id}: it is not running")));
        };
        if !of_job.is_empty() && !of_job.contains_key(STEP_KEY) {
            return Err(Failure::denied(id));
        }
        submission::enter_job(&mut variables, of_job);
    }
    run(step, &options, variables, false).await
}

/// Completes a step with all that depends on its job, and runs it. `is_own_job` says that the options made the job.
async fn run(mut step: Step, options: &JobOptions, variables: Variables, is_own_job: bool) -> Result<i32, Failure> {
    let job = Allocation::of(&variables).ok().filter(|job| job.is_supervised);
    let job = job.ok_or_else(|| {
        Failure::Other("steps need a job started by sbatch or salloc; in other jobs, use `proffer job step`".to_owned())
    })?;
    step.request = if is_own_job {
        step_request::of_whole_job(options, &variables, &job)?
    } else {
        step_request::of(options, &variables, &job)?
    };
    distribute(&mut step, options, &variables, &job)?;
    let program = step.command[0].rsplit('/').next().unwrap_or_default();
    step.request.name = options.text("job-name").unwrap_or(program).to_owned();
    if options.has("multi-prog") {
        step.commands = multi_prog::read(&step.command, step.request.tasks)?;
    }
    let is_always_passed = |name: &str| name.starts_with("SLURM_") || name.starts_with("PROFFER_");
    step.variables = submission::exported("ALL", &variables, is_always_passed);
    let list = options.text("export").unwrap_or("ALL");
    step.variables.extend(submission::exported(list, &variables, |_| true));
    if list.split(',').any(|entry| entry.eq_ignore_ascii_case("ALL")) {
        // Unlike in `sbatch`, the caller's values take precedence over those in the list.
        step.variables.extend(variables);
    }
    step.variables.extend(options.text("job-name").map(|name| ("SLURM_JOB_NAME".to_owned(), name.to_owned())));
    if options.text("cpus-per-task").is_some() {
        step.variables.insert("SLURM_CPUS_PER_TASK".to_owned(), step.request.cpus_per_task.max(1).to_string());
    }
    if !step.request.overlap {
        step.variables.insert(step_request::IN_RESERVING_STEP.to_owned(), "1".to_owned());
    }
    Ok(step.run(job).await?)
}

/// Sets the order of the step's ranks.
fn distribute(step: &mut Step, options: &JobOptions, variables: &Variables, job: &Allocation) -> Result<(), Failure> {
    step.distribution = match Order::of(options)? {
        Order::Block => Distribution::Block,
        Order::Cyclic => Distribution::Plane(1),
        Order::Plane(size) => {
            step.request.plane = size;
            Distribution::Plane(size)
        }
        Order::Arbitrary(mut hosts) => {
            let inherited = variables.get("SLURM_NTASKS").and_then(|text| text.parse::<usize>().ok());
            hosts.truncate(
                inherited.filter(|tasks| *tasks > 0 && options.text("ntasks").is_none()).unwrap_or(usize::MAX),
            );
            let nodes = hosts.iter().map(|host| job.position(host)).collect::<Result<Vec<_>, _>>()?;
            let mut counts: BTreeMap<usize, u32> = BTreeMap::new();
            nodes.iter().for_each(|node| *counts.entry(*node).or_default() += 1);
            (step.request.tasks, step.request.nodes) = (nodes.len() as u32, (counts.len() as u32, counts.len() as u32));
            step.request.counts = counts.into_iter().collect();
            Distribution::Arbitrary(nodes)
        }
    };
    Ok(())
}

/// The part of a step that only depends on the options.
fn settings(options: &JobOptions, command: Vec<String>) -> Result<Step, Failure> {
    let gpus = GpuRequest::of(options)?;
    Ok(Step {
        command,
        directory: submission::directory(options)?,
        input: options.get("input")?,
        output: options.get("output")?,
        error: options.get("error")?,
        append: options.get("open-mode")? == Some(OpenMode(true)),
        label: options.has("label"),
        unbuffered: options.has("unbuffered"),
        terminal: options.has("pty"),
        kill_on_bad_exit: options.has("kill-on-bad-exit"),
        wait: options.get("wait")?.map(Duration::from_secs).filter(|wait| !wait.is_zero()),
        time_limit: submission::time_limit(options)?.map(Duration::from_secs),
        bind: binding(options),
        is_exact: options.has("exact")
            || options.has("exclusive")
            || (options.text("cpus-per-task").is_some() && !options.has("whole")),
        hide_gpus: gpus.per_node.or(gpus.total) == Some(0),
        gpu_binding: options.get("gpu-bind")?.or(options.count("ntasks-per-gpu")?.map(GpuBinding::Single)),
        mpi: mpi(options)?,
        ..Step::default()
    })
}

fn binding(options: &JobOptions) -> Option<bool> {
    let mut words = options.text("cpu-bind").into_iter().flat_map(|list| list.split(','));
    let named = words.find_map(|word| match word {
        "no" | "none" | "sockets" | "ldoms" => Some(false),
        "core" | "cores" | "thread" | "threads" | "rank" => Some(true),
        _ => None,
    });
    let is_exact = ["exact", "exclusive", "cpus-per-task"].iter().any(|name| options.has(name));
    named.or((is_exact && !options.has("overlap") && !options.has("whole")).then_some(true))
}

fn mpi(options: &JobOptions) -> Result<Option<Mpi>, Failure> {
    let Some(given) = options.last_of(&["mpi"]) else { return Ok(None) };
    match given.value.split('_').next() {
        Some("none") => Ok(Some(Mpi::None)),
        Some("pmi2" | "pmi1") => Ok(Some(Mpi::Pmi)),
        Some("pmix" | "openmpi") => Ok(Some(Mpi::Pmix)),
        _ => Err(given.invalid("write none, pmi2 or pmix")),
    }
}
