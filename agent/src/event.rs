//! What the agent's other tasks tell its driver.

use agent_core::{Closed, ConnectionId, Input, LinkId};
use proto_types::{ExecutorId, VolumeId, executor_messages::ToExecutor, link::FromAgent};
use tokio::sync::{mpsc, oneshot};
use tonic::Status;

#[derive(Debug)]
pub(crate) enum Event {
    Input(Input),
    LinkOpened(LinkId, LinkHandle),
    ExecutorOpened(ConnectionId, mpsc::Sender<Result<Vec<ToExecutor>, Status>>),
    /// An executor said something that is wrong: it receives the error, and its connection is ended.
    ExecutorProtocolError(ConnectionId, Status),
    /// Say which executor has this connection, and its Unix user.
    FindExecutor(ConnectionId, oneshot::Sender<Option<(ExecutorId, Option<String>)>>),
    /// Say why this volume cannot be exported or imported now, if there is a reason.
    CheckTransfer(VolumeId, oneshot::Sender<Option<String>>),
    /// End all tasks and executors, and say when that is done.
    EndAll(oneshot::Sender<()>),
    /// Write everything to disk and stop.
    Stop(oneshot::Sender<()>),
}

/// The driver's end of a link to the master.
#[derive(Debug)]
pub(crate) struct LinkHandle {
    pub(crate) messages: mpsc::Sender<Vec<FromAgent>>,
    pub(crate) close: oneshot::Sender<Closed>,
}
