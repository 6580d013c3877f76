//! The `docker.sock` of containers. Each has its own, whose connections lead to the front.

use super::Node;
use crate::tunnel;
use std::{
    collections::BTreeMap,
    fs::{self, DirBuilder, File, Permissions},
    io,
    os::{
        fd::AsRawFd,
        unix::fs::{DirBuilderExt, PermissionsExt},
    },
    path::PathBuf,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use tokio::{
    net::{UnixListener, UnixStream},
    task::JoinSet,
};
use tokio_util::task::AbortOnDropHandle;

/// Open connections per container. Further ones wait in the kernel's queue.
const CONNECTIONS_MAX: usize = 1024;

/// After a failed `accept`. Without descriptors, trying again at once only spins.
const ACCEPT_PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug)]
pub(super) struct Sockets {
    /// It outlives the executor, because the engine mounts the same path at every start of a container.
    directory: PathBuf,
    /// By key.
    open: Mutex<BTreeMap<String, AbortOnDropHandle<()>>>,
}

impl Sockets {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory, open: Mutex::default() }
    }

    pub(super) fn close(&self, key: &str) {
        if self.open().remove(key).is_some() {
            let _ = fs::remove_file(self.directory.join(name(key)));
        }
    }

    pub(super) fn close_all(&self) {
        for key in std::mem::take(&mut *self.open()).keys() {
            let _ = fs::remove_file(self.directory.join(name(key)));
        }
    }

    fn bind(&self, key: &str) -> io::Result<UnixListener> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
        // The whole path may be longer than the address of a socket.
        let directory = File::open(&self.directory)?;
        let path = format!("/proc/self/fd/{}/{}", directory.as_raw_fd(), name(key));
        // The engine makes a directory if the path is missing.
        let _ = fs::remove_file(&path).or_else(|_| fs::remove_dir(&path));
        let listener = UnixListener::bind(&path)?;
        // The container may run as any user. The directory keeps out the users of the machine.
        fs::set_permissions(&path, Permissions::from_mode(0o666))?;
        Ok(listener)
    }

    fn open(&self) -> MutexGuard<'_, BTreeMap<String, AbortOnDropHandle<()>>> {
        self.open.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn name(key: &str) -> String {
    format!("{:.32}.sock", proffer_client::secrets::hash(key))
}

impl Node {
    /// Listens for the container with this key, and returns the path.
    pub(super) fn open_socket(self: &Arc<Self>, key: &str) -> io::Result<PathBuf> {
        let mut open = self.sockets.open();
        if !open.contains_key(key) {
            let accepting = Arc::clone(self).accept_clients(self.sockets.bind(key)?, key.into());
            open.insert(key.to_owned(), AbortOnDropHandle::new(tokio::spawn(accepting)));
        }
        Ok(self.sockets.directory.join(name(key)))
    }

    /// Listens again if an earlier executor did so for this container. The container sees that after its next start.
    pub(super) fn reopen_socket(self: &Arc<Self>, key: &str) {
        if self.sockets.directory.join(name(key)).exists()
            && let Err(error) = self.open_socket(key)
        {
            tracing::warn!(%error, "cannot open a docker.sock for a container");
        }
    }

    async fn accept_clients(self: Arc<Self>, listener: UnixListener, key: Arc<str>) {
        let mut clients = JoinSet::new();
        loop {
            tokio::select! {
                accepted = listener.accept(), if clients.len() < CONNECTIONS_MAX => match accepted {
                    Ok((client, _)) => drop(clients.spawn(Arc::clone(&self).relay_client(client, Arc::clone(&key)))),
                    Err(_) => tokio::time::sleep(ACCEPT_PAUSE).await,
                },
                Some(ended) = clients.join_next() => if let Ok(Err(error)) = ended {
                    tracing::debug!(%error, "the connection of a client in a container ended with an error");
                },
            }
        }
    }

    async fn relay_client(self: Arc<Self>, mut client: UnixStream, key: Arc<str>) -> io::Result<()> {
        let invitation = self.invitation.borrow().clone().ok_or(io::ErrorKind::NotConnected)?;
        let mut front = tunnel::dial(&invitation, &self.executor, Some(&key)).await?;
        tokio::io::copy_bidirectional(&mut client, &mut front).await.map(drop)
    }
}
