//! Turns the bind mounts of a new container into mounts that copy.

use super::{files, names::CopyFinder};
use anyhow::{Result, bail};
use docker_front_api::{
    copies::{DIRECTORY, FILE},
    mounts::is_engine_socket,
};
use serde_json::{Value, json};
use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder},
    io::ErrorKind,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

/// These only make sense on the machine that runs the container.
const OF_MACHINE: [&str; 3] = ["/dev", "/proc", "/sys"];

/// The source of a mount that copies.
#[derive(Debug, Clone)]
pub(super) struct CopiedPath {
    pub(super) path: PathBuf,
    pub(super) is_read_only: bool,
}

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

    /// Returns the mount, its volume and its path on this machine.
    fn as_copy(&self, finder: &CopyFinder) -> Result<(Value, String, PathBuf)> {
        let source: PathBuf = Path::new(&self.source).components().collect();
        let kind = match fs::metadata(&source) {
            Ok(found) if found.is_file() => FILE,
            Err(error) if error.kind() == ErrorKind::NotFound && !self.may_be_new => {
                bail!("bind source path does not exist: {}", self.source)
            }
            // The user has moved the file away to keep the container's version.
            Err(_) if finder.exists(&finder.volume(FILE, &source)?) => FILE,
            _ => DIRECTORY,
        };
        if kind == DIRECTORY && !source.exists() {
            // An engine creates the folder too. If the user may not, the copy belongs to its path alone.
            let _ = DirBuilder::new().recursive(true).mode(0o755).create(&source);
        }
        // A copy that is too large is refused before anything is created.
        files::list(&source, kind == FILE)?;
        if !self.is_read_only {
            finder.require_one_origin(kind, &source)?;
        }
        let volume = finder.volume(kind, &source)?;
        let keyed = format!("{}:{}", &volume[kind.len() + 1..], source.display());
        Ok((
            json!({"Type": kind, "Source": keyed, "Target": self.target, "ReadOnly": self.is_read_only}),
            volume,
            source,
        ))
    }
}

pub(super) fn has_own_paths(body: &Value) -> bool {
    let lists = ["Binds", "Mounts"].into_iter().filter_map(|list| body["HostConfig"][list].as_array());
    lists.flatten().any(|entry| Bind::of(entry).is_some())
}

/// Returns the paths on this machine, by volume.
pub(super) fn replace(body: &mut Value, finder: &CopyFinder) -> Result<BTreeMap<String, CopiedPath>> {
    let host_config = &mut body["HostConfig"];
    let mut mounts = Vec::new();
    let mut paths = BTreeMap::new();
    for list in ["Binds", "Mounts"] {
        let Some(Value::Array(entries)) = host_config.get_mut(list) else { continue };
        for entry in std::mem::take(entries) {
            let Some(bind) = Bind::of(&entry) else {
                entries.push(entry);
                continue;
            };
            let (mount, volume, path) = bind.as_copy(finder)?;
            mounts.push(mount);
            paths.insert(volume, CopiedPath { path, is_read_only: bind.is_read_only });
        }
    }
    host_config["Mounts"] = host_config["Mounts"].as_array().into_iter().flatten().cloned().chain(mounts).collect();
    Ok(paths)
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
        let finder = CopyFinder::new(&body, Default::default(), b"secret".to_vec(), directory.path());
        let paths = replace(&mut body, &finder).unwrap();
        assert_eq!(body["HostConfig"]["Binds"], json!(stay));
        let [file, new] = [0, 1].map(|index| &body["HostConfig"]["Mounts"][index]);
        assert_eq!([&file["Type"], &file["ReadOnly"], &new["Type"]], [&json!(FILE), &json!(true), &json!(DIRECTORY)]);

        let (key, path) = new["Source"].as_str().unwrap().split_once(':').unwrap();
        assert_eq!(paths[&docker_front_api::copies::volume_name(DIRECTORY, key)].path, Path::new(path));

        let mut body =
            json!({"HostConfig": {"Mounts": [{"Type": "bind", "Source": format!("{own}/no"), "Target": "/t"}]}});
        assert!(replace(&mut body, &finder).unwrap_err().to_string().contains("does not exist"));
    }
}
