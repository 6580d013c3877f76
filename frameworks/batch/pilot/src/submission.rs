//! The options and the script of a pilot's job.

use super::{
    Options,
    accepted::{self, MEM_MIN, holds},
    agent::{self, KEY_ATTRIBUTE, TOKEN_VARIABLE},
    name::Name,
    say, sbatch_options,
    sizes::{self, AGENT_MEM, ASSUMED_MEM_PER_CPU},
    slurm,
};
use crate::usage;
use anyhow::{Context, Result};
use batch_api::{
    listing::Amounts,
    pilots::{OWNER_ATTRIBUTE, USER_ATTRIBUTE},
};
use nix::unistd::{User, getuid};
use proto_types::wording::count;
use std::{net::SocketAddr, path::PathBuf};

/// The time that a pilot gets for starting its agent and receiving its first job.
const START_SECONDS: u64 = 15;

/// Everything that the pilots of one command have in common.
pub(super) struct Submission {
    pub(super) options: Options,
    /// The largest pilot on each kind of node.
    pub(super) sizes: Vec<Amounts>,
    pub(super) directory: PathBuf,
    pub(super) unix_user: String,
    program: PathBuf,
    masters: String,
    requests_memory: bool,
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
        let requests_memory = sizes::has_memory(&nodes, partition.is_none());
        if !requests_memory && options.max_mem.is_none() {
            say(&format!(
                "Slurm does not know the nodes' memory, so pilots assume {ASSUMED_MEM_PER_CPU} MiB per CPU; see --max-mem"
            ));
        }
        Ok(Self { options, sizes, directory, unix_user: unix_user(), program, masters, requests_memory })
    }

    /// The longest time limit of a job on a new pilot.
    pub(super) fn job_seconds(&self) -> u64 {
        self.options.time - agent::margin(self.options.time) - START_SECONDS
    }

    pub(super) fn attributes(&self, key: &str) -> String {
        let owner = self.options.owner.as_ref().map(|owner| format!("{OWNER_ATTRIBUTE}:{owner};")).unwrap_or_default();
        format!("{KEY_ATTRIBUTE}:{key};{USER_ATTRIBUTE}:{};{owner}{}", self.unix_user, self.options.attributes)
    }

    /// The size of a pilot for jobs that need this much. A whole node is used completely.
    pub(super) fn size_for(&self, needed: Amounts) -> Amounts {
        let is_exclusive = sbatch_options::is_exclusive(&self.options.sbatch);
        let whole = self.sizes.iter().find(|size| holds(**size, needed)).filter(|_| is_exclusive);
        whole.copied().unwrap_or(Amounts { mem: needed.mem.max(MEM_MIN), ..needed })
    }

    /// The pilot, with a size that Slurm accepts. If it refuses one, the size of that kind of node is reduced to the
    /// largest that it accepts. None: this is too small, so the jobs must be planned anew.
    pub(super) async fn accepted(&mut self, name: Name) -> Result<Option<Name>> {
        let test = async |size| slurm::test(&self.sbatch_options(&Name { size, ..name.clone() })).await;
        let Err(refusal) = test(name.size).await else { return Ok(Some(name)) };
        let kind = self.sizes.iter().position(|kind| holds(*kind, name.size)).ok_or(refusal)?;
        let size = accepted::largest(self.sizes[kind], test).await?;
        // A refusal may have been an outage of Slurm, which must not shrink all later pilots.
        if test(name.size).await.is_ok() {
            return Ok(Some(name));
        }
        say(&format!("Slurm refuses a pilot with {}; it accepts {}", amounts(name.size), amounts(size)));
        self.sizes[kind] = size;
        // A site may allow more CPUs or memory only with more of something else.
        Ok(holds(size, name.size).then_some(Name { size, ..name }))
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
        ]);
        all.extend(self.requests_memory.then(|| format!("--mem={}M", name.size.mem + AGENT_MEM)));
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

pub(super) fn unix_user() -> String {
    User::from_uid(getuid()).ok().flatten().map_or_else(|| getuid().to_string(), |user| user.name)
}

pub(super) fn amounts(Amounts { cpus, mem, gpus }: Amounts) -> String {
    format!("{}, {mem} MiB and {}", count(cpus, "cpu"), count(gpus, "GPU"))
}
