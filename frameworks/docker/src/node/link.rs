//! Keeps the tunnel to the leading front, and connects its streams.

use super::{Node, engine::published_address};
use crate::tunnel::{self, INVITE_ME, Stream, Target, Wanted};
use proffer_framework::executor::Reporter;
use proto_types::retry::Backoff;
use std::{io, sync::Arc, time::Duration};
use tokio::{
    io::AsyncWriteExt,
    net::TcpStream,
    time::{Instant, sleep_until, timeout_at},
};

/// Between two requests for an invitation.
const RETRY: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));

impl Node {
    pub(super) async fn keep_link(self: Arc<Self>, reporter: Reporter) {
        let mut invitations = self.invitation.subscribe();
        let mut backoff = RETRY;
        loop {
            let next_try = Instant::now() + backoff.next_pause();
            reporter.send_message(INVITE_ME.to_vec()).await;
            // Without an answer the last invitation is tried: the front may be there while the master is not.
            let _ = timeout_at(next_try, invitations.changed()).await;
            let invitation = invitations.borrow_and_update().clone();
            match invitation {
                Some(invitation) if invitation.is_superseded => reporter.stop().await,
                Some(invitation) => match tunnel::dial(&invitation, &self.executor, None).await {
                    Ok(socket) => {
                        tracing::info!(front = invitation.address, "connected to the front");
                        let error = Box::pin(self.serve(socket)).await;
                        tracing::warn!(%error, "lost the tunnel to the front");
                        backoff.reset();
                    }
                    Err(error) => tracing::warn!(front = invitation.address, %error, "cannot connect to the front"),
                },
                None => {}
            }
            sleep_until(next_try).await;
        }
    }

    /// Serves a tunnel, and says why it ended.
    pub(super) async fn serve(
        self: &Arc<Self>,
        socket: impl tokio::io::AsyncRead + tokio::io::AsyncWrite + Unpin,
    ) -> io::Error {
        tunnel::serve(socket, |target, wanted| drop(tokio::spawn(Arc::clone(self).connect(target, wanted)))).await
    }

    async fn connect(self: Arc<Self>, target: Target, wanted: Wanted) -> io::Result<()> {
        let refuse = |wanted: Wanted, error: io::Error| {
            tracing::debug!(%target, %error, "refused a stream");
            wanted.refuse();
        };
        match &target {
            Target::Engine => match self.engine.connect().await {
                Ok(socket) => wanted.accept()?.relay(socket).await,
                Err(error) => refuse(wanted, error),
            },
            Target::Port(container, port) => match self.connect_port(container, *port).await {
                Ok(socket) => wanted.accept()?.relay(socket).await,
                Err(error) => refuse(wanted, error),
            },
            Target::Socket(key) => match self.open_socket(key) {
                Ok(path) => {
                    let mut stream = wanted.accept()?;
                    stream.write_all(path.as_os_str().as_encoded_bytes()).await?;
                    stream.shutdown().await?;
                }
                Err(error) => {
                    tracing::warn!(%error, "cannot open a docker.sock for a container");
                    wanted.refuse();
                }
            },
            Target::Restart(key) => self.keep_claim(key, wanted.accept()?).await,
            Target::Interruption(key, is_interrupted) => {
                self.change(|state| state.correct_interruption(key, *is_interrupted));
                if *is_interrupted {
                    self.suspend_restart_policy(key).await;
                }
                wanted.accept()?.shutdown().await?;
            }
            Target::Delete(volume) => self.delete_files(volume, wanted.accept()?).await?,
            Target::Describe(volume) => self.describe_files(volume, wanted.accept()?).await?,
            Target::Copy(volume, request) => self.examine_copy(volume, *request, wanted.accept()?).await?,
            Target::Reports => self.send_reports(wanted.accept()?).await?,
        }
        Ok(())
    }

    async fn keep_claim(&self, key: &str, mut stream: Stream) {
        self.change(|state| state.begin_restart(key));
        if stream.write_all(b"\n").await.is_ok() {
            stream.cancelled().await;
        }
        self.change(|state| state.end_restart(key));
    }

    /// The engine is asked every time. Otherwise a port of a container that does not run would lead to whichever
    /// program has that number on this machine.
    async fn connect_port(&self, container: &str, port: u16) -> io::Result<TcpStream> {
        let address = published_address(&self.engine.inspect(container).await?, port);
        let socket = TcpStream::connect(address.ok_or(io::ErrorKind::NotFound)?).await?;
        socket.set_nodelay(true).map(|()| socket)
    }

    /// A front that falls behind gets the whole state again.
    async fn send_reports(&self, mut stream: Stream) -> io::Result<()> {
        let line = |report: &docker_front_core::NodeReport| {
            serde_json::to_vec(report).map(|json| [json.as_slice(), b"\n"].concat())
        };
        loop {
            let (snapshot, mut changes) = self.change(|state| (state.snapshot(), self.reports.subscribe()));
            for report in &snapshot {
                stream.write_all(&line(report)?).await?;
            }
            loop {
                let report = tokio::select! {
                    report = changes.recv() => report,
                    () = stream.cancelled() => return Ok(()),
                };
                let Ok(report) = report else { break };
                stream.write_all(&line(&report)?).await?;
            }
        }
    }
}
