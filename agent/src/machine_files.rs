//! Watches the machine's files that tasks see in changed copies, and restores the copies after each change.

use agent_executor::{
    host::{
        account_files::AccountFiles,
        file_mounts::{self, COVERED},
        resolver::ResolverFiles,
        users,
    },
    layout::Layout,
};
use proto_types::retry::Backoff;
use rustix::fs::inotify::{self, CreateFlags, WatchFlags};
use std::{ffi::CStr, io, mem::MaybeUninit, os::fd::OwnedFd, path::Path, time::Duration};
use tokio::io::{Interest, unix::AsyncFd};

const RETRY: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(30));

/// Runs until it is cancelled. Only root makes such mounts.
pub(crate) async fn run(layout: Layout, resolver: Option<ResolverFiles>) {
    if users::own() != 0 {
        return;
    }
    let mut kept = None;
    let mut backoff = RETRY;
    loop {
        // The watch begins before the repair, so that no change is missed.
        let watch = kept.take().map_or_else(Watch::new, Ok);
        let layout = layout.clone();
        let resolver = resolver.clone();
        let round = async {
            tokio::task::spawn_blocking(move || repair(&layout, resolver.as_ref())).await??;
            let watch = watch?;
            watch.changed().await.map(|()| watch)
        };
        match round.await {
            Ok(watch) => {
                kept = Some(watch);
                backoff = RETRY;
            }
            Err(error) => {
                tracing::warn!(%error, "cannot follow changes in /etc, so tasks may lose their names or resolver; retrying");
                tokio::time::sleep(backoff.next_pause()).await;
            }
        }
    }
}

fn repair(layout: &Layout, resolver: Option<&ResolverFiles>) -> io::Result<()> {
    let mut mounts = Vec::new();
    let mut updated = Ok(());
    mounts.extend(resolver.map(ResolverFiles::mounts));
    for files in AccountFiles::all(layout) {
        // On a full disk, the old copy is better than none.
        updated = updated.and(files.update());
        mounts.push(files.mounts());
    }
    file_mounts::repair(&mounts).and(updated)
}

struct Watch(AsyncFd<OwnedFd>);

impl Watch {
    fn new() -> io::Result<Self> {
        let events = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
        for directory in COVERED.iter().filter_map(|path| Path::new(path).parent()).filter(|path| path.is_dir()) {
            inotify::add_watch(
                &events,
                directory,
                WatchFlags::CREATE | WatchFlags::MOVED_TO | WatchFlags::CLOSE_WRITE,
            )?;
        }
        // SAFETY: an `OwnedFd` stays open, and the same, for as long as its owner lives.
        #[expect(unsafe_code, reason = "tokio has no safe way to watch an inotify descriptor")]
        let watched = unsafe { AsyncFd::register_with_interest(events, Interest::READABLE) };
        Ok(Self(watched?))
    }

    async fn changed(&self) -> io::Result<()> {
        let is_covered = |name: &CStr| COVERED.iter().any(|path| Path::new(path).ends_with(&*name.to_string_lossy()));
        let read = |events: &OwnedFd| {
            let mut buffer = [MaybeUninit::uninit(); 4096];
            let mut reader = inotify::Reader::new(events, &mut buffer);
            // An event without a name says that others were lost.
            while !reader.next()?.file_name().is_none_or(is_covered) {}
            Ok(())
        };
        self.0.async_io(Interest::READABLE, read).await
    }
}
