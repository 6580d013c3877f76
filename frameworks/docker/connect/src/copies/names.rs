//! Finds the volume that holds the copy of a path, so that the same folder always leads to the same data.

use anyhow::{Result, bail};
use docker_front::cluster::{ListedVolume, Volumes};
use docker_front_core::copies;
use proffer_client::secrets;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fs,
    path::{Component, Path, PathBuf},
};

/// Chooses the copies of one new container.
pub(super) struct CopyFinder {
    secret: Vec<u8>,
    /// Empty: the front is older than 0.5.
    owner: String,
    copies: Vec<ListedVolume>,
    /// The paths that this machine has sent to those copies, by volume.
    local_paths: BTreeMap<String, PathBuf>,
    project: Option<String>,
    /// The folder of the Compose project.
    directory: Option<PathBuf>,
    /// The project, or else the network. A copy keeps its containers on one agent, so each scope gets its own.
    scope: String,
}

impl CopyFinder {
    /// `records` is the directory in which this machine notes its copies.
    pub(super) fn new(body: &Value, listed: Volumes, secret: Vec<u8>, records: &Path) -> Self {
        let label = |name: &str| body["Labels"][name].as_str().filter(|value| !value.is_empty());
        let project = label("com.docker.compose.project");
        let scope = project.or(body["HostConfig"]["NetworkMode"].as_str());
        let scope = scope.filter(|scope| !["default", "bridge"].contains(scope)).unwrap_or_default().to_owned();
        let Volumes { caller: owner, volumes: mut copies } = listed;
        copies.retain(|one| owner == one.owner && copies::kind_of(&one.name).is_some());
        let path_here =
            |one: &ListedVolume| Some((one.name.clone(), local_path(records, &one.name, &one.copy_of, &secret)?));
        let local_paths = copies.iter().filter_map(path_here).collect();
        let directory = label("com.docker.compose.project.working_dir").map(PathBuf::from);
        Self { secret, owner, copies, local_paths, project: project.map(str::to_owned), directory, scope }
    }

    pub(super) const fn has_project(&self) -> bool {
        self.project.is_some()
    }

    pub(super) fn volume(&self, kind: &str, path: &Path) -> Result<String> {
        let machine_volume =
            || copies::volume_name(kind, &signed_key(&self.scope, &path.to_string_lossy(), &self.secret));
        let (owner, Some(project)) = (&self.owner, &self.project) else {
            return Ok(self.only_project_volume(kind, path).unwrap_or_else(machine_volume));
        };
        let name = self.name_of(kind, &self.relative(path));
        // What this machine has used for the path comes first, whatever its name is.
        let mut used: Vec<_> = self.sent_from(kind, path).filter(|one| one.project == *project).collect();
        used.sort_by_key(|one| one.name != name);
        let moved = self.of_moved_folders(kind, path);
        match used.first() {
            Some(one) => Ok(one.name.clone()),
            None if moved.len() == 1 => Ok(moved[0].0.to_owned()),
            None if moved.len() > 1 => Ok(self.name_of(kind, path)),
            None if owner.is_empty() => Ok(machine_volume()),
            None if self.local_paths.get(&name).is_some_and(|other| self.is_of_other_folder(other, path)) => {
                Ok(self.name_of(kind, path))
            }
            None if self.exists(&name) => Ok(name),
            None => Ok(self.volume_of_version_04(kind, path)?.unwrap_or(name)),
        }
    }

    /// Refuses to guess which of several folders has moved here.
    pub(super) fn require_one_origin(&self, kind: &str, path: &Path) -> Result<()> {
        let moved = self.of_moved_folders(kind, path);
        if moved.len() < 2 || self.sent_from(kind, path).any(|one| Some(&one.project) == self.project.as_ref()) {
            return Ok(());
        }
        let named: Vec<_> = moved.iter().map(|(name, earlier)| format!("{} in {name}", earlier.display())).collect();
        bail!(
            "{} may be one of several folders that have gone, each with its own copy: {}. Move it back, or remove all \
             copies but its own with `docker volume rm`",
            path.display(),
            named.join(", ")
        )
    }

    /// The project's copies of the same path in folders that no longer exist, with their paths.
    fn of_moved_folders(&self, kind: &str, path: &Path) -> Vec<(&str, &Path)> {
        let own =
            self.copies.iter().filter(|one| Some(&one.project) == self.project.as_ref() && !one.agent_id.is_empty());
        let own = own.filter(|one| copies::kind_of(&one.name) == Some(kind));
        // The copy of a second folder is named after its first absolute path. Other names stand for other relative paths.
        let own = own.filter(|one| {
            [&self.relative(path), Path::new(&one.copy_of)].iter().any(|named| one.name == self.name_of(kind, named))
        });
        let known = own.filter_map(|one| Some((one.name.as_str(), self.local_paths.get(&one.name)?.as_path())));
        known.filter(|(_, other)| self.other_folder_exists(other, path) == Some(false)).collect()
    }

    fn name_of(&self, kind: &str, path: &Path) -> String {
        let project = self.project.as_deref().unwrap_or_default();
        copies::volume_name(kind, &secrets::hash(format!("{}\0{project}\0{}", self.owner, path.display())))
    }

    /// Whether `other` is the same path in another project folder that still exists. The project has not moved then, and
    /// two folders have the same name.
    fn is_of_other_folder(&self, other: &Path, path: &Path) -> bool {
        self.other_folder_exists(other, path) == Some(true)
    }

    /// None: `other` is not the same path in another project folder.
    fn other_folder_exists(&self, other: &Path, path: &Path) -> Option<bool> {
        let relative = self.relative(path);
        let inside: PathBuf = relative.components().filter(|part| *part != Component::ParentDir).collect();
        let own_name = self.directory.as_deref().and_then(Path::file_name).filter(|_| inside != relative);
        // A path beside the project may only exist on the agent, so the project's folder is looked for.
        let folder = other.ancestors().nth(inside.components().count())?.join(own_name.unwrap_or_default());
        let is_same_path = other != path && relative.is_relative() && other.ends_with(&inside);
        is_same_path.then(|| other.exists() || folder.exists())
    }

    /// Whether an agent has the volume.
    pub(super) fn exists(&self, name: &str) -> bool {
        self.copies.iter().any(|one| one.name == name && !one.agent_id.is_empty())
    }

    /// Another copy that may have the same files. Containers do not see each other's changes in the two.
    pub(super) fn overlapping(&self, volume: &str, path: &Path) -> Option<(&str, &Path)> {
        let others = self.copies.iter().filter(|one| one.name != volume && !one.agent_id.is_empty());
        let found = others.filter_map(|one| match self.local_paths.get(&one.name) {
            Some(other) => {
                let is_namesake = self.project.as_ref() == Some(&one.project) && self.is_of_other_folder(other, path);
                (path.starts_with(other) || other.starts_with(path) || is_namesake).then_some((one, other.as_path()))
            }
            None => {
                let other = Path::new(&one.copy_of);
                (self.is_of_version_04(one) && other.file_name() == path.file_name()).then_some((one, other))
            }
        });
        found.min_by_key(|(_, other)| *other != path).map(|(one, other)| (one.name.as_str(), other))
    }

    fn sent_from(&self, kind: &str, path: &Path) -> impl Iterator<Item = &ListedVolume> {
        let is_of_path = move |one: &&ListedVolume| self.local_paths.get(&one.name).is_some_and(|own| own == path);
        let of_kind = self.copies.iter().filter(move |one| copies::kind_of(&one.name) == Some(kind));
        of_kind.filter(is_of_path).filter(|one| !one.agent_id.is_empty())
    }

    fn is_of_version_04(&self, copy: &ListedVolume) -> bool {
        let start = copies::kind_of(&copy.name).map(|kind| copies::volume_name(kind, &scope_key(&self.scope)));
        self.project.is_some() && start.is_some_and(|start| copy.name.starts_with(&start))
    }

    /// A path in or beside the project's folder stays the same when that moves.
    fn relative(&self, path: &Path) -> PathBuf {
        let Some(directory) = &self.directory else { return path.to_owned() };
        let beside = || path.strip_prefix(directory.parent().filter(|parent| parent.parent().is_some())?).ok();
        let relative = path.strip_prefix(directory).ok().map(Path::to_owned);
        relative.or_else(|| Some(Path::new("..").join(beside()?))).unwrap_or_else(|| path.to_owned())
    }

    /// A container outside of Compose, such as one that makes a backup, gets the copy of the folder's only project.
    fn only_project_volume(&self, kind: &str, path: &Path) -> Option<String> {
        let may_join = |project: &str| self.scope.is_empty() || self.scope.starts_with(&format!("{project}_"));
        let mut found = self.sent_from(kind, path).filter(|one| !one.project.is_empty() && may_join(&one.project));
        found.next().filter(|_| found.next().is_none()).map(|one| one.name.clone())
    }

    /// Version 0.4 made a copy for each machine and absolute path.
    fn volume_of_version_04(&self, kind: &str, path: &Path) -> Result<Option<String>> {
        let relative = self.relative(path);
        let folders = [self.directory.as_deref().and_then(Path::file_name), Some(self.scope.as_ref())];
        let has_moved = |earlier: &Path| {
            let is_there = |folder| relative.is_relative() && earlier.ends_with(Path::new(folder).join(&relative));
            let is_inside = self.directory.as_ref().is_some_and(|directory| earlier.starts_with(directory));
            folders.into_iter().flatten().any(is_there) && !is_inside
        };
        let of_project = self.copies.iter().filter(|one| self.is_of_version_04(one) && !one.agent_id.is_empty());
        let is_meant = |one: &&ListedVolume| {
            let earlier = Path::new(&one.copy_of);
            copies::kind_of(&one.name) == Some(kind) && (earlier == path || has_moved(earlier))
        };
        let found: Vec<&str> = of_project.filter(is_meant).map(|one| one.name.as_str()).collect();
        // Single files are mostly settings, which a new copy gets from this machine.
        if found.len() > 1 && kind == copies::DIRECTORY {
            bail!(
                "version 0.4 has made several copies of {}: {}. Look at them with `docker run -v VOLUME:/copy`, and remove \
                 all but one with `docker volume rm`",
                path.display(),
                found.join(", ")
            );
        }
        Ok(found.first().filter(|_| found.len() == 1).map(|name| (*name).to_owned()))
    }
}

/// The file with the path that this machine has last sent to a volume of this name.
pub(super) fn path_file(records: &Path, volume: &str) -> PathBuf {
    records.join(format!("{}.path", secrets::hash(volume)))
}

/// The path for which this machine has asked for a volume. `copy_of` is the one that the front names.
pub(super) fn local_path(records: &Path, volume: &str, copy_of: &str, secret: &[u8]) -> Option<PathBuf> {
    let signed = || is_signed(volume, copy_of, secret).then(|| copy_of.to_owned());
    fs::read_to_string(path_file(records, volume)).ok().or_else(signed).map(PathBuf::from)
}

/// The first half stands for the scope. The second shows that this machine has asked for the path.
fn signed_key(scope: &str, path: &str, secret: &[u8]) -> String {
    let scope = scope_key(scope);
    format!("{scope}{}", signature(&scope, path, secret))
}

fn scope_key(scope: &str) -> String {
    secrets::hash(scope)[..32].to_owned()
}

fn signature(scope: &str, path: &str, secret: &[u8]) -> String {
    secrets::hash(secrets::derive(secret, format!("{scope}{path}")))[..32].to_owned()
}

/// Whether this machine has made the volume's name for this path.
fn is_signed(volume: &str, path: &str, secret: &[u8]) -> bool {
    let key = copies::kind_of(volume).and_then(|kind| volume.get(kind.len() + 1..)?.split_at_checked(32));
    key.is_some_and(|(scope, signed)| signed == signature(scope, path, secret))
}

#[cfg(test)]
mod tests {
    use super::*;
    use copies::DIRECTORY;
    use serde_json::json;

    /// A machine is its secret.
    fn names(machine: &str, folder: Option<&str>, caller: &str, existing: &[ListedVolume]) -> CopyFinder {
        let labels = folder.map(
            |folder| json!({"com.docker.compose.project": "shop", "com.docker.compose.project.working_dir": folder}),
        );
        let listed = Volumes { caller: caller.to_owned(), volumes: existing.to_vec() };
        CopyFinder::new(&json!({"Labels": labels}), listed, machine.into(), Path::new("/nonexistent"))
    }

    fn volume(machine: &str, folder: &str, below: &str, existing: &[ListedVolume]) -> Result<String> {
        names(machine, Some(folder), "ann", existing).volume(DIRECTORY, &Path::new(folder).join(below))
    }

    fn of_version_04(machine: &str, path: &str) -> ListedVolume {
        ListedVolume {
            name: copies::volume_name(DIRECTORY, &signed_key("shop", path, machine.as_bytes())),
            owner: "ann".to_owned(),
            agent_id: "A1".to_owned(),
            copy_of: path.to_owned(),
            project: "shop".to_owned(),
            ..ListedVolume::default()
        }
    }

    #[test]
    fn a_copy_is_named_by_owner_project_and_relative_path() {
        let first = volume("laptop", "/home/ann/shop", "data", &[]).unwrap();
        assert_eq!(volume("runner", "/builds/7/checkout", "data", &[]).unwrap(), first);
        assert_ne!(volume("laptop", "/home/ann/shop", "db/data", &[]).unwrap(), first);
        let of_bob =
            names("laptop", Some("/home/ann/shop"), "bob", &[]).volume(DIRECTORY, Path::new("/home/ann/shop/data"));
        assert_ne!(of_bob.unwrap(), first);
    }

    #[test]
    fn another_folder_with_the_same_name_only_gets_the_copy_after_a_move() {
        let home = tempfile::tempdir().unwrap();
        let [first, second] = ["a/shop", "b/shop"].map(|folder| home.path().join(folder));
        for below in ["shop/data", "db"] {
            let [earlier, path] = ["a", "b"].map(|parent| home.path().join(parent).join(below));
            fs::create_dir_all(&first).unwrap();
            let name = names("laptop", first.to_str(), "ann", &[]).volume(DIRECTORY, &earlier).unwrap();
            let existing = [ListedVolume { name: name.clone(), ..of_version_04("laptop", "") }];
            let mut finder = names("laptop", second.to_str(), "ann", &existing);
            finder.local_paths.insert(name.clone(), earlier);
            let own = finder.volume(DIRECTORY, &path).unwrap();
            assert_eq!(finder.overlapping(&own, &path).map(|(other, _)| other), Some(name.as_str()));
            fs::remove_dir(&first).unwrap();
            assert_eq!(finder.volume(DIRECTORY, &path).unwrap(), name);
        }
    }

    #[test]
    fn the_second_of_two_folders_with_one_name_finds_its_own_copy_after_a_move() {
        let home = tempfile::tempdir().unwrap();
        let [first, second, moved] = ["a", "b", "c"].map(|parent| home.path().join(parent).join("shop"));
        let mut finder = names("laptop", moved.to_str(), "ann", &[]);
        let own = finder.name_of(DIRECTORY, &second.join("data"));
        for (name, folder) in [(finder.name_of(DIRECTORY, Path::new("data")), &first), (own.clone(), &second)] {
            let copied = of_version_04("laptop", folder.join("data").to_str().unwrap());
            finder.copies.push(ListedVolume { name: name.clone(), ..copied });
            finder.local_paths.insert(name, folder.join("data"));
        }
        let refusal = finder.require_one_origin(DIRECTORY, &moved.join("data")).unwrap_err();
        assert!(refusal.to_string().contains(&own), "{refusal}");
        fs::create_dir_all(&first).unwrap();
        finder.require_one_origin(DIRECTORY, &moved.join("data")).unwrap();
        assert_eq!(finder.volume(DIRECTORY, &moved.join("data")).unwrap(), own);
    }

    #[test]
    fn the_copies_of_version_04_are_found_again() {
        let earlier = [of_version_04("laptop", "/home/ann/shop/data")];
        for (machine, folder) in [
            ("laptop", "/home/ann/shop"),
            ("runner", "/home/ann/shop"),
            ("laptop", "/home/ann/new"),
            ("runner", "/srv/shop"),
        ] {
            assert_eq!(volume(machine, folder, "data", &earlier).unwrap(), earlier[0].name, "{machine} {folder}");
            assert_ne!(volume(machine, folder, "db/data", &earlier).unwrap(), earlier[0].name);
        }
        let other = names("runner", Some("/srv/checkout"), "ann", &earlier);
        assert_eq!(other.overlapping("new", Path::new("/srv/checkout/data")).unwrap().0, earlier[0].name);
        let inner = [of_version_04("laptop", "/home/ann/shop/shop/data")];
        assert_ne!(volume("laptop", "/home/ann/shop", "data", &inner).unwrap(), inner[0].name);
        let two = [earlier[0].clone(), of_version_04("runner", "/srv/shop/data")];
        assert_eq!(volume("laptop", "/home/ann/shop", "data", &two).unwrap(), two[0].name);
        assert!(volume("third", "/srv/new/shop", "data", &two).unwrap_err().to_string().contains(&two[1].name));
    }

    #[test]
    fn after_a_rollback_of_the_front_a_machine_keeps_its_copies() {
        let path = Path::new("/home/ann/shop/data");
        let name = volume("laptop", "/home/ann/shop", "data", &[]).unwrap();
        let labels = json!({"proffer.agent": "node1", "proffer.copy-of": path, "proffer.copy-for": "shop"});
        let listed = super::super::volumes_of_version_04(&json!({"Volumes": [{"Name": name, "Labels": labels}]}));
        let mut finder = names("laptop", Some("/home/ann/shop"), &listed.caller, &listed.volumes);
        assert!(is_signed(&finder.volume(DIRECTORY, path).unwrap(), "/home/ann/shop/data", b"laptop"));
        finder.local_paths.insert(name.clone(), path.to_owned());
        assert_eq!(finder.volume(DIRECTORY, path).unwrap(), name);
    }

    #[test]
    fn outside_of_compose_only_the_same_machine_gets_the_projects_copy() {
        let (path, existing) = ("/home/ann/shop/data", [of_version_04("laptop", "/home/ann/shop/data")]);
        let volume = |machine| names(machine, None, "ann", &existing).volume(DIRECTORY, Path::new(path)).unwrap();
        assert_eq!(volume("laptop"), existing[0].name);
        let other = volume("runner");
        assert!(
            is_signed(&other, path, b"runner")
                && !is_signed(&other, "/etc", b"runner")
                && !is_signed(&other, path, b"laptop")
        );
    }
}
