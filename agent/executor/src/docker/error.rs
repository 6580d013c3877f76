//! What may go wrong with a container, in a line that a person understands.

use bollard::errors::Error as Api;
use proto_types::wording::span;
use std::{error::Error as _, io, path::PathBuf, time::Duration};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Nobody listens, or too slowly. It may pass.
    #[error("the Docker engine does not answer: {0}")]
    Unreachable(String),
    /// The image is neither here nor anywhere.
    #[error("image {image:?} does not exist here and cannot be pulled: {reason}")]
    MissingImage { image: String, reason: String },
    #[error(
        "this task must run version {id} of image {image:?}, which does not exist here and cannot be pulled: {reason}; \
         give all agents the same image, and restart the app"
    )]
    MissingPinnedImage { image: String, id: String, reason: String },
    /// The image was to be pulled anew.
    #[error("image {image:?} cannot be pulled: {reason}")]
    Pull { image: String, reason: String },
    #[error("the {kind} {name:?} belongs to another user of the Docker front")]
    Foreign { kind: &'static str, name: String },
    /// Somebody else listens there.
    #[error("port {0} of this machine is already in use")]
    PortTaken(String),
    /// The container has no such program.
    #[error("command {command:?} cannot be executed in the container: {reason}")]
    NotExecutable { command: String, reason: String },
    #[error("the Docker engine cannot {what}: {reason}")]
    Refused {
        /// What it should have done.
        what: &'static str,
        reason: String,
    },
    /// It was given up while its image was waited for.
    #[error("the container is no longer needed")]
    Cancelled,
    #[error(transparent)]
    User(crate::host::users::Error),
    #[error("container {0} is gone")]
    Gone(String),
    #[error("volume {volume:?} cannot be mounted: {reason}")]
    Volume { volume: String, reason: String },
    #[error("cannot write the output to {}", .path.display())]
    Output { path: PathBuf, source: io::Error },
    /// The start has failed after the engine may have started the container.
    #[error(transparent)]
    MayHaveRun(Box<Self>),
}

impl Error {
    /// Whether another try may go better: the engine did not answer.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::Unreachable(_))
    }

    /// Whether the engine's disk had no room.
    pub(crate) fn lacks_space(&self) -> bool {
        use Error::{MissingImage, MissingPinnedImage, Pull, Refused};
        matches!(self, MissingImage { reason, .. } | MissingPinnedImage { reason, .. } | Pull { reason, .. } | Refused { reason, .. }
            if reason.to_ascii_lowercase().contains("no space left on device"))
    }

    pub(crate) fn timed_out(limit: Duration) -> Self {
        Self::Unreachable(format!("timed out after {}", span(limit)))
    }

    pub(crate) fn of(what: &'static str, error: &Api) -> Self {
        match error {
            Api::DockerResponseServerError { message, .. } => Self::Refused { what, reason: one_line(message) },
            Api::DockerStreamError { error } => Self::Refused { what, reason: one_line(error) },
            Api::RequestTimeoutError => Self::Unreachable("the request timed out".to_owned()),
            Api::SocketNotFoundError(path) => Self::Unreachable(format!("there is no {path}")),
            Api::IOError { .. } | Api::HyperResponseError { .. } | Api::HyperLegacyError { .. } => {
                Self::Unreachable(innermost(error))
            }
            other => Self::Refused { what, reason: causes(other) },
        }
    }

    /// The engine's no to a start, with what a person can do something about told apart.
    pub(crate) fn of_start(error: &Api) -> Self {
        let Api::DockerResponseServerError { message, .. } = error else {
            return Self::of("start the container", error);
        };
        let message = one_line(message);
        if message.contains("port is already allocated") || message.contains("address already in use") {
            return Self::PortTaken(taken_port(&message).unwrap_or_else(|| "mapped".to_owned()));
        }
        if let Some((command, reason)) = not_executable(&message) {
            return Self::NotExecutable { command, reason };
        }
        Self::Refused { what: "start the container", reason: plain(&message).to_owned() }
    }
}

/// An answer's status, if the engine answered.
pub(crate) fn status(error: &Api) -> Option<u16> {
    match error {
        Api::DockerResponseServerError { status_code, .. } => Some(*status_code),
        _ => None,
    }
}

/// Whether a create failed only because the image is not here.
pub(crate) fn lacks_image(error: &Api) -> bool {
    matches!(error, Api::DockerResponseServerError { status_code: 404, message }
        if message.to_ascii_lowercase().contains("no such image"))
}

/// Whether a container got no signal because it has ended. Podman says so in words only.
pub(crate) fn has_ended(error: &Api) -> bool {
    matches!(error, Api::DockerResponseServerError { message, .. } if message.contains("can only kill running containers"))
}

/// Why nothing answers: the innermost cause, without the names of the layers that passed it on.
fn innermost(error: &Api) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(next) = cause {
        text = next.to_string();
        cause = next.source();
    }
    one_line(&text)
}

fn causes(error: &Api) -> String {
    let mut text = error.to_string();
    let mut cause = error.source();
    while let Some(next) = cause {
        let words = next.to_string();
        if !text.ends_with(&words) {
            text = format!("{text}: {words}");
        }
        cause = next.source();
    }
    one_line(&text)
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The message without the names of the layers that passed it on.
fn plain(message: &str) -> &str {
    let message = message.strip_suffix(": unknown").unwrap_or(message);
    let layers = ["unable to start container process: ", "OCI runtime create failed: "];
    layers.iter().find_map(|layer| message.split_once(layer)).map_or(message, |(_, rest)| rest)
}

fn not_executable(message: &str) -> Option<(String, String)> {
    let (_, rest) = plain(message).split_once("exec: \"")?;
    let (command, reason) = rest.split_once("\": ")?;
    Some((command.to_owned(), reason.to_owned()))
}

/// The port of `... 0.0.0.0:8080: bind: ...` or `Bind for 0.0.0.0:8080 failed`.
fn taken_port(message: &str) -> Option<String> {
    message.split_whitespace().find_map(|word| {
        let (address, port) = word.trim_end_matches(':').rsplit_once(':')?;
        let is_address = address.trim_matches(['[', ']']).parse::<std::net::IpAddr>().is_ok() || address.is_empty();
        (is_address && port.parse::<u16>().is_ok()).then(|| port.to_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn start(message: &str) -> String {
        Error::of_start(&Api::DockerResponseServerError { status_code: 500, message: message.to_owned() }).to_string()
    }

    #[test]
    fn starts_fail_in_plain_words() {
        let layers = "failed to create shim task: OCI runtime create failed: runc create failed: unable to start \
                      container process: ";
        assert_eq!(
            start(&format!("{layers}exec: \"nosuch\": executable file not found in $PATH: unknown")),
            "command \"nosuch\" cannot be executed in the container: executable file not found in $PATH"
        );
        for taken in [
            "driver failed: Error starting userland proxy: listen tcp4 0.0.0.0:8080: bind: address already in use",
            "driver failed: Bind for 0.0.0.0:8080 failed: port is already allocated",
            "driver failed: listen tcp6 [::]:8080: bind: address already in use",
        ] {
            assert_eq!(start(taken), "port 8080 of this machine is already in use");
        }
        assert_eq!(
            start("network nonet not found"),
            "the Docker engine cannot start the container: network nonet not found"
        );
    }
}
