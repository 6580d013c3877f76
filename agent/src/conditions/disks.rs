//! Checks the disks of the work directory and of the Docker engine.

use crate::{resources::disk::Disk, usage::Usages};
use agent_executor::{docker::Description, layout::Layout};
use nix::{
    errno::Errno,
    unistd::{AccessFlags, eaccess},
};
use proto_types::{AgentCondition, ConditionKind};
use std::path::PathBuf;

#[derive(Debug, Default)]
pub(super) struct Disks {
    pub(super) own: Option<Disk>,
    is_full: bool,
    /// The first of the engine's directories whose disk is full.
    full_engine: Option<(PathBuf, Disk)>,
    /// The first of the agent's directories that cannot be written.
    unwritable: Option<(PathBuf, Errno)>,
}

impl Disks {
    /// The next measurement after this one.
    pub(super) fn measure(self, layout: &Layout, engine: Option<Description>) -> Self {
        let own = Disk::of(layout.root());
        let directories = engine.into_iter().flat_map(|engine| [engine.image_directory, engine.data_directory]);
        let mut of_engine = directories.filter_map(|directory| Disk::of(&directory).map(|disk| (directory, disk)));
        // The next launch makes a missing directory again.
        let refusal = |path: PathBuf| {
            eaccess(&path, AccessFlags::W_OK).err().filter(|errno| *errno != Errno::ENOENT).map(|errno| (path, errno))
        };
        Self {
            own,
            is_full: own.is_some_and(|disk| disk.is_full(self.is_full)),
            full_engine: of_engine.find(|(_, disk)| disk.is_full(self.full_engine.is_some())),
            unwritable: [layout.journal(), layout.sandboxes(), layout.runs()].into_iter().find_map(refusal),
        }
    }

    pub(super) fn conditions(&self, headroom: f64, usages: &Usages) -> Vec<AgentCondition> {
        let mut conditions = Vec::new();
        let mut add = |kind, message: String| conditions.push(AgentCondition::new(kind, "", &message));
        if let Some(disk) = self.own.filter(|disk| self.is_full || disk.has_less_than(headroom)) {
            let state = format!("The disk of its work directory has {disk}.{}", usages.largest_writers());
            if self.is_full {
                add(
                    ConditionKind::DiskFull,
                    format!("{state} Remove files there, or stop the task that fills the disk."),
                );
            } else {
                let advice = "The agent removes the sandboxes of ended tasks early, so save the output that you need.";
                add(ConditionKind::DiskPressure, format!("{state} {advice}"));
            }
        }
        if let Some((path, errno)) = &self.unwritable {
            let advice = "Check the disk with `dmesg`, and mount it for writing again.";
            add(ConditionKind::Unwritable, format!("{} cannot be written: {}. {advice}", path.display(), errno.desc()));
        }
        // If both are one disk, that is one fault.
        if let Some((path, disk)) = self.full_engine.as_ref().filter(|_| !self.is_full) {
            let advice = "The agent only removes unused images that it has pulled, and that no app needs. \
                          `docker system df` on its machine shows the rest.";
            add(ConditionKind::EngineDiskFull, format!("The disk of {} has {disk}. {advice}", path.display()));
        }
        conditions
    }
}
