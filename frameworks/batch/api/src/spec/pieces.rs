//! The equal pieces that are placed on agents. They are the job's tasks, or its GPUs if it only names their total.

use super::Spec;
use crate::slurm::GpuSpread;
use proto_types::{Resource, ResourceName, Resources, Scalar};

impl Spec {
    /// How its GPUs may be spread. None if its pieces are tasks.
    pub fn gpu_spread(&self) -> Option<GpuSpread> {
        self.slurm.as_ref()?.gpu_spread.filter(|_| self.tasks() == 1 && self.gpus > 1.0)
    }

    /// The number of pieces of one element.
    pub fn pieces(&self) -> u32 {
        if self.gpu_spread().is_some() { self.gpus as u32 } else { self.tasks() }
    }

    /// Whether room for one task says nothing about the job.
    #[must_use]
    pub fn is_gang(&self) -> bool {
        self.pieces() > 1 || self.exclusive
    }

    /// What each piece needs, and what the job needs once on each of its agents.
    pub fn needs(&self) -> (Resources, Resources) {
        let task = self.resources();
        let mut once = self.resources_per_node();
        let Some(spread) = self.gpu_spread() else { return (task, once) };
        let mut each = Resources::default();
        for (name, is_divided) in [
            (ResourceName::Cpus, spread.divides_cpus),
            (ResourceName::Mem, spread.divides_mem),
            (ResourceName::Disk, false),
            (ResourceName::Gpus, true),
        ] {
            let (target, parts) = if is_divided { (&mut each, self.pieces()) } else { (&mut once, 1) };
            let amount = Scalar::from_milli(task.scalar(&name).milli() / u64::from(parts));
            target.add(&Resources::from_iter([Resource::scalar(name, amount)]));
        }
        (each, once)
    }
}
