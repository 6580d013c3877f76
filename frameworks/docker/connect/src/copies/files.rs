//! Lists and packs the files of a copy. A link is sent as a link, and is never followed.

use anyhow::{Context, Result, bail, ensure};
use docker_front_api::copies::{self, FileState, ROOT};
use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    fs::{self, File, Metadata},
    io::{self, BufWriter, Read, Seek},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

const BYTES_MAX: u64 = 512 << 20;
const FILES_MAX: usize = 100_000;
/// Ignored files up to this size, such as `.env`, are sent even if the others do not fit.
const SMALL_BYTES_MAX: u64 = 64 << 10;
const NANOSECONDS: i128 = 1_000_000_000;
/// `S_IFMT` and `S_IFDIR`. The C library's constants have the same values on Linux and macOS, but different types.
const FILE_TYPE_BITS: u32 = 0o170_000;
const DIRECTORY_TYPE: u32 = 0o040_000;

/// Tools on both sides would change these all the time.
const NEVER_SENT: [&str; 2] = [".git", copies::PYTHON_CACHE];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "(u64, i128, u32)")]
pub(super) struct LocalState {
    pub(super) size: u64,
    pub(super) modified_ns: i128,
    pub(super) mode: u32,
}

/// The form in which version 0.4 reads it.
impl From<LocalState> for (u64, i128, u32) {
    fn from(state: LocalState) -> Self {
        (state.size, state.modified_ns, state.mode)
    }
}

/// Each path below the top, which has the empty name.
pub(super) type Listing = BTreeMap<String, LocalState>;

pub(super) type Versions = BTreeMap<String, u64>;

impl LocalState {
    /// A directory is not sent again when its files change, so that it keeps the owner that a container has given it.
    fn of(found: &Metadata) -> Self {
        let changed = i128::from(found.mtime()) * NANOSECONDS + i128::from(found.mtime_nsec());
        let (size, modified_ns) = if found.is_dir() { (0, 0) } else { (found.len(), changed) };
        Self { size, modified_ns, mode: found.mode() }
    }

    pub(super) const fn is_directory(&self) -> bool {
        self.mode & FILE_TYPE_BITS == DIRECTORY_TYPE
    }

    /// Whether `docker cp` has made one from the other. It drops the fraction of a second.
    pub(super) fn is_copied_with(&self, copied: &FileState) -> bool {
        self.is_like(copied) && (self.modified_ns % NANOSECONDS == 0 || copied.nanoseconds == 0)
    }

    /// Whether `docker cp` has sent this file. One that it has fetched would lack the fraction here.
    pub(super) fn was_copied_to(&self, copied: &FileState) -> bool {
        self.is_like(copied) && self.modified_ns % NANOSECONDS != 0 && copied.nanoseconds == 0
    }

    /// Archives keep the size and the whole seconds.
    pub(super) fn is_like(&self, copied: &FileState) -> bool {
        let has_same_kind = self.is_directory() == copied.is_directory;
        has_same_kind && self.size == copied.size && self.modified_ns / NANOSECONDS == i128::from(copied.seconds)
    }
}

/// The files to copy, and a note if some are left out. A path that does not exist has no files.
pub(super) fn list(root: &Path, is_file: bool) -> Result<(Listing, Option<String>)> {
    if !root.try_exists().with_context(|| format!("cannot read {}", root.display()))? {
        return Ok((Listing::new(), None));
    }
    ensure!(root.is_file() == is_file, "{} has changed between a file and a directory", root.display());
    let why = match walk(root, false, |_| true) {
        Ok(listing) => return Ok((listing, None)),
        // Build directories are often too large, and an engine's containers leave files that only root can read.
        Err(why) => why,
    };
    let of_git = walk(root, true, |_| true)?;
    let top = root.to_owned();
    let listing = walk(root, false, move |entry| {
        let name = entry.path().strip_prefix(&top).ok().and_then(Path::to_str);
        let is_small = entry.metadata().is_ok_and(|found| found.is_file() && found.len() <= SMALL_BYTES_MAX);
        name.is_some_and(|name| of_git.contains_key(name)) || is_small && is_readable(entry.path())
    })?;
    Ok((listing, Some(format!("the copy lacks the folders and large files that .gitignore lists, because {why:#}"))))
}

fn is_readable(path: &Path) -> bool {
    nix::unistd::access(path, nix::unistd::AccessFlags::R_OK).is_ok()
}

fn walk(
    root: &Path,
    follows_git: bool,
    is_wanted: impl Fn(&ignore::DirEntry) -> bool + Send + Sync + 'static,
) -> Result<Listing> {
    let mut listing = Listing::new();
    let mut walk = ignore::WalkBuilder::new(root);
    // The ignore files above the top do not count, because the user has named it.
    walk.standard_filters(false)
        .git_ignore(follows_git)
        .require_git(false)
        .add_custom_ignore_filename(".profferignore");
    walk.filter_entry(move |entry| NEVER_SENT.iter().all(|name| entry.file_name() != *name) && is_wanted(entry));
    for entry in walk.build() {
        let entry = entry?;
        let found = if entry.depth() == 0 { fs::metadata(root) } else { fs::symlink_metadata(entry.path()) }?;
        let name = entry.path().strip_prefix(root)?.to_str();
        let name = name.with_context(|| format!("the name of {} is not UTF-8", entry.path().display()))?;
        let unreadable = || format!("cannot read {}; fix that, or list it in .profferignore", entry.path().display());
        ensure!(!found.is_file() || is_readable(entry.path()), unreadable());
        if found.is_dir() || found.is_file() || found.is_symlink() {
            listing.insert(name.to_owned(), LocalState::of(&found));
        }
        if listing.len() > FILES_MAX {
            bail!(too_large(root, &format!("more than {FILES_MAX} files"), &listing));
        }
    }
    let bytes: u64 = listing.values().map(|state| state.size).sum();
    let excess = || format!("{} MiB, but at most {} MiB are copied", bytes >> 20, BYTES_MAX >> 20);
    ensure!(bytes <= BYTES_MAX, too_large(root, &excess(), &listing));
    Ok(listing)
}

fn too_large(root: &Path, excess: &str, listing: &Listing) -> String {
    let mut largest: Vec<_> = listing.iter().map(|(name, state)| (state.size, name)).collect();
    largest.sort_by(|one, other| other.cmp(one));
    let named =
        largest.iter().take(5).map(|(size, name)| format!("{} ({} MiB)", path_of(root, name).display(), size >> 20));
    let named = named.collect::<Vec<_>>().join(", ");
    format!("{} has {excess}; its largest files are {named}; list what is not needed in .profferignore", root.display())
}

pub(super) fn path_of(root: &Path, name: &str) -> PathBuf {
    if name.is_empty() { root.to_owned() } else { root.join(name) }
}

/// The paths of an earlier listing that no longer exist. One that is only ignored now may be a container's database.
pub(super) fn deleted(root: &Path, before: &Listing, now: &Listing) -> Vec<String> {
    let kinds = [io::ErrorKind::NotFound, io::ErrorKind::NotADirectory];
    let is_gone = |name: &&String| fs::symlink_metadata(root.join(name)).is_err_and(|why| kinds.contains(&why.kind()));
    before.keys().filter(|name| !now.contains_key(*name)).filter(is_gone).cloned().collect()
}

/// For each file, a number that changes when it is written or replaced. Archives and `cp -a` can keep its size and time.
/// A directory's number changes with its owner.
pub(super) fn versions(root: &Path, listing: &Listing) -> Versions {
    let version = |(name, _): (&String, _)| {
        let found = if name.is_empty() { fs::metadata(root) } else { fs::symlink_metadata(root.join(name)) }.ok()?;
        let changed = found.ctime().wrapping_mul(1_000_000_000).wrapping_add(found.ctime_nsec());
        let owner = u64::from(found.uid()) << 32 | u64::from(found.gid());
        Some((name.clone(), if found.is_dir() { owner } else { changed.cast_unsigned() ^ found.ino() }))
    };
    listing.iter().filter_map(version).collect()
}

/// Whether the user has let everybody write to a directory, or has given it to another owner.
pub(super) fn is_opened_up(root: &Path, name: &str) -> bool {
    let is_foreign = |found: &Metadata| found.uid() != nix::unistd::getuid().as_raw();
    fs::metadata(path_of(root, name)).is_ok_and(|found| found.mode() & 0o002 != 0 || is_foreign(&found))
}

pub(super) fn pack(root: &Path, names: &[String]) -> Result<File> {
    let mut builder = tar::Builder::new(BufWriter::new(tempfile::tempfile()?));
    for name in names {
        let path = path_of(root, name);
        let found = if name.is_empty() { fs::metadata(&path) } else { fs::symlink_metadata(&path) };
        let added = found.and_then(|found| append(&mut builder, &path, &found, name));
        added.with_context(|| format!("cannot read {}", path.display()))?;
    }
    let mut archive = builder.into_inner()?.into_inner()?;
    archive.rewind()?;
    Ok(archive)
}

fn append(builder: &mut tar::Builder<BufWriter<File>>, path: &Path, found: &Metadata, name: &str) -> io::Result<()> {
    let time = copies::sent_time(name, found.len(), found.mtime().max(0));
    let name = path_of(Path::new(ROOT), name);
    let mut header = tar::Header::new_gnu();
    header.set_metadata(found);
    if found.is_dir() {
        return builder.append_data(&mut header, name, io::empty());
    }
    builder.append_pax_extensions([("mtime", time.as_bytes())])?;
    if found.is_symlink() {
        builder.append_link(&mut header, name, fs::read_link(path)?)
    } else {
        // The header has the size already. A file that changes meanwhile is sent again at the next start.
        builder.append_data(&mut header, name, File::open(path)?.chain(io::repeat(0)).take(found.len()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(root: &Path) -> String {
        let names: Vec<String> = list(root, false).unwrap().0.into_keys().collect();
        let mut archive = tar::Archive::new(pack(root, &names).unwrap());
        let names = archive.entries().unwrap().map(|entry| entry.unwrap().path().unwrap().display().to_string());
        names.map(|name| name.replace(ROOT, ".")).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn what_git_ignores_is_sent_unless_it_is_too_large_and_nothing_behind_a_link() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path().join("site");
        fs::create_dir_all(root.join(".git")).unwrap();
        let files = [("../.gitignore", "site\n*"), (".gitignore", "dump\r\n\r\n*.env\r\n"), (".profferignore", "key")];
        for (name, text) in files.into_iter().chain(["a.env", "key", "page"].map(|name| (name, ""))) {
            fs::write(root.join(name), text).unwrap();
        }
        std::os::unix::fs::symlink("/etc", root.join("link")).unwrap();
        assert_eq!(names(&root), ". ./.gitignore ./.profferignore ./a.env ./link ./page");
        let (before, note) = list(&root, false).unwrap();
        assert_eq!(note, None);
        let stored = serde_json::to_string(&before["page"]).unwrap();
        assert!(stored.starts_with("[0,") && serde_json::from_str::<LocalState>(&stored).unwrap() == before["page"]);

        File::create(root.join("dump")).unwrap().set_len(1 << 30).unwrap();
        fs::remove_file(root.join("page")).unwrap();
        assert_eq!(names(&root), ". ./.gitignore ./.profferignore ./a.env ./link");
        let (now, note) = list(&root, false).unwrap();
        assert!(note.unwrap().starts_with("the copy lacks the folders and large files"));
        assert_eq!(deleted(&root, &before, &now), ["page"]);
    }

    #[test]
    fn a_large_directory_is_refused_with_its_largest_files() {
        let directory = tempfile::tempdir().unwrap();
        File::create(directory.path().join("dump")).unwrap().set_len(1 << 30).unwrap();
        let refusal = list(directory.path(), false).unwrap_err().to_string();
        assert!(refusal.contains("at most 512 MiB") && refusal.contains("/dump (1024 MiB)"), "{refusal}");
    }
}
