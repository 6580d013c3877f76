//! The tokens that `proffer login-node` gives to the Unix users of its machine.
//!
//! Such a token is a [`Claim`] with a signature. The key is the hash of the login node's own token, which the masters have
//! too. So nothing is stored for a user, and withdrawing the node's token ends all that it has signed.

use super::{logins::Login, variable};
use crate::secrets;
use access::{
    Kind,
    token::{SECRET_DIGITS, Token},
};
use std::{
    io::Read,
    os::unix::net::UnixStream,
    path::{Path, PathBuf},
    sync::{Mutex, PoisonError},
    time::Duration,
};

pub const SOCKET: &str = "/run/proffer-login-node/socket";
pub const SOCKET_VARIABLE: &str = "PROFFER_LOGIN_NODE_SOCKET";

/// How long a command waits for its token. The lookup of the user may ask a directory server.
const TIMEOUT: Duration = Duration::from_secs(5);
const ANSWER_BYTES_MAX: u64 = 64 * 1024;

const SESSION_PREFIX: &str = "login-session:";

/// What a login node says about the holder of a token.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// The id of the login node's token.
    pub signer: String,
    pub user: String,
    /// In milliseconds since 1970.
    pub expires_ms: u64,
}

impl Claim {
    /// The claim in a token, which nobody has checked yet. None: it is another kind of token.
    #[must_use]
    pub fn of(token: &Token) -> Option<Self> {
        let digits = token.secret.get(SECRET_DIGITS..).filter(|_| token.kind == Kind::User)?;
        let text = String::from_utf8(hex::decode(digits).ok()?).ok()?;
        let [signer, expires_ms, user] = text.splitn(3, '/').collect::<Vec<_>>()[..] else { return None };
        Some(Self { signer: signer.to_owned(), user: user.to_owned(), expires_ms: expires_ms.parse().ok()? })
    }

    /// The name by which a server asks the master about this user, after it has accepted the token. It has no expiry.
    #[must_use]
    pub fn session(&self) -> String {
        format!("{SESSION_PREFIX}{}/{}", self.signer, self.user)
    }

    /// The signer and the user in such a name.
    #[must_use]
    pub fn parse_session(name: &str) -> Option<(&str, &str)> {
        name.strip_prefix(SESSION_PREFIX)?.split_once('/')
    }

    /// The secret of the token with this claim. `key` is the hash of the secret of the login node's token.
    #[must_use]
    pub fn sign(&self, key: &str) -> String {
        let text = format!("{}/{}/{}", self.signer, self.expires_ms, self.user);
        let signature = secrets::derive(key.as_bytes(), &text);
        hex::encode([&signature[..SECRET_DIGITS / 2], text.as_bytes()].concat())
    }

    #[must_use]
    pub fn is_signed(&self, token: &Token, key: &str) -> bool {
        // The time that a comparison of hashes takes says nothing about the signature.
        secrets::hash(self.sign(key)) == secrets::hash(&token.secret)
    }
}

/// The login of this process's Unix user. None: this is no login node, or it has never accepted the user.
pub(crate) fn ask() -> Option<Login> {
    ask_at(&socket())
}

/// The file in which a login node records its masters. It stays when the service stops.
#[must_use]
pub fn masters_file(socket: &Path) -> PathBuf {
    socket.with_added_extension("masters")
}

/// The masters of this machine's cluster, separated by commas. None: this is no login node.
pub(crate) fn recorded_masters() -> Option<String> {
    Some(super::read(masters_file(&socket())).ok()?.trim().to_owned())
}

/// Whether this process can only get a credential from the login node's service, and that accepts no connections.
#[must_use]
pub fn is_needed_and_down() -> bool {
    let has_token = !matches!(super::AuthMethods::given(), Ok(None)) || super::of_task().is_some();
    let is_needed = recorded_masters().is_some() && !has_token && super::logins::all().is_empty();
    is_needed && UnixStream::connect(socket()).is_err()
}

fn socket() -> PathBuf {
    variable(SOCKET_VARIABLE).as_deref().unwrap_or(SOCKET).into()
}

fn ask_at(socket: &Path) -> Option<Login> {
    // A command that waits for a job must outlast an outage of the directory server, or a restart of the login node.
    static LAST: Mutex<Option<Login>> = Mutex::new(None);
    let answer = request(socket);
    let mut last = LAST.lock().unwrap_or_else(PoisonError::into_inner);
    *last = answer.or_else(|| last.take());
    last.clone()
}

fn request(socket: &Path) -> Option<Login> {
    let stream = UnixStream::connect(socket).ok()?;
    stream.set_read_timeout(Some(TIMEOUT)).ok()?;
    Login::decode(&std::io::read_to_string(stream.take(ANSWER_BYTES_MAX)).ok()?)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn token(secret: &str) -> Token {
        format!("proffer.user.{}.{secret}", "a".repeat(32)).parse().unwrap()
    }

    #[test]
    fn a_process_keeps_its_login_while_the_node_cannot_look_up_the_user() {
        use std::{io::Write, os::unix::net::UnixListener};
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("socket");
        let listener = UnixListener::bind(&socket).unwrap();
        let login = Login { token: token(&"c".repeat(SECRET_DIGITS)), addresses: Default::default() };
        let answers = [login.encode().unwrap(), String::new()];
        let node = std::thread::spawn(move || {
            answers.iter().for_each(|answer| listener.accept().unwrap().0.write_all(answer.as_bytes()).unwrap());
        });
        assert_eq!([ask_at(&socket), ask_at(&socket)], [Some(login.clone()), Some(login)]);
        node.join().unwrap();
    }

    #[test]
    fn a_signature_holds_for_one_user_time_and_key() {
        let claim = Claim { signer: "12ab".to_owned(), user: "ann".to_owned(), expires_ms: 7 };
        let signed = token(&claim.sign("key"));
        assert_eq!(Claim::of(&signed), Some(claim.clone()));
        assert!(claim.is_signed(&signed, "key") && !claim.is_signed(&signed, "other"));
        for text in ["12ab/7/bob", "12ab/8/ann"] {
            let changed = token(&format!("{}{}", &signed.secret[..SECRET_DIGITS], hex::encode(text)));
            assert!(!Claim::of(&changed).unwrap().is_signed(&changed, "key"));
        }
        assert_eq!(Claim::of(&token(&"c".repeat(SECRET_DIGITS))), None);
    }
}
