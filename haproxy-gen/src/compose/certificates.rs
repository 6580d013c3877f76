//! Certificates and other files that labels and the operator name.

use haproxy_gen_core::source::Digest;
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::SystemTime,
};

/// When each file was changed that a name stands for, and how long it is. A directory stands for those in it: its own times
/// stay as they are when one of them is written anew.
type Stamp = BTreeMap<PathBuf, Option<(SystemTime, u64)>>;

/// What such a file begins its parts with.
const PEM: &[u8] = b"-----BEGIN ";

/// The ends of names that HAProxy takes, in a directory, for what belongs to the certificate beside it.
const COMPANIONS: [&str; 4] = ["key", "issuer", "ocsp", "sctl"];

/// The files that are named.
#[derive(Debug, Default)]
pub(crate) struct Certificates {
    seen: BTreeMap<String, Seen>,
}

/// What was found when a file was looked at.
#[derive(Debug, Clone, Hash)]
struct Seen {
    stamp: Stamp,
    /// Why it is of no use.
    fault: Option<String>,
    /// Why it is of no use any more. HAProxy has read what it was, and serves on with that.
    spoilt: Option<String>,
}

impl Certificates {
    /// Has a look at these files; those that are of no use, and why.
    pub(crate) fn look_at(&mut self, paths: impl IntoIterator<Item = String>) -> BTreeMap<String, String> {
        let before = std::mem::take(&mut self.seen);
        for path in paths {
            let stamp = stamp(&path);
            let before = before.get(&path);
            let seen = match before.filter(|seen| seen.stamp == stamp) {
                Some(seen) => Seen { spoilt: None, ..seen.clone() },
                None => look(&path, stamp, before),
            };
            self.seen.insert(path, seen);
        }
        self.seen.iter().filter_map(|(path, seen)| Some((path.clone(), seen.fault.clone()?))).collect()
    }

    /// The fingerprint of all that was found. It differs too while a file is spoilt that HAProxy has read before.
    pub(crate) fn digest(&self) -> Digest {
        Digest::of(&self.seen)
    }

    /// What they all are now: if it is another, HAProxy has to read them anew.
    pub(crate) fn stamps(&self) -> Digest {
        Digest::of(&self.seen.iter().map(|(path, seen)| (path, &seen.stamp)).collect::<Vec<_>>())
    }
}

fn stamp(path: &str) -> Stamp {
    let stamp = |file: &Path| fs::metadata(file).and_then(|found| Ok((found.modified()?, found.len()))).ok();
    let inside = files_in(path).unwrap_or_else(|_| vec![path.into()]);
    inside.into_iter().map(|file| (file.clone(), stamp(&file))).collect()
}

/// The files that HAProxy reads in a directory.
fn files_in(directory: &str) -> io::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let is_hidden = entry.file_name().as_encoded_bytes().starts_with(b".");
        if !is_hidden && !entry.path().is_dir() {
            files.push(entry.path());
        }
    }
    Ok(files)
}

/// A file that is new or has changed.
fn look(path: &str, stamp: Stamp, before: Option<&Seen>) -> Seen {
    let fault = fault(path, &stamp).err();
    match before.filter(|before| fault.is_some() && before.fault.is_none()) {
        Some(good) => {
            if good.spoilt != fault {
                let why = fault.as_deref().unwrap_or_default();
                tracing::warn!(path, why, "a certificate became unusable; HAProxy keeps the previous one");
            }
            Seen { spoilt: fault, ..good.clone() }
        }
        None => Seen { stamp, fault, spoilt: None },
    }
}

fn fault(path: &str, stamp: &Stamp) -> Result<(), String> {
    let is_companion = |file: &Path| COMPANIONS.iter().any(|end| file.extension().is_some_and(|found| found == *end));
    let mut certificates = stamp.keys().filter(|file| *file == Path::new(path) || !is_companion(file)).peekable();
    if certificates.peek().is_none() {
        return Err("the directory contains no certificate".to_owned());
    }
    for file in certificates {
        let text = fs::read(file).map_err(|error| format!("{}: {error}", file.display()))?;
        if !text.windows(PEM.len()).any(|part| part == PEM) {
            return Err(format!("{} is not a PEM file", file.display()));
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_of_no_use_are_named_and_changed_ones_noticed() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name).display().to_string();
        fs::write(path("good.pem"), "x\n-----BEGIN CERTIFICATE-----\n").unwrap();
        fs::write(path("bad.pem"), "x").unwrap();
        fs::create_dir(path("empty")).unwrap();
        let names = ["good.pem", "bad.pem", "empty", "none.pem"].map(path);
        let mut certificates = Certificates::default();
        let faults = certificates.look_at(names.clone());
        assert_eq!(faults.keys().collect::<Vec<_>>(), [&path("bad.pem"), &path("empty"), &path("none.pem")]);
        let before = certificates.stamps();
        certificates.look_at(names.clone());
        assert_eq!(certificates.stamps(), before);
        fs::write(path("bad.pem"), "-----BEGIN CERTIFICATE-----\n").unwrap();
        assert_eq!(certificates.look_at(names).len(), 2);
        assert_ne!(certificates.stamps(), before);
    }

    #[test]
    fn a_file_that_is_written_anew_in_a_directory_is_noticed() {
        let directory = tempfile::tempdir().unwrap();
        let mut certificates = Certificates::default();
        let mut write = |name: &str, text: &str| {
            fs::write(directory.path().join(name), text).unwrap();
            let faults = certificates.look_at([directory.path().display().to_string()]).len();
            (faults, certificates.stamps())
        };
        let first = write("web.pem", "-----BEGIN CERTIFICATE-----\n");
        assert_eq!(first.0, 0);
        assert_eq!(write(".web.pem.new", "half"), first, "HAProxy does not read it");
        assert_eq!(write("web.pem", "half"), first, "it is being written");
        let renewed = write("web.pem", "-----BEGIN CERTIFICATE-----\nanother\n");
        assert_eq!(renewed.0, 0);
        assert_ne!(renewed.1, first.1);
        let answered = write("web.pem.ocsp", "binary");
        assert_eq!(answered.0, 0);
        assert_ne!(answered.1, renewed.1);
    }

    #[test]
    fn a_good_file_that_is_spoilt_for_a_while_changes_nothing() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("web.pem");
        let mut certificates = Certificates::default();
        let mut look = |text: Option<&str>| {
            match text {
                Some(text) => fs::write(&path, text).unwrap(),
                None => fs::remove_file(&path).unwrap(),
            }
            let faults = certificates.look_at([path.display().to_string()]).len();
            (faults, certificates.stamps(), certificates.digest())
        };
        let good = look(Some("-----BEGIN CERTIFICATE-----\n"));
        assert_eq!(good.0, 0);
        for spoilt in [Some("half"), None] {
            let (faults, stamps, digest) = look(spoilt);
            assert_eq!((faults, stamps), (0, good.1));
            assert_ne!(digest, good.2, "what was refused meanwhile is tried again");
        }
        let (faults, stamps, _) = look(Some("-----BEGIN CERTIFICATE-----\nanother\n"));
        assert_eq!(faults, 0);
        assert_ne!(stamps, good.1);
    }
}
