//! The sources of a running step's events: its tasks and its signals.

use crate::{
    Allocation, Error,
    protocol::{
        messages::{Operation, Task},
        wire::{self, Frame},
    },
};
use batch_api::slurm::Variables;
use nix::libc;
use std::{convert::Infallible, io, sync::Arc};
use tokio::{
    signal::unix::{SignalKind, signal},
    sync::mpsc,
};

/// The signals that `srun` handles.
pub(super) const SIGNALS: [i32; 9] = [
    libc::SIGHUP,
    libc::SIGINT,
    libc::SIGQUIT,
    libc::SIGUSR1,
    libc::SIGUSR2,
    libc::SIGALRM,
    libc::SIGTERM,
    libc::SIGURG,
    libc::SIGWINCH,
];

/// What a running step reacts to while its output is being read.
#[derive(Debug)]
pub(super) enum Event {
    Frame(usize, Frame),
    Broken(usize, Error),
    /// Standard input; empty at its end.
    Input(Vec<u8>),
}

/// The connection to one task.
pub(super) struct Connection {
    pub(super) job: Arc<Allocation>,
    pub(super) node: usize,
    pub(super) rank: usize,
    pub(super) events: mpsc::Sender<Event>,
}

impl Connection {
    /// Starts the task, and passes frames on in both directions. Dropping the future kills what is left of the task.
    pub(super) async fn run(self, task: Task, variables: Variables, frames: mpsc::Receiver<Frame>) {
        let Err(error) = self.exchange(task, variables, frames).await;
        let _ = self.events.send(Event::Broken(self.rank, error)).await;
    }

    async fn exchange(
        &self,
        task: Task,
        variables: Variables,
        mut frames: mpsc::Receiver<Frame>,
    ) -> Result<Infallible, Error> {
        let (mut from, mut to) =
            tokio::io::split(self.job.request(self.node, Operation::Run(Box::new(task)), variables).await?);
        let write = async {
            while let Some((kind, bytes)) = frames.recv().await {
                // The reader finds out about a broken connection, after the last output.
                let _ = wire::write(&mut to, kind, &bytes).await;
            }
            std::future::pending().await
        };
        let read = async {
            loop {
                let frame = wire::read(&mut from).await.map_err(self.job.broken(self.node))?;
                let _ = self.events.send(Event::Frame(self.rank, frame)).await;
            }
        };
        tokio::select! {
            broken = read => broken,
            never = write => never,
        }
    }
}

/// Installs the handler of a signal. The future reports each arrival.
pub(super) fn watch(number: i32, signals: mpsc::Sender<i32>) -> io::Result<impl Future<Output = ()>> {
    let mut arrivals = signal(SignalKind::from_raw(number))?;
    Ok(async move { while arrivals.recv().await.is_some() && signals.send(number).await.is_ok() {} })
}
