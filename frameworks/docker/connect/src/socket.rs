//! A private Unix socket that leads to the Docker front with the user's login. Docker's clients cannot send a token.

use super::{
    copies::Copies,
    exec_warnings::ExecWarnings,
    front::Front,
    proxy::{self, Shared},
};
use anyhow::{Context, Result};
use docker_relay::runs::Runs;
use proffer_client::discovery::Instances;
use std::{
    fs, io,
    os::unix::fs::FileTypeExt,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use tempfile::TempDir;
use tokio::{
    net::{UnixListener, UnixSocket, UnixStream},
    task::{AbortHandle, JoinSet},
    time::sleep,
};

/// The longest path of a Unix socket, in bytes.
const PATH_BYTES_MAX: usize = if cfg!(target_os = "linux") { 107 } else { 103 };
const BACKLOG: u32 = 1024;
/// Before the next try when a connection could not be accepted, such as for want of descriptors.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);
/// Each attached container holds two connections, and each connection two descriptors.
const OPEN_FILES: u64 = 8192;

/// It passes connections on until it is dropped. That closes them, and removes its file.
#[derive(Debug)]
pub struct Socket {
    path: PathBuf,
    serving: AbortHandle,
    _directory: Option<TempDir>,
}

impl Socket {
    /// Opens it at this path. It replaces a socket that nobody listens on, and nothing else. With `copies_always`,
    /// users with `privileged` get copies of their files too.
    pub async fn at(path: &Path, front: Instances, copies_always: bool) -> Result<Self> {
        let path = std::path::absolute(path)?;
        let listener = listen(&path).await.with_context(|| format!("cannot listen on {}", path.display()))?;
        proffer_os::rlimits::raise_open_files_to(OPEN_FILES);
        Ok(Self {
            path,
            serving: tokio::spawn(serve(listener, front, Copies::new(copies_always))).abort_handle(),
            _directory: None,
        })
    }

    /// Opens it in this directory, or in a temporary one if there is none or its path is too long for a socket.
    pub async fn within(directory: Option<&Path>, front: Instances, copies_always: bool) -> Result<Self> {
        let named = |directory: &Path| directory.join("docker.sock");
        if let Some(path) = directory.map(named).filter(|path| path.as_os_str().len() <= PATH_BYTES_MAX) {
            return Self::at(&path, front, copies_always).await;
        }
        let directory = tempfile::Builder::new().prefix("proffer-docker-").tempdir();
        let directory = directory.context("cannot create a temporary directory")?;
        let mut socket = Self::at(&named(directory.path()), front, copies_always).await?;
        socket._directory = Some(directory);
        Ok(socket)
    }

    /// The value for `DOCKER_HOST`.
    pub fn host(&self) -> String {
        format!("unix://{}", self.path.display())
    }
}

impl Drop for Socket {
    fn drop(&mut self) {
        self.serving.abort();
        let _ = fs::remove_file(&self.path);
    }
}

async fn listen(path: &Path) -> Result<UnixListener> {
    if let Ok(existing) = fs::symlink_metadata(path) {
        anyhow::ensure!(existing.file_type().is_socket(), "this file exists, and is not a socket");
        let is_stale = |error: io::Error| error.kind() == io::ErrorKind::ConnectionRefused;
        anyhow::ensure!(UnixStream::connect(path).await.is_err_and(is_stale), "another program listens there");
        fs::remove_file(path)?;
    }
    let socket = UnixSocket::new_stream()?;
    bind_privately(&socket, path)?;
    Ok(socket.listen(BACKLOG)?)
}

/// The file takes its mode from the socket, so other users cannot connect at any moment.
#[cfg(target_os = "linux")]
fn bind_privately(socket: &UnixSocket, path: &Path) -> io::Result<()> {
    use nix::sys::stat::{Mode, fchmod};
    fchmod(socket, Mode::S_IRUSR | Mode::S_IWUSR)?;
    socket.bind(path)
}

/// Other systems refuse to set the mode of a socket. Nobody can connect meanwhile, because it does not listen yet.
#[cfg(not(target_os = "linux"))]
fn bind_privately(socket: &UnixSocket, path: &Path) -> io::Result<()> {
    use std::os::unix::fs::PermissionsExt;
    socket.bind(path)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o600))
}

async fn serve(listener: UnixListener, front: Instances, copies: Copies) {
    let mut connections = JoinSet::new();
    let copies = Arc::new(copies);
    connections.spawn(Arc::clone(&copies).report_outdated(Front::new(front.clone())));
    let shared = Arc::new(Shared { copies, warnings: ExecWarnings::default(), runs: Runs::default() });
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((client, _)) => {
                    let front = Front::new(front.clone());
                    connections.spawn(proxy::serve(client, front, Arc::clone(&shared)));
                }
                Err(_) => sleep(ACCEPT_PAUSE).await,
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    async fn open_at(path: &Path) -> Result<Socket, String> {
        Socket::at(path, Instances::at(Vec::new()), false).await.map_err(|error| format!("{error:#}"))
    }

    #[tokio::test]
    async fn it_is_private_and_only_replaces_a_stale_socket() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("socket");
        let file = directory.path().join("file");
        fs::write(&file, "kept").unwrap();
        assert!(open_at(&file).await.unwrap_err().ends_with("is not a socket"));
        assert_eq!(fs::read_to_string(&file).unwrap(), "kept");

        UnixSocket::new_stream().unwrap().bind(&path).unwrap();
        let socket = open_at(&path).await.unwrap();
        assert_eq!(fs::metadata(&path).unwrap().permissions().mode() & 0o777, 0o600);
        assert!(open_at(&path).await.unwrap_err().ends_with("another program listens there"));
        assert!(path.exists());
        drop(socket);
        assert!(!path.exists());
    }

    #[tokio::test]
    async fn without_a_front_clients_get_an_error_in_dockers_form() {
        let socket = Socket::within(None, Instances::at(Vec::new()), false).await.unwrap();
        let client = bollard::Docker::connect_with_unix(&socket.host(), 60, bollard::API_DEFAULT_VERSION).unwrap();
        let why = client.info().await.unwrap_err().to_string();
        assert!(why.contains("503: cannot reach `proffer docker`") && why.ends_with("no address is known"), "{why}");
    }

    #[tokio::test]
    async fn a_directory_with_a_long_path_is_not_used() {
        let directory = tempfile::tempdir().unwrap();
        let long = directory.path().join("a".repeat(PATH_BYTES_MAX));
        let socket = Socket::within(Some(&long), Instances::at(Vec::new()), false).await.unwrap();
        UnixStream::connect(&socket.path).await.unwrap();
    }
}
