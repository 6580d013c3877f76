//! Detects the machine's GPUs, and parses the list of GPUs that an operator gives.

mod amd;
mod cdi;
mod nvidia;
mod scan;

use crate::{options::Options, start::AgentError};
use agent_executor::{isolation::Isolation, layout::Layout};
use proffer_proto::v1::AgentProblem;
use proto_types::{GpuDevice, InvalidGpuDevice, Resources, Scalar};
use scan::DetectedGpus;
use std::path::Path;

/// More GPUs than a machine has.
const RANGE_MAX: usize = 1024;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum GpuListError {
    #[error("{0:?} is not a range of indexes such as 0-3")]
    Range(String),
    #[error(transparent)]
    Device(#[from] InvalidGpuDevice),
    #[error("GPU {0} is named twice")]
    Duplicate(GpuDevice),
    #[error("gpus must be a whole number, not {0}")]
    Fraction(Scalar),
    #[error("--resources says gpus:{offered}, but --gpu-devices lists only {listed}")]
    TooFew { offered: usize, listed: usize },
}

/// The GPUs of this machine that have their device files, in the order of `nvidia-smi`: by UUID, or by index if the driver
/// doesn't tell the UUID.
#[must_use]
pub fn detected() -> Vec<GpuDevice> {
    DetectedGpus::scan(Path::new("/")).usable()
}

#[derive(Debug)]
pub(crate) struct Gpus {
    pub(crate) detected: DetectedGpus,
    /// Those of `--gpu-devices`.
    pub(crate) named: Option<Vec<GpuDevice>>,
}

impl Gpus {
    pub(crate) fn find(options: &Options, isolation: &Isolation, layout: &Layout) -> Result<Self, AgentError> {
        let named = options.gpu_devices.as_deref().map(named).transpose().map_err(AgentError::GpuDevices)?;
        let detected = DetectedGpus::scan(&std::path::absolute(&options.gpu_root).unwrap_or_default());
        let may_restrict = isolation.hierarchy().is_some() && nix::unistd::geteuid().is_root();
        let inventory = detected.inventory(options.unrestricted_gpus || !may_restrict);
        if !inventory.gpus.is_empty() && !options.unrestricted_gpus && !may_restrict {
            tracing::warn!("every process task can open every GPU, because restricting them needs root and cgroups");
        }
        // An agent must also start on a full disk.
        if let Err(error) = agent_executor::host::gpus::publish(layout, &inventory) {
            tracing::warn!(%error, "cannot tell the executors about the GPUs; restart the agent when the disk has room");
        }
        Ok(Self { detected, named })
    }

    /// What `proffer status` lists.
    pub(crate) fn problems(&self) -> Vec<AgentProblem> {
        let unusable = |reason: String, command: String| AgentProblem {
            state: "has GPUs that tasks cannot use".to_owned(),
            reason,
            command,
            affects_apps: false,
        };
        let mut problems = self.missing_files();
        if let Some(file) = self.detected.closed_file(self.named.as_deref()) {
            let reason = format!(
                "The users of tasks may not open {file}. Let a group other than root read and write it, add the \
                 agent's user to that group unless it is root, and restart the agent. Or set --gpu-devices none."
            );
            problems.push(unusable(reason, format!("ls -l {file}")));
        } else if self.detected.lacks_uvm && self.named.as_ref().is_none_or(|named| !named.is_empty()) {
            let reason = "CUDA needs /dev/nvidia-uvm, which the agent could not create. Install nvidia-modprobe, and \
                          restart the agent.";
            problems.push(unusable(reason.to_owned(), "nvidia-modprobe -u -c=0".to_owned()));
        }
        problems
    }

    fn missing_files(&self) -> Vec<AgentProblem> {
        let missing: Vec<&str> = self.detected.missing_files(self.named.as_deref()).into_iter().collect();
        let Some(first) = missing.first() else { return Vec::new() };
        let others = if missing.len() > 1 { format!(" and {} more", missing.len() - 1) } else { String::new() };
        let reason = format!(
            "The driver lists GPUs that tasks cannot use without {first}{others}. Create the files and restart the \
             agent, or name the GPUs to use with --gpu-devices."
        );
        tracing::warn!("{reason}");
        let command = if self.detected.is_amd { "ls -l /dev/kfd /dev/dri" } else { "nvidia-smi -L" };
        vec![AgentProblem {
            state: "has GPUs without device files".to_owned(),
            reason,
            command: command.to_owned(),
            affects_apps: false,
        }]
    }
}

/// The GPUs that `--gpu-devices` names: indexes, ranges of them, and UUIDs, with commas or spaces between them. `none` stands for
/// none.
pub(crate) fn named(text: &str) -> Result<Vec<GpuDevice>, GpuListError> {
    let mut gpus: Vec<GpuDevice> = Vec::new();
    let words = text.split(|character: char| character == ',' || character.is_whitespace());
    for word in words.filter(|word| !word.is_empty() && !word.eq_ignore_ascii_case("none")) {
        let more: Vec<GpuDevice> = match range(word) {
            Some((first, last)) if first <= last && last < RANGE_MAX => {
                (first..=last).map(GpuDevice::from_index).collect()
            }
            Some(_) => return Err(GpuListError::Range(word.to_owned())),
            None => vec![GpuDevice::new(word)?],
        };
        for gpu in more {
            if gpus.contains(&gpu) {
                return Err(GpuListError::Duplicate(gpu));
            }
            gpus.push(gpu);
        }
    }
    Ok(gpus)
}

fn range(word: &str) -> Option<(usize, usize)> {
    let (first, last) = word.split_once('-')?;
    Some((first.parse().ok()?, last.parse().ok()?))
}

/// The GPUs of an agent with these resources: the first of those that were named or detected. None if the machine has none.
pub(crate) fn of_agent(
    resources: &Resources,
    named: Option<&[GpuDevice]>,
    detected: &[GpuDevice],
) -> Result<Option<Vec<GpuDevice>>, GpuListError> {
    let count = resources.gpus().map_err(GpuListError::Fraction)?;
    let mut gpus = named.unwrap_or(detected).to_vec();
    if gpus.is_empty() && count == 0 && detected.is_empty() {
        return Ok(None);
    }
    if named.is_some() && gpus.len() < count {
        return Err(GpuListError::TooFew { offered: count, listed: gpus.len() });
    }
    if !gpus.is_empty() && gpus.len() < count {
        tracing::warn!(
            "--resources says gpus:{count}, but the agent found only {}: {gpus:?}. Name all GPUs with --gpu-devices, or offer fewer",
            gpus.len()
        );
    }
    let first_missing = gpus.len();
    gpus.extend((first_missing..count).map(GpuDevice::from_index));
    gpus.truncate(count);
    Ok(Some(gpus))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(gpus: &[GpuDevice]) -> Vec<String> {
        gpus.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn operators_name_gpus_as_they_write_lists() {
        assert_eq!(texts(&named("0, 2-3\tGPU-a,,\n").unwrap()), ["0", "2", "3", "GPU-a"]);
        assert_eq!(named(" none ").unwrap(), []);
        for (wrong, why) in [("1,0-1", "GPU 1 is named twice"), ("3-1", "not a range"), ("0;1", "is not a valid GPU")] {
            assert!(named(wrong).unwrap_err().to_string().contains(why), "{wrong}");
        }
    }

    #[test]
    fn resources_say_how_many_gpus_are_offered() {
        let of = |resources: &str, named: Option<&str>, detected: &[&str]| {
            let gpus = |names: &[&str]| names.iter().map(|name| GpuDevice::new(name).unwrap()).collect::<Vec<_>>();
            let named = named.map(|text| super::named(text).unwrap());
            of_agent(&resources.parse().unwrap(), named.as_deref(), &gpus(detected))
                .map(|gpus| gpus.map(|gpus| texts(&gpus)))
        };
        let list = |names: &[&str]| Ok(Some(names.iter().map(|name| (*name).to_owned()).collect()));
        assert_eq!(of("cpus:1", None, &[]), Ok(None));
        assert_eq!(of("gpus:2", None, &[]), list(&["0", "1"]));
        assert_eq!(of("gpus:1;gpus(ml):1", None, &["GPU-a", "GPU-b", "GPU-c"]), list(&["GPU-a", "GPU-b"]));
        assert_eq!(of("gpus:0", None, &["GPU-a"]), list(&[]), "tasks must not see it");
        assert_eq!(of("gpus:2", None, &["GPU-a"]), list(&["GPU-a", "1"]));
        assert_eq!(of("gpus:1", Some("1"), &["GPU-a", "GPU-b"]), list(&["1"]));
        assert!(of("gpus:2", Some("1"), &["GPU-a", "GPU-b"]).unwrap_err().to_string().contains("lists only 1"));
        assert!(of("gpus:0.5", None, &[]).unwrap_err().to_string().contains("whole number"));
    }
}
