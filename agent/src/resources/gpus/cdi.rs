//! The names of NVIDIA's GPUs in the files of the Container Device Interface (CDI).

use super::scan::{DetectedGpu, entries};
use serde::Deserialize;
use std::{fs, path::Path};

const DIRECTORIES: [&str; 2] = ["etc/cdi", "var/run/cdi"];

const KIND: &str = "nvidia.com/gpu";

#[derive(Deserialize)]
struct File {
    kind: String,
    devices: Vec<Device>,
}

#[derive(Deserialize)]
struct Device {
    name: String,
    #[serde(default, rename = "containerEdits")]
    edits: Edits,
}

#[derive(Default, Deserialize)]
struct Edits {
    #[serde(default, rename = "deviceNodes")]
    nodes: Vec<Node>,
}

#[derive(Deserialize)]
struct Node {
    path: String,
}

/// The name of each GPU; empty if no file describes it.
pub(super) fn names(root: &Path, gpus: &[DetectedGpu]) -> Vec<String> {
    let devices = devices(root);
    let has_files = |device: &Device, gpu: &DetectedGpu| {
        let has = |path: &str| device.edits.nodes.iter().any(|node| path.ends_with(&node.path));
        gpu.files.iter().all(|file| has(&file.path))
    };
    let name = |gpu: &DetectedGpu| {
        let is_only_its = |device: &&Device| {
            has_files(device, gpu) && gpus.iter().filter(|other| has_files(device, other)).count() == 1
        };
        // The driver does not tell the names that CDI has for instances.
        let mut names = gpu.names.iter().filter(|_| !gpu.is_instance);
        let by_name = || names.find_map(|name| devices.iter().find(|device| device.name == *name));
        let device = devices.iter().find(is_only_its).or_else(by_name);
        device.map(|device| format!("{KIND}={}", device.name)).unwrap_or_default()
    };
    gpus.iter().map(name).collect()
}

fn devices(root: &Path) -> Vec<Device> {
    let mut devices = Vec::new();
    for directory in DIRECTORIES.map(|directory| root.join(directory)) {
        for name in entries(&directory).iter().filter(|name| name.ends_with(".yaml") || name.ends_with(".json")) {
            let path = directory.join(name);
            match read(&path) {
                Ok(file) if file.kind == KIND => devices.extend(file.devices),
                Ok(_) => {}
                Err(error) => tracing::warn!(path = %path.display(), %error, "cannot read a CDI file"),
            }
        }
    }
    devices
}

/// JSON is YAML too.
fn read(path: &Path) -> Result<File, Box<dyn std::error::Error>> {
    let text = fs::read_to_string(path)?;
    Ok(serde_saphyr::from_str(text.trim_start_matches('\u{feff}'))?)
}
