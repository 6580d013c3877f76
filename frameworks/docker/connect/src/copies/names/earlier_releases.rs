//! Finds the copies of releases that recorded only paths. The first use of such a copy records its folder.

use super::{CopyFinder, Origin, scope_key};
use anyhow::{Result, bail};
use docker_front_api::{cluster::ListedVolume, copies};
use std::path::Path;

impl CopyFinder {
    /// Version 0.5 took a folder for moved if its earlier path had gone, and named a second folder's copy after its path.
    pub(super) fn volume_of_version_05(&self, kind: &str, path: &Path) -> Option<String> {
        if let [(name, _)] = self.of_moved_folders(kind, path)[..] {
            return Some(name.to_owned());
        }
        let first = self.path_without_id(&self.name_of(kind, &self.relative(path)));
        let is_second = first.is_some_and(|first| self.is_of_other_folder(first, path));
        (is_second || self.of_moved_folders(kind, path).len() > 1).then(|| self.name_of(kind, path))
    }

    fn path_without_id(&self, volume: &str) -> Option<&Path> {
        self.origins.get(volume).filter(|origin| origin.folder.is_none()).map(|origin| origin.path.as_path())
    }

    /// Refuses to guess which of several folders has moved here.
    pub(in crate::copies) fn require_one_origin(&self, kind: &str, path: &Path) -> Result<()> {
        let moved = self.of_moved_folders(kind, path);
        if moved.len() < 2 || self.of_folder(kind, &Origin::at(kind, path)).is_some() {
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
            self.copies.iter().filter(|copy| Some(&copy.project) == self.project.as_ref() && !copy.agent_id.is_empty());
        let own = own.filter(|copy| copies::kind_of(&copy.name) == Some(kind));
        // The copy of a second folder is named after its first absolute path. Other names stand for other relative paths.
        let own = own.filter(|copy| {
            [&self.relative(path), Path::new(&copy.copy_of)].iter().any(|named| copy.name == self.name_of(kind, named))
        });
        let known = own.filter_map(|copy| Some((copy.name.as_str(), self.path_without_id(&copy.name)?)));
        known.filter(|(_, other)| self.other_folder_exists(other, path) == Some(false)).collect()
    }

    pub(super) fn is_of_version_04(&self, copy: &ListedVolume) -> bool {
        let start = copies::kind_of(&copy.name).map(|kind| copies::volume_name(kind, &scope_key(&self.scope)));
        self.project.is_some() && start.is_some_and(|start| copy.name.starts_with(&start))
    }

    /// Version 0.4 made a copy for each machine and absolute path.
    pub(super) fn volume_of_version_04(&self, kind: &str, path: &Path) -> Result<Option<String>> {
        let relative = self.relative(path);
        let folders = [self.directory.as_deref().and_then(Path::file_name), Some(self.scope.as_ref())];
        let has_moved = |earlier: &Path| {
            let is_there = |folder| relative.is_relative() && earlier.ends_with(Path::new(folder).join(&relative));
            let is_inside = self.directory.as_ref().is_some_and(|directory| earlier.starts_with(directory));
            folders.into_iter().flatten().any(is_there) && !is_inside
        };
        let of_project = self.copies.iter().filter(|copy| self.is_of_version_04(copy) && !copy.agent_id.is_empty());
        let is_meant = |copy: &&ListedVolume| {
            let earlier = Path::new(&copy.copy_of);
            copies::kind_of(&copy.name) == Some(kind) && (earlier == path || has_moved(earlier))
        };
        let found: Vec<&str> = of_project.filter(is_meant).map(|copy| copy.name.as_str()).collect();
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
