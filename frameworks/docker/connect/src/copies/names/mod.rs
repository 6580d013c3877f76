//! Finds the volume that holds the copy of a path, so that the same folder always leads to the same data.
//!
//! On one machine, a copy belongs to the folder that [`Origin`] has recorded. A machine that has no record finds a
//! project's copy by its name, which begins with a hash of the owner, the project and the relative path.

mod earlier_releases;

use super::origin::{Origin, Origins};
use anyhow::Result;
use docker_front_api::{
    cluster::{ListedVolume, Volumes},
    copies,
};
use proffer_client::secrets;
use serde_json::Value;
use std::{
    collections::BTreeMap,
    path::{Component, Path, PathBuf},
};

/// The characters in each half of a key.
const HALF_KEY: usize = 32;

/// Chooses the copies of one new container.
pub(super) struct CopyFinder {
    secret: Vec<u8>,
    /// Empty: the front is older than 0.5.
    owner: String,
    copies: Vec<ListedVolume>,
    /// What this machine has sent to those copies, by volume.
    origins: BTreeMap<String, Origin>,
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
        let Volumes { caller: owner, pool, volumes: mut copies } = listed;
        let records = Origins { directory: records, pool: &pool };
        copies.retain(|copy| owner == copy.owner && copies::kind_of(&copy.name).is_some());
        let origin_here =
            |copy: &ListedVolume| Some((copy.name.clone(), local_origin(records, &copy.name, &copy.copy_of, &secret)?));
        let origins = copies.iter().filter_map(origin_here).collect();
        let directory = label("com.docker.compose.project.working_dir").map(PathBuf::from);
        Self { secret, owner, copies, origins, project: project.map(str::to_owned), directory, scope }
    }

    pub(super) const fn has_project(&self) -> bool {
        self.project.is_some()
    }

    pub(super) fn volume(&self, kind: &str, path: &Path) -> Result<String> {
        let present = Origin::at(kind, path);
        if let Some(own) = self.of_folder(kind, &present) {
            return Ok(own.to_owned());
        }
        let usual = self.usual_volume(kind, path)?;
        let is_of_other_folder = |(copy, origin): (&ListedVolume, &Origin)| {
            origin.folder.is_some()
                && !origin.is(kind, &present)
                && (copy.name == usual || self.is_at(copy, origin, path))
        };
        if !self.recorded(kind).any(is_of_other_folder) {
            return Ok(usual);
        }
        // Other machines must not take the copy of a second checkout for that of the project.
        let is_second = self.has_project() && self.origins.get(&usual).is_some_and(|origin| !origin.is_gone(kind));
        let usual = if is_second { self.name_of(kind, path) } else { usual };
        let folder = secrets::hash(secrets::derive(&self.secret, format!("{present:?}")));
        Ok(format!("{}{}", first_half(&usual), &folder[..HALF_KEY]))
    }

    /// The copy that this machine has recorded for the folder.
    fn of_folder(&self, kind: &str, present: &Origin) -> Option<&str> {
        if let Some(of_project) = self.only_project_volume(kind, present) {
            return Some(of_project);
        }
        let usual = self.name_of(kind, &self.relative(&present.path));
        let own = self.recorded(kind).filter(|(copy, origin)| self.is_in_scope(copy) && origin.is(kind, present));
        let best = own.max_by_key(|(copy, origin)| match origin.folder {
            Some(_) => (2, copy.created_ms),
            None => (u8::from(copy.name == usual), copy.created_ms),
        });
        best.map(|(copy, _)| copy.name.as_str())
    }

    /// The volume for a folder that this machine has no record of, unless it belongs to another one of its folders.
    fn usual_volume(&self, kind: &str, path: &Path) -> Result<String> {
        if self.project.is_none() {
            return Ok(self.machine_volume(kind, path));
        }
        if let Some(name) = self.volume_of_version_05(kind, path) {
            return Ok(name);
        }
        if self.owner.is_empty() {
            return Ok(self.machine_volume(kind, path));
        }
        let name = self.name_of(kind, &self.relative(path));
        let of_path = self.placed(kind).filter(|copy| first_half(&copy.name) == first_half(&name));
        match of_path.max_by_key(|copy| copy.created_ms) {
            Some(newest) => Ok(newest.name.clone()),
            None => Ok(self.volume_of_version_04(kind, path)?.unwrap_or(name)),
        }
    }

    /// The newest copy of a folder that has gone, and in whose place the new copy `volume` is.
    pub(super) fn of_earlier_folder(&self, volume: &str, path: &Path) -> Option<&str> {
        let kind = copies::kind_of(volume)?;
        let earlier = self.recorded(kind).filter(|(copy, origin)| {
            let is_namesake = self.has_project() && first_half(&copy.name) == first_half(volume);
            copy.name != volume && (is_namesake || self.is_at(copy, origin, path)) && origin.is_gone(kind)
        });
        earlier.max_by_key(|(copy, _)| copy.created_ms).map(|(copy, _)| copy.name.as_str())
    }

    /// Whether this container would get the copy, if its folder were still the one at `path`.
    fn is_at(&self, copy: &ListedVolume, origin: &Origin, path: &Path) -> bool {
        origin.path == path && self.is_in_scope(copy)
    }

    fn is_in_scope(&self, copy: &ListedVolume) -> bool {
        match &self.project {
            Some(project) => copy.project == *project,
            None => copy.project.is_empty() && first_half(&copy.name).ends_with(&scope_key(&self.scope)),
        }
    }

    /// The copies of this kind that an agent has.
    fn placed(&self, kind: &str) -> impl Iterator<Item = &ListedVolume> {
        self.copies.iter().filter(move |copy| copies::kind_of(&copy.name) == Some(kind) && !copy.agent_id.is_empty())
    }

    /// Those of them to which this machine has sent files.
    fn recorded(&self, kind: &str) -> impl Iterator<Item = (&ListedVolume, &Origin)> {
        self.placed(kind).filter_map(|copy| Some((copy, self.origins.get(&copy.name)?)))
    }

    fn machine_volume(&self, kind: &str, path: &Path) -> String {
        copies::volume_name(kind, &signed_key(&self.scope, &path.to_string_lossy(), &self.secret))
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
        self.copies.iter().any(|copy| copy.name == name && !copy.agent_id.is_empty())
    }

    /// Another copy that may have the same files. Containers do not see each other's changes in the two.
    pub(super) fn overlapping(&self, volume: &str, path: &Path) -> Option<(&str, &Path)> {
        let others = self.copies.iter().filter(|copy| copy.name != volume && !copy.agent_id.is_empty());
        let found = others.filter_map(|copy| match self.origins.get(&copy.name) {
            Some(origin) if origin.is_gone(copies::kind_of(&copy.name)?) => None,
            Some(Origin { path: other, .. }) => {
                let is_namesake = self.project.as_ref() == Some(&copy.project) && self.is_of_other_folder(other, path);
                (path.starts_with(other) || other.starts_with(path) || is_namesake).then_some((copy, other.as_path()))
            }
            None => {
                let other = Path::new(&copy.copy_of);
                (self.is_of_version_04(copy) && other.file_name() == path.file_name()).then_some((copy, other))
            }
        });
        found.min_by_key(|(_, other)| *other != path).map(|(copy, other)| (copy.name.as_str(), other))
    }

    /// A path in or beside the project's folder stays the same when that moves.
    fn relative(&self, path: &Path) -> PathBuf {
        let Some(directory) = &self.directory else { return path.to_owned() };
        let beside = || path.strip_prefix(directory.parent().filter(|parent| parent.parent().is_some())?).ok();
        let relative = path.strip_prefix(directory).ok().map(Path::to_owned);
        relative.or_else(|| Some(Path::new("..").join(beside()?))).unwrap_or_else(|| path.to_owned())
    }

    /// A container outside of Compose, such as one that makes a backup, gets the copy of the folder's only project.
    fn only_project_volume(&self, kind: &str, present: &Origin) -> Option<&str> {
        let may_join = |project: &str| self.scope.is_empty() || self.scope.starts_with(&format!("{project}_"));
        let found = self.recorded(kind).filter(|(copy, origin)| {
            self.project.is_none() && origin.is(kind, present) && !copy.project.is_empty() && may_join(&copy.project)
        });
        let found: Vec<&ListedVolume> = found.map(|(copy, _)| copy).collect();
        // Like the project's own new containers, it gets the newest of several copies.
        let newest = found.iter().max_by_key(|copy| copy.created_ms)?;
        found.iter().all(|copy| copy.project == newest.project).then_some(newest.name.as_str())
    }
}

/// What this machine has asked a volume for. `copy_of` is the path that the front names.
pub(super) fn local_origin(records: Origins<'_>, volume: &str, copy_of: &str, secret: &[u8]) -> Option<Origin> {
    let signed = || is_signed(volume, copy_of, secret).then(|| Origin { path: copy_of.into(), folder: None });
    records.read(volume).or_else(signed)
}

/// A volume's name without the second half of its key. The copies of one path in a project share it.
fn first_half(volume: &str) -> &str {
    volume.get(..volume.len().saturating_sub(HALF_KEY)).unwrap_or_default()
}

/// The first half stands for the scope. The second shows that this machine has asked for the path.
fn signed_key(scope: &str, path: &str, secret: &[u8]) -> String {
    let scope = scope_key(scope);
    format!("{scope}{}", signature(&scope, path, secret))
}

fn scope_key(scope: &str) -> String {
    secrets::hash(scope)[..HALF_KEY].to_owned()
}

fn signature(scope: &str, path: &str, secret: &[u8]) -> String {
    secrets::hash(secrets::derive(secret, format!("{scope}{path}")))[..HALF_KEY].to_owned()
}

/// Whether this machine has made the volume's name for this path.
fn is_signed(volume: &str, path: &str, secret: &[u8]) -> bool {
    let key = copies::kind_of(volume).and_then(|kind| volume.get(kind.len() + 1..)?.split_at_checked(HALF_KEY));
    key.is_some_and(|(scope, signed)| signed == signature(scope, path, secret))
}

#[cfg(test)]
mod tests {
    use super::*;
    use copies::DIRECTORY;
    use serde_json::json;
    use std::fs;

    /// A machine is its secret.
    fn names(machine: &str, folder: Option<&str>, caller: &str, existing: &[ListedVolume]) -> CopyFinder {
        let labels = folder.map(
            |folder| json!({"com.docker.compose.project": "shop", "com.docker.compose.project.working_dir": folder}),
        );
        let listed = Volumes { caller: caller.to_owned(), volumes: existing.to_vec(), ..Volumes::default() };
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
            finder.origins.insert(name.clone(), Origin { path: earlier, folder: None });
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
            finder.origins.insert(name, Origin { path: folder.join("data"), folder: None });
        }
        let refusal = finder.require_one_origin(DIRECTORY, &moved.join("data")).unwrap_err();
        assert!(refusal.to_string().contains(&own), "{refusal}");
        fs::create_dir_all(&first).unwrap();
        finder.require_one_origin(DIRECTORY, &moved.join("data")).unwrap();
        assert_eq!(finder.volume(DIRECTORY, &moved.join("data")).unwrap(), own);
    }

    /// Creates a container of the project in this folder, with `./data`, and returns its copy and the earlier one.
    fn create(machine: &str, folder: &Path, existing: &mut Vec<ListedVolume>) -> (String, Option<String>) {
        let data = folder.join("data");
        fs::create_dir_all(&data).unwrap();
        let records = folder.ancestors().nth(2).unwrap().join(machine);
        fs::create_dir_all(&records).unwrap();
        let labels = json!({"com.docker.compose.project": "shop", "com.docker.compose.project.working_dir": folder});
        let listed = Volumes { caller: "ann".to_owned(), volumes: existing.clone(), ..Volumes::default() };
        let finder = CopyFinder::new(&json!({"Labels": labels}), listed, machine.into(), &records);
        let name = finder.volume(DIRECTORY, &data).unwrap();
        Origins { directory: &records, pool: "" }.write(&name, &Origin::at(DIRECTORY, &data)).unwrap();
        if finder.exists(&name) {
            return (name, None);
        }
        let created_ms = existing.len() as u64;
        existing.push(ListedVolume { name: name.clone(), created_ms, ..of_version_04(machine, "") });
        let earlier = finder.of_earlier_folder(&name, &data).map(str::to_owned);
        (name, earlier)
    }

    #[test]
    fn a_copy_belongs_to_one_folder_on_each_machine() {
        let top = tempfile::tempdir().unwrap();
        let [first, moved, second, elsewhere] = ["a", "b", "c", "d"].map(|parent| top.path().join(parent).join("shop"));
        let existing = &mut Vec::new();
        let (original, _) = create("laptop", &first, existing);
        fs::rename(first.parent().unwrap(), moved.parent().unwrap()).unwrap();
        assert_eq!(create("laptop", &moved, existing), (original.clone(), None));

        fs::rename(moved.join("data"), top.path().join("removed")).unwrap();
        let (fresh, earlier) = create("laptop", &moved, existing);
        assert_ne!(fresh, original);
        assert_eq!(earlier.as_ref(), Some(&original));
        assert_eq!(create("laptop", &moved, existing), (fresh.clone(), None));

        let (of_second, earlier) = create("laptop", &second, existing);
        assert!(of_second != fresh && of_second != original && earlier.is_none());
        assert_eq!(create("runner", &elsewhere, existing).0, fresh);

        // A fresh checkout in another place does not inherit the files of one that has gone.
        fs::rename(&elsewhere, top.path().join("cleaned")).unwrap();
        let (of_checkout, earlier) = create("runner", &first, existing);
        assert_ne!(of_checkout, fresh);
        assert_eq!(earlier, Some(fresh));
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
        finder.origins.insert(name.clone(), Origin { path: path.to_owned(), folder: None });
        assert_eq!(finder.volume(DIRECTORY, path).unwrap(), name);
    }

    #[test]
    fn outside_of_compose_only_the_same_machine_gets_the_projects_copy() {
        let path = "/home/ann/shop/data";
        let existing = [of_version_04("laptop", "/home/ann/shop/data")];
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
