//! Checks the disks of the work directory and of the Docker engine.

use crate::{gc::images::Unremoved, resources::disk::Disk};
use agent_executor::{docker::Description, layout::Layout};
use nix::{
    errno::Errno,
    unistd::{AccessFlags, eaccess},
};
use proto_types::{AgentCondition, ConditionKind, wording::count};
use std::path::PathBuf;

#[derive(Debug, Default)]
pub(super) struct Disks {
    pub(super) own: Option<Disk>,
    is_full: bool,
    /// The directory of the engine's images, and its disk.
    images: Option<(PathBuf, Disk)>,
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
        let of_engine: Vec<_> = directories.map(|path| Disk::of(&path).map(|disk| (path, disk))).collect();
        // The next launch makes a missing directory again.
        let refusal = |path: PathBuf| {
            eaccess(&path, AccessFlags::W_OK).err().filter(|errno| *errno != Errno::ENOENT).map(|errno| (path, errno))
        };
        Self {
            own,
            is_full: own.is_some_and(|disk| disk.is_full(self.is_full)),
            images: of_engine.first().cloned().flatten(),
            full_engine: of_engine.into_iter().flatten().find(|(_, disk)| disk.is_full(self.full_engine.is_some())),
            unwritable: [layout.journal(), layout.sandboxes(), layout.runs()].into_iter().find_map(refusal),
        }
    }

    /// `writers` names the largest writers to the work directory's disk.
    pub(super) fn conditions(
        &self,
        headroom: f64,
        writers: impl FnOnce() -> String,
        unremoved: Option<&Unremoved>,
    ) -> Vec<AgentCondition> {
        let mut conditions = Vec::new();
        let mut add = |kind, message: String| conditions.push(AgentCondition::new(kind, "", &message));
        let images = unremoved.map(explain).unwrap_or_default();
        if let Some(disk) = self.own.filter(|disk| self.is_full || disk.has_less_than(headroom)) {
            let state = format!("The disk of its work directory has {disk}.{}", writers());
            if self.is_full {
                let advice = "Remove files there, or stop the task that fills the disk.";
                add(ConditionKind::DiskFull, format!("{state} {advice}{images}"));
            } else {
                let advice = "The agent removes the sandboxes of ended tasks early, so save the output that you need.";
                add(ConditionKind::DiskPressure, format!("{state} {advice}{images}"));
            }
        } else if let Some((path, disk)) = self.filling_image_disk(headroom).filter(|_| unremoved.is_some()) {
            add(ConditionKind::DiskPressure, format!("The disk of {} has {disk}.{images}", path.display()));
        }
        if let Some((path, errno)) = &self.unwritable {
            let advice = "Check the disk with `dmesg`, and mount it for writing again.";
            add(ConditionKind::Unwritable, format!("{} cannot be written: {}. {advice}", path.display(), errno.desc()));
        }
        // If both are one disk, that is one fault.
        if let Some((path, disk)) = self.full_engine.as_ref().filter(|_| !self.is_full) {
            let advice = "The agent only removes unused images that it has pulled, and that no app needs. \
                          `docker system df` on its machine shows the rest.";
            add(ConditionKind::EngineDiskFull, format!("The disk of {} has {disk}. {advice}{images}", path.display()));
        }
        conditions
    }

    /// The disk of the images, if it lacks the headroom but is not full yet.
    fn filling_image_disk(&self, headroom: f64) -> Option<&(PathBuf, Disk)> {
        self.images.as_ref().filter(|(_, disk)| disk.has_less_than(headroom) && self.full_engine.is_none())
    }
}

/// Sentences that follow those about a disk. The example comes last, because a long message is cut.
fn explain(unremoved: &Unremoved) -> String {
    format!(
        " The agent keeps {}, because no registry has confirmed another copy. Give the agent a login with \
         --docker-config, or remove such images with `docker rmi`. For example, {}.",
        count(unremoved.count as u64, "unused image"),
        unremoved.example
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk(free_percent: u64) -> Disk {
        let free_bytes = free_percent << 30;
        Disk { size_bytes: 100 << 30, used_bytes: (100 << 30) - free_bytes, free_bytes, files: 0, free_files: 0 }
    }

    /// The conditions with these percentages free on the work directory's disk and on that of the images.
    fn conditions(own: u64, of_images: u64, unremoved: Option<&Unremoved>) -> Vec<AgentCondition> {
        let images = Some((PathBuf::from("/images"), disk(of_images)));
        let full_engine = images.clone().filter(|_| of_images == 0);
        let disks = Disks { own: Some(disk(own)), is_full: own == 0, images, full_engine, unwritable: None };
        disks.conditions(0.1, String::new, unremoved)
    }

    #[test]
    fn a_disk_that_fills_says_why_its_unused_images_stay() {
        let unremoved = Unremoved { count: 3, example: "the registry refuses".to_owned() };
        for (own, of_images, kind) in [
            (5, 5, ConditionKind::DiskPressure),
            (0, 0, ConditionKind::DiskFull),
            (50, 5, ConditionKind::DiskPressure),
            (50, 0, ConditionKind::EngineDiskFull),
        ] {
            let found = conditions(own, of_images, Some(&unremoved));
            assert_eq!(found.iter().map(|one| one.kind).collect::<Vec<_>>(), [kind]);
            let message = &found[0].message;
            assert!(message.contains("3 unused images") && message.ends_with("the registry refuses."), "{message}");
        }
        assert_eq!(conditions(50, 15, Some(&unremoved)), [], "the images have their headroom");
        assert_eq!(conditions(50, 5, None), [], "the agent can remove its unused images");
    }
}
