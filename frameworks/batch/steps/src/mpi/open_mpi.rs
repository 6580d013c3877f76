//! Starts Open MPI programs with `srun`.
//!
//! They need PMIx servers, which only their own `mpirun` provides in a matching version. So `srun` lets `mpirun` start one
//! placeholder per rank. Each placeholder passes its PMIx variables to the real task and lives as long as that task. The tasks
//! themselves start like all others, with their own streams, cores, GPUs and exit codes.

use crate::{
    Allocation, Error,
    process::inherited,
    protocol::{
        connection,
        messages::{Grant, Operation, StepRequest, Stream, Task},
    },
    remote_shell, shell_words,
    step::Step,
    symlinks::find_program,
};
use batch_core::slurm::Variables;
use std::{
    collections::BTreeSet,
    fs::File,
    io::Read,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

/// The prefixes of the variables that connect a rank to its PMIx server.
const PMIX_PREFIXES: [&str; 5] = ["OMPI_", "OPAL_", "ORTE_", "PMIX_", "PRTE_"];

/// The library of Open MPI 3 to 5.
const LIBRARY: &str = "libmpi.so.40";

/// Only so many words of a command line are examined, and so many bytes of each file.
const WORDS_MAX: usize = 8;
const SCRIPT_BYTES_MAX: u64 = 256 << 10;

/// Only so many words of shell code are looked up, and so many programs are examined, because that delays the step.
const SCRIPT_WORDS_MAX: usize = 200;
const PROGRAMS_MAX: usize = 16;

const SHELLS: [&str; 7] = ["sh", "bash", "dash", "ksh", "zsh", "csh", "tcsh"];

/// Prints the libraries that mpi4py loads, without starting MPI.
const MPI4PY_PROBE: &str =
    "import mpi4py; mpi4py.rc.initialize = False; import mpi4py.MPI; print(open('/proc/self/maps').read())";

/// A command line whose programs are examined.
pub(crate) struct Search<'a> {
    pub(crate) command: &'a [String],
    pub(crate) variables: &'a Variables,
    pub(crate) directory: &'a Path,
}

impl Search<'_> {
    /// The library of Open MPI that the command uses. Arguments count too, because of wrappers such as `time ./program`.
    /// `reads_scripts` adds the programs that a shell script or a line for `sh -c` names.
    pub(crate) fn library(&self, reads_scripts: bool) -> Option<PathBuf> {
        let words = &self.command[..self.command.len().min(WORDS_MAX)];
        if words.iter().any(|word| is_launcher(word)) {
            return None;
        }
        self.library_of_programs(words).or_else(|| self.library_of_mpi4py(words)).or_else(|| {
            let named = reads_scripts.then(|| self.words_of_scripts(words))?;
            (!named.iter().any(|word| is_launcher(word))).then(|| self.library_of_programs(&named))?
        })
    }

    fn library_of_programs(&self, words: &[String]) -> Option<PathBuf> {
        let programs = words.iter().filter_map(|word| self.program(word)).filter(|path| head(path, 4) == b"\x7fELF");
        programs.take(PROGRAMS_MAX).find_map(|program| self.library_in(Command::new("ldd").arg(program)))
    }

    /// The different words of the shell code in a command. The last ones come first, because a wrapper ends with its program.
    fn words_of_scripts(&self, command: &[String]) -> Vec<String> {
        let is_shell = |word: &str| SHELLS.contains(&word.rsplit('/').next().unwrap_or_default());
        let has_shell = command.iter().any(|word| is_shell(word));
        let files = command.iter().map(|word| self.program(word).unwrap_or_else(|| self.directory.join(word)));
        let texts = files.filter_map(|file| String::from_utf8(head(&file, SCRIPT_BYTES_MAX)).ok());
        let is_script =
            |text: &String| has_shell || text.lines().take(1).flat_map(|line| line.split(' ')).any(is_shell);
        let code = texts.filter(is_script).chain(command.iter().filter(|_| has_shell).cloned());
        let value = |name: &str| self.variables.get(name).cloned().unwrap_or_default();
        let words: Vec<String> = code.flat_map(|code| shell_words::of(&code, value)).collect();
        let mut seen = BTreeSet::new();
        words.into_iter().rev().filter(|word| seen.insert(word.clone())).take(SCRIPT_WORDS_MAX).collect()
    }

    fn library_of_mpi4py(&self, words: &[String]) -> Option<PathBuf> {
        let texts: Vec<Vec<u8>> = words.iter().map(|word| head(&self.directory.join(word), SCRIPT_BYTES_MAX)).collect();
        let mut all = texts.iter().map(Vec::as_slice).chain(words.iter().map(String::as_bytes));
        all.find(|text| text.windows(6).any(|part| part == b"mpi4py"))?;
        let named = words.iter().find(|word| word.rsplit('/').next().is_some_and(|name| name.starts_with("python")));
        let python = self.program(named.map_or("python3", String::as_str))?;
        self.library_in(Command::new(python).args(["-c", MPI4PY_PROBE]))
    }

    fn library_in(&self, listing: &mut Command) -> Option<PathBuf> {
        let output = listing.envs(self.variables).stdin(Stdio::null()).output().ok()?.stdout;
        let text = String::from_utf8_lossy(&output);
        text.split_whitespace().find(|word| word.starts_with('/') && word.contains(LIBRARY)).map(PathBuf::from)
    }

    /// The `mpirun` that was installed with a library, or else the one of Open MPI in `PATH`.
    pub(crate) fn launcher(&self, library: Option<&Path>) -> Option<PathBuf> {
        let beside = library
            .into_iter()
            .flat_map(|library| library.ancestors().skip(2).take(2))
            .filter_map(|prefix| prefix.join("bin").canonicalize().ok());
        let listed = self.program("ompi_info").and_then(|program| program.parent()?.canonicalize().ok());
        beside
            .chain(listed)
            .flat_map(|place| ["mpirun.openmpi", "mpirun"].map(|name| place.join(name)))
            .find(|path| path.exists())
    }

    fn program(&self, name: &str) -> Option<PathBuf> {
        find_program(name, self.variables.get("PATH").map_or("", String::as_str), self.directory)
    }
}

fn is_launcher(word: &str) -> bool {
    Path::new(word).file_stem().is_some_and(|name| name == "mpirun" || name == "mpiexec")
}

/// The first bytes of a regular file. Empty for anything else.
fn head(path: &Path, bytes: u64) -> Vec<u8> {
    let mut head = Vec::new();
    if path.is_file() {
        let _ = File::open(path).and_then(|file| file.take(bytes).read_to_end(&mut head));
    }
    head
}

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
    let (launcher, count, hosts) = (launcher.display().to_string(), nodes.len().to_string(), hosts.join(","));
    let options = ["--allow-run-as-root", "--bind-to", "none", "--map-by", mapping, "-n", &count, "--host", &hosts];
    let command = [&[launcher.as_str()], &options[..], &["/bin/sh", "-c", &placeholder]].concat();
    // The job's own host file has other numbers of slots.
    for name in ["OMPI_MCA_orte_default_hostfile", "PRTE_MCA_prte_default_hostfile"] {
        variables.insert(name.to_owned(), "none".to_owned());
    }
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
    fn the_programs_of_wrappers_are_found() {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("wrap.sh"), "#!/usr/bin/env bash\n# mpirun\nexec ./$PROG\n").unwrap();
        std::fs::write(directory.path().join("input"), "./data").unwrap();
        let variables = Variables::from([("PROG".to_owned(), "sum".to_owned())]);
        let words = |command: &[&str]| {
            let command: Vec<String> = command.iter().map(|word| (*word).to_owned()).collect();
            Search { command: &command, variables: &variables, directory: directory.path() }.words_of_scripts(&command)
        };
        assert_eq!(words(&["./wrap.sh", "input"]), ["./sum", "exec"]);
        assert_eq!(words(&["bash", "-c", "ulimit -s 9;./sum"])[0], "./sum");
    }

    #[test]
    fn daemons_on_one_machine_get_their_agents_names() {
        let line = r#"/bin/prted --daemonize --prtemca ess "env" --prtemca ess_base_vpid 2"#;
        let (changed, variables) = with_own_name(line.to_owned(), "127.0.0.2");
        assert_eq!(changed, "/bin/prted --daemonize --prtemca ess slurm --prtemca ess_base_vpid 2");
        assert_eq!((&*variables["SLURMD_NODENAME"], &*variables["SLURM_NODEID"]), ("127.0.0.2", "0"));
        assert_eq!(with_own_name(line.to_owned(), "203.0.113.7"), (line.to_owned(), Variables::new()));
    }
}
