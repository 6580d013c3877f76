//! The thread that keeps a candidate's session and lease alive. On the server's own threads, pings would wait behind
//! its other work, such as the handshakes of thousands of returning agents.

use std::{sync::OnceLock, time::Duration};
use tokio::{
    runtime::{Builder, Handle},
    task::JoinSet,
};

/// If the thread cannot start, the caller's runtime does its work.
pub(super) fn handle() -> Handle {
    static HANDLE: OnceLock<Option<Handle>> = OnceLock::new();
    let start = || start().inspect_err(|error| tracing::warn!(%error, "cannot start a thread for ZooKeeper")).ok();
    HANDLE.get_or_init(start).clone().unwrap_or_else(Handle::current)
}

fn start() -> std::io::Result<Handle> {
    let (sender, started) = std::sync::mpsc::channel();
    let run = move || match Builder::new_current_thread().enable_all().build() {
        Ok(runtime) => {
            let _ = sender.send(Ok(runtime.handle().clone()));
            runtime.block_on(std::future::pending())
        }
        Err(error) => drop(sender.send(Err(error))),
    };
    std::thread::Builder::new().name("zookeeper".to_owned()).spawn(run)?;
    started.recv().map_err(std::io::Error::other)?
}

/// Runs `work` on that thread. Dropping the future cancels the work.
pub(super) async fn run<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> T {
    let mut task = JoinSet::new();
    task.spawn_on(work, &handle());
    task.join_all().await.swap_remove(0)
}

/// Returns when the server's own threads have started no new task for this long.
pub(super) async fn hangs(server: Handle, limit: Duration) {
    while tokio::time::timeout(limit, server.spawn(async {})).await.is_ok() {
        tokio::time::sleep(limit / 10).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_server_whose_threads_hang_is_noticed() {
        let server = Handle::current();
        let (sender, noticed) = std::sync::mpsc::channel();
        handle().spawn(async move {
            hangs(server, Duration::from_millis(10)).await;
            sender.send(()).unwrap();
        });
        // This blocks the server's only thread.
        assert_eq!(noticed.recv_timeout(Duration::from_secs(90)), Ok(()));
    }
}
