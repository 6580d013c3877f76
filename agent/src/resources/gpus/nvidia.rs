//! NVIDIA's GPUs, and the instances of those that are divided with MIG.

use super::scan::{DetectedGpu, device, entries, field, numbered};
use proffer_proto::storage::v1::{DeviceNumber, GpuFile};
use proto_types::GpuDevice;
use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

/// The major number of `/dev/nvidiaN`.
const MAJOR: u32 = 195;

/// How long `nvidia-smi` may take. It initialises each GPU.
const NVIDIA_SMI_TIMEOUT: Duration = Duration::from_secs(30);

/// The GPUs, in the order of their addresses on the bus, as NVIDIA numbers them.
pub(super) fn find(root: &Path) -> Vec<DetectedGpu> {
    let gpus = described(root);
    let lacks_driver = gpus.is_empty() && has_card_without_driver(root);
    if !lacks_driver && gpus.iter().all(|gpu| gpu.missing_files().next().is_none()) {
        return gpus;
    }
    // After a boot, the first program that uses a GPU loads the driver and creates its device files.
    run(root, "nvidia-smi", &["-L"]);
    let gpus = described(root);
    if gpus.is_empty() {
        tracing::warn!("this machine has a GPU of NVIDIA, but its driver is not loaded, so the GPU is not offered");
    }
    gpus
}

/// Loads the module `nvidia-uvm`, and returns false if a running driver still lacks it. CUDA would load it through a
/// setuid program, which does not work for a task that may not gain privileges.
pub(super) fn load_uvm(root: &Path) -> bool {
    let file = root.join("dev/nvidia-uvm");
    if !file.exists() {
        run(root, "nvidia-modprobe", &["-u", "-c=0"]);
    }
    file.exists() || !root.join("dev/nvidiactl").exists()
}

/// Whether the bus has a GPU of NVIDIA that no driver has taken, also none for virtual machines.
fn has_card_without_driver(root: &Path) -> bool {
    let bus = root.join("sys/bus/pci/devices");
    entries(&bus).iter().map(|address| bus.join(address)).any(|card| {
        let has =
            |file: &str, start: &str| fs::read_to_string(card.join(file)).is_ok_and(|text| text.starts_with(start));
        has("vendor", "0x10de") && has("class", "0x03") && !card.join("driver").exists()
    })
}

fn described(root: &Path) -> Vec<DetectedGpu> {
    let driver = root.join("proc/driver/nvidia/gpus");
    let read = |address: &String| {
        let information = driver.join(address).join("information");
        // Until a GPU was used, some drivers write question marks.
        Some((field(&information, "Device Minor")?, field::<GpuDevice>(&information, "GPU UUID")))
    };
    let mut gpus: Vec<(u32, Option<GpuDevice>)> = entries(&driver).iter().filter_map(read).collect();
    let minors = numbered(&root.join("dev"), "nvidia");
    if minors.iter().any(|minor| gpus.iter().all(|(known, _)| known != minor)) {
        gpus = minors.into_iter().map(|minor| (minor, None)).collect();
    }
    // Only GPUs that can be divided have this directory.
    let is_divisible = gpus.iter().any(|(minor, _)| mig_directory(root, *minor).is_dir());
    let in_mig_mode = if is_divisible { in_mig_mode(root) } else { Vec::new() };
    let mut all: Vec<_> =
        gpus.into_iter().flat_map(|(minor, uuid)| whole_or_instances(root, minor, uuid.as_ref())).collect();
    for gpu in all.iter_mut().filter(|gpu| gpu.names.iter().any(|name| in_mig_mode.contains(name))) {
        tracing::warn!("{} is in MIG mode and has no instances, so it is not offered", gpu.names[0]);
        gpu.lacks_instances = true;
    }
    all
}

fn mig_directory(root: &Path, minor: u32) -> PathBuf {
    root.join(format!("proc/driver/nvidia/capabilities/gpu{minor}/mig"))
}

/// The UUIDs of the GPUs in MIG mode. The driver's files do not tell.
fn in_mig_mode(root: &Path) -> Vec<String> {
    let modes =
        run(root, "nvidia-smi", &["--query-gpu=uuid,mig.mode.current", "--format=csv,noheader"]).unwrap_or_default();
    modes.lines().filter_map(|line| line.trim().strip_suffix(", Enabled")).map(str::to_owned).collect()
}

fn whole_or_instances(root: &Path, minor: u32, uuid: Option<&GpuDevice>) -> Vec<DetectedGpu> {
    let file = device(&root.join(format!("dev/nvidia{minor}")), Some(DeviceNumber { major: MAJOR, minor }));
    let instances = uuid.map(|uuid| instances(root, minor, uuid, &file)).unwrap_or_default();
    if !instances.is_empty() {
        return instances;
    }
    vec![DetectedGpu {
        names: uuid.iter().map(ToString::to_string).collect(),
        files: vec![file],
        ..DetectedGpu::default()
    }]
}

/// Each compute instance of each GPU instance. A program needs a capability file for both.
fn instances(root: &Path, minor: u32, uuid: &GpuDevice, of_gpu: &GpuFile) -> Vec<DetectedGpu> {
    let capability = |place: &Path| {
        let minor: u32 = field(&place.join("access"), "DeviceFileMinor")?;
        Some(device(&root.join(format!("dev/nvidia-caps/nvidia-cap{minor}")), None))
    };
    let all = mig_directory(root, minor);
    let mut instances = Vec::new();
    for gpu_instance in numbered(&all, "gi") {
        let place = all.join(format!("gi{gpu_instance}"));
        for compute_instance in numbered(&place, "ci") {
            let files =
                [Some(of_gpu.clone()), capability(&place), capability(&place.join(format!("ci{compute_instance}")))];
            let names = vec![format!("MIG-{uuid}/{gpu_instance}/{compute_instance}")];
            instances.push(DetectedGpu {
                names,
                files: files.into_iter().flatten().collect(),
                is_instance: true,
                lacks_instances: false,
            });
        }
    }
    instances
}

/// The output of one of the driver's programs, which must fit into a pipe. None if it cannot run or hangs.
fn run(root: &Path, name: &str, arguments: &[&str]) -> Option<String> {
    let installed = Some(root.join("usr/bin").join(name)).filter(|path| path.exists());
    let mut command = Command::new(installed.unwrap_or_else(|| name.into()));
    let started = command.args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
    let mut program = started.ok()?;
    let deadline = Instant::now() + NVIDIA_SMI_TIMEOUT;
    while matches!(program.try_wait(), Ok(None)) {
        if Instant::now() > deadline {
            // It is not waited for: with a broken GPU it may hang in the kernel.
            let _ = program.kill();
            return None;
        }
        thread::sleep(Duration::from_millis(50));
    }
    std::io::read_to_string(program.stdout?).ok()
}
