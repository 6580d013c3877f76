//! Runs commands on the job's other agents, in place of `ssh` for `mpirun`.

use crate::{
    Allocation, Error,
    mpi::{
        hydra::{self, Proxies},
        hydra_relay, intel, interfaces, open_mpi, separate_ranks_warning, server_signals,
    },
    process::{gpus, inherited},
    protocol::{
        connection::{self, Link},
        messages::{Operation, Stream, Task},
        wire::{self, Kind, Request},
    },
};
use std::{collections::BTreeMap, io, path::Path, process::Stdio, sync::Arc};
use tokio::{io::AsyncWriteExt, process::Command, task::JoinSet};

/// Options of `ssh` that have a value behind them.
const WITH_VALUE: [&str; 6] = ["-l", "-p", "-o", "-i", "-F", "-E"];

/// Runs a command at one of the job's agents, called as `ssh` is: options, the host, and the words of a line for its shell.
/// The exit code is the command's.
pub async fn shell(arguments: &[String]) -> Result<i32, Error> {
    server_signals::ignore_if_marked();
    // The other proxies stay until mpiexec has printed why one failed, because their end also ends mpiexec.
    let mut proxies = JoinSet::new();
    let running = Box::pin(run_arguments(arguments, &mut proxies));
    if hydra::starts_proxy(arguments) { Ok(hydra::watch(running).await) } else { running.await }
}

async fn run_arguments(arguments: &[String], proxies: &mut JoinSet<Result<i32, Error>>) -> Result<i32, Error> {
    let job = Allocation::of(&inherited::variables());
    if let Ok(job) = &job
        && let Some(Proxies { nodes, line }) = Proxies::of(arguments, job)?
    {
        let numbered = |number: usize| BTreeMap::from([("SLURM_NODEID".to_owned(), number.to_string())]);
        let places = nodes.into_iter().enumerate().map(|(number, node)| (node, numbered(number))).collect();
        *proxies = start_each(job.clone(), &line, places);
        return first_failure(proxies).await;
    }
    let mut rest = arguments.iter();
    let host = loop {
        let usage = || Error::Usage("specify a host of the job and a command to run there".to_owned());
        match rest.next().ok_or_else(usage)? {
            option if WITH_VALUE.contains(&option.as_str()) => drop(rest.next()),
            option if option.starts_with('-') => {}
            host => break host,
        }
    };
    let job = job?;
    let line = rest.map(String::as_str).collect::<Vec<_>>().join(" ");
    let position = job.position(host)?;
    let (line, mut environment) = open_mpi::with_own_name(line, &job.hosts[position].name);
    environment.extend(interfaces::for_daemon(&line, &inherited::variables()));
    let line = if server_signals::is_marked() { server_signals::keep_blocked(&line) } else { line };
    run(&job, position, line, environment).await
}

/// Runs a command once for each task of the job, with its rank in the environment. The exit code is the first that is not 0.
pub async fn run_all(line: &str) -> Result<i32, Error> {
    let job = Allocation::of(&inherited::variables())?;
    let mut places = Vec::new();
    let mut rank = 0;
    for (node, host) in job.hosts.iter().enumerate() {
        for local in 0..host.slots {
            let facts = [("PROCID", rank), ("LOCALID", local), ("NODEID", u32::try_from(node).unwrap_or(u32::MAX))];
            let named = facts.iter().flat_map(|(name, value)| {
                ["PROFFER_", "SLURM_"].map(|prefix| (format!("{prefix}{name}"), value.to_string()))
            });
            let mut environment: BTreeMap<String, String> = named.collect();
            environment.insert(gpus::LOCAL_TASKS.to_owned(), host.slots.to_string());
            places.push((node, environment));
            rank += 1;
        }
    }
    let command = ["sh", "-c", line].map(str::to_owned);
    if places.len() > 1
        && let Some(warning) = separate_ranks_warning(&command, Path::new("."))
    {
        eprintln!("proffer: {warning}");
    }
    let mut running = start_each(job, line, places);
    let code = first_failure(&mut running).await?;
    while first_failure(&mut running).await? != 0 {}
    Ok(code)
}

/// Starts a line on all these agents at once, each time with its own variables.
fn start_each(
    job: Allocation,
    line: &str,
    places: Vec<(usize, BTreeMap<String, String>)>,
) -> JoinSet<Result<i32, Error>> {
    let job = Arc::new(job);
    let mut running = JoinSet::new();
    for (node, environment) in places {
        let job = Arc::clone(&job);
        let line = line.to_owned();
        running.spawn(async move { run(&job, node, line, environment).await });
    }
    running
}

/// The next exit code that is not 0, or 0 after all have ended.
async fn first_failure(running: &mut JoinSet<Result<i32, Error>>) -> Result<i32, Error> {
    while let Some(ended) = running.join_next().await {
        let code = ended.map_err(|error| Error::Here { what: "a step failed", source: io::Error::other(error) })??;
        if code != 0 {
            return Ok(code);
        }
    }
    Ok(0)
}

async fn run(
    job: &Allocation,
    position: usize,
    line: String,
    environment: BTreeMap<String, String>,
) -> Result<i32, Error> {
    if job.is_supervised {
        let task = Task { input: Stream::Null, ..Task::new(vec!["/bin/sh".to_owned(), "-c".to_owned(), line]) };
        let variables = inherited::variables().into_iter().chain(environment).collect();
        let link = job.request(position, Operation::Run(Box::new(task)), variables).await?;
        return relay(link).await.map_err(job.broken(position));
    }
    if position == 0 {
        return run_here(&line, &environment)
            .await
            .map_err(|source| Error::Here { what: "cannot run /bin/sh", source });
    }
    let for_intel = intel::for_proxy(&line, inherited::variables());
    let environment = environment.into_iter().chain(hydra_relay::for_proxy(&line)).chain(for_intel).collect();
    let request = Request { key: job.key.clone(), line, environment, operation: None };
    let link = connection::open(&job.hosts[position], position, &request).await.map_err(job.broken(position))?;
    relay(link).await.map_err(job.broken(position))
}

/// The first task is on the first agent itself.
async fn run_here(line: &str, environment: &BTreeMap<String, String>) -> io::Result<i32> {
    let variable = |name: &str| std::env::var(name).ok();
    let gpus = gpus::kept(variable).into_iter().chain(gpus::own(environment, variable));
    let mut inherited = inherited::variables();
    interfaces::localise(&mut inherited);
    let mut command = Command::new("/bin/sh");
    command.envs(inherited);
    let status = command.args(["-c", line]).envs(environment).envs(gpus).stdin(Stdio::null()).status().await?;
    Ok(status.code().unwrap_or(1))
}

/// Shows the output of a task, and returns its exit code.
pub(crate) async fn relay(mut stream: Link) -> io::Result<i32> {
    let mut output = tokio::io::stdout();
    let mut errors = tokio::io::stderr();
    loop {
        let (kind, bytes) = wire::read(&mut stream).await?;
        match kind {
            Kind::Output => {
                output.write_all(&bytes).await?;
                output.flush().await?;
            }
            Kind::Error => {
                errors.write_all(&bytes).await?;
                errors.flush().await?;
            }
            Kind::End => return Ok(String::from_utf8_lossy(&bytes).parse().unwrap_or(1)),
            _ => return Err(io::Error::other("the peer sent an unexpected message")),
        }
    }
}
