//! Open consoles that load their page as the script does, without the cost of a browser each. Unlike the script, they
//! never slow down, which makes no difference on a quiet cluster.

use anyhow::{Context, Result};
use e2e::cluster::{Cluster, auth::Http};
use futures::FutureExt;
use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    task::JoinSet,
    time::{Instant, interval_at},
};

/// How often the script loads its page although nothing has changed.
pub(super) const REFRESH: Duration = Duration::from_secs(15);

/// The pages that the consoles show, in turn.
const PAGES: [&str; 4] = ["/", "/ui/tasks", "/", "/ui/agents"];

/// Open consoles, each with connections of its own. They close when this is dropped.
pub(super) struct Viewers {
    watching: JoinSet<Result<()>>,
    loads: Arc<AtomicUsize>,
}

struct Viewer {
    http: Http,
    master: String,
    page: &'static str,
    loads: Arc<AtomicUsize>,
}

impl Viewers {
    /// Opens so many, whose periodic updates are spread evenly.
    pub(super) async fn open(cluster: &Cluster, count: usize) -> Result<Self> {
        let mut watching = JoinSet::new();
        let loads = Arc::new(AtomicUsize::new(0));
        for (number, page) in PAGES.into_iter().cycle().take(count).enumerate() {
            let viewer =
                Viewer { http: cluster.auth.http(), master: cluster.address.clone(), page, loads: Arc::clone(&loads) };
            let mut changes = viewer.http.get(&viewer.master, "/ui/changes")?.send().await?.error_for_status()?;
            changes.chunk().await?.context("the stream of changes has no first event")?;
            viewer.load().await?;
            watching.spawn(viewer.watch(changes, REFRESH.mul_f64(number as f64 / count as f64)));
        }
        Ok(Self { watching, loads })
    }

    /// The pages loaded so far. Fails if a console has ended, because it then cost nothing.
    pub(super) fn loads(&mut self) -> Result<usize> {
        self.watching.try_join_next().map_or(Ok(()), |ended| ended?)?;
        Ok(self.loads.load(Ordering::Relaxed))
    }
}

impl Viewer {
    async fn watch(self, mut changes: reqwest::Response, first_refresh: Duration) -> Result<()> {
        let mut refresh = interval_at(Instant::now() + first_refresh, REFRESH);
        loop {
            tokio::select! {
                _ = refresh.tick() => {}
                chunk = changes.chunk() => {
                    // A comment only keeps the connection alive.
                    if chunk?.context("the master has ended a stream of changes")?.starts_with(b":") {
                        continue;
                    }
                }
            }
            // One load covers all events that have arrived meanwhile.
            while let Some(Ok(Some(_))) = changes.chunk().now_or_never() {}
            self.load().await?;
        }
    }

    async fn load(&self) -> Result<()> {
        let request = self.http.get(&self.master, self.page)?.header("accept", "text/html");
        request.header("proffer-refresh", "1").send().await?.error_for_status()?.bytes().await?;
        self.loads.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }
}
