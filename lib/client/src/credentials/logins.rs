//! The tokens that `proffer login` stores: one file for each cluster, in `~/.config/proffer/logins`.

use super::{Credential, is_loopback, login_node, variable};
use access::token::Token;
use serde::{Deserialize, Serialize};
use std::{fs, io, path::PathBuf};

/// The most logins that are tried, the latest first.
const LOGINS_MAX: usize = 16;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Login {
    pub token: Token,
    pub addresses: Addresses,
}

/// The addresses that commands use if they are given none. Each may be empty.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Addresses {
    /// Of masters, as `host:port`, separated by commas.
    pub master: String,
    /// Of marathon-lite, likewise.
    pub marathon: String,
    /// Of the batch framework, likewise.
    pub batch: String,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    token: String,
    #[serde(flatten)]
    addresses: Addresses,
}

impl Login {
    /// Whether its cluster is on this machine alone, as that of `proffer up`.
    pub(super) fn is_local(&self) -> bool {
        self.addresses.master.split(',').all(|one| one.rsplit_once(':').is_none_or(|(host, _)| is_loopback(host)))
    }

    pub(super) fn credential(&self) -> Credential {
        let cluster = if self.addresses.master.is_empty() { "this machine" } else { &self.addresses.master };
        let origin = format!("with your login to {cluster}; for a cluster without security, set PROFFER_TOKEN=none");
        Credential::of_token(self.token.clone(), &origin)
    }

    /// Stores it in the place of the earlier logins to its cluster, and says where.
    pub fn save(&self) -> io::Result<PathBuf> {
        let directory = directory().ok_or_else(|| io::Error::other("neither HOME nor XDG_CONFIG_HOME is set"))?;
        let path = directory.join(format!("{}.toml", self.token.fingerprints.first().map_or("", String::as_str)));
        crate::secrets::write(&path, self.encode()?.as_bytes())?;
        let earlier =
            files().into_iter().filter(|(other, login)| *other != path && login.is_of(&self.token.fingerprints));
        earlier.into_iter().try_for_each(|(other, _)| fs::remove_file(other))?;
        Ok(path)
    }

    /// The text of its file, with the secret.
    pub fn encode(&self) -> io::Result<String> {
        toml::to_string(&Stored { token: self.token.reveal(), addresses: self.addresses.clone() })
            .map_err(io::Error::other)
    }

    pub(super) fn decode(text: &str) -> Option<Self> {
        let Stored { token, addresses } = toml::from_str(text).ok()?;
        Some(Self { token: token.parse().ok()?, addresses })
    }

    fn is_of(&self, fingerprints: &[String]) -> bool {
        // Several clusters may have the same authority of the operator, which comes last.
        self.token.fingerprints.first().is_some_and(|own| fingerprints.contains(own))
    }
}

#[must_use]
pub fn all() -> Vec<Login> {
    files().into_iter().take(LOGINS_MAX).map(|(_, login)| login).collect()
}

/// The addresses of the latest login that has some, or else those of the login node, even if its service is down.
#[must_use]
pub fn addresses() -> Addresses {
    crate::discovery::source::stored()
}

/// Whether a login is to a cluster with a master at this `host:port`.
pub(crate) fn has_master(address: &str) -> bool {
    with_login_node().any(|login| login.addresses.master.split(',').any(|master| master == address))
}

fn with_login_node() -> impl Iterator<Item = Login> {
    all().into_iter().chain(std::iter::once_with(login_node::ask).flatten())
}

/// Removes the logins to the cluster whose authorities have these fingerprints.
pub fn remove(fingerprints: &[String]) -> io::Result<()> {
    files().into_iter().filter(|(_, login)| login.is_of(fingerprints)).try_for_each(|(path, _)| fs::remove_file(path))
}

/// The user's configuration directory for Proffer.
#[must_use]
pub fn configuration() -> Option<PathBuf> {
    let home = || variable("HOME").map(|home| PathBuf::from(home).join(".config"));
    Some(variable("XDG_CONFIG_HOME").map(PathBuf::from).or_else(home)?.join("proffer"))
}

fn directory() -> Option<PathBuf> {
    Some(configuration()?.join("logins"))
}

fn files() -> Vec<(PathBuf, Login)> {
    let entries = directory().and_then(|directory| fs::read_dir(directory).ok()).into_iter().flatten().flatten();
    let read = |entry: fs::DirEntry| {
        let path = Some(entry.path()).filter(|path| path.extension().is_some_and(|end| end == "toml"))?;
        let login = Login::decode(&fs::read_to_string(&path).ok()?)?;
        Some((entry.metadata().ok()?.modified().ok()?, path, login))
    };
    let mut files: Vec<_> = entries.filter_map(read).collect();
    files.sort_by_key(|(modified, ..)| std::cmp::Reverse(*modified));
    files.into_iter().map(|(_, path, login)| (path, login)).collect()
}
