//! Keeps the records in a file, for the next start.

use super::names::PublishedNames;
use futures::StreamExt;
use std::{
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::{Instant, sleep};

const FILE: &str = "records.txt";

const PAUSE_MIN: Duration = Duration::from_secs(1);

/// The pause after a write is also this many times as long as the write, because each one has all records.
const PAUSE_FACTOR: u32 = 50;

pub(crate) struct SavedRecords {
    path: PathBuf,
    /// The hash of the file.
    written: String,
    has_warned: bool,
}

impl SavedRecords {
    /// Also returns the text of the last run.
    pub(crate) fn open(directory: &Path) -> (Self, String) {
        let path = directory.join(FILE);
        let text = std::fs::read_to_string(&path).unwrap_or_default();
        (Self { path, written: proffer_client::secrets::hash(&text), has_warned: false }, text)
    }

    pub(crate) async fn follow(&mut self, published: &PublishedNames) {
        let mut ticks = published.ticks();
        while ticks.next().await.is_some() {
            let begun = Instant::now();
            self.save(published).await;
            sleep(PAUSE_MIN.max(begun.elapsed() * PAUSE_FACTOR)).await;
        }
    }

    pub(crate) async fn save(&mut self, published: &PublishedNames) {
        let names = published.read();
        let path = self.path.clone();
        let before = self.written.clone();
        let write = move || {
            let text = names.zone.to_text();
            let hash = proffer_client::secrets::hash(&text);
            if hash != before {
                path.parent().map_or(Ok(()), std::fs::create_dir_all)?;
                // DNS only answers for names that the caller knows, while this file lists all apps.
                proffer_client::secrets::write(&path, text.as_bytes())?;
            }
            std::io::Result::Ok(hash)
        };
        match tokio::task::spawn_blocking(write).await {
            Ok(Ok(hash)) => self.written = hash,
            Ok(Err(error)) if !std::mem::replace(&mut self.has_warned, true) => {
                tracing::warn!(path = %self.path.display(), %error, "cannot store the records for the next start");
            }
            _ => {}
        }
    }
}
