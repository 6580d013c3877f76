//! The files in `DIR/security`, which only the role's user may read.

use crate::{
    credentials::Credential,
    tls::{CertifiedKey, Keyring, certificate},
};
use serde::{Deserialize, Serialize};
use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

pub const DIRECTORY: &str = "security";

const STATE: &str = "membership.json";
const CERTIFICATE: &str = "certificate.pem";

/// A file that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("--dir: {}: {why}", path.display())]
pub struct Error {
    pub path: PathBuf,
    pub why: String,
}

/// What a member remembers besides its certificate.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct State {
    /// Empty: it has not joined.
    pub principal: String,
    /// Of the authorities that are trusted. The first one signs.
    pub fingerprints: Vec<String>,
    /// The certificates of the cluster's own authorities when it last enrolled, as PEM. Releases before 0.3 stored none.
    pub authorities: String,
    pub is_open: bool,
    /// The fingerprint of the authority that signed when it last enrolled.
    pub authority: String,
    /// When to enrol again, by this machine's clock, in milliseconds since 1970.
    pub renew_ms: u64,
    /// When the certificate expires with which it last enrolled, or that it got then.
    pub expires_ms: u64,
    /// The names that it asked for.
    pub hosts: Vec<String>,
    /// The SHA-256 of the secret of the token with which it joined.
    pub token_hash: String,
    /// In hexadecimal. Empty unless it runs a framework.
    pub framework_key: String,
}

/// The files of one role.
#[derive(Debug, Clone)]
pub struct Files(PathBuf);

impl Files {
    pub fn below(directory: &Path) -> Self {
        Self(directory.join(DIRECTORY))
    }

    /// None: there is no such file.
    pub fn read(&self, name: &str) -> Result<Option<String>, Error> {
        match fs::read(self.0.join(name)) {
            Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
            Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => Ok(None),
            Err(error) => Err(self.error(name, error.to_string())),
        }
    }

    pub fn write(&self, name: &str, content: &str) -> Result<(), Error> {
        crate::secrets::write(&self.0.join(name), content.as_bytes())
            .map_err(|error| self.error(name, error.to_string()))
    }

    pub fn state(&self) -> Result<State, Error> {
        let Some(text) = self.read(STATE)? else { return Ok(State::default()) };
        serde_json::from_str(&text).map_err(|_| self.damaged(STATE, "it is cut off or damaged"))
    }

    pub fn write_state(&self, state: &State) -> Result<(), Error> {
        self.write(
            STATE,
            &serde_json::to_string_pretty(state).unwrap_or_else(|_| unreachable!("it only has texts and integers")),
        )
    }

    /// The certificate from the cluster's authority, with its key.
    pub fn certificate(&self) -> Result<Option<Arc<CertifiedKey>>, Error> {
        self.read(CERTIFICATE)?.map(|text| self.parse(&text)).transpose()
    }

    /// Stores a key and its certificates, all as PEM, in one file so that they always fit.
    pub fn write_certificate(&self, key: &str, chain: &str) -> Result<Arc<CertifiedKey>, Error> {
        // The key comes last, so a file that is cut off anywhere is noticed.
        let text = format!("{chain}{key}");
        let parsed = self.parse(&text)?;
        self.write(CERTIFICATE, &text).map(|()| parsed)
    }

    fn parse(&self, text: &str) -> Result<Arc<CertifiedKey>, Error> {
        let parsed = certificate::read(text).and_then(|chain| certificate::with_key(chain, text));
        parsed.map(Arc::new).map_err(|why| self.damaged(CERTIFICATE, &why.to_string()))
    }

    pub fn damaged(&self, name: &str, why: &str) -> Error {
        self.error(name, format!("{why}; restore it, or start with --join and a token from `proffer token create`"))
    }

    fn error(&self, name: &str, why: String) -> Error {
        Error { path: self.0.join(name), why }
    }
}

/// The certificate of the role that works in a directory, as a credential. None: it has none from the cluster.
pub fn credential_in(directory: &Path) -> Result<Option<Credential>, Error> {
    let files = Files::below(directory);
    let Some(certificate) = files.certificate()? else { return Ok(None) };
    let keyring = Keyring::trusting(files.state()?.fingerprints);
    keyring.hold(Some(certificate), None);
    Ok(Some(Credential::of_keyring(Arc::new(keyring), &format!("with the certificate in {}", directory.display()))))
}
