//! How a container gets its GPUs: through the Container Device Interface (CDI), through NVIDIA's hook, or as device files.
//!
//! The hook allows devices without the engine's knowledge, so `systemctl daemon-reload` denies them again. CDI therefore
//! comes first, and with the hook the engine gets the device files too.

use crate::{
    docker::{
        Error, Spec,
        engine::{SHORT_TIMEOUT, call},
        version::EngineKind,
    },
    host::gpus,
    layout::Layout,
};
use bollard::{
    Docker,
    models::{ContainerCreateBody, DeviceMapping, DeviceRequest, HostConfig},
};
use proffer_proto::storage::v1::{Gpu, GpuInventory};
use proto_types::{GpuDevice, ResourceName};
use std::{collections::BTreeSet, env, fs, os::unix::fs::FileTypeExt};

/// Earlier versions ignore all requests for devices that come through Docker's interface.
const PODMAN_WITH_CDI: (u32, u32) = (5, 4);

const PODMAN_HOOKS: [&str; 2] = ["/usr/share/containers/oci/hooks.d", "/etc/containers/oci/hooks.d"];

/// The files that programs need besides those of their GPUs.
const NVIDIA_FILES: [&str; 3] = ["/dev/nvidiactl", "/dev/nvidia-uvm", "/dev/nvidia-uvm-tools"];

#[derive(Debug, Clone, Copy)]
struct Support {
    engine_kind: EngineKind,
    has_hook: bool,
    has_cdi: bool,
}

pub(crate) async fn add(
    docker: &Docker,
    engine_kind: EngineKind,
    spec: &Spec,
    body: &mut ContainerCreateBody,
) -> Result<(), Error> {
    let count = i64::try_from(spec.task.resources.scalar(&ResourceName::Gpus).milli() / 1000).unwrap_or(i64::MAX);
    if count == 0 {
        return Ok(());
    }
    let support =
        Support { engine_kind, has_hook: has_hook(engine_kind), has_cdi: has_cdi(docker, engine_kind).await? };
    let inventory = gpus::read(&Layout::around(&spec.sandbox));
    let added = request(&inventory, &spec.gpus, count, support, body.host_config.get_or_insert_default());
    added.map_err(|reason| Error::Refused { what: "give the container its GPUs", reason: reason.to_owned() })
}

async fn has_cdi(docker: &Docker, engine_kind: EngineKind) -> Result<bool, Error> {
    if engine_kind == EngineKind::Podman {
        let version = call(SHORT_TIMEOUT, docker.version()).await?.map_err(|error| Error::of("be reached", &error))?;
        return Ok(version.version.as_deref().and_then(release).is_none_or(|release| release >= PODMAN_WITH_CDI));
    }
    let info = call(SHORT_TIMEOUT, docker.info()).await?;
    Ok(info.is_ok_and(|info| info.cdi_spec_dirs.is_some_and(|directories| !directories.is_empty())))
}

fn release(version: &str) -> Option<(u32, u32)> {
    let mut numbers = version.split('.').map(str::parse);
    Some((numbers.next()?.ok()?, numbers.next()?.ok()?))
}

fn has_hook(engine_kind: EngineKind) -> bool {
    match engine_kind {
        EngineKind::Docker => env::split_paths(&env::var_os("PATH").unwrap_or_default())
            .any(|directory| directory.join("nvidia-container-runtime-hook").exists()),
        EngineKind::Podman => {
            let mut hooks = PODMAN_HOOKS.iter().flat_map(fs::read_dir).flatten().flatten();
            hooks.any(|hook| hook.file_name().to_string_lossy().contains("nvidia"))
        }
    }
}

fn request(
    inventory: &GpuInventory,
    names: &[GpuDevice],
    count: i64,
    support: Support,
    host: &mut HostConfig,
) -> Result<(), &'static str> {
    let positions = gpus::positions(inventory, names).unwrap_or_default();
    let known: Vec<&Gpu> = positions.iter().map(|position| &inventory.gpus[*position]).collect();
    let files = || known.iter().flat_map(|gpu| &gpu.files).map(|file| file.path.as_str());
    for group in gpus::groups(files()) {
        host.group_add.get_or_insert_default().push(group.to_string());
    }
    if inventory.amd && !known.is_empty() {
        // ROCm's libraries are in the image, so the device files are enough.
        add_files(files().collect(), host);
        return Ok(());
    }
    let names: Vec<String> = names.iter().map(ToString::to_string).collect();
    // An operator may have named the GPUs as CDI does.
    let is_named = !names.is_empty() && names.iter().all(|name| name.contains('='));
    let is_described = !known.is_empty() && known.iter().all(|gpu| !gpu.cdi_name.is_empty());
    let request = if is_named || is_described && (support.has_cdi || !support.has_hook) {
        if support.engine_kind == EngineKind::Podman && !support.has_cdi {
            return Err("Podman before version 5.4 ignores CDI devices in requests to its socket; upgrade Podman");
        }
        let ids = if is_named { names } else { known.iter().map(|gpu| gpu.cdi_name.clone()).collect() };
        DeviceRequest { driver: Some("cdi".to_owned()), device_ids: Some(ids), ..DeviceRequest::default() }
    } else if support.engine_kind == EngineKind::Podman && !support.has_hook {
        return Err("Podman needs version 5.4 and a CDI file that describes them. Run `nvidia-ctk cdi generate \
                    --output=/etc/cdi/nvidia.yaml`, and restart the agent");
    } else {
        let is_device = |path: &&str| fs::metadata(path).is_ok_and(|file| file.file_type().is_char_device());
        add_files(files().chain(NVIDIA_FILES).filter(is_device).collect(), host);
        // An agent of the first release assigns none; the engine then gives the first ones of the machine.
        let (count, device_ids) = if names.is_empty() { (Some(count), None) } else { (None, Some(names)) };
        let capabilities = Some(vec![vec!["gpu".to_owned()]]);
        DeviceRequest { count, device_ids, capabilities, ..DeviceRequest::default() }
    };
    host.device_requests.get_or_insert_default().push(request);
    Ok(())
}

fn add_files(paths: BTreeSet<&str>, host: &mut HostConfig) {
    host.devices.get_or_insert_default().extend(paths.into_iter().map(|path| DeviceMapping {
        path_on_host: Some(path.to_owned()),
        path_in_container: Some(path.to_owned()),
        cgroup_permissions: Some("rw".to_owned()),
    }));
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The driver and the devices of the request for one GPU, or why there is none.
    fn asked(name: &str, cdi_name: &str, engine_kind: EngineKind, has_hook: bool, version: &str) -> String {
        let gpu = Gpu { names: vec!["GPU-a".to_owned()], files: Vec::new(), cdi_name: cdi_name.to_owned() };
        let inventory = GpuInventory { gpus: vec![gpu], ..GpuInventory::default() };
        let first = if engine_kind == EngineKind::Podman { PODMAN_WITH_CDI } else { (28, 2) };
        let support = Support { engine_kind, has_hook, has_cdi: release(version).unwrap() >= first };
        let mut host = HostConfig::default();
        if let Err(why) = request(&inventory, &[name.parse().unwrap()], 1, support, &mut host) {
            return why.to_owned();
        }
        let DeviceRequest { driver, device_ids, .. } = host.device_requests.unwrap().remove(0);
        format!("{} {}", driver.as_deref().unwrap_or("hook"), device_ids.unwrap().concat())
    }

    #[test]
    fn with_the_hook_the_engine_knows_the_device_files() {
        let file = proffer_proto::storage::v1::GpuFile { path: "/dev/full".to_owned(), number: None };
        let gpu = Gpu { names: vec!["0".to_owned()], files: vec![file], cdi_name: String::new() };
        let inventory = GpuInventory { gpus: vec![gpu], ..GpuInventory::default() };
        let mut host = HostConfig::default();
        let support = Support { engine_kind: EngineKind::Docker, has_hook: true, has_cdi: true };
        request(&inventory, &[GpuDevice::from_index(0)], 1, support, &mut host).unwrap();
        assert_eq!(host.devices.unwrap()[0].path_on_host.as_deref(), Some("/dev/full"));
    }

    #[test]
    fn cdi_comes_before_the_hook_and_podman_never_drops_a_request() {
        let cdi = "nvidia.com/gpu=0";
        assert_eq!(asked("GPU-a", cdi, EngineKind::Docker, true, "28.2.2"), "cdi nvidia.com/gpu=0");
        assert_eq!(asked("GPU-a", cdi, EngineKind::Docker, true, "20.10.24"), "hook GPU-a");
        assert_eq!(asked("GPU-a", "", EngineKind::Docker, false, "28.2.2"), "hook GPU-a");
        assert_eq!(asked("GPU-a", cdi, EngineKind::Docker, false, "28.2.2"), "cdi nvidia.com/gpu=0");
        assert_eq!(asked("intel.com/gpu=1", "", EngineKind::Docker, true, "28.2.2"), "cdi intel.com/gpu=1");
        assert_eq!(asked("GPU-a", cdi, EngineKind::Podman, false, "5.10.0-dev"), "cdi nvidia.com/gpu=0");
        assert_eq!(asked("GPU-a", cdi, EngineKind::Podman, true, "4.3.1"), "hook GPU-a");
        assert!(asked("GPU-a", cdi, EngineKind::Podman, false, "4.3.1").contains("before version 5.4"));
        assert!(asked("GPU-a", "", EngineKind::Podman, false, "5.4.0").contains("nvidia-ctk cdi generate"));
    }
}
