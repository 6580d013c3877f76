//! The size of the directories that tasks write beside their sandboxes: persistent volumes and private temporary files.

use super::{Usages, walk::Walk};
use agent_executor::{
    host::private_tmp,
    layout::Layout,
    sandbox::{volume_list, volumes::leads_to},
};
use proto_types::{AgentCondition, ConditionKind, ExecutorId, FrameworkId, VolumeInfo, wording::bytes};
use std::{
    cmp::Reverse,
    fs,
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::{task::spawn_blocking, time::sleep};

/// Entries that one step of a walk looks at.
const STEP_ENTRIES: u64 = 1000;

/// The pause after a round is at least so many times as long as its work, which bounds the cost.
const PAUSE_FACTOR: u32 = 500;

/// The most writers and volumes that are named.
const NAMED_MAX: usize = 3;

/// Smaller writers are not worth naming.
const WRITER_BYTES_MIN: u64 = 1 << 20;

#[derive(Debug, Clone)]
pub(super) enum Directory {
    Volume(VolumeInfo),
    /// Those of the Unix user with this name.
    TemporaryFiles(String),
}

pub(super) async fn keep_measuring(usages: Usages, layout: Layout, interval: Duration) {
    loop {
        let layout = layout.clone();
        let began = Instant::now();
        let mut sizes = Vec::new();
        let executors: Vec<_> = usages.model.read().executors.keys().cloned().collect();
        for (directory, path) in spawn_blocking(move || list(&layout, &executors)).await.unwrap_or_default() {
            sizes.extend(measure(&path).await.map(|size| (directory, size)));
        }
        usages.meters().directories = sizes;
        sleep(interval.max(began.elapsed() * PAUSE_FACTOR)).await;
    }
}

fn list(layout: &Layout, executors: &[(FrameworkId, ExecutorId)]) -> Vec<(Directory, PathBuf)> {
    let volumes = volume_list::list(layout).unwrap_or_default().into_iter().filter_map(|info| {
        let files = leads_to(&layout.volumes().join(info.id.as_str()), &layout.volume_files()).ok()?;
        Some((Directory::Volume(info), files))
    });
    let users =
        executors.iter().flat_map(|(framework, id)| fs::read_dir(layout.run(framework, id).join(private_tmp::USERS)));
    let temporary = users
        .flatten()
        .flatten()
        .map(|entry| (Directory::TemporaryFiles(entry.file_name().to_string_lossy().into_owned()), entry.path()));
    volumes.chain(temporary).collect()
}

/// Walks in steps, so that the agent can stop in between.
async fn measure(path: &Path) -> Option<u64> {
    let path = path.to_owned();
    let mut walk = spawn_blocking(move || Walk::begin(&path)).await.ok()?.ok()?;
    loop {
        match spawn_blocking(move || (walk.advance(STEP_ENTRIES), walk)).await.ok()? {
            (Some(size), _) => return Some(size),
            (None, rest) => walk = rest,
        }
    }
}

impl Usages {
    /// A sentence that names them, with a space before it. Empty: none is known.
    pub(crate) fn largest_writers(&self) -> String {
        let meters = self.meters();
        let tasks = meters.sandboxes.iter().map(|(key, size)| (*size, format!("task {}", key.task)));
        let others = meters.directories.iter().map(|(directory, size)| match directory {
            Directory::Volume(info) => (*size, format!("volume {}", info.id)),
            Directory::TemporaryFiles(user) => (*size, format!("the temporary files of {user}")),
        });
        let mut all: Vec<(u64, String)> = tasks.chain(others).filter(|(size, _)| *size >= WRITER_BYTES_MIN).collect();
        all.sort_unstable_by_key(|(size, _)| Reverse(*size));
        let named: Vec<_> =
            all.iter().take(NAMED_MAX).map(|(size, name)| format!("{name} ({})", bytes(*size))).collect();
        if named.is_empty() { String::new() } else { format!(" The largest writers: {}.", named.join(", ")) }
    }

    /// Nothing stops a volume at its size, because that would break its database.
    pub(crate) fn volumes_over_size(&self) -> Vec<AgentCondition> {
        let over = |(directory, used): &(Directory, u64)| {
            let Directory::Volume(info) = directory else { return None };
            let size = info.size_mib().map(|mib| mib.saturating_mul(1 << 20)).filter(|size| size < used)?;
            let message = format!(
                "Volume {} holds {}, but its size is {}. It takes room that the agent offers to others. Remove data \
                 there, or move it to a larger volume.",
                info.id,
                bytes(*used),
                bytes(size)
            );
            Some(AgentCondition::new(ConditionKind::VolumeOverSize, info.id.as_str(), &message))
        };
        self.meters().directories.iter().filter_map(over).take(NAMED_MAX).collect()
    }
}
