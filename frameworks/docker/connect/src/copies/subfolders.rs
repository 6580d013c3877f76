//! Notices that the user has removed a folder inside a bind mount and made it again, as a clean build does.

use super::{
    files::{Listing, path_of},
    origin::{FolderId, Origin},
};
use docker_front_api::copies::DIRECTORY;
use std::{collections::BTreeMap, path::Path};

/// The ids of the folders of a listing, by name. The mounted folder itself has the empty name.
pub(super) type FolderIds = BTreeMap<String, FolderId>;

pub(super) fn ids(root: &Path, listing: &Listing) -> FolderIds {
    let mut ids = FolderIds::new();
    for (name, _) in listing.iter().filter(|(_, state)| state.is_directory()) {
        if let Some(id) = Origin::at(DIRECTORY, &path_of(root, name)).folder {
            ids.insert(name.clone(), id);
        }
    }
    ids
}

/// The folders that have another id now. If the mounted folder is another one too, its own rules apply instead.
pub(super) fn remade(before: &FolderIds, now: &FolderIds) -> Vec<String> {
    let is_remade = |name: &str| match (before.get(name), now.get(name)) {
        (Some(earlier), Some(present)) => !earlier.matches_at_same_path(*present),
        _ => false,
    };
    if is_remade("") {
        return Vec::new();
    }
    now.keys().filter(|name| is_remade(name)).cloned().collect()
}
