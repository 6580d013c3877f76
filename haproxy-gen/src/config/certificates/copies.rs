//! haproxy-gen's own copies of certificates. Each is a directory that is named after its content and never changes.

use super::content::{Content, ENDINGS};
use haproxy_gen_core::source::Digest;
use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::{Path, PathBuf},
};

const DIRECTORY: &str = "certificates";

const FILE: &str = "copy.pem";

#[derive(Debug)]
pub(crate) struct Copies(PathBuf);

impl Copies {
    pub(crate) fn in_directory(directory: &Path) -> Self {
        Self(directory.join(DIRECTORY))
    }

    pub(super) fn file(&self, copy: &str) -> String {
        self.0.join(copy).join(FILE).display().to_string()
    }

    pub(super) fn has(&self, copy: &str) -> bool {
        Path::new(&self.file(copy)).exists()
    }

    /// Copies the content of a file, and returns the name of the copy.
    pub(super) fn store(&self, file: &str, content: &Content) -> io::Result<String> {
        let copy = name(file, Digest::of(content));
        if !self.has(&copy) {
            self.create(&copy, |directory| {
                content
                    .0
                    .iter()
                    .try_for_each(|(ending, bytes)| write(&directory.join(format!("{FILE}{ending}")), bytes))
            })?;
        }
        Ok(copy)
    }

    /// Joins the copies of a directory's files, under their own names. Returns the path of the result.
    pub(super) fn join(&self, directory: &str, members: &[(&str, &str)]) -> io::Result<String> {
        let joined = name(directory, Digest::of(members));
        if !self.0.join(&joined).exists() {
            self.create(&joined, |target| {
                for ((file, copy), ending) in members.iter().flat_map(|member| ENDINGS.map(|ending| (member, ending))) {
                    let from = PathBuf::from(format!("{}{ending}", self.file(copy)));
                    if from.exists() {
                        fs::hard_link(from, target.join(format!("{}{ending}", last_part(file))))?;
                    }
                }
                Ok(())
            })?;
        }
        Ok(self.0.join(joined).display().to_string())
    }

    /// Joins copies so that HAProxy, which sorts a directory by name, loads them in this order.
    pub(super) fn join_in_order(&self, copies: &[&str]) -> io::Result<String> {
        let files: Vec<String> = copies.iter().enumerate().map(|(at, copy)| format!("{at:06}-{copy}.pem")).collect();
        let members: Vec<(&str, &str)> = files.iter().map(String::as_str).zip(copies.iter().copied()).collect();
        self.join("default", &members)
    }

    /// Takes over the copies of another directory, for a dry run.
    pub(crate) fn import(&self, other: &Self) -> io::Result<()> {
        for copy in fs::read_dir(&other.0)? {
            let copy = copy?;
            self.create(&copy.file_name().to_string_lossy(), |target| {
                let mut files = fs::read_dir(copy.path())?.flatten();
                files.try_for_each(|file| fs::copy(file.path(), target.join(file.file_name())).map(drop))
            })?;
        }
        Ok(())
    }

    /// Removes the copies that are not needed. One that cannot be removed now is tried again the next time.
    pub(super) fn retain(&self, is_needed: impl Fn(&str) -> bool) {
        for copy in fs::read_dir(&self.0).into_iter().flatten().flatten() {
            if !is_needed(&copy.file_name().to_string_lossy()) {
                let _ = fs::remove_dir_all(copy.path());
            }
        }
    }

    /// A copy appears completely or not at all.
    fn create(&self, copy: &str, fill: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
        let draft = self.0.join(".new");
        let target = self.0.join(copy);
        let _ = (fs::remove_dir_all(&draft), fs::remove_dir_all(&target));
        DirBuilder::new().recursive(true).mode(0o700).create(&draft)?;
        fill(&draft)?;
        File::open(&draft)?.sync_all()?;
        fs::rename(&draft, target)?;
        File::open(&self.0)?.sync_all()
    }
}

/// The original's name helps people who read the configuration.
fn name(original: &str, digest: Digest) -> String {
    let plain = |letter: char| if letter.is_ascii_alphanumeric() { letter } else { '_' };
    format!("{}-{:016x}", last_part(original).chars().take(64).map(plain).collect::<String>(), digest.number())
}

fn last_part(path: &str) -> &str {
    path.trim_end_matches('/').rsplit('/').next().unwrap_or_default()
}

fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}
