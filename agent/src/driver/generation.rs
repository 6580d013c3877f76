//! Keeps the generation of the work directory, by which a master recognises a clone or a snapshot with old volumes.
//!
//! The agent only reports a generation that is on the disk, so that no power cut makes the directory look old. The
//! generation has its own file, because older releases cannot read a journal with new kinds of records. It follows the
//! clock, so that a directory whose file an operator has removed continues above all other copies.

use agent_executor::layout::Layout;
use proto_types::time::Wall;
use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read as _},
    os::unix::fs::{FileExt as _, OpenOptionsExt as _},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};
use tokio::task::JoinHandle;
use tracing::debug;

pub(crate) struct Generation {
    layout: Layout,
    /// The generation that is on the disk, or 0 if the file is missing or damaged.
    synced: Arc<AtomicU64>,
    /// The latest write. It runs off the driver's task, so that a slow disk delays no pong.
    write: Option<JoinHandle<()>>,
}

impl Generation {
    pub(super) fn open(layout: &Layout) -> Self {
        let synced = read(&layout.generation()).unwrap_or(0);
        Self { layout: layout.clone(), synced: Arc::new(AtomicU64::new(synced)), write: None }
    }

    /// Returns the generation for a message to the master, and starts to write the next one if that is needed.
    pub(super) fn report(&mut self, is_admitted: bool, now: Wall) -> u64 {
        let is_idle = self.write.as_ref().is_none_or(JoinHandle::is_finished);
        let current = self.synced.load(Ordering::Acquire);
        // A refused copy must not catch up with its original.
        if is_idle && (is_admitted || current == 0) {
            let layout = self.layout.clone();
            let synced = Arc::clone(&self.synced);
            self.write = Some(tokio::task::spawn_blocking(move || advance(&layout, &synced, now)));
        }
        current
    }
}

/// Writes the next generation. A directory without volumes has nothing that gets old, so it keeps its first one.
fn advance(layout: &Layout, synced: &AtomicU64, now: Wall) {
    let current = synced.load(Ordering::Acquire);
    let has_volumes = fs::read_dir(layout.volumes()).is_ok_and(|mut volumes| volumes.next().is_some());
    if current > 0 && !has_volumes {
        return;
    }
    let next = current.saturating_add(1).max(now.0);
    match write(&layout.generation(), next) {
        Ok(()) => synced.store(next, Ordering::Release),
        // The agent's conditions report a broken disk.
        Err(error) => debug!(%error, "cannot write the generation of the work directory"),
    }
}

fn read(path: &Path) -> Option<u64> {
    let mut file = File::open(path).ok()?;
    // An earlier agent may have been killed between its write and its sync.
    file.sync_data().ok()?;
    let mut text = String::new();
    file.read_to_string(&mut text).ok()?;
    text.trim().parse().ok()
}

/// Overwrites the number in place. That needs no free space, and a disk writes a sector completely or not at all.
fn write(path: &Path, generation: u64) -> io::Result<()> {
    let text = format!("{generation:020}\n");
    let file = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path)?;
    file.write_all_at(text.as_bytes(), 0)?;
    if file.metadata()?.len() > text.len() as u64 {
        file.set_len(text.len() as u64)?;
    }
    file.sync_data()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reports the generation, and waits for the write that follows.
    async fn report(generation: &mut Generation, is_admitted: bool, now: u64) -> u64 {
        let reported = generation.report(is_admitted, Wall(now));
        if let Some(write) = generation.write.take() {
            write.await.unwrap();
        }
        reported
    }

    #[tokio::test]
    async fn only_an_admitted_agent_with_volumes_advances_and_it_reports_what_is_on_the_disk() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        fs::write(layout.generation(), "damaged, and longer than any generation").unwrap();
        let mut generation = Generation::open(&layout);
        assert_eq!(report(&mut generation, false, 100).await, 0);
        assert_eq!(report(&mut generation, true, 200).await, 100);
        fs::create_dir_all(layout.volumes().join("data")).unwrap();
        assert_eq!(report(&mut generation, false, 300).await, 100, "it had no volumes");
        assert_eq!(report(&mut generation, true, 400).await, 100, "it was not admitted");
        assert_eq!(report(&mut generation, true, 50).await, 400);
        assert_eq!(report(&mut Generation::open(&layout), false, 500).await, 401, "its clock went back");
    }
}
