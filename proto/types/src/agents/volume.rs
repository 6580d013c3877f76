//! The description of a persistent volume, which outlives its reservation.

use crate::{
    Principal, ReservationId, ReservationInfo, Resources, Role, Scalar, TaskInfo, VolumeId, resources::Value,
    task::DirectorySource,
};

/// Longer paths and ids of apps are left out, so that descriptions stay small.
const TEXT_BYTES_MAX: usize = 1024;

/// A persistent volume. Agents before 0.4 stored only its id.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VolumeInfo {
    /// The volume's id, unique on its agent.
    pub id: VolumeId,
    /// The volume's current or last reservation.
    pub reservation: Option<ReservationId>,
    /// The role of that reservation.
    pub role: Option<Role>,
    /// The volume's size in MiB.
    pub size: Option<Scalar>,
    /// The app of the last task that used the volume. Only agents know this.
    pub app: Option<String>,
    /// The path at which that task mounted the volume, or the volume's name in a pod.
    pub path: Option<String>,
    /// The note that the scheduler attached to that task.
    pub note: Option<String>,
    /// The owner of the volume's last reservation. It is used once the registry no longer has that reservation.
    pub owner: Option<Principal>,
    /// The framework of the volume's last reservation. It is used once the registry no longer has that reservation.
    pub framework: Option<crate::FrameworkId>,
    /// The other resources that the last task used from the same reservation, as unreserved resources. Only agents know
    /// this.
    pub resources: Resources,
}

impl VolumeInfo {
    /// The maximum length of a note, in bytes.
    pub const NOTE_BYTES_MAX: usize = TEXT_BYTES_MAX;

    /// A volume of which only the id is known.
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

/// The path to store with a volume. Apps and pods must state it, because a pod knows its volumes by name rather than by
/// mount path. For other tasks, the mount path is the default.
fn path_of<'a>(task: &'a TaskInfo, id: &VolumeId) -> Option<&'a String> {
    let mut directories = task.command.directories.iter().filter(|_| task.options.app_id.is_none());
    let mounted = directories.find(|directory| matches!(&directory.source, DirectorySource::Volume(own) if own == id));
    task.options.volume_paths.get(id).or(mounted.map(|directory| &directory.path))
}
