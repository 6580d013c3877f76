//! Adds the persistent volumes on the disk to a registration. Later, volumes only change at the master's request.

use agent_executor::{layout::Layout, sandbox::volume_list};
use proto_types::{VolumeInfo, link::Registration};
use tracing::warn;

pub(super) async fn add_to(registration: &mut Registration, layout: &Layout) {
    let tasks = registration.tasks.iter().filter_map(|task| task.info.as_deref());
    let in_use: Vec<VolumeInfo> = tasks.flat_map(VolumeInfo::of_task).collect();
    let layout = layout.clone();
    let listing = tokio::task::spawn_blocking(move || {
        // Executors before 0.4 store no descriptions.
        in_use.into_iter().for_each(|info| volume_list::describe(&layout, info));
        if let Err(error) = volume_list::recover_former(&layout) {
            warn!(path = %layout.former_volumes().display(), %error, "cannot recover a former agent's volumes");
        }
        volume_list::list(&layout)
    });
    match listing.await.unwrap_or_else(|broken| Err(broken.into())) {
        Ok(volumes) => registration.volumes = volumes,
        Err(error) => warn!(%error, "cannot list the persistent volumes"),
    }
}
