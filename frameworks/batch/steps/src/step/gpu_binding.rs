//! `--gpu-bind`: which GPUs of a step each of its tasks sees.

use std::{num::NonZeroU16, str::FromStr};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum GpuBinding {
    All,
    /// So many consecutive tasks share one GPU.
    Single(u32),
    PerTask(u32),
    /// The GPU of each task. The list repeats.
    Map(Vec<u32>),
}

impl GpuBinding {
    /// The positions of a task's GPUs, given its number on the agent. None: all.
    pub(super) fn positions(&self, local: u32) -> Option<Vec<u32>> {
        match self {
            Self::All => None,
            Self::Single(tasks) => Some(vec![local.checked_div(*tasks)?]),
            Self::PerTask(each) => Some((local * each..(local + 1) * each).collect()),
            Self::Map(list) => Some(vec![*list.iter().cycle().nth(local as usize)?]),
        }
    }
}

impl FromStr for GpuBinding {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let text = text.trim_start_matches("verbose").trim_start_matches(',');
        let (kind, value) = text.split_once(':').unwrap_or((text, "1"));
        let count = value.parse::<NonZeroU16>().ok().map(|count| u32::from(count.get()));
        let binding = match kind {
            "" | "none" | "closest" => Some(Self::All),
            "single" => count.map(Self::Single),
            "per_task" => count.map(Self::PerTask),
            "map_gpu" => value.split(',').map(|one| one.parse().ok()).collect::<Option<_>>().map(Self::Map),
            _ => None,
        };
        binding.ok_or("write none, closest, single:TASKS, per_task:GPUS or map_gpu:0,1")
    }
}
