//! The GPU inventory that the agent writes for its executors, and the device restrictions of process tasks.

use super::users::Account;
use crate::layout::Layout;
use nix::unistd::Gid;
use proffer_proto::storage::v1::{DeviceNumber, DeviceRestriction, Gpu, GpuInventory};
use prost::Message;
use proto_types::GpuDevice;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, OpenOptions},
    io::{self, ErrorKind, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt},
};

/// Tells the executors of this work directory, also those that already run.
pub fn publish(layout: &Layout, inventory: &GpuInventory) -> io::Result<()> {
    if *inventory == read(layout) {
        return Ok(());
    }
    if inventory.gpus.is_empty() {
        return fs::remove_file(layout.gpus())
            .or_else(|error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) });
    }
    let draft = layout.gpus().with_extension("new");
    let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&draft)?;
    file.write_all(&inventory.encode_to_vec())?;
    fs::rename(draft, layout.gpus())
}

/// Empty if the machine has no GPUs, or if the agent is of an earlier version.
pub(crate) fn read(layout: &Layout) -> GpuInventory {
    let bytes = fs::read(layout.gpus()).unwrap_or_default();
    GpuInventory::decode(bytes.as_slice()).unwrap_or_default()
}

/// The positions of a task's GPUs in the inventory. None: an operator has named one that the agent did not find.
pub(crate) fn positions(inventory: &GpuInventory, gpus: &[GpuDevice]) -> Option<Vec<usize>> {
    let position = |name: String| inventory.gpus.iter().position(|gpu| gpu.names.contains(&name));
    gpus.iter().map(ToString::to_string).map(position).collect()
}

/// What keeps a process with these GPUs from all others. None: there are no others, or it is not known which they are.
pub(crate) fn restriction(inventory: &GpuInventory, gpus: &[GpuDevice]) -> Option<DeviceRestriction> {
    let own = positions(inventory, gpus).filter(|_| !inventory.unrestricted)?;
    let allowed: Vec<DeviceNumber> = own.iter().flat_map(|position| numbers(&inventory.gpus[*position])).collect();
    let mut denied = Vec::new();
    for (_, other) in inventory.gpus.iter().enumerate().filter(|(position, _)| !own.contains(position)) {
        let before = denied.len();
        denied.extend(numbers(other).filter(|number| !allowed.contains(number)));
        // If another GPU stayed visible, the new indexes would be wrong.
        if denied.len() == before {
            return None;
        }
    }
    denied.sort_by_key(|number| (number.major, number.minor));
    denied.dedup();
    (!denied.is_empty()).then(|| DeviceRestriction { denied, environment: renumbered(inventory, &own) })
}

/// The devices that a process without GPUs must not open.
#[must_use]
pub fn denied_without_gpus(layout: &Layout) -> Vec<DeviceNumber> {
    restriction(&read(layout), &[]).map(|restriction| restriction.denied).unwrap_or_default()
}

/// Adds the groups that may open the machine's GPUs, such as `render`. An owner's id is a member of none.
#[must_use]
pub fn with_groups(mut account: Account, layout: &Layout) -> Account {
    let inventory = read(layout);
    for group in groups(inventory.gpus.iter().flat_map(|gpu| &gpu.files).map(|file| file.path.as_str())) {
        if !account.groups.contains(&Gid::from_raw(group)) {
            account.groups.push(Gid::from_raw(group));
        }
    }
    account
}

/// The groups that may do more with these files than everybody may. Root's group would open much more than GPUs.
pub(crate) fn groups<'a>(paths: impl Iterator<Item = &'a str>) -> BTreeSet<u32> {
    let files = paths.filter_map(|path| fs::metadata(path).ok());
    files
        .filter(|file| file.gid() != 0 && (file.mode() >> 3) & !file.mode() & 0o6 != 0)
        .map(|file| file.gid())
        .collect()
}

fn numbers(gpu: &Gpu) -> impl Iterator<Item = DeviceNumber> {
    gpu.files.iter().filter_map(|file| file.number)
}

/// CUDA and ROCm count only the GPUs that they can open.
fn renumbered(inventory: &GpuInventory, own: &[usize]) -> BTreeMap<String, String> {
    let index = |position: &usize| own.iter().filter(|other| *other < position).count().to_string();
    let indexes = own.iter().map(index).collect::<Vec<_>>().join(",");
    let variables = match (own.is_empty(), inventory.amd) {
        (true, _) => Vec::new(),
        (false, true) => vec![(GpuDevice::ROCM_VARIABLE, indexes.as_str())],
        (false, false) => vec![(GpuDevice::CUDA_VARIABLE, indexes.as_str()), GpuDevice::CUDA_ORDER],
    };
    variables.into_iter().map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_proto::storage::v1::GpuFile;

    /// GPUs with these names and minor numbers.
    fn inventory(gpus: &[(&str, &[u32])]) -> GpuInventory {
        let file =
            |minor: &u32| GpuFile { path: String::new(), number: Some(DeviceNumber { major: 195, minor: *minor }) };
        let gpu = |(name, minors): &(&str, &[u32])| Gpu {
            names: vec![(*name).to_owned()],
            files: minors.iter().map(file).collect(),
            cdi_name: String::new(),
        };
        GpuInventory { gpus: gpus.iter().map(gpu).collect(), ..GpuInventory::default() }
    }

    /// The denied minor numbers and the indexes.
    fn of(inventory: &GpuInventory, names: &[&str]) -> Option<String> {
        let gpus: Vec<GpuDevice> = names.iter().map(|name| name.parse().unwrap()).collect();
        let DeviceRestriction { denied, environment } = restriction(inventory, &gpus)?;
        let minors: Vec<u32> = denied.iter().map(|number| number.minor).collect();
        let name = if inventory.amd { GpuDevice::ROCM_VARIABLE } else { GpuDevice::CUDA_VARIABLE };
        Some(format!("{minors:?} {}", environment.get(name).map_or("-", String::as_str)))
    }

    #[test]
    fn a_process_counts_its_own_gpus_and_is_denied_the_others() {
        let mut three = inventory(&[("a", &[2]), ("b", &[0]), ("c", &[1])]);
        assert_eq!(of(&three, &[]).unwrap(), "[0, 1, 2] -");
        assert_eq!(of(&three, &["c", "a"]).unwrap(), "[0] 1,0");
        assert_eq!(of(&three, &["a", "b", "c"]), None);
        assert_eq!(of(&three, &["unknown"]), None, "it might be denied its own");
        three.amd = true;
        assert_eq!(of(&three, &["c"]).unwrap(), "[0, 2] 0");
        three.unrestricted = true;
        assert_eq!(of(&three, &["c"]), None);
        assert_eq!(of(&inventory(&[("a", &[]), ("b", &[0]), ("c", &[1])]), &["b"]), None, "a would still count");
    }

    #[test]
    fn instances_of_one_gpu_share_its_file() {
        let divided = inventory(&[("a", &[0, 10]), ("b", &[0, 11]), ("c", &[1, 12])]);
        assert_eq!(of(&divided, &["b"]).unwrap(), "[1, 10, 12] 0");
    }
}
