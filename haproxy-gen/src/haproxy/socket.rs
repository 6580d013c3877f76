//! Sends one line to a socket of HAProxy and reads the response.

use proto_types::wording::span;
use std::{io, path::PathBuf, time::Duration};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::UnixStream,
    time::timeout,
};

/// How long an answer may take. The longest, about many thousands of servers, take less than a second.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

const ANSWER_BYTES_MAX: u64 = 256 << 20;

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("no HAProxy listens at {}", .0.display())]
    NotListening(PathBuf),
    #[error("no permission to open {}; run haproxy-gen as HAProxy's user, or as root", .0.display())]
    Forbidden(PathBuf),
    /// It takes the question and says nothing.
    #[error("HAProxy does not answer at {} within {}", .0.display(), span(*.1))]
    Hung(PathBuf, Duration),
    #[error("the connection to HAProxy at {} broke", path.display())]
    Broken {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
}

#[derive(Debug, Clone)]
pub(crate) struct Socket(pub(crate) PathBuf);

impl Socket {
    pub(crate) async fn ask(&self, line: &str) -> Result<String, Error> {
        self.ask_within(ANSWER_TIMEOUT, line).await
    }

    /// The same, if it does not take long.
    pub(crate) async fn ask_within(&self, limit: Duration, line: &str) -> Result<String, Error> {
        match timeout(limit, self.exchange(line)).await {
            Ok(answer) => answer.map_err(|source| self.error(source)),
            Err(_) => Err(Error::Hung(self.0.clone(), limit)),
        }
    }

    async fn exchange(&self, line: &str) -> io::Result<String> {
        let mut stream = UnixStream::connect(&self.0).await?;
        stream.write_all(format!("{line}\n").as_bytes()).await?;
        let mut answer = Vec::new();
        stream.take(ANSWER_BYTES_MAX).read_to_end(&mut answer).await?;
        Ok(String::from_utf8_lossy(&answer).into_owned())
    }

    fn error(&self, source: io::Error) -> Error {
        let path = self.0.clone();
        match source.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::ConnectionRefused => Error::NotListening(path),
            io::ErrorKind::PermissionDenied => Error::Forbidden(path),
            _ => Error::Broken { path, source },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;

    #[tokio::test]
    async fn who_does_not_answer_is_told_apart() {
        let directory = tempfile::tempdir().unwrap();
        let socket = Socket(directory.path().join("socket"));
        assert!(matches!(socket.ask("show info").await, Err(Error::NotListening(_))));
        let listener = UnixListener::bind(&socket.0).unwrap();
        drop(listener);
        assert!(matches!(socket.ask("show info").await, Err(Error::NotListening(_))), "it left its file behind");
        // Root may open everything, so that this cannot be had from the system in every test.
        let error = socket.error(io::ErrorKind::PermissionDenied.into());
        assert!(error.to_string().contains("run haproxy-gen as HAProxy's user"), "{error}");
    }
}
