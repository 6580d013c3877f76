//! Slurm's commands on a cluster of three agents.

mod administration;
mod first_state;
mod intel_mpi;
mod nodes;
mod outages;
mod own_disks;
mod policy;
mod reports;
mod running;
mod scripts;
mod spawn;

use assert_cmd::assert::Assert;
use e2e::{
    cluster::{Cluster, Plan, Security},
    ports::Ports,
    roles::batch::Batch,
};
use harness::hosts;
use std::{path::Path, process::Command, time::Duration};
use tempfile::TempDir;
use tokio::runtime::Runtime;

/// The longest time for one shell line. A whole workflow is one line.
const PATIENCE: Duration = Duration::from_secs(400);

/// The agents machine-1 to machine-3 with 8 cpus and 16000 MiB each. The last one also has two GPUs.
struct Site {
    batch: Batch,
    cluster: Cluster,
    /// The working directory of commands.
    directory: TempDir,
    _runtime: Runtime,
    _ports: Ports,
}

impl Site {
    /// One where nobody needs a credential, and the Unix socket identifies users.
    fn start() -> Self {
        Self::with(Security::Open)
    }

    /// A secured one, where commands find the administrator's login in their working directory. So do its jobs, which
    /// run as another Unix user if the test is root.
    fn secured() -> Self {
        let site = Self::with(Security::Secured);
        let token = site.cluster.auth.tokens().unwrap().administrator.reveal();
        site.output(&format!("proffer login $PROFFER_MASTER --token {token}"));
        if nix::unistd::Uid::effective().is_root() {
            site.output("proffer user change admin --unix-user daemon && chown -R daemon .");
        }
        site
    }

    fn with(security: Security) -> Self {
        Self::with_flags(security, [&[]; 3])
    }

    /// One with further flags for each agent.
    fn with_flags(security: Security, further: [&[&str]; 3]) -> Self {
        Self::with_environment(security, further, &[])
    }

    /// One with further variables for the batch framework.
    fn with_environment(security: Security, further: [&[&str]; 3], environment: &[(String, String)]) -> Self {
        let ports = Ports::claim().unwrap();
        let resources = format!("cpus:8;mem:16000;ports:[{}]", ports.range());
        let mut plan = Plan { security, ..Plan::agents(3, &resources) };
        for (number, flags) in (1_usize..).zip(&mut plan.agents) {
            flags.extend(further[number - 1].iter().map(|flag| (*flag).to_owned()));
            flags.push(format!("--hostname={}", hosts::name(number)));
            flags.push(format!("--gpu-devices={}", if number == 3 { "GPU-a,GPU-b" } else { "none" }));
        }
        let runtime = Runtime::new().unwrap();
        let cluster = runtime.block_on(plan.start()).unwrap();
        let batch = runtime.block_on(Batch::start_with_environment(&cluster, environment)).unwrap();
        Self { batch, cluster, directory: harness::directory("files").unwrap(), _runtime: runtime, _ports: ports }
    }

    /// Runs a line of bash, with Slurm's commands and `proffer` in its `PATH`.
    fn run(&self, line: &str) -> Assert {
        assert_cmd::Command::from_std(self.shell(line)).timeout(PATIENCE).assert()
    }

    fn shell(&self, line: &str) -> Command {
        let programs = self.cluster.binary().parent().unwrap_or(Path::new("."));
        // The test's own directories may be closed to the user of the jobs.
        let others = if self.cluster.auth.tokens().is_some() {
            "/usr/bin:/bin".to_owned()
        } else {
            std::env::var("PATH").unwrap()
        };
        let path = format!("{}:{}:{others}", self.batch.links.display(), programs.display());
        let mut command = Command::new("bash");
        command
            .env("PATH", path)
            .env("NODE", hosts::prefix())
            .env("XDG_CONFIG_HOME", self.directory.path().join(".config"))
            .env("PROFFER_BATCH", &self.batch.api.address)
            .env("PROFFER_MASTER", &self.cluster.address);
        command.env("LC_ALL", "C.UTF-8").current_dir(&self.directory).args(["-c", &hosts::adapt(line)]);
        command
    }

    /// The standard output of a line that must succeed. Like the line, it calls the agents `machine-1` and so on.
    fn output(&self, line: &str) -> String {
        String::from_utf8_lossy(&self.run(line).success().get_output().stdout).replace(hosts::prefix(), "machine-")
    }
}
