//! `--distribution`, and the variables that belong to it.

use super::agents::host_list;
use crate::{Failure, JobOptions, OptionName};
use batch_api::slurm::{Variables, hostlist};
use std::{collections::BTreeMap, num::NonZeroU32};

/// The variable with a file that lists the host of each task.
const HOSTFILE: &str = "SLURM_HOSTFILE";

/// The variable in which a job keeps that list for its steps.
const HOSTS: &str = "SLURM_ARBITRARY_NODELIST";

const PLANE_SIZE: &str = "SLURM_DIST_PLANESIZE";

/// The order in which ranks go to agents.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Order {
    Block,
    Cyclic,
    Plane(u32),
    /// The host of each rank.
    Arbitrary(Vec<String>),
}

/// Adds what variables say about the distribution. As in Slurm, a host file makes it arbitrary.
pub(crate) fn complete(mut options: JobOptions, variables: &Variables) -> Result<JobOptions, Failure> {
    let variable = |name: &str| variables.get(name).filter(|value| !value.is_empty());
    let method = options.text(OptionName::Distribution).unwrap_or_default().to_ascii_lowercase();
    let has_list = options.text(OptionName::Nodelist).is_some();
    if let Some(file) = variable(HOSTFILE).filter(|_| !has_list) {
        options.set(OptionName::Nodelist, std::path::absolute(file)?.display().to_string());
        options.set(OptionName::Distribution, "arbitrary".to_owned());
    } else if let Some(list) = variable(HOSTS).filter(|_| !has_list && method == "arbitrary") {
        options.set(OptionName::Nodelist, list.clone());
    } else if let Some(size) = variable(PLANE_SIZE).filter(|_| method == "plane") {
        options.set(OptionName::Distribution, format!("plane={size}"));
    }
    Ok(options)
}

impl Order {
    pub(crate) fn of(options: &JobOptions) -> Result<Self, Failure> {
        let Some(given) = options.last_of(&[OptionName::Distribution]) else { return Ok(Self::Block) };
        let text = given.value.to_ascii_lowercase();
        let mut words = text.split([':', ',']);
        let method = words.next().unwrap_or_default();
        let is_known = |word: &str| ["block", "cyclic", "fcyclic", "*", "", "pack", "nopack"].contains(&word);
        let plane = method.strip_prefix("plane=").and_then(|size| size.parse::<NonZeroU32>().ok());
        match (method, plane) {
            _ if !words.all(is_known) => Err(given.invalid("write block, cyclic or fcyclic after the colon")),
            (_, Some(size)) => Ok(Self::Plane(size.get())),
            ("cyclic", _) => Ok(Self::Cyclic),
            ("block" | "*" | "" | "pack" | "nopack", _) => Ok(Self::Block),
            ("arbitrary" | "hostfile", _) => task_hosts(options).map(Self::Arbitrary),
            _ => Err(given.invalid("write block, cyclic, plane=SIZE or arbitrary")),
        }
    }

    /// The number of tasks on each host. Empty unless the distribution is arbitrary.
    pub(super) fn tasks_by_host(&self) -> BTreeMap<String, u32> {
        let mut counts = BTreeMap::new();
        if let Self::Arbitrary(hosts) = self {
            hosts.iter().for_each(|host| *counts.entry(host.clone()).or_default() += 1);
        }
        counts
    }

    /// The variables that pass the distribution on to a job's steps, besides the option's own text.
    pub(super) fn variables(&self) -> Vec<(&'static str, String)> {
        match self {
            Self::Block | Self::Cyclic => Vec::new(),
            Self::Plane(size) => vec![("SLURM_DISTRIBUTION", "plane".to_owned()), (PLANE_SIZE, size.to_string())],
            Self::Arbitrary(hosts) => {
                vec![("SLURM_DISTRIBUTION", "arbitrary".to_owned()), (HOSTS, hostlist::compress(hosts))]
            }
        }
    }
}

/// The host of each task. `--ntasks` takes the first ones.
fn task_hosts(options: &JobOptions) -> Result<Vec<String>, Failure> {
    let mut hosts = host_list(options, OptionName::Nodelist)?;
    let tasks = options.count(OptionName::Ntasks)?.map_or(hosts.len().max(1), |tasks| tasks as usize);
    if tasks > hosts.len() {
        return Err(Failure::Other(format!(
            "Too few NodeNames: an arbitrary distribution needs one host per task in --nodelist or {HOSTFILE}; \
             hosts: {}, tasks: {tasks}",
            hosts.len()
        )));
    }
    hosts.truncate(tasks);
    Ok(hosts)
}
