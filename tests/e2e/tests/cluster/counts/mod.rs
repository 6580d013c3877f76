//! Limits on the processes and system calls that a short task and the start of the binary cost. Unlike times, these
//! counts hardly depend on the machine or its load. `--no-capture` shows them.

mod strace;

use anyhow::{Result, ensure};
use e2e::{
    binary::{Profile, proffer},
    cluster::{Plan, Security, running::Running},
    require,
    workloads::arrays::Array,
};
use std::{fs, process::Command, time::Instant};
use strace::Counts;

/// Enough that the start of the command and of an executor hardly count.
const ELEMENTS: usize = 100;

/// Limits per element, for the command, master, agent, executor and batch framework together.
struct Limits {
    processes: f64,
    file_operations: f64,
    connections: f64,
}

#[harness::test]
async fn an_element_of_a_job_is_cheap() -> Result<()> {
    require!(Strace);
    check(Array::JobSubmit, Limits { processes: 1.1, file_operations: 23.0, connections: 0.2 }).await
}

#[harness::test]
async fn an_element_of_sbatch_is_cheap() -> Result<()> {
    require!(Strace);
    // A fork of the launcher waits for the script.
    check(Array::Sbatch, Limits { processes: 2.1, file_operations: 56.0, connections: 1.3 }).await
}

#[harness::test]
async fn an_input_of_map_is_cheap() -> Result<()> {
    require!(Strace);
    check(Array::Map, Limits { processes: 1.1, file_operations: 31.0, connections: 0.2 }).await
}

#[harness::test]
fn the_start_of_the_binary_is_cheap() -> Result<()> {
    require!(Strace);
    let log = tempfile::NamedTempFile::new()?;
    let words = strace::command(log.path());
    let mut command = Command::new(&words[0]);
    // With the test runner's library path, the loader would look for each library in many directories.
    command.args(&words[1..]).arg(proffer(Profile::Dev)?).arg("--version").env_remove("LD_LIBRARY_PATH");
    let output = command.output()?;
    ensure!(output.status.success(), "{output:?}");
    let counts = Counts::of(&fs::read_to_string(log.path())?);
    println!("{counts:?}");
    assert_eq!((counts.processes, counts.threads), (1, 0));
    assert!(counts.file_operations() <= 15);
    assert!(counts.calls.values().sum::<usize>() <= 120);
    Ok(())
}

async fn check(array: Array, limits: Limits) -> Result<()> {
    let (counts, seconds) = count(array).await?;
    println!("{counts:?} in {seconds:.1} s");
    ensure!(counts.processes >= ELEMENTS, "strace missed the tasks");
    let mut excesses = Vec::new();
    // Timers also cause calls, such as those that sample usage. A slow run gets an allowance per second for them.
    for (name, count, per_element, per_second) in [
        ("processes", counts.processes, limits.processes, 0.0),
        ("starts of other programs", counts.other_programs, 0.2, 2.0),
        ("threads", counts.threads, 0.3, 2.0),
        ("connections", counts.connections, limits.connections, 1.0),
        ("file operations", counts.file_operations(), limits.file_operations, 40.0),
        ("listings of all processes", counts.process_listings, 0.05, 1.5),
        ("syncs", counts.syncs(), 4.0, 5.0),
    ] {
        let limit: f64 = per_element + per_second * seconds / ELEMENTS as f64;
        let each = count as f64 / ELEMENTS as f64;
        let line = format!("{each} {name} per element; the limit is {limit:.2}");
        println!("{line}");
        excesses.extend((each > limit).then_some(line));
    }
    ensure!(excesses.is_empty(), "{}", excesses.join("\n"));
    Ok(())
}

/// The counts of one array, and the seconds in which they were taken.
async fn count(array: Array) -> Result<(Counts, f64)> {
    let cluster = Plan { security: Security::Open, ..Plan::agents(1, "cpus:2;mem:4096") }.start().await?;
    let batch = array.start_batch(&cluster).await?;
    let logs = ["servers.strace", "command.strace"].map(|name| cluster.home().join(name));
    let start = Instant::now();
    let tracer =
        strace::attach(&logs[0], &[cluster.master.pid(), cluster.agents[0].pid(), batch.process.pid()]).await?;
    let prefix = [&["env".to_owned(), "--unset=LD_LIBRARY_PATH".to_owned()][..], &strace::command(&logs[1])].concat();
    array.run(&cluster, &batch, ELEMENTS, &prefix).await?;
    strace::detach(tracer).await?;
    let seconds = start.elapsed().as_secs_f64();
    let log = [fs::read_to_string(&logs[0])?, fs::read_to_string(&logs[1])?].join("\n");
    Ok((Counts::of(&log), seconds))
}
