//! Lists the files of a copy, and packs those that have changed. A link is sent as a link, and is never followed.

use anyhow::{Context, Result, bail, ensure};
use docker_front_core::copies::ROOT;
use std::{
    collections::BTreeMap,
    fs::{self, File, Metadata},
    io::{self, BufWriter, Read, Seek},
    os::unix::fs::MetadataExt,
    path::Path,
};

const BYTES_MAX: u64 = 512 << 20;
const FILES_MAX: usize = 100_000;

/// The size, the time of the last change and the mode of each path below the top, which has the empty name.
pub(super) type Listing = BTreeMap<String, (u64, i128, u32)>;

pub(super) struct Changes {
    pub(super) listing: Listing,
    /// None: nothing has changed.
    pub(super) archive: Option<File>,
    /// A directory comes after its files.
    pub(super) deleted: Vec<String>,
}

/// A path that does not exist has no files.
pub(super) fn list(root: &Path, is_file: bool) -> Result<Listing> {
    let mut listing = Listing::new();
    if !root.try_exists().with_context(|| format!("cannot read {}", root.display()))? {
        return Ok(listing);
    }
    ensure!(root.is_file() == is_file, "{} has changed between a file and a directory", root.display());
    // The ignore files above the top do not count, because the user has named it.
    let mut walk = ignore::WalkBuilder::new(root);
    walk.standard_filters(false).git_ignore(true).require_git(false).add_custom_ignore_filename(".profferignore");
    for entry in walk.filter_entry(|entry| entry.depth() == 0 || entry.file_name() != ".git").build() {
        let entry = entry?;
        let found = if entry.depth() == 0 { fs::metadata(root) } else { fs::symlink_metadata(entry.path()) }?;
        let name = entry.path().strip_prefix(root)?.to_str();
        let name = name.with_context(|| format!("the name of {} is not UTF-8", entry.path().display()))?;
        if found.is_dir() || found.is_file() || found.is_symlink() {
            listing.insert(name.to_owned(), state(&found));
        }
        if listing.len() > FILES_MAX {
            bail!(too_large(root, &format!("more than {FILES_MAX} files"), &listing));
        }
    }
    let bytes: u64 = listing.values().map(|(size, ..)| size).sum();
    let excess = || format!("{} MiB, but at most {} MiB are copied", bytes >> 20, BYTES_MAX >> 20);
    ensure!(bytes <= BYTES_MAX, too_large(root, &excess(), &listing));
    Ok(listing)
}

/// A directory is only sent once, so that it keeps the owner that a container has given it.
fn state(found: &Metadata) -> (u64, i128, u32) {
    let changed = i128::from(found.mtime()) * 1_000_000_000 + i128::from(found.mtime_nsec());
    if found.is_dir() { (0, 0, found.mode()) } else { (found.len(), changed, found.mode()) }
}

fn too_large(root: &Path, excess: &str, listing: &Listing) -> String {
    let mut largest: Vec<_> = listing.iter().map(|(name, (size, ..))| (*size, name)).collect();
    largest.sort_by(|one, other| other.cmp(one));
    let named =
        largest.iter().take(5).map(|(size, name)| format!("{} ({} MiB)", path_of(root, name).display(), size >> 20));
    let named = named.collect::<Vec<_>>().join(", ");
    format!("{} has {excess}; its largest files are {named}; list what is not needed in .profferignore", root.display())
}

fn path_of(root: &Path, name: &str) -> std::path::PathBuf {
    if name.is_empty() { root.to_owned() } else { root.join(name) }
}

pub(super) fn changes(root: &Path, is_file: bool, before: &Listing) -> Result<Changes> {
    let listing = list(root, is_file)?;
    // The project was moved. That is no reason to empty the copy.
    if listing.is_empty() {
        return Ok(Changes { listing: before.clone(), archive: None, deleted: Vec::new() });
    }
    let changed: Vec<&String> = listing.keys().filter(|name| listing.get(*name) != before.get(*name)).collect();
    let archive = (!changed.is_empty()).then(|| pack(root, &changed)).transpose()?;
    // A file that is only ignored now stays in the copy, where it may be a container's database.
    let unlisted = before.keys().rev().filter(|name| !listing.contains_key(*name));
    let deleted = unlisted.filter(|name| is_gone(&root.join(name))).cloned().collect();
    Ok(Changes { listing, archive, deleted })
}

fn is_gone(path: &Path) -> bool {
    let kinds = [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory];
    fs::symlink_metadata(path).is_err_and(|error| kinds.contains(&error.kind()))
}

fn pack(root: &Path, names: &[&String]) -> Result<File> {
    let mut builder = tar::Builder::new(BufWriter::new(tempfile::tempfile()?));
    for name in names {
        let path = path_of(root, name);
        let found = if name.is_empty() { fs::metadata(&path) } else { fs::symlink_metadata(&path) };
        let added = found.and_then(|found| append(&mut builder, &path, &found, &path_of(Path::new(ROOT), name)));
        added.with_context(|| format!("cannot read {}", path.display()))?;
    }
    let mut archive = builder.into_inner()?.into_inner()?;
    archive.rewind()?;
    Ok(archive)
}

fn append(builder: &mut tar::Builder<BufWriter<File>>, path: &Path, found: &Metadata, name: &Path) -> io::Result<()> {
    let mut header = tar::Header::new_gnu();
    header.set_metadata(found);
    if found.is_symlink() {
        builder.append_link(&mut header, name, fs::read_link(path)?)
    } else if found.is_dir() {
        builder.append_data(&mut header, name, io::empty())
    } else {
        // The header has the size already. A file that changes meanwhile is sent again at the next start.
        builder.append_data(&mut header, name, File::open(path)?.chain(io::repeat(0)).take(found.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(changes: &mut Changes) -> String {
        let Some(archive) = changes.archive.take() else { return String::new() };
        let mut archive = tar::Archive::new(archive);
        let names = archive.entries().unwrap().map(|entry| entry.unwrap().path().unwrap().display().to_string());
        names.map(|name| name.replace(ROOT, ".")).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn only_changes_are_sent_and_nothing_that_is_ignored_or_behind_a_link() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().join("site");
        fs::create_dir_all(root.join("modules")).unwrap();
        let files =
            [("../.gitignore", "site\n*"), (".gitignore", "modules/\r\n\r\n*.env\r\n"), (".profferignore", "!a.env")];
        for (name, text) in files.into_iter().chain(["modules/x", "a.env", "b.env", "page"].map(|name| (name, ""))) {
            fs::write(root.join(name), text).unwrap();
        }
        std::os::unix::fs::symlink("/etc", root.join("link")).unwrap();
        let mut first = changes(&root, false, &Listing::new()).unwrap();
        assert_eq!(names(&mut first), ". ./.gitignore ./.profferignore ./a.env ./link ./page");
        assert!(changes(&root, false, &first.listing).unwrap().archive.is_none());

        fs::write(root.join("page"), "new").unwrap();
        fs::remove_file(root.join("a.env")).unwrap();
        let mut second = changes(&root, false, &first.listing).unwrap();
        assert_eq!((names(&mut second), second.deleted), ("./page".to_owned(), vec!["a.env".to_owned()]));

        fs::write(root.join(".profferignore"), "page").unwrap();
        assert_eq!(changes(&root, false, &second.listing).unwrap().deleted.len(), 0);

        fs::remove_dir_all(&root).unwrap();
        let moved = changes(&root, false, &second.listing).unwrap();
        assert_eq!((moved.listing, moved.deleted.len()), (second.listing, 0));
    }

    #[test]
    fn a_large_directory_is_refused_with_its_largest_files() {
        let directory = tempfile::tempdir().unwrap();
        File::create(directory.path().join("dump")).unwrap().set_len(1 << 30).unwrap();
        let refusal = list(directory.path(), false).unwrap_err().to_string();
        assert!(refusal.contains("at most 512 MiB") && refusal.contains("/dump (1024 MiB)"), "{refusal}");
    }
}
