//! Builds a task's shell command line, which prepares the task and then executes the job's own command.

use super::{Attempt, program};
use batch_api::{
    Redirection, Spec,
    slurm::{INTEL_PROXIES, OPEN_MPI_DAEMONS, Placeholders},
};
use proto_types::{JobStart, task::Command};
use std::fmt::Write;

/// Where the script lies in the sandbox.
const SCRIPT: &str = "\"$PROFFER_SANDBOX/job-script\"";

/// The line's exit code if it cannot enter the working directory: `EX_OSFILE`.
const NO_DIRECTORY: i32 = 72;

/// The line's exit code if it cannot open an output file: `EX_CANTCREAT`.
const NO_OUTPUT: i32 = 73;

/// Has `mpirun`, of MPICH's family or of Open MPI, start processes on the other agents through the tasks that serve there.
/// Open MPI's daemons start nothing, but fail unless their machine has one of the listed shells.
const REMOTE_SHELL: &str = r#"shell="$PROFFER_SANDBOX/remote-shell"
printf '#!/bin/sh\nexec "%s" step-shell "$@"\n' "$PROFFER_PROGRAM" >"$shell" && chmod 700 "$shell" || exit
export HYDRA_HOST_FILE="$PROFFER_SANDBOX/hostfile" HYDRA_LAUNCHER=ssh HYDRA_LAUNCHER_EXEC="$shell"
export OMPI_MCA_orte_default_hostfile="$PROFFER_SANDBOX/hosts.open-mpi" OMPI_MCA_plm_rsh_agent="$shell:false"
export PRTE_MCA_prte_default_hostfile="$PROFFER_SANDBOX/hosts.open-mpi" PRTE_MCA_plm_ssh_agent="$shell:false"
export PRTE_MCA_plm='^slurm' PRTE_MCA_ras='^slurm'
export OMPI_MCA_hwloc_base_binding_policy="${OMPI_MCA_hwloc_base_binding_policy-none}"
export PRTE_MCA_hwloc_default_binding_policy="${PRTE_MCA_hwloc_default_binding_policy-none}"
"#;

/// Open MPI's shared memory fails if agents with different names share a machine, and TCP ignores loopback unless told.
const ONE_MACHINE: &str = r#"export OMPI_MCA_btl="${OMPI_MCA_btl-tcp,self}"
[ -n "$OMPI_MCA_btl_tcp_if_exclude" ] || export OMPI_MCA_btl_tcp_if_include="${OMPI_MCA_btl_tcp_if_include-lo}"
"#;

/// MPICH gives the directory and the variables of the first agent to all processes. Its wrappers remove those that differ
/// between agents, so the processes get their own. The first agent is asked like the others, by a shell that restores them.
const WRAP_MPICH: &str = include_str!("wrap_mpich.sh");

/// Each agent also has other GPUs.
const MPICH_WITH_GPUS: &str = r#"export PROFFER_GPU_DEVICES="$CUDA_VISIBLE_DEVICES"
export PROFFER_NVIDIA_DEVICES="$NVIDIA_VISIBLE_DEVICES" PROFFER_ROCR_DEVICES="$ROCR_VISIBLE_DEVICES"
gpu_variables='CUDA_VISIBLE_DEVICES NVIDIA_VISIBLE_DEVICES ROCR_VISIBLE_DEVICES'
"#;

/// Gives the command pipes that lead to its files, which it would empty by opening /dev/stdout. Agents of version 0.2
/// lack the program for that.
const THROUGH_PIPES: &str = r#"set --
"$PROFFER_PROGRAM" job-output 2>/dev/null && set -- "$PROFFER_PROGRAM" job-output --
"#;

/// The same for a container, which only has the programs of its image.
const THROUGH_SHELL_PIPES: &str = include_str!("container_output.sh");

/// Keeps the task's own stderr for the warning of [`THROUGH_SHELL_PIPES`], because the job cannot empty that stream.
const KEEP_STDERR: &str = "exec 6>&2\n";

/// The job's agents, each with its number, its host and its count of tasks.
fn agents<'a>(attempt: &'a Attempt<'_>) -> Vec<(u32, &'a str, u32)> {
    let mut agents: Vec<(u32, &str, u32)> = Vec::new();
    for placement in attempt.placements {
        match agents.last_mut() {
            Some((node, _, count)) if *node == placement.node => *count += placement.slots,
            _ => agents.push((placement.node, &placement.host, placement.slots)),
        }
    }
    agents
}

/// Writes Open MPI's host file. Without `slots=`, Open MPI would start a rank on every core of a host with one task.
fn open_mpi(attempt: &Attempt<'_>) -> String {
    let agents = agents(attempt);
    let words: Vec<String> = agents.iter().map(|(_, host, count)| quoted(&format!("{host} slots={count}"))).collect();
    let mut line = format!("printf '%s\\n' {} >\"$PROFFER_SANDBOX/hosts.open-mpi\" || exit\n", words.join(" "));
    for (name, value) in OPEN_MPI_DAEMONS {
        let _ = writeln!(line, "export {name}=\"${{{name}-{value}}}\"");
    }
    if agents.len() > 1 && agents.iter().all(|(_, host, _)| host.starts_with("127.")) {
        line.push_str(ONE_MACHINE);
    }
    line
}

/// Lists the hosts in the sandbox, one line for each task, as MPICH reads them.
fn hostfile(attempt: &Attempt<'_>) -> String {
    let agents = agents(attempt);
    let words: Vec<String> = agents.iter().map(|(_, host, count)| quoted(&format!("{host}:{count}"))).collect();
    format!(
        "export SLURM_JOB_NODELIST=\"$PROFFER_NODELIST\" SLURM_NODELIST=\"$PROFFER_NODELIST\"\n\
         for agent in {}; do\n  count=${{agent##*:}}\n  while [ \"$count\" -gt 0 ]; do\n    echo \"${{agent%:*}}\"\n    \
         count=$((count - 1))\n  done\ndone >\"$PROFFER_SANDBOX/hostfile\" || exit\n",
        words.join(" ")
    )
}

/// What one task runs. A mere program needs no shell, which its image may not have.
pub(super) fn command(attempt: &Attempt<'_>, rank: u32) -> (Command, Option<JobStart>) {
    let spec = &attempt.job.spec;
    let serves = attempt.has_launcher() && rank > 0;
    let mut line = String::new();
    let is_gang = attempt.placements.iter().map(|placement| placement.slots).sum::<u32>() > 1;
    if is_gang {
        line.push_str(&hostfile(attempt));
    }
    if let Some(directory) = &spec.directory {
        let _ = writeln!(line, "cd {} || exit {NO_DIRECTORY}", quoted(directory));
    }
    if spec.has_sandbox_as_home() && attempt.placements.iter().any(|placement| placement.node > 0) {
        line.push_str("export HOME=\"$PROFFER_SANDBOX\"\n");
    }
    if serves {
        // It is asked to start processes, whose output goes to whoever asks.
        line.push_str("exec \"$PROFFER_PROGRAM\" step-server");
        return (shell(line), None);
    }
    if attempt.has_launcher() {
        line.push_str(REMOTE_SHELL);
        line.push_str(&open_mpi(attempt));
        if attempt.placements.iter().any(|placement| placement.node > 0) {
            line.push_str(if spec.gpus > 0.0 { MPICH_WITH_GPUS } else { "gpu_variables=\n" });
            line.push_str(WRAP_MPICH);
            for (name, value) in INTEL_PROXIES {
                let _ = writeln!(line, "[ \"${{{name}+set}}\" ] || export {name}={}", quoted(value));
            }
        }
    }
    if spec.script.is_some() {
        let print = match spec.long_script() {
            Some(_) => "\"$PROFFER_PROGRAM\" job-script",
            None => "printf %s \"$PROFFER_SCRIPT\"",
        };
        let _ = writeln!(line, "{print} >{SCRIPT} && chmod 700 {SCRIPT} || exit");
        line.push_str("unset PROFFER_SCRIPT PROFFER_SCRIPT_JOB\n");
    }
    let placeholders = Placeholders {
        job: attempt.job.id.0,
        array: spec.array.as_ref().map(|_| (attempt.job.id.0, attempt.id.index)),
        name: spec.title(),
        user: &attempt.job.user,
        host: &attempt.placements[rank as usize].host,
        rank,
        ..Placeholders::default()
    };
    let [output, error] = [&spec.output, &spec.error].map(|pattern| Some(placeholders.expand_plain(pattern.as_ref()?)));
    if spec.docker.is_some() && (output.is_some() || error.is_some()) {
        line.push_str(KEEP_STDERR);
    }
    // Tasks that start together may write to one file, and must not empty it for each other.
    let to = if is_gang && !attempt.has_launcher() { ">>" } else { ">" };
    if let Some(output) = output.as_deref().map(|path| output_word(spec, path)) {
        let _ = writeln!(
            line,
            "mkdir -p \"$(dirname {output})\" && command exec {to}{output} >>{output} || exit {NO_OUTPUT}"
        );
        if spec.error.is_none() {
            line.push_str("exec 2>&1\n");
        }
    }
    if let Some(error) = error.as_deref().map(|path| output_word(spec, path)) {
        let _ = writeln!(
            line,
            "mkdir -p \"$(dirname {error})\" && command exec 2{to}{error} 2>>{error} || exit {NO_OUTPUT}"
        );
    }
    if line.is_empty() || spec.runs_image_command() {
        return (program(&spec.command), None);
    }
    run_last(line, attempt, is_gang, [output, error])
}

/// An output file as a word of the shell.
fn output_word(spec: &Spec, name: &str) -> String {
    let in_sandbox = spec.docker.as_ref().map(|_| spec.output_path(name)).filter(|path| !path.starts_with('/'));
    in_sandbox.map_or_else(|| quoted(name), |path| format!("\"$PROFFER_SANDBOX\"/{}", quoted(&path)))
}

/// Lets a container's job find its output file under the given name, if its user may write there.
fn link_output(spec: &Spec, name: &str) -> String {
    let file = output_word(spec, name);
    let link = quoted(name);
    format!("[ -e {link} ] || {{ mkdir -p \"$(dirname {link})\" && ln -s {file} {link}; }} 2>/dev/null\n")
}

/// Ends a line with the job's own command.
fn run_last(
    mut line: String,
    attempt: &Attempt<'_>,
    is_gang: bool,
    [output, error]: [Option<String>; 2],
) -> (Command, Option<JobStart>) {
    let spec = &attempt.job.spec;
    let script = spec.script.as_ref().map(|_| SCRIPT.to_owned());
    let words: Vec<String> = script.into_iter().chain(spec.command.iter().map(|word| quoted(word))).collect();
    // The program behind the pipes also tells the other agents when the command has ended.
    let has_servers = attempt.has_launcher() && attempt.placements.len() > 1;
    if output.is_none() && error.is_none() && !has_servers {
        let _ = write!(line, "exec {}", words.join(" "));
        return (shell(line), None);
    }
    if spec.docker.is_some() {
        line.extend(output.iter().chain(&error).map(|name| link_output(spec, name)));
        let _ = write!(line, "set -- {}\n{THROUGH_SHELL_PIPES}", words.join(" "));
        return (shell(line), None);
    }
    let _ = write!(line, "{THROUGH_PIPES}exec \"$@\" {}", words.join(" "));
    if is_gang || spec.long_script().is_some() {
        return (shell(line), None);
    }
    let command = spec.command.clone();
    let directory = spec.directory.clone();
    match (Redirection { command, has_script: spec.script.is_some(), directory, output, error }).before(&line) {
        Some(described) => (shell(described), Some(JobStart::Redirected)),
        None => (shell(line), None),
    }
}

/// What an exit code means if the line itself has returned it. The job's own program may use the same code.
pub(crate) fn explain_exit(spec: &Spec, code: i32) -> Option<String> {
    let (what, paths): (_, Vec<&str>) = match code {
        NO_DIRECTORY => ("enter the directory", spec.directory.iter().map(String::as_str).collect()),
        NO_OUTPUT => ("open the output file", spec.output.iter().chain(&spec.error).map(String::as_str).collect()),
        _ => return None,
    };
    let applies = spec.slurm.is_none() && !paths.is_empty();
    applies.then(|| format!("a job ends with this code if it cannot {what} {:.1000}", paths.join(" or ")))
}

fn shell(line: String) -> Command {
    Command { value: line, shell: true, ..Command::default() }
}

/// A text as the shell reads it as one word.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "'\\''"))
}
