//! Scans the files of the GPU drivers, and builds the inventory of the machine's GPUs.

use super::{amd, cdi, nvidia};
use nix::{
    sys::stat::{major, minor},
    unistd::{AccessFlags, access, geteuid},
};
use proffer_proto::storage::v1::{DeviceNumber, Gpu, GpuFile, GpuInventory};
use proto_types::GpuDevice;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    os::unix::fs::{FileTypeExt, MetadataExt},
    path::Path,
};

#[derive(Debug, Default)]
pub(super) struct DetectedGpu {
    /// Empty: the driver tells none.
    pub(super) names: Vec<String>,
    pub(super) files: Vec<GpuFile>,
    /// Whether it is an instance of a GPU that is divided with MIG.
    pub(super) is_instance: bool,
    /// Whether it is in MIG mode, but not divided yet. No program can use it then.
    pub(super) lacks_instances: bool,
}

impl DetectedGpu {
    pub(super) fn missing_files(&self) -> impl Iterator<Item = &str> {
        self.files.iter().map(|file| file.path.as_str()).filter(|path| !Path::new(path).exists())
    }

    fn is_usable(&self) -> bool {
        !self.lacks_instances && self.missing_files().next().is_none()
    }
}

#[derive(Debug)]
pub(crate) struct DetectedGpus {
    gpus: Vec<DetectedGpu>,
    pub(crate) is_amd: bool,
    pub(super) lacks_uvm: bool,
    /// The names of the GPUs in CDI files, by position. Empty: no file describes that one.
    cdi_names: Vec<String>,
}

impl DetectedGpus {
    /// Looks at `proc`, `sys`, `dev` and the CDI files below `root`. A machine with NVIDIA's GPUs often has one of AMD
    /// in its processor, which is left alone.
    pub(crate) fn scan(root: &Path) -> Self {
        let mut gpus = nvidia::find(root);
        let is_amd = gpus.is_empty();
        if is_amd {
            gpus = amd::find(root);
        }
        let is_divided = gpus.iter().any(|gpu| gpu.is_instance || gpu.lacks_instances);
        // Programs count only GPUs with device files. A container sees the descriptions of all, but only its own files.
        for (index, gpu) in gpus.iter_mut().filter(|gpu| gpu.is_usable()).enumerate() {
            if is_amd {
                // AMD's UUIDs are not unique if a GPU is partitioned.
                gpu.names.insert(0, index.to_string());
            } else if !is_divided || gpu.names.is_empty() {
                gpu.names.push(index.to_string());
            }
        }
        let cdi_names = if gpus.is_empty() { Vec::new() } else { cdi::names(root, &gpus) };
        let lacks_uvm = !is_amd && !nvidia::load_uvm(root);
        Self { is_amd: is_amd && !gpus.is_empty(), lacks_uvm, gpus, cdi_names }
    }

    pub(crate) fn usable(&self) -> Vec<GpuDevice> {
        self.gpus.iter().filter(|gpu| gpu.is_usable()).filter_map(|gpu| gpu.names.first()?.parse().ok()).collect()
    }

    /// The device files that GPUs lack. If an operator has named GPUs and the agent found them all, the others don't matter.
    pub(crate) fn missing_files(&self, named: Option<&[GpuDevice]>) -> BTreeSet<&str> {
        let is_usable = |name: String| self.gpus.iter().any(|gpu| gpu.names.contains(&name) && gpu.is_usable());
        if named.is_some_and(|named| named.iter().map(ToString::to_string).all(is_usable)) {
            return BTreeSet::new();
        }
        self.gpus.iter().flat_map(DetectedGpu::missing_files).collect()
    }

    /// A device file of the offered GPUs that tasks cannot open, although a root agent gives them the file's group.
    pub(super) fn closed_file(&self, named: Option<&[GpuDevice]>) -> Option<&str> {
        let is_offered = |gpu: &&DetectedGpu| {
            gpu.is_usable() && named.is_none_or(|named| named.iter().any(|name| gpu.names.contains(&name.to_string())))
        };
        let is_closed = |path: &&str| {
            let is_root_only = |file: fs::Metadata| file.mode() & if file.gid() == 0 { 0o004 } else { 0o044 } == 0;
            if geteuid().is_root() {
                fs::metadata(path).is_ok_and(is_root_only)
            } else {
                access(*path, AccessFlags::R_OK).is_err()
            }
        };
        self.gpus.iter().filter(is_offered).flat_map(|gpu| &gpu.files).map(|file| file.path.as_str()).find(is_closed)
    }

    /// The index of each name. CUDA only finds the instances of divided GPUs by name, and then counts the others differently.
    pub(crate) fn indexes(&self) -> BTreeMap<GpuDevice, usize> {
        let is_divided = self.gpus.iter().any(|gpu| gpu.is_instance || gpu.lacks_instances);
        let counted = self.gpus.iter().filter(|gpu| gpu.is_usable() && !is_divided).enumerate();
        let names = counted.flat_map(|(index, gpu)| gpu.names.iter().map(move |name| (name, index)));
        names.filter_map(|(name, index)| Some((name.parse().ok()?, index))).collect()
    }

    /// What executors need to know. It has the GPUs without device files too, because the files may appear later.
    pub(crate) fn inventory(&self, unrestricted: bool) -> GpuInventory {
        let gpu = |(gpu, cdi_name): (&DetectedGpu, &String)| Gpu {
            names: gpu.names.clone(),
            files: gpu.files.clone(),
            cdi_name: cdi_name.clone(),
        };
        GpuInventory { gpus: self.gpus.iter().zip(&self.cdi_names).map(gpu).collect(), amd: self.is_amd, unrestricted }
    }
}

/// A device file with its number, or with the number that it will have once it exists.
pub(super) fn device(path: &Path, expected: Option<DeviceNumber>) -> GpuFile {
    let number = fs::metadata(path).map_or(expected, |file| {
        let major = u32::try_from(major(file.rdev())).ok()?;
        let minor = u32::try_from(minor(file.rdev())).ok()?;
        file.file_type().is_char_device().then_some(DeviceNumber { major, minor })
    });
    GpuFile { path: path.display().to_string(), number }
}

pub(super) fn entries(directory: &Path) -> BTreeSet<String> {
    let entries = fs::read_dir(directory).into_iter().flatten().flatten();
    entries.filter_map(|entry| entry.file_name().into_string().ok()).collect()
}

/// The numbers of the names in a directory that consist of this prefix and a number.
pub(super) fn numbered(directory: &Path, prefix: &str) -> BTreeSet<u32> {
    entries(directory).iter().filter_map(|name| name.strip_prefix(prefix)?.parse().ok()).collect()
}

/// The value of a line `NAME: VALUE` or `NAME VALUE` in a file of a driver.
pub(super) fn field<T: std::str::FromStr>(file: &Path, name: &str) -> Option<T> {
    let text = fs::read_to_string(file).ok()?;
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix([':', ' ']))?;
    value.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use tempfile::TempDir;

    fn write(root: &TempDir, path: &str, text: &str) {
        let path = root.path().join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn describe(root: &TempDir, address: &str, uuid: &str, minor: u32) {
        let text = format!("Model: \t\t NVIDIA H200\nIRQ:   \t\t 57\nGPU UUID: \t {uuid}\nDevice Minor: \t {minor}\n");
        write(root, &format!("proc/driver/nvidia/gpus/{address}/information"), &text);
    }

    fn usable(root: &TempDir) -> Vec<String> {
        DetectedGpus::scan(root.path()).usable().iter().map(ToString::to_string).collect()
    }

    fn indexes(root: &TempDir) -> String {
        format!("{:?}", DetectedGpus::scan(root.path()).indexes())
    }

    #[test]
    fn gpus_are_found_by_uuid_in_the_order_of_the_bus() {
        let root = tempfile::tempdir().unwrap();
        assert!(usable(&root).is_empty());
        for name in ["nvidia0", "nvidia2", "nvidiactl", "nvidia-uvm", "null"] {
            write(&root, &format!("dev/{name}"), "");
        }
        assert_eq!(usable(&root), ["0", "1"], "without descriptions");
        describe(&root, "0000:81:00.0", "GPU-b", 0);
        describe(&root, "0000:01:00.0", "GPU-????????", 2);
        describe(&root, "0000:41:00.0", "GPU-c", 1);
        assert_eq!(usable(&root), ["0", "GPU-b"]);
        assert_eq!(indexes(&root), "{0: 0, 1: 1, GPU-b: 1}");
    }

    #[test]
    fn gpus_without_device_files_are_reported_and_still_denied() {
        let root = tempfile::tempdir().unwrap();
        describe(&root, "0000:01:00.0", "GPU-a", 0);
        describe(&root, "0000:02:00.0", "GPU-b", 1);
        write(&root, "dev/nvidia0", "");
        let detected = DetectedGpus::scan(root.path());
        let missing = |named: Option<&str>| {
            let named = named.map(|text| crate::resources::gpus::named(text).unwrap());
            detected.missing_files(named.as_deref()).into_iter().collect::<String>()
        };
        assert!(missing(None).ends_with("/dev/nvidia1") && missing(Some("0,1")) == missing(None));
        assert_eq!(missing(Some("GPU-a")) + &missing(Some("none")), "");
        assert_eq!(detected.inventory(false).gpus[1].files[0].number, Some(DeviceNumber { major: 195, minor: 1 }));
    }

    #[test]
    fn a_divided_gpu_is_offered_as_its_instances() {
        let root = tempfile::tempdir().unwrap();
        describe(&root, "0000:01:00.0", "GPU-a", 1);
        describe(&root, "0000:02:00.0", "GPU-b", 0);
        for (place, minor) in [("gi2", 21), ("gi2/ci0", 22), ("gi11", 102), ("gi11/ci0", 103)] {
            let access = format!("proc/driver/nvidia/capabilities/gpu1/mig/{place}/access");
            write(&root, &access, &format!("DeviceFileMinor: {minor}\nDeviceFileMode: 292\n"));
            write(&root, &format!("dev/nvidia-caps/nvidia-cap{minor}"), "");
        }
        ["dev/nvidia0", "dev/nvidia1"].iter().for_each(|path| write(&root, path, ""));
        assert_eq!(usable(&root), ["MIG-GPU-a/2/0", "MIG-GPU-a/11/0", "GPU-b"]);
        assert_eq!(indexes(&root), "{}");
        let nodes = |last: u32| {
            let caps = [last - 1, last].map(|minor| format!("{{path: /dev/nvidia-caps/nvidia-cap{minor}}}"));
            format!("containerEdits: {{deviceNodes: [{{path: /dev/nvidia1}}, {}]}}", caps.join(", "))
        };
        let devices = format!("- name: \"0:0\"\n  {}\n- name: \"0:1\"\n  {}\n", nodes(103), nodes(22));
        write(&root, "etc/cdi/nvidia.yaml", &format!("kind: nvidia.com/gpu\ndevices:\n{devices}"));
        assert_eq!(DetectedGpus::scan(root.path()).cdi_names, ["nvidia.com/gpu=0:1", "nvidia.com/gpu=0:0", ""]);
    }

    #[test]
    fn a_gpu_in_mig_mode_is_not_offered_without_instances() {
        let root = tempfile::tempdir().unwrap();
        for (minor, uuid) in [(0, "GPU-a"), (1, "GPU-b")] {
            describe(&root, &format!("0000:0{minor}:00.0"), uuid, minor);
            write(&root, &format!("dev/nvidia{minor}"), "");
            fs::create_dir_all(root.path().join(format!("proc/driver/nvidia/capabilities/gpu{minor}/mig"))).unwrap();
        }
        write(&root, "usr/bin/nvidia-smi", "#!/bin/sh\necho 'GPU-a, Enabled'; echo 'GPU-b, Disabled'\n");
        let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        fs::set_permissions(root.path().join("usr/bin/nvidia-smi"), executable).unwrap();
        assert_eq!(usable(&root), ["GPU-b"]);
    }

    #[test]
    fn the_scan_loads_nvidia_uvm_and_finds_closed_files() {
        let root = tempfile::tempdir().unwrap();
        let set_mode = |path, mode| {
            fs::set_permissions(root.path().join(path), std::os::unix::fs::PermissionsExt::from_mode(mode)).unwrap()
        };
        write(&root, "dev/nvidia0", "");
        write(&root, "dev/nvidiactl", "");
        let script = format!("#!/bin/sh\n[ \"$*\" = '-u -c=0' ] && : >{}/dev/nvidia-uvm\n", root.path().display());
        write(&root, "usr/bin/nvidia-modprobe", &script);
        assert!(DetectedGpus::scan(root.path()).lacks_uvm, "the program cannot run");
        set_mode("usr/bin/nvidia-modprobe", 0o755);
        let detected = DetectedGpus::scan(root.path());
        assert!(!detected.lacks_uvm);
        for (mode, is_closed) in [(0o666, false), (0, true)] {
            set_mode("dev/nvidia0", mode);
            assert_eq!(detected.closed_file(None).is_some(), is_closed);
        }
        assert_eq!(detected.closed_file(Some(&[])), None);
    }

    #[test]
    fn cdi_files_are_read_as_yaml_and_json() {
        let root = tempfile::tempdir().unwrap();
        for minor in 0..2 {
            describe(&root, &format!("0000:0{minor}:00.0"), &format!("GPU-{minor}x"), minor);
            write(&root, &format!("dev/nvidia{minor}"), "");
        }
        let json = r#"{"kind": "nvidia.com/gpu", "devices": [{"name": "all"}, {"name": "0"}, {"name": "GPU-0x"}]}"#;
        write(&root, "var/run/cdi/a.json", json);
        write(&root, "etc/cdi/b.yaml", "\u{feff}---\r\nkind: nvidia.com/gpu\r\ndevices:\r\n- name: \"1\"\r\n");
        write(&root, "etc/cdi/broken.yaml", "[");
        write(&root, "etc/cdi/a.yaml", "kind: example.com/net\ndevices: [{name: \"1\"}]");
        assert_eq!(DetectedGpus::scan(root.path()).cdi_names, ["nvidia.com/gpu=GPU-0x", "nvidia.com/gpu=1"]);
    }

    #[test]
    fn amd_gpus_are_the_nodes_that_compute() {
        let root = tempfile::tempdir().unwrap();
        for (node, simds, minor) in [(0, 0, 0), (2, 304, 136), (10, 304, 128)] {
            let text = format!("cpu_cores_count 0\nsimd_count {simds}\ndrm_render_minor {minor}\nunique_id {minor}\n");
            write(&root, &format!("sys/class/kfd/kfd/topology/nodes/{node}/properties"), &text);
            write(&root, &format!("dev/dri/renderD{minor}"), "");
        }
        assert!(DetectedGpus::scan(root.path()).missing_files(None).iter().any(|path| path.ends_with("/dev/kfd")));
        write(&root, "dev/kfd", "");
        assert!(DetectedGpus::scan(root.path()).is_amd);
        assert_eq!(usable(&root), ["0", "1"]);
        assert_eq!(indexes(&root), "{0: 0, 1: 1, GPU-0000000000000080: 1, GPU-0000000000000088: 0}");
    }
}
