//! The description of a persistent volume. The description still exists after the volume's reservation is removed.

use crate::{
    Principal, ReservationId, ReservationInfo, Resources, Role, Scalar, TaskInfo, VolumeId, resources::Value,
    task::DirectorySource,
};

/// The maximum length of [`VolumeInfo::path`] and [`VolumeInfo::app`], in bytes. A longer text is left out, so that a
/// `VolumeInfo` stays small.
const TEXT_BYTES_MAX: usize = 1024;

/// A persistent volume. Agents older than release 0.4 stored only the id, so the other fields may be unset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeInfo {
    /// The volume's id, unique on its agent.
    pub id: VolumeId,
    /// The volume's current or last reservation.
    pub reservation: Option<ReservationId>,
    /// The role of the volume's current or last reservation.
    pub role: Option<Role>,
    /// The volume's size in MiB.
    pub size: Option<Scalar>,
    /// The app of the last task that used the volume. This comes from the task, so [`Self::of_reservation`] leaves it
    /// unset.
    pub app: Option<String>,
    /// The path at which the volume's last task mounted it. For a pod, this is the volume's name within the pod.
    pub path: Option<String>,
    /// The note that the scheduler attached to the last task that used the volume.
    pub note: Option<String>,
    /// The owner of the volume's last reservation. A volume's data can outlast its reservation, and this field then
    /// tells the master whose data it is.
    pub owner: Option<Principal>,
    /// The named framework that made the volume's last reservation. The master relies on this field once the
    /// reservation itself no longer exists.
    pub framework: Option<crate::FrameworkId>,
    /// The resources, such as cpus, that the volume's last task used from the same reservation as the volume.
    ///
    /// The list has no volumes, and its entries are not marked as reserved. It comes from the task, so
    /// [`Self::of_reservation`] leaves it empty.
    pub resources: Resources,
}

impl VolumeInfo {
    /// The maximum length of [`Self::note`], in bytes.
    pub const NOTE_BYTES_MAX: usize = TEXT_BYTES_MAX;

    /// Creates a description that has only the volume's id.
    #[must_use]
    pub fn new(id: VolumeId) -> Self {
        Self {
            id,
            reservation: None,
            role: None,
            size: None,
            app: None,
            path: None,
            note: None,
            owner: None,
            framework: None,
            resources: Resources::default(),
        }
    }

    /// The volumes of a reservation.
    pub fn of_reservation(info: &ReservationInfo) -> impl Iterator<Item = Self> {
        info.volumes.iter().map(|(id, size)| Self {
            reservation: Some(info.id.clone()),
            role: Some(info.role.clone()),
            size: Some(*size),
            ..Self::new(id.clone())
        })
    }

    /// The volumes among a task's resources.
    pub fn of_task(task: &TaskInfo) -> impl Iterator<Item = Self> {
        task.resources.iter().filter_map(|resource| {
            let id = resource.kind.volume.clone()?;
            let reservation = resource.kind.reservation.as_ref()?;
            let Value::Scalar(size) = &resource.value else { return None };
            let is_reserved_with_it = |other: &&crate::Resource| {
                other.kind.volume.is_none() && other.kind.reservation.as_ref() == Some(reservation)
            };
            Some(Self {
                resources: task
                    .resources
                    .iter()
                    .filter(is_reserved_with_it)
                    .cloned()
                    .collect::<Resources>()
                    .as_registered(),
                path: path_of(task, &id).filter(|path| path.len() <= TEXT_BYTES_MAX).cloned(),
                note: task.options.volume_note.clone(),
                owner: task.options.volume_owners.get(&id).cloned(),
                framework: task.options.volume_frameworks.get(&id).cloned(),
                id,
                reservation: reservation.id.clone(),
                role: Some(reservation.role.clone()),
                size: Some(*size),
                app: task.options.app_id.clone().filter(|app| app.len() <= TEXT_BYTES_MAX),
            })
        })
    }

    /// The volume's size in MiB, rounded up.
    #[must_use]
    pub fn size_mib(&self) -> Option<u64> {
        self.size.map(|size| size.milli().div_ceil(1000))
    }
}

/// Returns the value for [`VolumeInfo::path`]. This is the volume's entry in the task's option `volume_paths`.
///
/// Without such an entry, it is the path at which the task mounts the volume. This fallback is not used for the tasks
/// of apps and pods, because a pod identifies a volume by its name, and not by a mount path.
fn path_of<'a>(task: &'a TaskInfo, id: &VolumeId) -> Option<&'a String> {
    let mut directories = task.command.directories.iter().filter(|_| task.options.app_id.is_none());
    let mounted = directories.find(|directory| matches!(&directory.source, DirectorySource::Volume(own) if own == id));
    task.options.volume_paths.get(id).or(mounted.map(|directory| &directory.path))
}
