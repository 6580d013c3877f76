//! From a URI to a file.

use super::FetchError;
use crate::host::users::Owner;
use futures::StreamExt;
use proffer_os::signals::UsualSignals;
use std::{
    fs, io,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Stdio,
    sync::OnceLock,
    time::Duration,
};
use tokio::{
    fs::File,
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    process::Command,
};

const STALL_TIMEOUT: Duration = Duration::from_secs(60);

const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

/// Bytes read from a file of this machine at once.
const CHUNK_BYTES: usize = 64 * 1024;

/// Where something comes from.
pub(super) enum Source {
    Web(String),
    Local(PathBuf),
}

impl Source {
    pub(super) fn of(uri: &str) -> Result<Self, FetchError> {
        if uri.starts_with('/') {
            return Ok(Self::Local(PathBuf::from(uri)));
        }
        let (scheme, rest) = uri.split_once("://").ok_or(FetchError::Scheme)?;
        match scheme.to_ascii_lowercase().as_str() {
            "http" | "https" => Ok(Self::Web(uri.to_owned())),
            "file" => match rest.split_at(rest.find('/').unwrap_or(rest.len())) {
                ("" | "localhost", path) if !path.is_empty() => Ok(Self::Local(PathBuf::from(decoded(path)))),
                (_, "") => Err(FetchError::Scheme),
                (host, _) => Err(FetchError::Host(host.to_owned())),
            },
            _ => Err(FetchError::Scheme),
        }
    }

    pub(super) fn is_local(&self) -> bool {
        matches!(self, Self::Local(_))
    }

    /// The last part of the path; empty if there is none.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Web(uri) => {
                let path = uri.split(['?', '#']).next().unwrap_or_default();
                let after_scheme = path.split_once("://").map_or(path, |(_, rest)| rest);
                decoded(after_scheme.rsplit_once('/').map_or("", |(_, name)| name))
            }
            Self::Local(path) => path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default(),
        }
    }

    /// The texts that may name the file: the last part of the path, then the values of a query.
    pub(super) fn texts(&self) -> Vec<String> {
        let query = match self {
            Self::Web(uri) => uri.split('#').next().and_then(|uri| uri.split_once('?')).map_or("", |(_, query)| query),
            Self::Local(_) => "",
        };
        let values = query.split('&').map(|pair| decoded(pair.split_once('=').map_or(pair, |(_, value)| value)));
        std::iter::once(self.name()).chain(values.filter(|value| !value.is_empty())).collect()
    }

    /// Fetches it into a file. With an owner, a file of this machine is read as the owner: who may not read it does not
    /// get it by asking for it.
    pub(super) async fn download(&self, target: &Path, owner: Option<Owner>) -> Result<(), FetchError> {
        match self {
            Self::Web(uri) => {
                static CLIENT: OnceLock<reqwest::Result<reqwest::Client>> = OnceLock::new();
                let client = CLIENT.get_or_init(|| client(STALL_TIMEOUT));
                let client = client.as_ref().map_err(|error| FetchError::Transfer(Box::new(error)))?;
                over_http(client, STALL_TIMEOUT, uri, target).await
            }
            Self::Local(path) => copy(path, target, owner).await,
        }
    }
}

fn client(stall_timeout: Duration) -> reqwest::Result<reqwest::Client> {
    proffer_client::tls::install_provider();
    proffer_client::framework_api::client(|| {
        reqwest::Client::builder().connect_timeout(CONNECT_TIMEOUT).read_timeout(stall_timeout)
    })
}

async fn over_http(client: &reqwest::Client, stall: Duration, uri: &str, target: &Path) -> Result<(), FetchError> {
    let failed = |error: reqwest::Error| match error.is_timeout() && !error.is_connect() {
        true => FetchError::Stalled(stall),
        false => FetchError::Transfer(Box::new(error)),
    };
    let response = client.get(uri).send().await.map_err(failed)?;
    if !response.status().is_success() {
        return Err(FetchError::Answer(response.status()));
    }
    let mut file = File::create(target).await.map_err(write_error)?;
    let mut body = response.bytes_stream();
    while let Some(piece) = body.next().await {
        file.write_all(&piece.map_err(failed)?).await.map_err(write_error)?;
    }
    file.flush().await.map_err(write_error)
}

async fn copy(path: &Path, target: &Path, owner: Option<Owner>) -> Result<(), FetchError> {
    let metadata = tokio::fs::metadata(path).await.map_err(FetchError::Read)?;
    // A pipe may never end, nor a device.
    if !metadata.is_file() {
        return Err(FetchError::Read(io::Error::other("it is not a regular file")));
    }
    match owner {
        None => copy_to(File::open(path).await.map_err(FetchError::Read)?, target).await?,
        Some(owner) => copy_as(path, target, owner).await?,
    }
    let mode = fs::Permissions::from_mode(metadata.permissions().mode() & 0o777);
    tokio::fs::set_permissions(target, mode).await.map_err(write_error)
}

/// A process of the owner's reads: only the kernel knows what the owner may.
async fn copy_as(path: &Path, target: &Path, owner: Owner) -> Result<(), FetchError> {
    let mut reader = Command::new("/bin/cat")
        .arg("--")
        .arg(path)
        .env_clear()
        .env("LC_ALL", "C")
        .current_dir("/")
        .uid(owner.uid)
        .gid(owner.gid)
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .usual_signals()
        .spawn()
        .map_err(FetchError::Reader)?;
    if let Some(output) = reader.stdout.take() {
        copy_to(output, target).await?;
    }
    let mut message = String::new();
    if let Some(errors) = reader.stderr.take() {
        errors.take(CHUNK_BYTES as u64).read_to_string(&mut message).await.map_err(FetchError::Read)?;
    }
    if reader.wait().await.map_err(FetchError::Read)?.success() {
        return Ok(());
    }
    // `cat: PATH: WHY`.
    let why = message.lines().next().unwrap_or_default().rsplit(": ").next().unwrap_or_default();
    Err(FetchError::Read(io::Error::other(if why.is_empty() { "it cannot be read" } else { why })))
}

async fn copy_to(mut from: impl AsyncRead + Unpin, target: &Path) -> Result<(), FetchError> {
    let mut file = File::create(target).await.map_err(write_error)?;
    let mut piece = vec![0; CHUNK_BYTES];
    loop {
        let read = tokio::time::timeout(STALL_TIMEOUT, from.read(&mut piece)).await;
        let read = read.map_err(|_| FetchError::Stalled(STALL_TIMEOUT))?;
        match read.map_err(FetchError::Read)? {
            0 => break,
            count => file.write_all(&piece[..count]).await.map_err(write_error)?,
        }
    }
    file.flush().await.map_err(write_error)
}

fn write_error(cause: io::Error) -> FetchError {
    FetchError::Write { name: "the file".to_owned(), cause }
}

/// A part of a URI without its percent signs; those that mean nothing stay.
fn decoded(text: &str) -> String {
    let mut bytes = Vec::with_capacity(text.len());
    let mut rest = text.as_bytes();
    while let [first, after @ ..] = rest {
        let digits = after.get(..2).filter(|digits| *first == b'%' && digits.iter().all(u8::is_ascii_hexdigit));
        let byte = digits.and_then(|digits| u8::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok());
        bytes.push(byte.unwrap_or(*first));
        rest = if byte.is_some() { &after[2..] } else { after };
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// The cause that a person understands: the innermost.
pub(crate) fn root_cause(error: &(dyn std::error::Error + 'static)) -> String {
    let innermost = std::iter::successors(Some(error), |cause| cause.source()).last().unwrap_or(error);
    innermost.downcast_ref::<io::Error>().map_or_else(|| innermost.to_string(), io_message)
}

/// What the machine says, without its number.
pub(crate) fn io_message(error: &io::Error) -> String {
    use io::ErrorKind;
    match error.kind() {
        kind @ (ErrorKind::ConnectionRefused
        | ErrorKind::ConnectionReset
        | ErrorKind::ConnectionAborted
        | ErrorKind::HostUnreachable
        | ErrorKind::NetworkUnreachable) => kind.to_string(),
        _ => {
            let text = error.to_string();
            text.split(" (os error ").next().unwrap_or_default().replace(['\n', '\r'], " ")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_transfer_that_stands_still_ends() {
        let place = tempfile::tempdir().unwrap();
        for answer in ["", "HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf"] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let uri = format!("http://{}/x", listener.local_addr().unwrap());
            let server = tokio::spawn(async move {
                let (mut stream, _) = listener.accept().await.unwrap();
                let _ = stream.read(&mut [0; 4096]).await;
                stream.write_all(answer.as_bytes()).await.unwrap();
                // Until the other side has had enough.
                stream.read_to_end(&mut Vec::new()).await
            });
            let stall = Duration::from_millis(300);
            let fault = over_http(&client(stall).unwrap(), stall, &uri, &place.path().join("x")).await.unwrap_err();
            assert!(matches!(fault, FetchError::Stalled(_)), "{fault}");
            let _ = server.await.unwrap();
        }
    }

    #[tokio::test]
    async fn what_breaks_off_is_not_taken_for_whole() {
        let place = tempfile::tempdir().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let uri = format!("http://{}/x", listener.local_addr().unwrap());
        let server = tokio::spawn(async move {
            let (mut stream, _) = listener.accept().await.unwrap();
            let _ = stream.read(&mut [0; 4096]).await;
            stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 9\r\n\r\nhalf").await.unwrap();
        });
        let client = client(STALL_TIMEOUT).unwrap();
        let fault = over_http(&client, STALL_TIMEOUT, &uri, &place.path().join("x")).await.unwrap_err();
        assert!(matches!(fault, FetchError::Transfer(_)), "{fault}");
        server.await.unwrap();
    }

    #[test]
    fn percent_signs() {
        let texts = ["a%20b", "%", "%2", "%zz", "%41%", "%c3%a4", "100%25"].map(decoded);
        assert_eq!(texts, ["a b", "%", "%2", "%zz", "A%", "ä", "100%"]);
    }
}
