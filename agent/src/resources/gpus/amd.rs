//! Detects AMD's GPUs from the files of the ROCm driver.

use super::scan::{DetectedGpu, device, field, numbered};
use proffer_proto::storage::v1::{DeviceNumber, GpuFile};
use std::path::Path;

/// The major number of `/dev/dri/renderDN`.
const MAJOR: u32 = 226;

/// The GPUs, in the order of the driver's nodes, as ROCm numbers them.
pub(super) fn find(root: &Path) -> Vec<DetectedGpu> {
    let nodes = root.join("sys/class/kfd/kfd/topology/nodes");
    let gpu = |node: u32| {
        let properties = nodes.join(format!("{node}/properties"));
        // Processors are nodes too.
        field::<u32>(&properties, "simd_count").filter(|count| *count > 0)?;
        let minor: u32 = field(&properties, "drm_render_minor")?;
        let own = device(&root.join(format!("dev/dri/renderD{minor}")), Some(DeviceNumber { major: MAJOR, minor }));
        let shared = GpuFile { path: root.join("dev/kfd").display().to_string(), number: None };
        let uuid = field::<u64>(&properties, "unique_id").filter(|id| *id != 0).map(|id| format!("GPU-{id:016x}"));
        Some(DetectedGpu { names: uuid.into_iter().collect(), files: vec![own, shared], ..DetectedGpu::default() })
    };
    numbered(&nodes, "").into_iter().filter_map(gpu).collect()
}
