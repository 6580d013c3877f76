//! The options and the script of a pilot's job.

use super::{
    Options,
    agent::{self, KEY_ATTRIBUTE, TOKEN_VARIABLE},
    name::Name,
    say, sbatch_options,
    sizes::{self, AGENT_MEM},
    slurm,
};
use crate::usage;
use anyhow::{Context, Result};
use batch_core::listing::Amounts;
use std::{net::SocketAddr, path::PathBuf};

/// The time that a pilot gets for starting its agent and receiving its first job.
const START_SECONDS: u64 = 15;

/// The master does not offer less memory than this.
const MEM_MIN: u64 = 64;

/// Everything that the pilots of one command have in common.
pub(super) struct Submission {
    pub(super) options: Options,
    /// The largest pilot on each kind of node.
    pub(super) sizes: Vec<Amounts>,
    pub(super) directory: PathBuf,
    program: PathBuf,
    masters: String,
}

impl Submission {
    /// Asks Slurm for its nodes. `advertised` are the addresses of the masters.
    pub(super) async fn new(options: Options, advertised: &[String]) -> Result<Self> {
        let default = || Some(std::env::home_dir()?.join(".local/state/proffer/pilots"));
        let directory = options.dir.clone().or_else(default).ok_or_else(|| usage("HOME is not set; give --dir"))?;
        let directory = std::path::absolute(directory).context("--dir")?;
        std::fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;
        let program = options.program.clone().map_or_else(std::env::current_exe, std::path::absolute)?;
        let masters = options.agent_master.clone().unwrap_or_else(|| advertised.join(","));
        let is_local = |address: SocketAddr| address.ip().is_loopback() || address.ip().is_unspecified();
        if masters.split(',').all(|one| one.parse().is_ok_and(is_local)) {
            say(&format!("warning: other machines cannot reach the master at {masters}; see --agent-master"));
        }
        let named = sbatch_options::partition(&options.sbatch).map(str::to_owned);
        let partition = named.or_else(|| std::env::var("SBATCH_PARTITION").ok());
        let [cpus, mem, gpus] =
            [options.max_cpus, options.max_mem, options.max_gpus].map(|most| most.unwrap_or(u64::MAX));
        let nodes = slurm::nodes(partition.as_deref()).await?;
        let sizes = sizes::of_nodes(&nodes, partition.is_none(), Amounts { cpus, mem, gpus });
        if sizes.is_empty() {
            let which =
                partition.map_or_else(|| "a default partition".to_owned(), |name| format!("the partition {name}"));
            return Err(usage(format!("Slurm has no nodes in {which}; name one that `sinfo` lists: -- -p PARTITION")));
        }
        Ok(Self { options, sizes, directory, program, masters })
    }

    /// The longest time limit of a job on a new pilot.
    pub(super) fn job_seconds(&self) -> u64 {
        self.options.time - agent::margin(self.options.time) - START_SECONDS
    }

    pub(super) fn attributes(&self, key: &str) -> String {
        format!("{KEY_ATTRIBUTE}:{key};{}", self.options.attributes)
    }

    /// The size of a pilot for jobs that need this much. A whole node is used completely.
    pub(super) fn size_for(&self, needed: Amounts) -> Amounts {
        let holds = |size: &&Amounts| size.cpus >= needed.cpus && size.mem >= needed.mem && size.gpus >= needed.gpus;
        let whole = self.sizes.iter().find(holds).filter(|_| sbatch_options::is_exclusive(&self.options.sbatch));
        whole.copied().unwrap_or(Amounts { mem: needed.mem.max(MEM_MIN), ..needed })
    }

    pub(super) fn log(&self, job: u64) -> PathBuf {
        self.directory.join(format!("pilot-{job}.log"))
    }

    pub(super) fn sbatch_options(&self, name: &Name) -> Vec<String> {
        let mut all = ["--nodes=1", "--ntasks=1", "--no-requeue", "--output=pilot-%j.log"].map(str::to_owned).to_vec();
        all.extend([
            format!("--job-name={name}"),
            format!("--chdir={}", self.directory.display()),
            format!("--time={}", self.options.time / 60),
            format!("--cpus-per-task={}", name.size.cpus),
            format!("--mem={}M", name.size.mem + AGENT_MEM),
        ]);
        if name.size.gpus > 0 {
            let kind = self.options.gpu_type.as_ref().map(|kind| format!("{kind}:")).unwrap_or_default();
            all.push(format!("--gres=gpu:{kind}{}", name.size.gpus));
        }
        all.extend(self.options.sbatch.iter().cloned());
        all
    }

    /// Slurm shows a script only to its owner and to administrators, so it can hold the token.
    pub(super) fn script(&self, name: &Name, token: Option<&str>) -> Result<String> {
        let words = [
            self.program.to_string_lossy().into_owned(),
            "pilot-agent".to_owned(),
            format!("--master={}", self.masters),
            format!("--attributes={}", self.attributes(&name.key)),
            format!("--mem={}", name.size.mem),
            format!("--seconds={}", self.options.time),
        ];
        let export = token.map(shlex::try_quote).transpose()?.map(|token| format!("export {TOKEN_VARIABLE}={token}\n"));
        let command = shlex::try_join(words.iter().map(String::as_str))?;
        Ok(format!("#!/bin/sh\n{}exec {command}\n", export.unwrap_or_default()))
    }
}
