//! The calls by which Hydra, the `mpiexec` of MPICH's family, starts its proxies.
//!
//! With `-bootstrap slurm`, Hydra calls the job's replacement for `ssh` as if that were `srun`.

use crate::{Allocation, Error};
use batch_api::slurm::hostlist;
use nix::{
    sys::signal::{Signal, kill},
    unistd::getppid,
};
use rustix::{
    fs::{FileType, fstat},
    io::ioctl_fionread,
};
use std::{
    io::{self, Write},
    os::fd::AsFd,
    time::Duration,
};

/// Time for `mpiexec` to end by itself, and to read why a proxy has failed.
const PRINT_TIME: Duration = Duration::from_secs(1);

/// Whether Hydra has called the replacement for `ssh` with these arguments.
pub(crate) fn starts_proxy(arguments: &[String]) -> bool {
    arguments
        .windows(2)
        .any(|pair| pair[0].trim_end_matches('"').ends_with("hydra_pmi_proxy") && pair[1] == "--control-port")
}

/// Runs proxies, and stops the calling `mpiexec` if they fail. It would wait for ever for a proxy that never connects.
pub(crate) async fn watch(proxies: impl Future<Output = Result<i32, Error>>) -> i32 {
    let mpiexec = getppid();
    let (code, why) = match proxies.await {
        Ok(0) => return 0,
        Ok(code) => (code, format!("one of its proxies ended with exit code {code}")),
        Err(error) => (1, proffer_client::exit::chain(&error)),
    };
    // After an abort, mpiexec has ended and nobody reads this.
    if writeln!(io::stderr(), "proffer: stopping mpiexec: {why}").is_ok() {
        tokio::time::sleep(PRINT_TIME).await;
        // On a busy machine it takes longer, and mpiexec would end without printing what is still in the pipe.
        while getppid() == mpiexec && is_pipe_with_unread_bytes(io::stderr()) {
            tokio::time::sleep(PRINT_TIME).await;
        }
        if getppid() == mpiexec {
            let _ = kill(mpiexec, Signal::SIGTERM);
        }
    }
    code
}

/// In a log file, the kernel would count what other processes have appended, and that never shrinks.
fn is_pipe_with_unread_bytes(output: impl AsFd) -> bool {
    fstat(&output).is_ok_and(|status| FileType::from_raw_mode(status.st_mode) == FileType::Fifo)
        && ioctl_fionread(&output).is_ok_and(|bytes| bytes > 0)
}

/// One proxy on each of some agents.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Proxies {
    /// The position of each proxy's agent in the job. A proxy takes its own number from `SLURM_NODEID`.
    pub(crate) nodes: Vec<usize>,
    /// The proxy's command, for a shell.
    pub(crate) line: String,
}

impl Proxies {
    /// Reads arguments such as `--nodelist n1,n2 -N 2 -n 2 --input none hydra_pmi_proxy …`. None for those of `ssh`.
    pub(crate) fn of(arguments: &[String], job: &Allocation) -> Result<Option<Self>, Error> {
        let is_proxy = |word: &String| word.rsplit('/').next().is_some_and(|name| name.starts_with("hydra_"));
        let (options, command) = arguments.split_at(arguments.iter().position(is_proxy).unwrap_or(0));
        let value = |name: &str| options.windows(2).find(|pair| pair[0] == name).map(|pair| pair[1].as_str());
        let Some(count) = value("-N").and_then(|count| count.parse::<usize>().ok()) else { return Ok(None) };
        let nodes: Vec<usize> = match value("--nodelist") {
            Some(list) => {
                let hosts = hostlist::expand(list).map_err(|why| Error::Usage(why.to_string()))?;
                hosts.iter().map(|host| job.position(host)).collect::<Result<_, _>>()?
            }
            None => (0..job.hosts.len()).take(count).collect(),
        };
        if nodes.len() < count {
            return Err(Error::Usage(format!("mpiexec asks for {count} agents, and the job has {}", nodes.len())));
        }
        let line = shlex::try_join(command.iter().map(String::as_str)).map_err(|why| Error::Usage(why.to_string()))?;
        Ok(Some(Self { nodes, line }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use batch_api::slurm::{STEP_HOSTS, STEP_KEY};
    use std::{fs, io::Read};

    fn read(line: &str) -> Result<Option<Proxies>, Error> {
        let variables = [(STEP_HOSTS, "n1:1:2,n2:1:2,n3:1:2"), (STEP_KEY, "key")];
        let job = Allocation::of(&variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into()).unwrap();
        Proxies::of(&shlex::split(line).unwrap(), &job)
    }

    #[test]
    fn proxies_start_on_the_listed_agents_or_on_the_first_ones() {
        let proxies = |nodes: &[usize], line: &str| Some(Proxies { nodes: nodes.to_vec(), line: line.to_owned() });
        let listed = read("--nodelist n3,n1 -N 2 -n 2 --input none '/a b/hydra_pmi_proxy' -N 9");
        assert_eq!(listed.unwrap(), proxies(&[2, 0], "'/a b/hydra_pmi_proxy' -N 9"));
        let first = read("-N 2 -n 2 --input /dev/null hydra_bstrap_proxy");
        assert_eq!(first.unwrap(), proxies(&[0, 1], "hydra_bstrap_proxy"));
        assert_eq!(read("-x n2 /bin/hydra_pmi_proxy -N 2").unwrap(), None);
        assert_eq!(read("n2 srun -N 2 true").unwrap(), None);
        assert!(read("-N 4 hydra_pmi_proxy").is_err() && read("--nodelist n4 -N 1 hydra_pmi_proxy").is_err());
    }

    #[test]
    fn only_unread_bytes_in_a_pipe_delay_the_stop() {
        let (mut reader, mut writer) = io::pipe().unwrap();
        writer.write_all(b"why").unwrap();
        assert!(is_pipe_with_unread_bytes(&writer));
        reader.read_exact(&mut [0; 3]).unwrap();
        assert!(!is_pipe_with_unread_bytes(&writer));

        let log = tempfile::NamedTempFile::new().unwrap();
        fs::write(log.path(), "from another process").unwrap();
        assert!(!is_pipe_with_unread_bytes(&log));
    }
}
