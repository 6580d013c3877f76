//! The tunnel between the front and a node executor.
//!
//! The executor asks its scheduler for an [`Invitation`], dials the front, and upgrades the request. The connection then
//! carries HTTP/2 with swapped roles: the front opens one stream for each [`Target`] that it wants to reach.
//!
//! Neighbouring releases must understand each other. So add fields and targets, and change none.

mod connection;
mod dial;
mod stream;

pub(crate) use connection::{Opener, Wanted, open, serve};
pub(crate) use dial::dial;
pub(crate) use stream::Stream;

use serde::{Deserialize, Serialize};
use std::fmt;

/// The front's route for node executors. It needs no credential, because the secret proves the caller.
pub(crate) const PATH: &str = "/proffer/link";

pub(crate) const PROTOCOL: &str = "proffer-docker-1";

/// The header with the [`Greeting`], as JSON in hexadecimal.
pub(crate) const GREETING: &str = "proffer-greeting";

/// The framework message with which an executor asks for an invitation.
pub(crate) const INVITE_ME: &[u8] = b"invite";

/// The leader's answer to [`INVITE_ME`]. It holds for one term and one agent, and is stored nowhere.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Invitation {
    /// `host:port`.
    pub address: String,
    /// The fingerprints of the cluster's authorities. Empty: no TLS.
    pub authorities: Vec<String>,
    pub agent: String,
    pub secret: String,
    /// The value of the pool's label.
    pub pool: String,
    /// An executor of another release serves the agent. This one opens no tunnel, and exits after its last task.
    pub is_superseded: bool,
}

/// What an executor says when it dials.
#[derive(Serialize, Deserialize)]
pub(crate) struct Greeting {
    pub agent: String,
    pub executor: String,
    pub secret: String,
    /// See [`own_network`].
    pub network: Option<String>,
    /// The connection is no tunnel, but that of a client in the container with this key.
    pub container: Option<String>,
}

/// What a stream leads to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Target {
    Engine,
    /// One report per line, beginning with the whole state.
    Reports,
    /// A port that the container with this id publishes.
    Port(String, u16),
    /// The path of the `docker.sock` for the container with this key.
    Socket(String),
    /// While this stream is open, the container with this key keeps its claim when it exits. One byte confirms that.
    Restart(String),
    /// Says whether the container with this key was stopped against its owner's will.
    Interruption(String, bool),
    /// Deletes paths in the volume of this name. It reads one line with their list in JSON, and answers with one line: the
    /// reason of a failure, or nothing.
    Delete(String),
    /// Reads the same line, and answers with a list of what the volume has at these paths. It answers nothing if it cannot.
    Describe(String),
    /// Answers a request about the copy in the volume of this name, with one value in JSON or with nothing.
    Copy(String, CopyRequest),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CopyRequest {
    /// Whether the copy is as it was last recorded, or new and empty.
    IsUnchanged,
    /// Records that the copy only has what the user's machines have sent.
    RecordAsSent,
    /// The bytes in its files.
    Size,
}

impl CopyRequest {
    const ALL: [Self; 3] = [Self::IsUnchanged, Self::RecordAsSent, Self::Size];

    const fn name(self) -> &'static str {
        match self {
            Self::IsUnchanged => "is-unchanged",
            Self::RecordAsSent => "record-as-sent",
            Self::Size => "size",
        }
    }
}

impl Target {
    fn parse(path: &str) -> Option<Self> {
        let text = |hexadecimal| String::from_utf8(hex::decode(hexadecimal).ok()?).ok();
        match path.split('/').collect::<Vec<_>>()[..] {
            ["", "engine"] => Some(Self::Engine),
            ["", "reports"] => Some(Self::Reports),
            ["", "port", container, port] => Some(Self::Port(text(container)?, port.parse().ok()?)),
            ["", "socket", key] => Some(Self::Socket(text(key)?)),
            ["", "restart", key] => Some(Self::Restart(text(key)?)),
            ["", "interruption", key, value] => Some(Self::Interruption(text(key)?, value.parse().ok()?)),
            ["", "delete", volume] => Some(Self::Delete(text(volume)?)),
            ["", "describe", volume] => Some(Self::Describe(text(volume)?)),
            ["", "copy", volume, name] => {
                Some(Self::Copy(text(volume)?, CopyRequest::ALL.into_iter().find(|request| request.name() == name)?))
            }
            _ => None,
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Engine => f.write_str("/engine"),
            Self::Reports => f.write_str("/reports"),
            Self::Port(container, port) => write!(f, "/port/{}/{port}", hex::encode(container)),
            Self::Socket(key) => write!(f, "/socket/{}", hex::encode(key)),
            Self::Restart(key) => write!(f, "/restart/{}", hex::encode(key)),
            Self::Interruption(key, value) => write!(f, "/interruption/{}/{value}", hex::encode(key)),
            Self::Delete(volume) => write!(f, "/delete/{}", hex::encode(volume)),
            Self::Describe(volume) => write!(f, "/describe/{}", hex::encode(volume)),
            Self::Copy(volume, request) => write!(f, "/copy/{}/{}", hex::encode(volume), request.name()),
        }
    }
}

/// Names the machine and network namespace of this process. Processes with the same name share their ports.
pub(crate) fn own_network() -> Option<String> {
    let boot = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").ok()?;
    Some(format!("{} {}", boot.trim(), std::fs::read_link("/proc/self/ns/net").ok()?.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_target_survives_its_path_whatever_it_names() {
        let odd = "a/../ü %?".to_owned();
        let named = [
            Target::Port(odd.clone(), 80),
            Target::Socket(odd.clone()),
            Target::Restart(odd.clone()),
            Target::Copy(odd.clone(), CopyRequest::RecordAsSent),
            Target::Delete(odd),
        ];
        for target in [Target::Engine, Target::Reports].into_iter().chain(named) {
            let path = target.to_string();
            assert_eq!(Target::parse(&path), Some(target));
            assert_eq!(Target::parse(&format!("{path}/more")), None);
        }
        for path in ["", "/", "/port/00/65536", "/port/0/80", "/socket/ff", "/later"] {
            assert_eq!(Target::parse(path), None, "{path}");
        }
    }
}
