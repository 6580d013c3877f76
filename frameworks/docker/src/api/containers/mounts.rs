//! The volumes, directories and `docker.sock` that a new container mounts.

use super::{items, text};
use docker_front_api::mounts::is_engine_socket;
use serde_json::{Value, json};

const PROPAGATIONS: [&str; 6] = ["private", "rprivate", "shared", "rshared", "slave", "rslave"];

/// An entry of `Binds`. One without a source is an anonymous volume, and is left alone.
struct Bind<'a> {
    source: &'a str,
    target: &'a str,
    options: Option<&'a str>,
}

impl<'a> Bind<'a> {
    fn of(entry: &'a Value) -> Option<Self> {
        let mut parts = text(entry).splitn(3, ':');
        let source = parts.next().filter(|source| !source.is_empty())?;
        Some(Self { source, target: parts.next()?, options: parts.next() })
    }

    fn is_volume(&self) -> bool {
        !self.source.starts_with('/')
    }

    fn is_socket(&self) -> bool {
        !self.is_volume() && is_engine_socket(self.source, self.target)
    }

    fn with_source(&self, source: &str) -> Value {
        [source, self.target].into_iter().chain(self.options).collect::<Vec<_>>().join(":").into()
    }

    /// The same as an entry of `Mounts`, if that can express the options.
    fn as_mount(&self) -> Option<Value> {
        let mut mount = json!({"Type": "bind", "Source": self.source, "Target": self.target});
        for option in self.options.into_iter().flat_map(|options| options.split(',')) {
            match option {
                "ro" | "rw" => mount["ReadOnly"] = (option == "ro").into(),
                "consistent" | "cached" | "delegated" => {}
                _ if PROPAGATIONS.contains(&option) => mount["BindOptions"] = json!({"Propagation": option}),
                _ => return None,
            }
        }
        Some(mount)
    }
}

/// The named volumes. One that the mount gives options comes with the body that would create it.
pub(super) fn volumes(host_config: &Value) -> Vec<(String, Option<Value>)> {
    let volume = |name: &str, driver: &Value, options: &Value, labels: &Value| {
        let has_entries = |map: &Value| map.as_object().is_some_and(|map| !map.is_empty());
        let has_options = !text(driver).is_empty() || has_entries(options) || has_entries(labels);
        let body = || json!({"Name": name, "Driver": driver, "DriverOpts": options, "Labels": labels});
        (name.to_owned(), has_options.then(body))
    };
    let binds = items(&host_config["Binds"]).filter_map(Bind::of).filter(Bind::is_volume);
    let binds = binds.map(|bind| volume(bind.source, &host_config["VolumeDriver"], &Value::Null, &Value::Null));
    let mounts = items(&host_config["Mounts"]).filter(|mount| is_named_volume(mount)).map(|mount| {
        let options = &mount["VolumeOptions"];
        let driver = &mount["VolumeOptions"]["DriverConfig"];
        volume(text(&mount["Source"]), &driver["Name"], &driver["Options"], &options["Labels"])
    });
    binds.chain(mounts).collect()
}

pub(super) fn wants_engine_socket(host_config: &Value) -> bool {
    items(&host_config["Binds"]).filter_map(Bind::of).any(|bind| bind.is_socket())
        || items(&host_config["Mounts"]).any(is_socket)
}

/// Mounts `socket` instead of the engine's own.
///
/// Directories move from `Binds` to `Mounts`, where the engine reports a missing one instead of creating it.
pub(super) fn resolve(host_config: &mut Value, socket: &str) {
    let mut mounts: Vec<Value> = items(&host_config["Mounts"]).cloned().collect();
    for mount in mounts.iter_mut().filter(|mount| is_socket(mount)) {
        mount["Source"] = socket.into();
    }
    if let Some(Value::Array(binds)) = host_config.get_mut("Binds") {
        for entry in std::mem::take(binds) {
            match Bind::of(&entry) {
                Some(bind) if bind.is_socket() => binds.push(bind.with_source(socket)),
                bind => match bind.filter(|bind| !bind.is_volume()).and_then(|bind| bind.as_mount()) {
                    Some(mount) => mounts.push(mount),
                    None => binds.push(entry),
                },
            }
        }
    }
    if !mounts.is_empty() {
        host_config["Mounts"] = mounts.into();
    }
}

fn is_named_volume(mount: &Value) -> bool {
    mount["Type"] == "volume" && !text(&mount["Source"]).is_empty()
}

fn is_socket(mount: &Value) -> bool {
    mount["Type"] == "bind" && is_engine_socket(text(&mount["Source"]), text(&mount["Target"]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use access::{Identity, Kind};
    use proptest::prelude::*;

    #[test]
    fn each_kind_of_mount_gets_its_source() {
        let mut host_config = json!({
            "Binds": ["data:/data:ro", "/cache", "/home/d.sock:/var/run/docker.sock", "/a:/a:ro,rslave", "/b:/b:z"],
            "Mounts": [
                {"Type": "volume", "Source": "logs", "VolumeOptions": {"Labels": {"a": "b"}}},
                {"Type": "volume", "Target": "/anonymous"},
                {"Type": "bind", "Source": "/run/docker.sock"},
            ],
        });
        let logs = json!({"Name": "logs", "Driver": null, "DriverOpts": null, "Labels": {"a": "b"}});
        assert_eq!(volumes(&host_config), [("data".to_owned(), None), ("logs".to_owned(), Some(logs))]);
        resolve(&mut host_config, "/pool.sock");
        assert_eq!(
            host_config["Binds"],
            json!(["data:/data:ro", "/cache", "/pool.sock:/var/run/docker.sock", "/b:/b:z"])
        );
        assert_eq!(host_config["Mounts"][2]["Source"], "/pool.sock");
        let directory = json!({
            "Type": "bind", "Source": "/a", "Target": "/a", "ReadOnly": true, "BindOptions": {"Propagation": "rslave"},
        });
        assert_eq!(host_config["Mounts"][3], directory);
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn without_privileged_no_path_of_the_machine_is_mounted(bind in "(/|:|a|ro|/run/docker\\.sock){0,6}") {
            let body = json!({"HostConfig": {"Binds": [bind]}}).to_string();
            if let Ok(mut body) = docker_front_core::access::create(&Identity::new(Kind::User, "joe"), body.as_bytes()) {
                let host_config = &mut body["HostConfig"];
                let socket = if wants_engine_socket(host_config) { "/pool.sock" } else { "/wrong" };
                resolve(host_config, socket);
                prop_assert!(host_config["Mounts"].is_null());
                let bind = Bind::of(&host_config["Binds"][0]);
                prop_assert!(bind.is_none_or(|bind| bind.is_volume() || bind.source == "/pool.sock"));
            }
        }
    }
}
