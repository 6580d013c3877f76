//! The files that are worked on.

use anyhow::{Context, Result, bail};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// Directories that hold no work of people.
const SKIPPED: [&str; 3] = [".git", "target", "node_modules"];

/// The number of sample files.
const SAMPLES: u64 = 200;

/// A file and what it holds.
#[derive(Debug)]
pub(super) struct File {
    /// Its absolute path.
    pub(super) path: PathBuf,
    pub(super) content: Vec<u8>,
}

/// Writes sample files into a directory, so that the demo does not depend on where it is started.
pub(super) fn generate(directory: &Path) -> Result<Vec<File>> {
    let write = |number: u64| {
        let path = directory.join(format!("multiples-of-{number}.txt"));
        let lines = (1..=number * 20).map(|factor| format!("{}\n", factor * number));
        let content = lines.collect::<String>().into_bytes();
        fs::write(&path, &content).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(File { path, content })
    };
    (1..=SAMPLES).map(write).collect()
}

/// The files under a directory.
pub(super) fn find(directory: &Path) -> Result<Vec<File>> {
    let root = directory.canonicalize().with_context(|| directory.display().to_string())?;
    if !root.is_dir() {
        bail!("{} is not a directory", root.display());
    }
    let mut paths = walk(&root)?;
    paths.sort();
    let mut files = Vec::with_capacity(paths.len());
    for path in paths {
        // A path that is not text cannot be named in a command.
        if path.to_str().is_some() {
            let content = fs::read(&path).with_context(|| path.display().to_string())?;
            files.push(File { path, content });
        }
    }
    if files.is_empty() {
        bail!("{} has no files", root.display());
    }
    Ok(files)
}

fn walk(root: &Path) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    let mut directories = vec![root.to_owned()];
    while let Some(directory) = directories.pop() {
        let entries = fs::read_dir(&directory).with_context(|| directory.display().to_string())?;
        for entry in entries {
            let entry = entry.with_context(|| directory.display().to_string())?;
            let kind = entry.file_type().with_context(|| entry.path().display().to_string())?;
            if kind.is_dir() && !SKIPPED.iter().any(|name| entry.file_name() == *name) {
                directories.push(entry.path());
            } else if kind.is_file() {
                found.push(entry.path());
            }
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_are_found_and_links_are_not_followed() {
        let directory = tempfile::tempdir().unwrap();
        let root = directory.path();
        fs::create_dir_all(root.join("a/target")).unwrap();
        fs::write(root.join("a/one"), "1").unwrap();
        fs::write(root.join("a/target/two"), "2").unwrap();
        std::os::unix::fs::symlink(root, root.join("loop")).unwrap();
        let found = find(root).unwrap();
        assert_eq!(found.len(), 1);
        assert_eq!(found[0].content, b"1");
        assert!(find(&root.join("a/one")).is_err());
    }
}
