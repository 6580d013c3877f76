//! Filling sandboxes: files and archives from the web or this machine.

mod archive;
mod cache;
mod download;
mod kind;
mod sandbox;
#[cfg(test)]
mod tests;

pub(crate) use download::{io_message, root_cause};

use crate::host::users::Owner;
use download::Source;
use futures::{StreamExt, TryStreamExt};
use proto_types::{task::Uri, wording::span};
use sandbox::{Sandbox, Temporary, UNFINISHED};
use sha2::{Digest, Sha256};
use std::{
    fs, io,
    os::{
        fd::AsRawFd,
        unix::fs::{PermissionsExt, fchown},
    },
    path::{Component, Path, PathBuf},
    time::Duration,
};

/// Fetches of one task at once. More only compete for the same line.
const PARALLEL: usize = 8;

/// Something could not be fetched. Its text is one line with the cause in it: it becomes the message of a task.
#[derive(Debug, thiserror::Error)]
#[error("cannot fetch {:?}: {fault}", proffer_client::passwords::hide_in_address(.uri))]
pub struct Error {
    pub uri: String,
    pub fault: FetchError,
}

#[derive(Debug, thiserror::Error)]
pub enum FetchError {
    #[error("the URI must be http://, https://, file:// or an absolute path on the agent")]
    Scheme,
    /// A `file://` of another machine.
    #[error("the URI names a file on the host {0:?}; only files on the agent itself can be fetched")]
    Host(String),
    /// There is no place for it.
    #[error("{0:?} is not a valid file name in the sandbox; set output_file")]
    Name(String),
    #[error("{0}")]
    Answer(reqwest::StatusCode),
    /// No answer, or it broke off.
    #[error("{}", root_cause(.0.as_ref()))]
    Transfer(Box<dyn std::error::Error + Send + Sync>),
    #[error("no data arrived for {}", span(*.0))]
    Stalled(Duration),
    #[error("{}", io_message(.0))]
    Read(io::Error),
    #[error("cannot execute /bin/cat: {}", io_message(.0))]
    Reader(io::Error),
    #[error("cannot write {name:?}: {}", io_message(.cause))]
    Write { name: String, cause: io::Error },
    #[error("its SHA-256 is {found}, not {wanted}")]
    Checksum { found: String, wanted: String },
    /// It cannot be unpacked, or must not be.
    #[error("cannot unpack it: {}", io_message(.0))]
    Unpack(io::Error),
    #[error("cannot change its owner to the task's user: {}", io_message(.0))]
    Own(io::Error),
    #[error("the operation was interrupted")]
    Interrupted,
}

/// Fetches everything into the sandbox, side by side. With an owner, what was fetched is the owner's, and files of this
/// machine are read as the owner; both only if this process is root's.
///
/// # Errors
/// The first that cannot be fetched. What others left in the sandbox stays.
pub async fn fetch(uris: &[Uri], sandbox: &Path, owner: Option<Owner>, cache: &Path) -> Result<(), Error> {
    let owner = owner.filter(|_| nix::unistd::Uid::effective().is_root());
    let all = futures::stream::iter(uris.iter().cloned())
        .map(|uri| async move {
            let value = uri.value.clone();
            let one = Fetch { uri, sandbox: sandbox.to_owned(), owner, cache: cache.to_owned() };
            one.fetch().await.map_err(|fault| Error { uri: value, fault })
        })
        .buffer_unordered(PARALLEL);
    all.try_collect::<Vec<()>>().await.map(drop)
}

struct Fetch {
    uri: Uri,
    sandbox: PathBuf,
    owner: Option<Owner>,
    cache: PathBuf,
}

impl Fetch {
    async fn fetch(self) -> Result<(), FetchError> {
        let source = Source::of(&self.uri.value)?;
        let name = self.name(&source)?;
        let sandbox = self.sandbox.clone();
        // Until it is whole and what was asked for, it has a name that nobody looks for.
        let temporary = blocking(move || {
            let made = fs::create_dir_all(&sandbox).and_then(|()| Temporary::new(&sandbox.join(UNFINISHED)));
            made.map_err(|error| FetchError::Write { name: UNFINISHED.to_owned(), cause: error })
        });
        let temporary = temporary.await?;
        self.obtain(&source, temporary.path()).await?;
        let address = source.texts();
        blocking(move || self.finish(&name, &address, temporary)).await
    }

    /// The name in the sandbox: what was asked for, or the last part of the path.
    fn name(&self, source: &Source) -> Result<PathBuf, FetchError> {
        let (name, parts) = match &self.uri.output_file {
            Some(name) => (name.clone(), usize::MAX),
            // What stands for a slash in a URI is no directory.
            None => (source.name(), 1),
        };
        let path = PathBuf::from(&name);
        let inside = path.components().all(|part| matches!(part, Component::Normal(_)));
        let count = path.components().count();
        if inside && (1..=parts).contains(&count) && !name.contains('\0') {
            Ok(path)
        } else {
            Err(FetchError::Name(name))
        }
    }

    /// Brings the bytes, from the cache if they may be there, and checks them.
    async fn obtain(&self, source: &Source, target: &Path) -> Result<(), FetchError> {
        if !self.uri.cache {
            source.download(target, self.owner).await?;
            return self.check(target).await;
        }
        let reader = self.owner.filter(|_| source.is_local());
        let kept = cache::path(&self.cache, &self.uri, reader);
        if self.take(&kept, target).await? {
            return Ok(());
        }
        source.download(target, self.owner).await?;
        // What is wrong must not be kept: every later fetch would fail by it.
        self.check(target).await?;
        let cache = self.cache.clone();
        let from = target.to_owned();
        let keep = move || Ok(cache::keep(&cache, &kept, &from, cache::BYTES_MAX));
        // A copy that cannot be kept is no reason to fail the task.
        if let Err(error) = blocking(keep).await? {
            let uri = proffer_client::passwords::hide_in_address(&self.uri.value);
            tracing::warn!(%error, uri, "cannot cache a fetched file");
        }
        Ok(())
    }

    /// Takes a copy that was kept, if there is a good one.
    async fn take(&self, kept: &Path, target: &Path) -> Result<bool, FetchError> {
        let from = kept.to_owned();
        let to = target.to_owned();
        if !blocking(move || Ok(cache::take(&from, &to))).await? {
            return Ok(false);
        }
        match self.check(target).await {
            Ok(()) => Ok(true),
            Err(FetchError::Checksum { .. }) => {
                tracing::warn!(
                    uri = proffer_client::passwords::hide_in_address(&self.uri.value),
                    "a cached file is damaged; fetching it again"
                );
                Ok(false)
            }
            Err(fault) => Err(fault),
        }
    }

    async fn check(&self, file: &Path) -> Result<(), FetchError> {
        let Some(wanted) = self.uri.sha256.clone() else { return Ok(()) };
        let file = file.to_owned();
        blocking(move || {
            let found = checksum(&file).map_err(FetchError::Read)?;
            if found.eq_ignore_ascii_case(&wanted) { Ok(()) } else { Err(FetchError::Checksum { found, wanted }) }
        })
        .await
    }

    /// Names, unpacks and hands over a file that is there.
    fn finish(&self, name: &Path, address: &[String], temporary: Temporary) -> Result<(), FetchError> {
        let written = |error: io::Error| FetchError::Write { name: name.display().to_string(), cause: error };
        if self.uri.executable {
            fs::set_permissions(temporary.path(), fs::Permissions::from_mode(0o755)).map_err(written)?;
        }
        // Once it has its name, an archive may put a link there. So it is unpacked through a handle.
        let file = fs::File::open(temporary.path()).map_err(written)?;
        let handle = PathBuf::from(format!("/proc/self/fd/{}", file.as_raw_fd()));
        let mut sandbox = Sandbox::open(&self.sandbox, self.owner).map_err(written)?;
        sandbox.move_in(temporary, name).map_err(written)?;
        let unpacked = if self.uri.extract && !self.uri.executable {
            archive::unpack(&handle, name, address, &mut sandbox).map_err(FetchError::Unpack)
        } else {
            Ok(())
        };
        // Also after a failure, the owner must be able to see and remove the files.
        let finished = sandbox.finish().map_err(FetchError::Unpack);
        if let Some(Owner { uid, gid }) = self.owner {
            fchown(&file, Some(uid), Some(gid)).map_err(FetchError::Own)?;
        }
        unpacked.and(finished)
    }
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, FetchError> + Send + 'static,
) -> Result<T, FetchError> {
    tokio::task::spawn_blocking(work).await.unwrap_or(Err(FetchError::Interrupted))
}

fn checksum(file: &Path) -> io::Result<String> {
    let mut hasher = Sha256::new();
    io::copy(&mut io::BufReader::with_capacity(1 << 16, fs::File::open(file)?), &mut Hash(&mut hasher))?;
    Ok(hex(&hasher.finalize()))
}

/// A hasher that can be written to.
struct Hash<'a>(&'a mut Sha256);

impl io::Write for Hash<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}
