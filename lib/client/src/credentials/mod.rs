//! What a process shows to the servers of a cluster, and where it finds it.

pub mod login_node;
pub mod logins;
#[cfg(feature = "full")]
pub mod role_files;

use crate::tls::Keyring;
use access::token::{self, Token};
use std::{
    env,
    net::IpAddr,
    sync::{Arc, PoisonError, RwLock},
};

pub const FILE_VARIABLE: &str = "PROFFER_TOKEN_FILE";

/// The variable in which a task gets its cluster's masters, as `host:port`, separated by commas.
pub const TASK_MASTERS_VARIABLE: &str = "PROFFER_TASK_MASTERS";

/// The variable in which a task gets its cluster's authorities, as PEM in base64. Line breaks would break scripts that
/// read the output of `env`.
pub const TASK_CA_VARIABLE: &str = "PROFFER_TASK_CA_BASE64";

/// The value of `PROFFER_TOKEN` with which no credential is shown and no TLS is used.
const NONE: &str = "none";

/// A token or a certificate, with the authorities whose servers may see it. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Credential {
    keyring: Arc<Keyring>,
    token: Option<Token>,
    origin: Arc<str>,
}

#[derive(Debug, Clone, Default)]
pub struct AuthMethods {
    /// With TLS and each of these.
    pub credentials: Vec<Credential>,
    /// Then without TLS and without a credential, if this is true.
    pub may_be_plain: bool,
}

/// Why the environment names no usable token. The cause is in the message, because gRPC clients only show the
/// innermost error.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("{FILE_VARIABLE}: {0}")]
    File(std::io::Error),
    #[error("{0}: {1}")]
    Token(&'static str, token::InvalidToken),
}

/// The credential that a role has set for its whole process.
static OWN: RwLock<Option<Credential>> = RwLock::new(None);

impl Credential {
    /// A token. `origin` says where it is from, for messages.
    #[must_use]
    pub fn of_token(token: Token, origin: &str) -> Self {
        let keyring = Arc::new(Keyring::trusting(token.fingerprints.clone()));
        Self { keyring, token: Some(token), origin: origin.into() }
    }

    /// The certificate in a keyring, whichever that holds at the time. With an empty keyring, there is no TLS.
    #[must_use]
    pub fn of_keyring(keyring: Arc<Keyring>, origin: &str) -> Self {
        Self { keyring, token: None, origin: origin.into() }
    }

    #[must_use]
    pub fn keyring(&self) -> &Arc<Keyring> {
        &self.keyring
    }

    #[must_use]
    pub fn token(&self) -> Option<&Token> {
        self.token.as_ref()
    }

    /// Where it is from, for messages.
    #[must_use]
    pub fn origin(&self) -> &str {
        &self.origin
    }

    #[must_use]
    pub fn auth_methods(&self) -> AuthMethods {
        if self.keyring.is_empty() {
            AuthMethods::plain()
        } else {
            AuthMethods { credentials: vec![self.clone()], may_be_plain: self.is_optional() }
        }
    }

    fn is_optional(&self) -> bool {
        self.token.as_ref().is_some_and(|token| token.fingerprints.iter().any(|one| one == token::UNSECURED))
    }

    /// Makes this the credential of all clients in this process. Roles do so: a server that others may use must never
    /// act with the login of the user who started it.
    pub fn adopt(self) {
        *OWN.write().unwrap_or_else(PoisonError::into_inner) = Some(self);
    }
}

impl AuthMethods {
    #[must_use]
    pub fn plain() -> Self {
        Self { credentials: Vec::new(), may_be_plain: true }
    }

    /// The methods for a host: with the credential of this process's role, `PROFFER_TOKEN` or `PROFFER_TOKEN_FILE`; or else
    /// with the user's logins, then with the credential of the task, and then with a token from the login node.
    ///
    /// Whoever has a credential talks to other machines only with TLS, so that nobody in between can turn it off.
    pub fn for_host(host: &str) -> Result<Self, Error> {
        if let Some(own) = &*OWN.read().unwrap_or_else(PoisonError::into_inner) {
            return Ok(own.auth_methods());
        }
        if let Some(given) = Self::given()? {
            return Ok(given);
        }
        let is_local = is_loopback(host);
        let credential = |login: logins::Login| (is_local || !login.is_local()).then(|| login.credential());
        let stored = logins::all().into_iter().filter_map(credential);
        let credentials: Vec<Credential> =
            stored.chain(of_task()).chain(login_node::ask().and_then(credential)).collect();
        Ok(Self { may_be_plain: is_local || credentials.iter().all(Credential::is_optional), credentials })
    }

    fn given() -> Result<Option<Self>, Error> {
        let (origin, text) = match (variable(token::VARIABLE), variable(FILE_VARIABLE)) {
            (Some(text), _) if text.trim().eq_ignore_ascii_case(NONE) => return Ok(Some(Self::plain())),
            (Some(text), _) => (token::VARIABLE, text),
            (None, Some(path)) => (FILE_VARIABLE, read(&path).map_err(Error::File)?),
            (None, None) => return Ok(None),
        };
        let token = text.parse().map_err(|error| Error::Token(origin, error))?;
        Ok(Some(Credential::of_token(token, &format!("with the token in {origin}")).auth_methods()))
    }
}

#[must_use]
pub fn of_task() -> Option<Credential> {
    Some(Credential::of_token(variable(token::TASK_VARIABLE)?.parse().ok()?, "with the credential of this task"))
}

#[must_use]
pub fn is_loopback(host: &str) -> bool {
    let address = host.trim_matches(['[', ']']).parse::<IpAddr>();
    address.is_ok_and(|address| address.to_canonical().is_loopback()) || host.eq_ignore_ascii_case("localhost")
}

pub(crate) fn variable(name: &str) -> Option<String> {
    env::var(name).ok().filter(|value| !value.is_empty())
}

/// The start of a file, which may be a device without end.
fn read(path: impl AsRef<std::path::Path>) -> std::io::Result<String> {
    let file = std::fs::File::open(path)?;
    std::io::read_to_string(std::io::Read::take(file, 4 * token::BYTES_MAX as u64))
}
