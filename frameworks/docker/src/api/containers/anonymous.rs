//! Labels the anonymous volumes of a new container with their owner, who may prune them after the container has gone.
//!
//! An engine only takes a volume's labels from an entry of `Mounts`, so each anonymous volume gets one.

use super::{items, success, text};
use crate::api::{Call, Failure, records};
use proto_types::AgentId;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// `image` is the image's `Config`. The references in `VolumesFrom` must be resolved.
pub(super) async fn label(call: &Call, agent: &AgentId, body: &mut Value, image: &Value) -> Result<(), Failure> {
    let sources: Vec<String> = items(&body["HostConfig"]["VolumesFrom"]).map(|entry| text(entry).to_owned()).collect();
    let mut inherited = BTreeSet::new();
    for source in sources {
        let id = source.split(':').next().unwrap_or_default();
        let described = success(call.term.engines.get(agent, &call.path(&["containers", id, "json"])).await?)?;
        inherited.extend(items(&described["Mounts"]).map(|mount| clean(text(&mount["Destination"]))));
    }
    add_mounts(body, image, inherited);
    let mounts = body["HostConfig"].get_mut("Mounts").and_then(Value::as_array_mut).into_iter().flatten();
    for mount in mounts.filter(|mount| mount["Type"] == "volume" && text(&mount["Source"]).is_empty()) {
        records::mark_as_own(call, &mut mount["VolumeOptions"]);
    }
    Ok(())
}

/// Adds an entry for each volume that the engine would create by itself, except at the paths that are already `taken`.
fn add_mounts(body: &mut Value, image: &Value, mut taken: BTreeSet<String>) {
    let keys = |map: &Value| map.as_object().into_iter().flatten().map(|(key, _)| key.clone()).collect::<Vec<_>>();
    let declared = [keys(&body["Volumes"]), keys(&image["Volumes"])].concat();
    let host_config = &mut body["HostConfig"];
    let mut targets = Vec::new();
    if let Some(Value::Array(binds)) = host_config.get_mut("Binds") {
        let is_anonymous = |bind: &mut Value| text(bind).starts_with('/') && !text(bind).contains(':');
        targets.extend(binds.extract_if(.., is_anonymous).map(|bind| clean(text(&bind))));
    }
    taken.extend(targets.iter().cloned());
    taken.extend(items(&host_config["Binds"]).filter_map(|bind| text(bind).split(':').nth(1)).map(clean));
    taken.extend(items(&host_config["Mounts"]).map(|mount| clean(text(&mount["Target"]))));
    taken.extend(keys(&host_config["Tmpfs"]).iter().map(|path| clean(path)));
    targets.extend(declared.iter().map(|path| clean(path)).filter(|path| taken.insert(path.clone())));

    let driver = records::text(host_config, "VolumeDriver").map(|name| json!({"Name": name}));
    let new = |target| json!({"Type": "volume", "Target": target, "VolumeOptions": {"DriverConfig": driver}});
    if !targets.is_empty() {
        let mounts: Value = items(&host_config["Mounts"]).cloned().chain(targets.into_iter().map(new)).collect();
        host_config["Mounts"] = mounts;
    }
}

/// The absolute path without `.`, `..` and spare slashes, as engines compare it.
fn clean(path: &str) -> String {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => _ = parts.pop(),
            _ => parts.push(part),
        }
    }
    format!("/{}", parts.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_anonymous_volume_gets_one_mount_and_hides_no_other() {
        let mut body = json!({"Volumes": {"/asked": {}, "/both/": {}}, "HostConfig": {
            "Binds": ["/path", "data:/named/:ro"], "Tmpfs": {"/tmp": ""}, "Mounts": [{"Target": "/x/../mounted"}],
        }});
        let declared = ["/both", "/inherited", "/mounted", "/named", "/path", "/tmp", "relative"];
        let image = json!({"Volumes": declared.iter().map(|path| (*path, json!({}))).collect::<Value>()});
        add_mounts(&mut body, &image, ["/inherited".to_owned()].into());
        let added: Vec<_> = items(&body["HostConfig"]["Mounts"]).skip(1).map(|mount| text(&mount["Target"])).collect();
        assert_eq!(added, ["/path", "/asked", "/both", "/relative"]);
        assert_eq!(body["HostConfig"]["Binds"], json!(["data:/named/:ro"]));
    }
}
