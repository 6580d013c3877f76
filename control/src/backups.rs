//! Decides when a control machine makes a backup, and which old ones it removes.

use control_machines::Report;
use nix::sys::statvfs::statvfs;
use proffer_client::datetime;
use proto_types::wording::bytes;
use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
    time::{Duration, SystemTime, UNIX_EPOCH},
};
use tokio::time::Instant;

const KEPT: usize = 4;

/// The least time after the start and after an attempt. The frameworks may not lead yet, or be restarting.
const PAUSE: Duration = Duration::from_secs(60);

/// A backup leaves this much free, plus its own size, because ZooKeeper needs the same disk.
const SPARE_BYTES: u64 = 128 << 20;

const PREFIX: &str = "proffer-";
const DRAFT_PREFIX: &str = ".proffer-backup-";
const SUFFIX: &str = ".backup";

pub(crate) struct Backups {
    directory: PathBuf,
    /// The master's history, which a backup includes.
    history: PathBuf,
    interval: Duration,
    /// When the next one is due.
    next: Instant,
    /// Since when attempts fail, and the latest reason.
    failure: Option<(Instant, String)>,
}

/// A file with the time of its last change and its size.
type File = (SystemTime, u64, PathBuf);

impl Backups {
    pub(crate) fn new(below: &Path, interval: Duration) -> Self {
        let directory = below.join("control/backups");
        let history = below.join("master/history");
        let mut backups = Self { directory, history, interval, next: Instant::now(), failure: None };
        backups.plan();
        backups
    }

    /// None: backups are turned off.
    pub(crate) fn due_at(&self) -> Option<Instant> {
        (!self.interval.is_zero()).then_some(self.next)
    }

    /// Makes room, and returns the name of the next backup.
    pub(crate) fn prepare(&self) -> Result<PathBuf, String> {
        let failed = |error: io::Error| format!("{}: {error}", self.directory.display());
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory).map_err(failed)?;
        // An interrupted backup leaves a hidden draft.
        for (.., draft) in
            files(&self.directory).into_iter().filter(|(.., path)| name_of(path).starts_with(DRAFT_PREFIX))
        {
            fs::remove_file(draft).map_err(failed)?;
        }
        let mut all = self.all();
        let history = files(&self.history).iter().map(|(_, size, _)| size).sum();
        let needed = 2 * all.last().map_or(0, |(_, size, _)| *size).max(history) + SPARE_BYTES;
        loop {
            let disk = statvfs(&self.directory).map_err(|errno| failed(errno.into()))?;
            let free = disk.blocks_available() * disk.fragment_size();
            if free >= needed {
                let time = humantime::format_rfc3339_seconds(SystemTime::now()).to_string().replace(':', "");
                return Ok(self.directory.join(format!("{PREFIX}{time}{SUFFIX}")));
            }
            let removable: u64 = all.iter().rev().skip(1).map(|(_, size, _)| size).sum();
            if all.len() < 2 || free + removable < needed {
                return Err(format!(
                    "A backup needs {} free in {}, but there are {}",
                    bytes(needed),
                    self.directory.display(),
                    bytes(free)
                ));
            }
            fs::remove_file(all.remove(0).2).map_err(failed)?;
        }
    }

    /// Notes how an attempt has ended.
    pub(crate) fn on_ended(&mut self, failure: Option<String>) {
        let since = self.failure.as_ref().map_or_else(Instant::now, |(since, _)| *since);
        self.failure = failure.map(|why| (since, why));
        for (.., old) in self.all().into_iter().rev().skip(KEPT) {
            let _ = fs::remove_file(old);
        }
        self.plan();
    }

    pub(crate) fn describe(&self, report: &mut Report) {
        let made = self.all().pop().and_then(|(time, ..)| time.duration_since(UNIX_EPOCH).ok());
        report.backup_ms = made.map(|made| u64::try_from(made.as_millis()).unwrap_or(datetime::now()));
        let lasting = self.failure.as_ref().filter(|(since, _)| since.elapsed() >= self.interval);
        report.backup_failure = lasting.map(|(_, why)| why.clone());
    }

    fn plan(&mut self) {
        let age = self.all().pop().and_then(|(time, ..)| time.elapsed().ok()).unwrap_or(self.interval);
        let failing = self.failure.as_ref().map_or(Duration::ZERO, |(since, _)| since.elapsed());
        let pause = PAUSE.max(failing / 4).min(self.interval);
        self.next =
            Instant::now() + self.interval.saturating_sub(age).max(pause).min(Duration::from_secs(u32::MAX.into()));
    }

    /// The backups, the oldest first. Other files are not this machine's to remove.
    fn all(&self) -> Vec<File> {
        let mut all = files(&self.directory);
        all.retain(|(.., path)| name_of(path).starts_with(PREFIX) && name_of(path).ends_with(SUFFIX));
        // A file from the future would stay the newest, and push out all others.
        all.iter_mut().filter(|(time, ..)| time.elapsed().is_err()).for_each(|(time, ..)| *time = UNIX_EPOCH);
        all.sort();
        all
    }
}

fn files(directory: &Path) -> Vec<File> {
    let describe = |entry: fs::DirEntry| {
        let metadata = entry.metadata().ok().filter(fs::Metadata::is_file)?;
        Some((metadata.modified().ok()?, metadata.len(), entry.path()))
    };
    fs::read_dir(directory).into_iter().flatten().flatten().filter_map(describe).collect()
}

fn name_of(path: &Path) -> &str {
    path.file_name().and_then(|name| name.to_str()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_newest_backups_and_the_operators_files_stay() {
        let directory = tempfile::tempdir().unwrap();
        let hour = Duration::from_secs(3600);
        let mut backups = Backups::new(directory.path(), hour);
        assert!(backups.due_at().unwrap() <= Instant::now() + PAUSE);
        let next = backups.prepare().unwrap();
        for name in (1..=5)
            .map(|number| format!("proffer-{number}.backup"))
            .chain(["mine.backup", ".proffer-backup-1", ".mine"].map(String::from))
        {
            fs::write(next.with_file_name(name), "").unwrap();
        }
        backups.prepare().unwrap();
        backups.on_ended(None);
        let mut left: Vec<_> =
            files(&backups.directory).iter().map(|(.., path)| name_of(path).replace(SUFFIX, "")).collect();
        left.sort();
        assert_eq!(left, [".mine", "mine", "proffer-2", "proffer-3", "proffer-4", "proffer-5"]);
        assert!(Backups::new(directory.path(), hour).due_at().unwrap() > Instant::now() + hour / 2);
        assert_eq!(Backups::new(directory.path(), Duration::ZERO).due_at(), None);
    }
}
