//! What is stored: one record for each user, token and machine, and one for the cluster, as JSON.

use super::Addition;
use crate::{Kind, Limits, Permission, Permissions};
use serde::{Deserialize, Serialize};
use std::fmt;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Settings {
    /// Whether programs on a server's own machine need no credential. It ends when the first user is added.
    pub is_open: bool,
    /// The cluster's own certificate authorities, the oldest first. The last one signs.
    pub authorities: Vec<Authority>,
    /// The fingerprints of the operator's certificate authorities.
    pub operator_fingerprints: Vec<String>,
    /// Until when expired certificates are renewed, in milliseconds since 1970.
    pub recover_until_ms: u64,
    /// The hashes of the users' tokens that were withdrawn last, each with its user. The audit log names them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub withdrawn: Vec<(String, String)>,
    /// Whether a backup was restored without a record of the users who were added after it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_forgotten_users: bool,
}

#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Authority {
    /// Of its public key.
    pub fingerprint: String,
    /// Its private key as PEM. Empty once a later authority signs.
    pub key: String,
    /// Its self-signed certificate as PEM.
    pub certificate: String,
    /// Its certificate as the previous authority signed it, as PEM. With it, those who only know the previous one can
    /// check servers. For the first authority it is the self-signed one.
    pub link: String,
    /// When its certificate expires, in milliseconds since 1970.
    pub expires_ms: u64,
    /// Whether the certificates that it signed are refused.
    pub is_retired: bool,
}

impl fmt::Debug for Authority {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Authority({})", self.fingerprint)
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredAccount", into = "StoredAccount")]
pub struct Account {
    pub permissions: Permissions,
    /// The Unix user of its tasks that name none. None: its own Unix id, or `nobody`.
    pub unix_user: Option<String>,
    pub limits: Limits,
}

/// An account as it is stored. Version 0.2 cannot read a record with `docker` or `tls-keys` among its permissions,
/// but it ignores unknown fields.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct StoredAccount {
    permissions: Permissions,
    /// None: the record is older than this permission. The account then has it if it was a developer or more.
    docker: Option<bool>,
    tls_keys: bool,
    unix_user: Option<String>,
    limits: Limits,
}

impl From<Account> for StoredAccount {
    fn from(Account { permissions, unix_user, limits }: Account) -> Self {
        let docker = Some(permissions.include(&Permission::Docker));
        let tls_keys = permissions.include(&Permission::TlsKeys);
        let earlier = permissions.iter().filter(|one| !matches!(one, Permission::Docker | Permission::TlsKeys));
        Self { permissions: earlier.cloned().collect(), docker, tls_keys, unix_user, limits }
    }
}

impl From<StoredAccount> for Account {
    fn from(StoredAccount { permissions, docker, tls_keys, unix_user, limits }: StoredAccount) -> Self {
        let permissions = permissions.with(&tls_keys.then_some(Permission::TlsKeys).into_iter().collect());
        let with_docker = permissions.with(&[Permission::Docker].into_iter().collect());
        let is_developer = || Permissions::named("developer").is_some_and(|set| with_docker.lack(&set).is_none());
        let permissions = if docker.unwrap_or_else(is_developer) { with_docker } else { permissions };
        Self { permissions, unix_user, limits }
    }
}

#[derive(Serialize, Deserialize)]
#[serde(remote = "Kind", rename_all = "lowercase")]
enum StoredKind {
    Anonymous,
    User,
    Service,
    Agent,
    Master,
    Task,
}

/// A token, without its secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredToken {
    /// The SHA-256 of its secret, in hexadecimal.
    pub hash: String,
    #[serde(with = "StoredKind")]
    pub kind: Kind,
    /// The user that it identifies, or the name for the machines that join with it. The latter may be empty.
    pub name: String,
    pub account: Account,
    pub creator: String,
    /// When, in milliseconds since 1970.
    pub created_ms: u64,
    /// When it expires, likewise. None: never.
    pub expires_ms: Option<u64>,
    /// How many more machines may join with it. None: any number.
    pub uses_left: Option<u32>,
    /// What its creator has said it is for. May be empty.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub label: String,
    /// When it was last used, roughly. None: no use is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_used_ms: Option<u64>,
}

/// An agent, master or service that has joined.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Machine {
    #[serde(with = "StoredKind")]
    pub kind: Kind,
    pub account: Account,
    /// The id of the token with which it joined. Empty: it needed none.
    pub token: String,
    pub hosts: Vec<String>,
    /// The fingerprint of the authority that signed its latest certificate.
    pub authority: String,
    /// When that certificate was issued, in milliseconds since 1970.
    pub issued_ms: u64,
    /// When it expires, likewise.
    pub expires_ms: u64,
    pub revoked: Option<Revocation>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Revocation {
    Gone,
    /// It was withdrawn, or the token with which it joined was.
    Withdrawn,
    Retired,
}

impl fmt::Display for Revocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Gone => "its agent was marked gone",
            Self::Withdrawn => "an operator withdrew it or its token",
            Self::Retired => "the certificate authority that signed it was retired",
        })
    }
}

/// A record that is stored, or removed if it is none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Change {
    Settings(Settings),
    Account(String, Option<Account>),
    Token(String, Option<StoredToken>),
    Machine(String, Option<Machine>),
    #[serde(skip)]
    Addition(Addition),
}

impl Change {
    #[must_use]
    pub fn key(&self) -> String {
        match self {
            Self::Settings(_) => "settings".to_owned(),
            Self::Account(name, _) => format!("user/{name}"),
            Self::Token(id, _) => format!("token/{id}"),
            Self::Machine(principal, _) => format!("machine/{principal}"),
            Self::Addition(addition) => addition.key(),
        }
    }

    /// What is stored under the key. None: the key is removed.
    #[must_use]
    pub fn encode(&self) -> Option<Vec<u8>> {
        match self {
            Self::Account(_, None) | Self::Token(_, None) | Self::Machine(_, None) => None,
            Self::Addition(addition) if addition.is_removal() => None,
            // A master of 0.3 cannot lead with a record that it does not know. It reads this one as the removal of a
            // machine that does not exist, and keeps it.
            Self::Addition(addition) => Some(json(&Self::Machine(json(addition), None)).into_bytes()),
            _ => Some(json(self).into_bytes()),
        }
    }

    pub fn decode(bytes: &[u8]) -> Result<Self, serde_json::Error> {
        Ok(match serde_json::from_slice(bytes)? {
            Self::Machine(text, None) if let Ok(addition) = serde_json::from_str(&text) => Self::Addition(addition),
            change => change,
        })
    }
}

fn json(record: &impl Serialize) -> String {
    serde_json::to_string(record).unwrap_or_else(|_| unreachable!("it only has texts and integers"))
}
