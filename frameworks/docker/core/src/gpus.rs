//! Gives a container the GPUs of its claim.
//!
//! An engine fixes a container's devices at its creation. So the creation waits until the agent has assigned GPUs to
//! the first claim, and every later claim is pinned to the same ones.

use crate::{
    Answer, ClaimState, Container, Engine, Key, Pool, Refusal, amounts::gpus_of, containers::signed_labels,
    store::Object,
};
use proto_types::{GpuDevice, TaskStatus};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// The GPUs that a `HostConfig` names, as with `--gpus device=1`.
///
/// # Errors
/// One of the names is invalid.
pub fn named(host_config: &Value) -> Result<Vec<String>, Refusal> {
    let requests = host_config["DeviceRequests"].as_array().into_iter().flatten();
    let checked = |name: &str| match GpuDevice::new(name) {
        Ok(_) => Ok(name.to_owned()),
        Err(why) => Err(Refusal::Invalid(format!("HostConfig.DeviceRequests: {why}"))),
    };
    requests.flat_map(ids).filter(|id| is_gpu(id) && !is_all(id)).map(checked).collect()
}

/// Puts the container's GPUs into the requests that would leave the choice to the engine. Its named GPUs come first.
pub fn assign(host_config: &mut Value, gpus: &[String], engine: &Engine) {
    let mut assigned = gpus.iter().skip(named(host_config).map_or(0, |named| named.len())).cloned();
    for request in host_config.get_mut("DeviceRequests").and_then(Value::as_array_mut).into_iter().flatten() {
        let mut names: Vec<String> = Vec::new();
        if ids(request).next().is_none() {
            names.extend(assigned.by_ref().take(usize::try_from(gpus_of(request)).unwrap_or(usize::MAX)));
        }
        for id in ids(request) {
            names.push(match is_all(id).then(|| assigned.next()).flatten() {
                Some(gpu) if gpu.contains('=') => gpu,
                Some(gpu) => format!("{}{gpu}", id.trim_end_matches("all")),
                None => id.to_owned(),
            });
        }
        if names.is_empty() || !request.is_object() {
            continue;
        }
        // With NVIDIA's hook, `systemctl daemon-reload` takes the GPUs from a running container.
        match names.iter().map(|name| cdi_name(name, engine)).collect::<Option<Vec<_>>>() {
            Some(names) => *request = json!({"Driver": "cdi", "DeviceIDs": names}),
            None => {
                request["Count"] = 0.into();
                request["DeviceIDs"] = names.into();
            }
        }
    }
}

/// Images for CUDA ask for all GPUs in a variable, and get them if NVIDIA's runtime is the engine's default. This
/// replaces the value of the image. The client's own value stays only with `may_choose`.
pub fn hide_others(body: &mut Value, gpus: &[String], may_choose: bool) {
    let is_variable =
        |entry: &Value| entry.as_str().and_then(|text| text.split('=').next()) == Some(GpuDevice::RUNTIME_VARIABLE);
    let mut variables = body["Env"].as_array().cloned().unwrap_or_default();
    if !(may_choose && variables.iter().any(is_variable)) {
        variables.retain(|entry| !is_variable(entry));
        let visible = if gpus.is_empty() { "void".to_owned() } else { gpus.join(",") };
        variables.push(format!("{}={visible}", GpuDevice::RUNTIME_VARIABLE).into());
        body["Env"] = variables.into();
    }
}

fn ids(request: &Value) -> impl Iterator<Item = &str> {
    request["DeviceIDs"].as_array().into_iter().flatten().filter_map(Value::as_str)
}

/// CDI names other kinds of devices too.
fn is_gpu(id: &str) -> bool {
    !id.contains('=') || id.contains("/gpu=")
}

fn is_all(id: &str) -> bool {
    id == "all" || id.ends_with("/gpu=all")
}

fn cdi_name(gpu: &str, engine: &Engine) -> Option<String> {
    if gpu.contains('=') {
        return Some(gpu.to_owned());
    }
    let name = format!("nvidia.com/gpu={gpu}");
    engine.info["DiscoveredDevices"].as_array()?.iter().any(|device| device["ID"] == name).then_some(name)
}

impl Container {
    /// Whether it claims more GPUs than are known by name.
    #[must_use]
    pub fn lacks_gpus(&self) -> bool {
        (self.gpus.len() as u64) < self.amounts.gpus
    }

    /// The GPUs to create it with. A node executor before 0.5 tells none; then it gets the first, as from an engine.
    #[must_use]
    pub fn gpus_or_first(&self) -> Vec<String> {
        let first = (0..self.amounts.gpus).map(|index| index.to_string()).filter(|gpu| !self.gpus.contains(gpu));
        self.gpus.iter().cloned().chain(first).take(usize::try_from(self.amounts.gpus).unwrap_or(usize::MAX)).collect()
    }
}

impl Pool {
    /// For a new container: the GPUs that other containers need for their next start, the most needed last.
    pub(crate) fn avoided_gpus(&self, container: &Container) -> Option<Vec<GpuDevice>> {
        if !container.id.is_empty() || !container.lacks_gpus() {
            return None;
        }
        let keys = self.containers.on_agent(&container.agent);
        let mut users = BTreeMap::<&str, (bool, usize)>::new();
        for other in keys.iter().filter_map(|key| self.view.containers.get(key)) {
            for gpu in &other.gpus {
                let (restarts, count) = users.entry(gpu).or_default();
                *restarts |= other.has_restart_policy;
                *count += 1;
            }
        }
        let mut gpus: Vec<&str> = users.keys().copied().collect();
        gpus.sort_by_key(|gpu| users[gpu]);
        Some(gpus.into_iter().flat_map(GpuDevice::new).collect())
    }

    /// Notes the GPUs in the first update of a claim, unless the container exists already.
    pub(crate) fn note_gpus(&mut self, key: &Key, status: &TaskStatus) {
        if !status.data.is_empty() && self.container(key).is_ok_and(|one| one.id.is_empty() && one.lacks_gpus()) {
            let gpus = String::from_utf8_lossy(&status.data).split(',').map(str::to_owned).collect();
            self.change(key, |container| container.gpus = gpus);
            self.unsaved.now(Object::Container(key.clone()));
        }
    }

    pub(crate) fn has_claim_in(&self, key: &Key, state: ClaimState) -> bool {
        self.view.containers.get(key).and_then(|one| one.claim.as_ref()).is_some_and(|claim| claim.state == state)
    }

    pub(crate) fn assigned_gpus(&self, key: &Key) -> Result<Answer, Refusal> {
        let container = self.container(key)?;
        if !self.has_claim_in(key, ClaimState::Held) {
            return Err(Refusal::Unavailable(format!("the container got no GPUs: {}", self.why_unclaimed(&container))));
        }
        Ok(Answer::Assigned { labels: signed_labels(self, &container), container })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_engine_never_chooses_a_gpu() {
        let engine = Engine { info: json!({"DiscoveredDevices": [{"ID": "nvidia.com/gpu=7"}]}), ..Engine::default() };
        let hook = |ids: &[&str]| json!({"Count": 0, "DeviceIDs": ids});
        let cdi = |id: &str| json!({"Driver": "cdi", "DeviceIDs": [id]});
        for (requests, gpus, expected) in [
            (json!([{"Count": -1}]), "2", json!([hook(&["2"])])),
            (json!([{"Count": 2}, hook(&["3"])]), "3,0,1", json!([hook(&["0", "1"]), hook(&["3"])])),
            (json!([{"Count": 1}]), "7", json!([cdi("nvidia.com/gpu=7")])),
            (json!([cdi("nvidia.com/gpu=all")]), "2", json!([cdi("nvidia.com/gpu=2")])),
            (json!([cdi("example.com/net=all"), 5]), "2,3", json!([cdi("example.com/net=all"), 5])),
        ] {
            let mut host_config = json!({"DeviceRequests": requests});
            assign(&mut host_config, &gpus.split(',').map(str::to_owned).collect::<Vec<_>>(), &engine);
            assert_eq!(host_config["DeviceRequests"], expected);
        }
        assert!(named(&json!({"DeviceRequests": [hook(&["a b"])]})).is_err());
    }

    #[test]
    fn only_a_privileged_client_chooses_gpus_by_the_variable() {
        for (may_choose, expected) in [(false, "NVIDIA_VISIBLE_DEVICES=void"), (true, "NVIDIA_VISIBLE_DEVICES=all")] {
            let mut body = json!({"Env": ["A=1", "NVIDIA_VISIBLE_DEVICES=all"]});
            hide_others(&mut body, &[], may_choose);
            assert_eq!(body["Env"], json!(["A=1", expected]));
        }
    }
}
