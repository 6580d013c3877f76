//! Creates and opens the local SQLite file on first use.

mod file;

use std::{
    io::{self, ErrorKind},
    marker::PhantomData,
    os::unix::ffi::OsStrExt,
    path::{Path, PathBuf},
};

use nix::sys::statfs::statfs;
use sqlx::{
    AnyPool, ConnectOptions, Executor,
    any::{AnyConnectOptions, AnyPoolOptions},
};
use tokio::{
    fs::{DirBuilder, OpenOptions},
    sync::OnceCell,
};

pub(crate) use self::file::{Cursor, File};
use crate::{
    Error,
    sql::{
        record::Record,
        schema::{self, Schema},
    },
};

pub(crate) struct Local<R> {
    path: PathBuf,
    /// The path as errors show it.
    pub(crate) name: String,
    file: OnceCell<File<R>>,
}

impl<R: Record> Local<R> {
    pub(crate) fn new(path: &Path) -> Self {
        Self { path: path.to_owned(), name: path.display().to_string(), file: OnceCell::new() }
    }

    pub(crate) fn exists(&self) -> bool {
        self.file.initialized() || self.path.exists()
    }

    /// Returns the open file. After a failure, the next call tries again.
    pub(crate) async fn open(&self) -> Result<&File<R>, Error> {
        self.file.get_or_try_init(|| Box::pin(self.connect())).await
    }

    async fn connect(&self) -> Result<File<R>, Error> {
        let Pools { store, writer, readers } = Pools::open(&self.path, &self.name, R::SCHEMA).await?;
        Ok(File { store, name: self.name.clone(), writer, readers, records: PhantomData })
    }
}

/// The connections to one file.
pub(crate) struct Pools {
    /// The random id of this database.
    pub(crate) store: String,
    pub(crate) writer: AnyPool,
    pub(crate) readers: AnyPool,
}

impl Pools {
    /// Creates or upgrades the file. Errors call it `name`.
    pub(crate) async fn open(path: &Path, name: &str, schema: Schema) -> Result<Self, Error> {
        let failed = |error: sqlx::Error| Error::database(name, error);
        create(path).await.map_err(|error| Error::database(name, error))?;
        if let Some(system) =
            statfs(path).ok().and_then(|system| network_file_system(system.filesystem_type().0 as u32))
        {
            let path = path.display();
            tracing::warn!("{path} is on {system}, where SQLite can corrupt it; put the directory on a local disk");
        }
        let options = options(path).map_err(failed)?;
        let writer = pool(options.clone(), 1);
        let mut connection = writer.acquire().await.map_err(failed)?;
        // FULL makes a commit survive a power failure. Peers rely on that when they advance their cursors.
        let pragmas = "PRAGMA journal_mode = WAL; PRAGMA synchronous = FULL; PRAGMA journal_size_limit = 16777216";
        connection.execute(pragmas).await.map_err(failed)?;
        let store = schema::prepare(&mut connection, schema, name).await?;
        Ok(Self { store, writer, readers: pool(options, 2) })
    }
}

/// The name of a file system by the kernel's number, if it lacks the shared memory and the locks that SQLite's WAL needs.
const fn network_file_system(number: u32) -> Option<&'static str> {
    match number {
        0x6969 => Some("NFS"),
        0xff53_4d42 | 0xfe53_4d42 | 0x517b => Some("SMB"),
        0x0bd0_0bd0 => Some("Lustre"),
        0x4750_4653 => Some("GPFS"),
        0x00c3_6400 => Some("CephFS"),
        0x1983_0326 => Some("BeeGFS"),
        _ => None,
    }
}

/// SQLite would make the file readable for everybody. It gives its other files the mode of this one.
async fn create(path: &Path) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        DirBuilder::new().recursive(true).mode(0o700).create(directory).await?;
    }
    match OpenOptions::new().write(true).create_new(true).mode(0o600).open(path).await {
        Err(error) if error.kind() != ErrorKind::AlreadyExists => Err(error),
        _ => Ok(()),
    }
}

fn options(path: &Path) -> sqlx::Result<AnyConnectOptions> {
    // The driver takes only a URL, in which `?`, `#` and `%` have a meaning.
    let path = std::path::absolute(path)?;
    let encoded: String = path.as_os_str().as_bytes().iter().map(|byte| format!("%{byte:02X}")).collect();
    Ok(format!("sqlite:{encoded}").parse::<AnyConnectOptions>()?.disable_statement_logging())
}

/// Connections stay open, because opening the file again needs free space on the disk.
fn pool(options: AnyConnectOptions, connections: u32) -> AnyPool {
    AnyPoolOptions::new().max_connections(connections).idle_timeout(None).max_lifetime(None).connect_lazy_with(options)
}

#[cfg(test)]
mod tests {
    use super::network_file_system;
    use nix::sys::statfs::{EXT4_SUPER_MAGIC, NFS_SUPER_MAGIC, SMB_SUPER_MAGIC, TMPFS_MAGIC};

    #[test]
    fn only_network_file_systems_get_a_warning() {
        let all = [NFS_SUPER_MAGIC, SMB_SUPER_MAGIC, EXT4_SUPER_MAGIC, TMPFS_MAGIC];
        assert_eq!(all.map(|kind| network_file_system(kind.0 as u32)), [Some("NFS"), Some("SMB"), None, None]);
    }
}
