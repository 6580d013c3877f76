//! The id by which masters recognise a server after a restart, also if its address has changed.

use proffer_client::secrets;
use std::{
    fs,
    path::{Path, PathBuf},
    sync::OnceLock,
};

/// The file in the role's directory.
const FILE: &str = "server-id";

const BYTES: usize = 8;

/// A server's id. The file is created at the first use, so a server that reports to no master has none.
pub(crate) struct ServerId {
    path: PathBuf,
    id: OnceLock<String>,
}

impl ServerId {
    pub(crate) fn below(directory: &Path) -> Self {
        Self { path: directory.join(FILE), id: OnceLock::new() }
    }

    /// The stored id, or a new one. If that cannot be stored, it lasts as long as the process.
    pub(crate) fn get(&self) -> &str {
        self.id.get_or_init(|| self.read().unwrap_or_else(|| self.create()))
    }

    fn read(&self) -> Option<String> {
        let bytes = hex::decode(fs::read_to_string(&self.path).ok()?.trim()).ok()?;
        (bytes.len() == BYTES).then(|| hex::encode(bytes))
    }

    fn create(&self) -> String {
        let id = hex::encode(secrets::random::<BYTES>());
        if let Err(error) = secrets::write(&self.path, format!("{id}\n").as_bytes()) {
            tracing::warn!(
                "cannot store this server's id ({error}). If it restarts with another address, `proffer status` will \
                 list the old address as down. Give it a --dir that it can write"
            );
        }
        id
    }
}
