//! `srun`.

use super::{
    allocation::{allocate, revocation},
    multi_prog, step_request,
};
use crate::{
    BatchClient, Failure, JobOptions, OptionName, Refusal, Submission,
    failure::print,
    options::{Tool, values::OpenMode},
    outage::Call,
    report::entry::INVALID_JOB,
    submission::{self, GpuRequest, Order},
};
use batch_api::{
    JobId, Progress,
    slurm::{STEP_KEY, Variables},
};
use batch_steps::{
    Allocation,
    process::inherited,
    protocol::messages::Mpi,
    step::{Distribution, GpuBinding, Step},
};
use proto_types::refusal_code::RefusalCode;
use std::{collections::BTreeMap, time::Duration};

/// Runs a step, in a new job if there is none, and returns its exit code.
pub(crate) async fn srun(arguments: &[String]) -> Result<i32, Failure> {
    let mut variables = inherited::variables();
    let (line, words) = Tool::Srun.parse(arguments)?;
    let options = JobOptions::of_variables(Tool::Srun, &variables).overridden_by(line.clone());
    line.check_conflicts()?;
    let options = submission::distribution::complete(options, &variables)?;
    options.check()?;
    if options.text(OptionName::Mpi) == Some("list") {
        return print("MPI plugin types are...\n\tnone\n\tpmi2\n\tpmix\n").map(|()| 0);
    }
    if options.has(OptionName::TestOnly) {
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
    let id = options.get(OptionName::Jobid)?.or(current);
    if !options.has(OptionName::Quiet) {
        submission::warnings::of_step(&line, &options, id.is_some()).iter().for_each(|note| eprintln!("srun: {note}"));
    }
    let Some(id) = id else {
        let held = allocate(Tool::Srun, options.clone(), &step.command).await?;
        submission::enter_job(&mut variables, held.variables);
        // The job enforces the time limit, and the tasks may use all that it has.
        let bind = step.bind.filter(|_| !options.has(OptionName::Exclusive));
        let code = run(Step { time_limit: None, is_exact: false, bind, ..step }, &options, variables, true).await?;
        if held.hold.release(code).await {
            return Ok(code);
        }
        // Programs that write a checkpoint on SIGTERM exit with 0, although their work is not done.
        eprintln!("srun: error: {}", revocation(held.id).await);
        return Ok(code.max(1));
    };
    if Some(id) != current || !variables.contains_key(STEP_KEY) {
        let Progress::Running { variables: of_job } = confirm_allocation(id).await? else {
            return Err(Failure::Other(format!(
                "Unable to create step for job {id}: it is not running. For an array, give the SLURM_JOB_ID of one element"
            )));
        };
        if !of_job.is_empty() && !of_job.contains_key(STEP_KEY) {
            return Err(Failure::denied(id));
        }
        submission::enter_job(&mut variables, of_job);
    }
    run(step, &options, variables, false).await
}

async fn confirm_allocation(id: JobId) -> Result<Progress, Failure> {
    BatchClient::from_environment()?.progress(id, "now").await.map_err(|refusal| match refusal {
        Refusal::Refused { code: RefusalCode::NotFound, .. } => {
            Failure::Other(format!("Unable to confirm allocation for job {id}: {INVALID_JOB}"))
        }
        refusal => Failure::from(refusal).during(Call::ConfirmAllocation(id.to_string())),
    })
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
    step.request.name = options.text(OptionName::JobName).unwrap_or(program).to_owned();
    if options.has(OptionName::MultiProg) {
        step.commands = multi_prog::read(&step.command, step.request.tasks)?;
    }
    let is_always_passed = |name: &str| name.starts_with("SLURM_") || name.starts_with("PROFFER_");
    step.variables = submission::exported("ALL", &variables, is_always_passed);
    let list = options.text(OptionName::Export).unwrap_or("ALL");
    step.variables.extend(submission::exported(list, &variables, |_| true));
    if list.split(',').any(|entry| entry.eq_ignore_ascii_case("ALL")) {
        // Unlike in `sbatch`, the caller's values take precedence over those in the list.
        step.variables.extend(variables);
    }
    step.variables.extend(options.text(OptionName::JobName).map(|name| ("SLURM_JOB_NAME".to_owned(), name.to_owned())));
    if options.text(OptionName::CpusPerTask).is_some() {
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
                inherited
                    .filter(|tasks| *tasks > 0 && options.text(OptionName::Ntasks).is_none())
                    .unwrap_or(usize::MAX),
            );
            let nodes = hosts.iter().map(|host| job.position(host)).collect::<Result<Vec<_>, _>>()?;
            let mut counts: BTreeMap<usize, u32> = BTreeMap::new();
            nodes.iter().for_each(|node| *counts.entry(*node).or_default() += 1);
            step.request.tasks = nodes.len() as u32;
            step.request.nodes = (counts.len() as u32, counts.len() as u32);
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
        input: options.get(OptionName::Input)?,
        output: options.get(OptionName::Output)?,
        error: options.get(OptionName::Error)?,
        append: options.get(OptionName::OpenMode)? == Some(OpenMode(true)),
        label: options.has(OptionName::Label),
        unbuffered: options.has(OptionName::Unbuffered),
        terminal: options.has(OptionName::Pty),
        kill_on_bad_exit: options.has(OptionName::KillOnBadExit),
        wait: options.get(OptionName::WaitSeconds)?.map(Duration::from_secs).filter(|wait| !wait.is_zero()),
        time_limit: submission::time_limit(options)?.map(Duration::from_secs),
        bind: binding(options),
        is_exact: options.has(OptionName::Exact)
            || options.has(OptionName::Exclusive)
            || (options.text(OptionName::CpusPerTask).is_some() && !options.has(OptionName::Whole)),
        hide_gpus: gpus.per_node.or(gpus.total) == Some(0),
        gpu_binding: options
            .get(OptionName::GpuBind)?
            .or(options.count(OptionName::NtasksPerGpu)?.map(GpuBinding::Single)),
        mpi: mpi(options)?,
        ..Step::default()
    })
}

fn binding(options: &JobOptions) -> Option<bool> {
    let mut words = options.text(OptionName::CpuBind).into_iter().flat_map(|list| list.split(','));
    let named = words.find_map(|word| match word {
        "no" | "none" | "sockets" | "ldoms" => Some(false),
        "core" | "cores" | "thread" | "threads" | "rank" => Some(true),
        _ => None,
    });
    let is_exact =
        [OptionName::Exact, OptionName::Exclusive, OptionName::CpusPerTask].into_iter().any(|name| options.has(name));
    named.or((is_exact && !options.has(OptionName::Overlap) && !options.has(OptionName::Whole)).then_some(true))
}

fn mpi(options: &JobOptions) -> Result<Option<Mpi>, Failure> {
    let Some(given) = options.last_of(&[OptionName::Mpi]) else { return Ok(None) };
    match given.value.split('_').next() {
        Some("none") => Ok(Some(Mpi::None)),
        Some("pmi2" | "pmi1") => Ok(Some(Mpi::Pmi)),
        Some("pmix" | "openmpi") => Ok(Some(Mpi::Pmix)),
        _ => Err(given.invalid("write none, pmi2 or pmix")),
    }
}
