//! Tells from an engine's description whether an existing container needs `privileged`.
//!
//! The rules for new containers do not fit here, because the engine fills in its own defaults, such as its log driver.

use super::check::is_unset;
use docker_front_api::{copies, labels};
use serde_json::Value;

/// Fields of `HostConfig` that no engine sets by itself.
const PRIVILEGED_FIELDS: [&str; 6] =
    ["Privileged", "CapAdd", "Devices", "DeviceCgroupRules", "DeviceRequests", "CgroupParent"];

const MODES: [&str; 5] = ["NetworkMode", "PidMode", "IpcMode", "UTSMode", "UsernsMode"];

/// Whether the answer to `GET /containers/{id}/json` shows access to the machine. The settings count too, because the
/// containers of earlier releases lack [`labels::PRIVILEGED`].
#[must_use]
pub fn existing_needs_privileged(details: &Value) -> bool {
    let host_config = &details["HostConfig"];
    let has_driver_options = |mount: &Value| !is_unset(&mount["VolumeOptions"]["DriverConfig"]["Options"]);
    details["Config"]["Labels"][labels::PRIVILEGED] == "true"
        || PRIVILEGED_FIELDS.iter().any(|field| !is_unset(&host_config[field]))
        || MODES.iter().any(|mode| host_config[mode] == "host")
        || host_config["MaskedPaths"].as_array().is_some_and(Vec::is_empty)
        || items(&host_config["SecurityOpt"]).filter_map(Value::as_str).any(changes_confinement)
        || items(&host_config["Mounts"]).any(has_driver_options)
        || items(&details["Mounts"]).any(is_path_of_machine)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// When containers share a namespace, the engine itself adds the SELinux options of an ordinary container.
fn changes_confinement(option: &str) -> bool {
    let harmless = ["no-new-privileges", "label=user:", "label=role:", "label=level:"];
    let is_usual_type = ["label=type:container_t", "label=type:svirt_lxc_net_t"].contains(&option);
    !is_usual_type && !harmless.iter().any(|start| option.starts_with(start))
}

fn is_path_of_machine(mount: &Value) -> bool {
    let source = mount["Source"].as_str().unwrap_or_default();
    let volume = source.strip_suffix("/_data/file").and_then(|path| path.rsplit('/').next());
    let is_copy = volume.and_then(copies::kind_of) == Some(copies::FILE);
    mount["Type"] == "bind" && !is_copy && !is_pool_socket(source)
}

/// The `docker.sock` that leads to the pool is named after a hash.
fn is_pool_socket(path: &str) -> bool {
    let name = path.rsplit('/').next().and_then(|name| name.strip_suffix(".sock"));
    name.is_some_and(|name| name.len() == 32 && name.bytes().all(|byte| byte.is_ascii_hexdigit()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_the_engine_and_the_front_add_needs_no_permission() {
        let socket = format!("/var/lib/proffer/sockets/{}.sock", "a1".repeat(16));
        assert!(!existing_needs_privileged(&json!({
            "HostConfig": {
                "Privileged": false, "CapAdd": null, "Devices": [], "CgroupParent": "", "CgroupnsMode": "host",
                "IpcMode": "private", "MaskedPaths": ["/proc/kcore"], "LogConfig": {"Type": "journald"},
                "SecurityOpt": ["no-new-privileges", "label=type:container_t", "label=level:s0:c1,c2"],
                "Mounts": [{"Type": "volume", "VolumeOptions": {"NoCopy": true, "DriverConfig": {}}}],
            },
            "Mounts": [
                {"Type": "volume", "Source": "/var/lib/docker/volumes/data/_data"},
                {"Type": "bind", "Source": "/var/lib/docker/volumes/proffer-file-0a/_data/file"},
                {"Type": "bind", "Source": socket},
            ],
        })));
    }

    #[test]
    fn a_container_without_the_label_is_known_by_its_settings() {
        for details in [
            json!({"HostConfig": {"Privileged": true}}),
            json!({"HostConfig": {"CapAdd": ["SYS_ADMIN"]}}),
            json!({"HostConfig": {"PidMode": "host"}}),
            json!({"HostConfig": {"MaskedPaths": []}}),
            json!({"HostConfig": {"SecurityOpt": ["seccomp=unconfined"]}}),
            json!({"HostConfig": {"SecurityOpt": ["label=disable"]}}),
            json!({"HostConfig": {"Mounts": [{"VolumeOptions": {"DriverConfig": {"Options": {"device": "/"}}}}]}}),
            json!({"HostConfig": {"SecurityOpt": ["label=type:spc_t"]}}),
            json!({"Mounts": [{"Type": "bind", "Source": "/srv/proffer-file-server"}]}),
            json!({"Mounts": [{"Type": "bind", "Source": "/run/containerd/containerd.sock"}]}),
        ] {
            assert!(existing_needs_privileged(&details), "{details}");
        }
    }
}
