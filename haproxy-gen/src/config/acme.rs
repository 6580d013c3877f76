//! The directory with the certificates that were fetched from marathon-lite. It outlasts restarts and outages.

use haproxy_gen_core::model::AcmeFiles;
use std::{
    fs::{self, DirBuilder},
    io::{self, Write},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

const THUMBPRINT: &str = "thumbprint";

/// A certificate is the file `HOST.pem`.
#[derive(Debug, Clone)]
pub(crate) struct AcmeDirectory(PathBuf);

impl AcmeDirectory {
    pub(crate) fn below(directory: &Path) -> Self {
        Self(directory.canonicalize().unwrap_or_else(|_| directory.to_owned()).join("acme"))
    }

    pub(crate) fn read(&self) -> AcmeFiles {
        let entries = fs::read_dir(&self.0).into_iter().flatten().flatten();
        let files = entries.filter_map(|entry| {
            let host = entry.file_name().to_str()?.strip_suffix(".pem")?.to_owned();
            Some((host, entry.path().display().to_string()))
        });
        // It becomes a part of HAProxy's configuration.
        let is_plain = |text: &String| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        let thumbprint = fs::read_to_string(self.0.join(THUMBPRINT)).ok().filter(is_plain);
        AcmeFiles { thumbprint, certificates: files.collect() }
    }

    /// The SHA-256 of a name's certificate, if there is one.
    pub(crate) fn hash(&self, host: &str) -> Option<String> {
        fs::read(self.0.join(format!("{host}.pem"))).ok().map(proffer_client::secrets::hash)
    }

    pub(crate) fn write_thumbprint(&self, thumbprint: &str) -> io::Result<()> {
        self.write(THUMBPRINT, thumbprint)
    }

    pub(crate) fn write_certificate(&self, host: &str, pem: &str) -> io::Result<()> {
        self.write(&format!("{host}.pem"), pem)
    }

    /// Replaces a file at once, unless it is the same. Only the owner can read it.
    fn write(&self, name: &str, text: &str) -> io::Result<()> {
        let path = self.0.join(name);
        if fs::read(&path).is_ok_and(|known| known == text.as_bytes()) {
            return Ok(());
        }
        DirBuilder::new().recursive(true).mode(0o700).create(&self.0)?;
        let mut draft = tempfile::NamedTempFile::new_in(&self.0)?;
        draft.write_all(text.as_bytes())?;
        draft.as_file().sync_all()?;
        draft.persist(path)?;
        Ok(())
    }

    /// Removes the certificates of other names. One that cannot be removed now is tried again the next time.
    pub(crate) fn retain(&self, is_served: impl Fn(&str) -> bool) {
        for (_, path) in self.read().certificates.into_iter().filter(|(host, _)| !is_served(host)) {
            let _ = fs::remove_file(path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    #[test]
    fn keys_are_private_and_go_with_their_names() {
        let place = tempfile::tempdir().unwrap();
        let directory = AcmeDirectory::below(place.path());
        assert_eq!(directory.read(), AcmeFiles::default());
        directory.write_certificate("a.org", "one").unwrap();
        directory.write_certificate("b.org", "two").unwrap();
        directory.write_thumbprint("aZ-_9").unwrap();
        directory.retain(|host| host == "a.org");
        let AcmeFiles { thumbprint, certificates } = directory.read();
        assert_eq!((thumbprint.as_deref(), certificates.len()), (Some("aZ-_9"), 1));
        assert_eq!(fs::metadata(&certificates["a.org"]).unwrap().permissions().mode() & 0o777, 0o600);
        directory.write_thumbprint("a\"\nb").unwrap();
        assert_eq!(directory.read().thumbprint, None);
    }
}
