//! Notes in the work directory on the images that executors have pulled, and on those that apps need. The agent removes
//! only images with a note, so a note that cannot be written loses nothing but space.

use crate::{fetch::hex, layout::Layout};
use proto_types::{ResolvedImage, TaskInfo};
use sha2::{Digest, Sha256};
use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};
use tempfile::NamedTempFile;

/// An image that was not on the machine until an executor pulled it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PulledImage {
    /// The engine's id.
    pub id: String,
    /// As the task has named it.
    pub name: String,
    /// Its digest in that name's repository.
    pub digest: String,
    /// Whether the pull has sent credentials, which may have been the task's.
    pub had_login: bool,
}

impl PulledImage {
    pub(super) fn note(&self, layout: &Layout) -> io::Result<()> {
        let lines = [self.id.as_str(), &self.name, &self.digest, if self.had_login { "login" } else { "-" }];
        write(&path(layout.pulled_images(), &self.id), &lines.join("\n"))
    }

    /// All of them, the longest unused first.
    #[must_use]
    pub fn list(layout: &Layout) -> Vec<Self> {
        let read = |(_, _, text): (SystemTime, PathBuf, String)| {
            let [id, name, digest, login] = text.lines().map(str::to_owned).collect::<Vec<_>>().try_into().ok()?;
            Some(Self { id, name, digest, had_login: login == "login" })
        };
        notes(&layout.pulled_images()).into_iter().filter_map(read).collect()
    }

    pub fn forget(&self, layout: &Layout) {
        let _ = fs::remove_file(path(layout.pulled_images(), &self.id));
    }
}

/// Notes that a task starts with this image.
pub(super) fn note_use(layout: &Layout, task: &TaskInfo, image: &ResolvedImage) -> io::Result<()> {
    touch(&path(layout.pulled_images(), &image.id));
    let Some(app) = task.app_id().filter(|_| layout.kept_images().is_dir()) else { return Ok(()) };
    let digests = image.digest.iter().chain(&task.options.kept_image_digests).map(String::as_str);
    let text = [app].into_iter().chain(digests).collect::<Vec<_>>().join("\n");
    // The containers of a pod have different names.
    let note = path(layout.kept_images(), &format!("{app}\n{}", task.name));
    if fs::read_to_string(&note).is_ok_and(|old| old == text) {
        touch(&note);
        return Ok(());
    }
    write(&note, &text)
}

/// The digests that apps need. An app is forgotten when it has had no task here for `keep`.
#[must_use]
pub fn kept_digests(layout: &Layout, active_apps: &BTreeSet<String>, keep: Duration) -> BTreeSet<String> {
    let mut digests = BTreeSet::new();
    for (used, note, text) in notes(&layout.kept_images()) {
        let mut lines = text.lines();
        if lines.next().is_some_and(|app| active_apps.contains(app)) {
            // Each write would wake the disk of an idle machine.
            if used.elapsed().is_ok_and(|age| age >= keep / 100) {
                touch(&note);
            }
        } else if used.elapsed().is_ok_and(|age| age >= keep) {
            let _ = fs::remove_file(note);
            continue;
        }
        digests.extend(lines.map(str::to_owned));
    }
    digests
}

fn path(directory: PathBuf, key: &str) -> PathBuf {
    directory.join(hex(&Sha256::digest(key)))
}

/// The time, path and text of each note, the oldest first.
fn notes(directory: &Path) -> Vec<(SystemTime, PathBuf, String)> {
    let read = |entry: fs::DirEntry| {
        Some((entry.metadata().ok()?.modified().ok()?, entry.path(), fs::read_to_string(entry.path()).ok()?))
    };
    let mut notes: Vec<_> = fs::read_dir(directory).into_iter().flatten().flatten().filter_map(read).collect();
    notes.sort_unstable();
    notes
}

fn write(note: &Path, text: &str) -> io::Result<()> {
    let mut draft = NamedTempFile::new_in(note.parent().unwrap_or(note))?;
    draft.write_all(text.as_bytes())?;
    draft.persist(note)?;
    Ok(())
}

fn touch(note: &Path) {
    let _ = File::open(note).and_then(|file| file.set_modified(SystemTime::now()));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_apps_images_are_kept_until_it_has_been_away_for_long() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        fs::create_dir_all(layout.kept_images()).unwrap();
        write(&path(layout.kept_images(), "web"), "/web\npresent\nlast-good").unwrap();
        let kept = |apps: &[&str], keep| {
            Vec::from_iter(kept_digests(&layout, &apps.iter().map(|app| (*app).to_owned()).collect(), keep))
        };
        assert_eq!(kept(&["/web"], Duration::ZERO), ["last-good", "present"]);
        assert_eq!(kept(&[], Duration::from_secs(3600)), ["last-good", "present"]);
        assert_eq!(kept(&[], Duration::ZERO), [""; 0]);
    }
}
