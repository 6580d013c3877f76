//! Starts Open MPI programs with `srun`.
//!
//! They need PMIx servers, which only their own `mpirun` provides in a matching version. So `srun` lets `mpirun` start one
//! placeholder per rank. Each placeholder passes its PMIx variables to the real task and lives as long as that task. The tasks
//! themselves start like all others, with their own streams, cores, GPUs and exit codes.

use super::server_signals;
use crate::{
    Allocation, Error,
    process::inherited,
    protocol::{
        connection,
        messages::{Grant, Operation, StepRequest, Stream, Task},
    },
    remote_shell,
    step::Step,
};
use batch_api::slurm::Variables;
use std::path::Path;

/// The prefixes of the variables that connect a rank to its PMIx server.
const PMIX_PREFIXES: [&str; 5] = ["OMPI_", "OPAL_", "ORTE_", "PMIX_", "PRTE_"];

/// Runs `mpirun` with placeholders on the step's first agent, and returns its exit code. `nodes` has the agent of each rank.
pub(crate) async fn serve(
    job: &Allocation,
    launcher: &Path,
    grant: &Grant,
    nodes: &[usize],
    mut variables: Variables,
) -> Result<i32, Error> {
    let slots = |node: usize, count: usize| format!("{}:{count}", job.hosts[node].name);
    // Agents on one machine form one node, which needs no daemon.
    let hosts: Vec<String> = if grant.shares.iter().all(|share| super::is_this_machine(&job.hosts[share.node].name)) {
        vec![format!("localhost:{}", nodes.len())]
    } else {
        grant.shares.iter().map(|share| slots(share.node, share.tasks as usize)).collect()
    };
    let mapping = if nodes.is_sorted() { "slot:OVERSUBSCRIBE" } else { "node:OVERSUBSCRIBE" };
    let places: Vec<String> = nodes.iter().map(ToString::to_string).collect();
    let placeholder = format!("exec \"$PROFFER_PROGRAM\" step-placeholder {} {}", grant.step, places.join(" "));
    let launcher = launcher.display().to_string();
    let count = nodes.len().to_string();
    let hosts = hosts.join(",");
    let options = ["--allow-run-as-root", "--bind-to", "none", "--map-by", mapping, "-n", &count, "--host", &hosts];
    let command = [&[launcher.as_str()], &options[..], &["/bin/sh", "-c", &placeholder]].concat();
    // The job's own host file has other numbers of slots.
    for name in ["OMPI_MCA_orte_default_hostfile", "PRTE_MCA_prte_default_hostfile"] {
        variables.insert(name.to_owned(), "none".to_owned());
    }
    variables.insert(server_signals::MARK.to_owned(), "1".to_owned());
    let task = Task { input: Stream::Null, ..Task::new(command.into_iter().map(str::to_owned).collect()) };
    let link = job.request(nodes[0], Operation::Run(Box::new(task)), variables).await?;
    remote_shell::relay(link).await.map_err(job.broken(nodes[0]))
}

/// Lets the daemon that Open MPI 5 starts with this line call its node by the agent's name. Returns the line and its variables.
///
/// The daemon usually takes the machine's name. If several daemons have the same, their ranks take each other for neighbours
/// and hang. Only its component for Slurm reads the name from a variable, and adds `SLURM_NODEID` to the daemon's number.
pub(crate) fn with_own_name(line: String, host: &str) -> (String, Variables) {
    const USUAL: &str = r#" --prtemca ess "env" "#;
    if !line.contains(USUAL) || !super::is_this_machine(host) {
        return (line, Variables::new());
    }
    let job = std::env::var("SLURM_JOBID").unwrap_or_else(|_| "0".to_owned());
    let variables = [("SLURMD_NODENAME", host), ("SLURM_NODEID", "0"), ("SLURM_JOBID", &job)];
    let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned()));
    (line.replacen(USUAL, " --prtemca ess slurm ", 1), variables.into())
}

/// The request of a step, corrected if it starts the daemons of `mpirun --mca plm slurm`.
///
/// That `mpirun` needs no daemon on its own agent. But if it has the agents from a host file, it only says how many it wants.
pub(crate) fn with_daemons_placed(step: &Step, job: &Allocation) -> Result<StepRequest, Error> {
    let mut request = step.request.clone();
    let is_daemon = step.command.windows(2).any(|pair| pair[0] == "ess" && pair[1].trim_matches('"') == "slurm");
    if !is_daemon
        || !request.required.is_empty()
        || !request.excluded.is_empty()
        || request.tasks as usize >= job.hosts.len()
    {
        return Ok(request);
    }
    let own = step.variables.get("SLURMD_NODENAME").filter(|host| super::is_this_machine(host));
    let Some(own) = own.filter(|_| request.tasks as usize + 1 == job.hosts.len()) else {
        let why = "mpirun does not say which of the job's agents it wants; leave out `--mca plm slurm`";
        return Err(Error::Usage(why.to_owned()));
    };
    request.excluded.push(job.position(own)?);
    Ok(request)
}

/// Acts as the placeholder of one rank of a step. `nodes` has the position of each rank's agent in the job.
///
/// # Errors
/// `mpirun` did not start this process, or the supervisor cannot be reached.
pub async fn run_placeholder(step: u32, nodes: &[usize]) -> Result<i32, Error> {
    const RANK: &str = "PMIX_RANK";
    server_signals::ignore_if_marked();
    let mut variables = inherited::variables();
    let job = Allocation::of(&variables)?;
    let rank: u32 = variables.get(RANK).and_then(|rank| rank.parse().ok()).ok_or(Error::Outside(RANK))?;
    let node = nodes.get(rank as usize).filter(|node| **node < job.hosts.len()).ok_or(Error::Outside(RANK))?;
    variables.retain(|name, _| PMIX_PREFIXES.iter().any(|prefix| name.starts_with(prefix)));
    connection::closed(&mut job.request(*node, Operation::SharePmix(step, rank), variables).await?).await;
    Ok(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn daemons_on_one_machine_get_their_agents_names() {
        let line = r#"/bin/prted --daemonize --prtemca ess "env" --prtemca ess_base_vpid 2"#;
        let (changed, variables) = with_own_name(line.to_owned(), "127.0.0.2");
        assert_eq!(changed, "/bin/prted --daemonize --prtemca ess slurm --prtemca ess_base_vpid 2");
        assert_eq!((&*variables["SLURMD_NODENAME"], &*variables["SLURM_NODEID"]), ("127.0.0.2", "0"));
        assert_eq!(with_own_name(line.to_owned(), "203.0.113.7"), (line.to_owned(), Variables::new()));
    }
}
