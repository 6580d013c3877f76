//! Writes the `.proto` files of the public API.

use anyhow::{Context, Result, bail};
use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
};

/// The files import each other with this prefix.
const SUBDIRECTORY: &str = "v1";

macro_rules! files {
    ($($name:literal),* $(,)?) => {
        [$((concat!($name, ".proto"), include_str!(concat!("../../../proto/v1/", $name, ".proto")))),*]
    };
}

/// Names and contents.
const FILES: &[(&str, &str)] = &files![
    "access",
    "agent",
    "backup",
    "discovery",
    "dry_run",
    "exec",
    "executor",
    "history",
    "operator",
    "owners",
    "rehearsal",
    "scheduler",
    "secrets",
    "status",
    "terminal",
    "types",
    "usage",
];

#[derive(Debug, PartialEq, Eq)]
enum Existing {
    Missing,
    Same,
    Different,
}

/// Writes the files that are missing or differ, and returns a summary. Without `force`, it writes nothing if one differs.
pub(super) fn write(directory: &Path, force: bool) -> Result<String> {
    let directory = directory.join(SUBDIRECTORY);
    fs::create_dir_all(&directory).with_context(|| format!("cannot create {}", directory.display()))?;
    let mut outdated: Vec<(PathBuf, &str)> = Vec::new();
    let mut different = Vec::new();
    for &(name, content) in FILES {
        let path = directory.join(name);
        match compare(&path, content).with_context(|| format!("cannot write {}", path.display()))? {
            Existing::Same => continue,
            Existing::Different => different.push(name),
            Existing::Missing => {}
        }
        outdated.push((path, content));
    }
    let place = directory.display();
    if !force && !different.is_empty() {
        bail!(
            "nothing was written, because these files in {place} differ from those of this version: {}; add --force \
             to replace them",
            different.join(", ")
        );
    }
    for (path, content) in &outdated {
        fs::write(path, content).with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(match outdated.len() {
        0 => format!("the files in {place} are up to date\n"),
        1 => format!("wrote 1 file to {place}\n"),
        count => format!("wrote {count} files to {place}\n"),
    })
}

fn compare(path: &Path, content: &str) -> Result<Existing> {
    match fs::metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(Existing::Missing),
        Err(error) => Err(error.into()),
        Ok(found) if !found.is_file() => bail!("it exists and is not a regular file"),
        Ok(found) if found.len() == content.len() as u64 && fs::read(path)? == content.as_bytes() => Ok(Existing::Same),
        Ok(_) => Ok(Existing::Different),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;

    fn contents(directory: &Path) -> BTreeMap<String, String> {
        let entries = fs::read_dir(directory.join(SUBDIRECTORY)).unwrap().map(Result::unwrap);
        entries.map(|one| (one.file_name().into_string().unwrap(), fs::read_to_string(one.path()).unwrap())).collect()
    }

    fn sources() -> BTreeMap<String, String> {
        contents(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../proto"))
    }

    #[test]
    fn all_public_protos_are_written_and_a_second_run_changes_nothing() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path().join("new/protos");
        assert!(write(&directory, false).unwrap().starts_with(&format!("wrote {} files", sources().len())));
        assert_eq!(contents(&directory), sources());
        assert!(write(&directory, false).unwrap().ends_with("are up to date\n"));
    }

    #[test]
    fn every_file_names_its_package_in_other_languages() {
        for (name, content) in FILES {
            for option in ["go_package", "java_package", "csharp_namespace"] {
                assert!(content.contains(&format!("\noption {option} = ")), "{name} lacks {option}");
            }
        }
    }

    #[test]
    fn changed_files_are_only_replaced_by_force_and_other_files_stay() {
        let scratch = tempfile::tempdir().unwrap();
        let directory = scratch.path();
        let mut expected = sources();
        fs::create_dir(directory.join("v1")).unwrap();
        for name in ["types.proto", "own.proto"] {
            fs::write(directory.join("v1").join(name), "mine").unwrap();
        }
        let before = contents(directory);
        let error = write(directory, false).unwrap_err().to_string();
        assert!(error.ends_with("version: types.proto; add --force to replace them"), "{error}");
        assert_eq!(contents(directory), before);

        write(directory, true).unwrap();
        expected.insert("own.proto".to_owned(), "mine".to_owned());
        assert_eq!(contents(directory), expected);
    }

    #[test]
    fn errors_name_the_path_that_is_in_the_way() {
        let scratch = tempfile::tempdir().unwrap();
        let file = scratch.path().join("file");
        let directory = scratch.path().join("v1/usage.proto");
        fs::write(&file, "").unwrap();
        let error = format!("{:#}", write(&file, true).unwrap_err());
        assert!(error.starts_with(&format!("cannot create {}/v1: Not a directory", file.display())), "{error}");

        fs::create_dir_all(&directory).unwrap();
        let error = format!("{:#}", write(scratch.path(), true).unwrap_err());
        assert_eq!(error, format!("cannot write {}: it exists and is not a regular file", directory.display()));
        assert!(!scratch.path().join("v1/access.proto").exists());
    }
}
