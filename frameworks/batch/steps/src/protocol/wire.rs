//! The frames on a connection: a request as JSON, then output, then the exit status.

use super::messages::Operation;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use std::{collections::BTreeMap, io};
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

/// The longest frame: a request holds an environment.
const FRAME_BYTES_MAX: u32 = 4 << 20;

/// The answer for a task in which the kernel killed a process for lack of memory. Clients of version 0.2 ignore it.
pub(crate) const OOM_KILLED: &[u8] = b"\"oom_killed\"";

/// Tells the holder of a job, and its steps, that it ends for another reason than its release.
pub(crate) const REVOKED: &[u8] = b"\"revoked\"";

/// What is to be run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Request {
    pub(crate) key: String,
    /// A line for the shell.
    pub(crate) line: String,
    /// Variables besides those that the task has there.
    pub(crate) environment: BTreeMap<String, String>,
    /// What a supervisor does instead of running `line`. It confirms the key with an empty [`Kind::Answer`] first.
    #[serde(rename = "order", default, skip_serializing_if = "Option::is_none")]
    pub(crate) operation: Option<Operation>,
}

/// A frame that waits to be written or handled.
pub(crate) type Frame = (Kind, Vec<u8>);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Request = 0,
    Output = 1,
    Error = 2,
    /// The exit code, as text. For the task of a step, a negative number is the signal that ended it.
    End = 3,
    /// Standard input; empty at its end. The supervisor asks for the next frame with an empty one, so that unread input
    /// never holds up a signal.
    Input = 4,
    Signal = 5,
    /// The rows and columns of the terminal, as JSON.
    Resize = 6,
    /// Bytes from or for the task's `PMI_FD`.
    Pmi = 7,
    /// The answer to an operation, as JSON. For the task of a step: its usage and perhaps [`OOM_KILLED`], before its end.
    Answer = 8,
}

pub(crate) async fn write(to: &mut (impl AsyncWrite + Unpin), kind: Kind, bytes: &[u8]) -> io::Result<()> {
    let length = u32::try_from(bytes.len()).ok().filter(|length| *length <= FRAME_BYTES_MAX);
    let length = length.ok_or_else(|| io::Error::other("the environment is too large"))?;
    let mut frame = Vec::with_capacity(bytes.len() + 5);
    frame.push(kind as u8);
    frame.extend(length.to_be_bytes());
    frame.extend(bytes);
    to.write_all(&frame).await?;
    // TLS keeps what the socket did not take at once.
    to.flush().await
}

/// Writes a frame of JSON.
pub(crate) async fn write_json(
    to: &mut (impl AsyncWrite + Unpin),
    kind: Kind,
    value: &impl Serialize,
) -> io::Result<()> {
    write(to, kind, &serde_json::to_vec(value)?).await
}

/// Reads a frame of JSON.
pub(crate) async fn read_json<T: DeserializeOwned>(from: &mut (impl AsyncRead + Unpin)) -> io::Result<T> {
    Ok(serde_json::from_slice(&read(from).await?.1)?)
}

pub(crate) async fn read(from: &mut (impl AsyncRead + Unpin)) -> io::Result<(Kind, Vec<u8>)> {
    let kind = match from.read_u8().await? {
        0 => Kind::Request,
        1 => Kind::Output,
        2 => Kind::Error,
        3 => Kind::End,
        4 => Kind::Input,
        5 => Kind::Signal,
        6 => Kind::Resize,
        7 => Kind::Pmi,
        8 => Kind::Answer,
        _ => return Err(io::Error::other("the peer uses another protocol")),
    };
    let length = from.read_u32().await?;
    if length > FRAME_BYTES_MAX {
        return Err(io::Error::other("the peer sent a message that is too large"));
    }
    let mut bytes = vec![0; length as usize];
    from.read_exact(&mut bytes).await?;
    Ok((kind, bytes))
}
