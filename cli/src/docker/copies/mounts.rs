//! Turns the bind mounts of a new container into mounts that copy.

use super::files;
use anyhow::{Result, bail};
use docker_front_core::{
    access::is_engine_socket,
    copies::{self, DIRECTORY, FILE},
};
use proffer_client::secrets;
use serde_json::{Value, json};
use std::{fs, io::ErrorKind, path::Path};

/// These only make sense on the machine that runs the container.
const OF_MACHINE: [&str; 3] = ["/dev", "/proc", "/sys"];

struct Bind {
    source: String,
    target: String,
    is_read_only: bool,
    /// Whether an engine would create a missing source.
    may_be_new: bool,
}

impl Bind {
    /// Reads an entry of `Binds` or of `Mounts`, if it is for files that can be copied.
    fn of(entry: &Value) -> Option<Self> {
        let bind = match entry.as_str().map(|text| text.splitn(3, ':').collect::<Vec<_>>()).as_deref() {
            Some([source, target, options @ ..]) => Self {
                source: (*source).to_owned(),
                target: (*target).to_owned(),
                is_read_only: options.iter().flat_map(|options| options.split(',')).any(|option| option == "ro"),
                may_be_new: true,
            },
            _ => Self {
                source: entry["Source"].as_str().filter(|_| entry["Type"] == "bind")?.to_owned(),
                target: entry["Target"].as_str()?.to_owned(),
                is_read_only: entry["ReadOnly"] == true,
                may_be_new: entry["BindOptions"]["CreateMountpoint"] == true,
            },
        };
        let path = Path::new(&bind.source);
        let is_special = fs::metadata(path).is_ok_and(|found| !found.is_dir() && !found.is_file());
        let is_of_machine = path.parent().is_none() || OF_MACHINE.iter().any(|top| path.starts_with(top));
        (path.is_absolute() && !is_special && !is_of_machine && !is_engine_socket(&bind.source, &bind.target))
            .then_some(bind)
    }

    fn as_copy(&self, scope: &str, secret: &[u8]) -> Result<Value> {
        let source: std::path::PathBuf = Path::new(&self.source).components().collect();
        let kind = match fs::metadata(&source) {
            Ok(found) if found.is_file() => FILE,
            Err(error) if error.kind() == ErrorKind::NotFound && !self.may_be_new => {
                bail!("bind source path does not exist: {}", self.source)
            }
            _ => DIRECTORY,
        };
        // A copy that is too large is refused before anything is created.
        files::list(&source, kind == FILE)?;
        let source = format!("{}:{}", key(scope, &source.to_string_lossy(), secret), source.display());
        Ok(json!({"Type": kind, "Source": source, "Target": self.target, "ReadOnly": self.is_read_only}))
    }
}

/// The first half stands for the scope. The second shows that this machine has asked for the path.
fn key(scope: &str, path: &str, secret: &[u8]) -> String {
    let scope = &secrets::hash(scope)[..32];
    format!("{scope}{}", signature(scope, path, secret))
}

fn signature(scope: &str, path: &str, secret: &[u8]) -> String {
    secrets::hash(secrets::derive(secret, format!("{scope}{path}")))[..32].to_owned()
}

/// Whether this machine has made the volume's name for this path.
pub(super) fn is_own(volume: &str, path: &str, secret: &[u8]) -> bool {
    let key = copies::kind_of(volume).and_then(|kind| volume.get(kind.len() + 1..)?.split_at_checked(32));
    key.is_some_and(|(scope, signed)| signed == signature(scope, path, secret))
}

pub(super) fn has_own_paths(body: &Value) -> bool {
    let lists = ["Binds", "Mounts"].into_iter().filter_map(|list| body["HostConfig"][list].as_array());
    lists.flatten().any(|entry| Bind::of(entry).is_some())
}

pub(super) fn replace(body: &mut Value, secret: &[u8]) -> Result<()> {
    // A copy keeps its containers on one agent, so each project or network gets its own.
    let scope = body["Labels"]["com.docker.compose.project"].as_str().or(body["HostConfig"]["NetworkMode"].as_str());
    let scope = scope.filter(|scope| !["default", "bridge"].contains(scope)).unwrap_or_default().to_owned();
    let (host_config, mut mounts) = (&mut body["HostConfig"], Vec::new());
    for list in ["Binds", "Mounts"] {
        let Some(Value::Array(entries)) = host_config.get_mut(list) else { continue };
        for entry in std::mem::take(entries) {
            match Bind::of(&entry) {
                Some(bind) => mounts.push(bind.as_copy(&scope, secret)?),
                None => entries.push(entry),
            }
        }
    }
    host_config["Mounts"] = host_config["Mounts"].as_array().into_iter().flatten().cloned().chain(mounts).collect();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_files_and_directories_become_copies() {
        let directory = tempfile::tempdir().unwrap();
        let own = directory.path().display();
        fs::write(format!("{own}/file"), "").unwrap();
        let stay = ["data:/a", "/anonymous", "/var/run/docker.sock:/s", "/:/host", "/proc/1:/p", "/dev/null:/n"];
        let binds = [format!("{own}/file:/f:ro,z"), format!("{own}/new/:/new")];
        let binds: Vec<&str> = binds.iter().map(String::as_str).chain(stay).collect();
        let mut body = json!({"HostConfig": {"Binds": binds, "Mounts": null}});
        replace(&mut body, b"secret").unwrap();
        assert_eq!(body["HostConfig"]["Binds"], json!(stay));
        let [file, new] = [0, 1].map(|index| &body["HostConfig"]["Mounts"][index]);
        assert_eq!([&file["Type"], &file["ReadOnly"], &new["Type"]], [&json!(FILE), &json!(true), &json!(DIRECTORY)]);

        let (key, path) = new["Source"].as_str().unwrap().split_once(':').unwrap();
        let volume = copies::volume_name(DIRECTORY, key);
        assert!(
            is_own(&volume, path, b"secret") && !is_own(&volume, "/etc", b"secret") && !is_own(&volume, path, b"other")
        );

        let mut body =
            json!({"HostConfig": {"Mounts": [{"Type": "bind", "Source": format!("{own}/no"), "Target": "/t"}]}});
        assert!(replace(&mut body, b"").unwrap_err().to_string().contains("does not exist"));
    }
}
