//! The client's side of an exec session.

use anyhow::{Result, anyhow, bail};
use proffer_framework::operator::Operator;
use proffer_proto::v1::{
    ExecInput, ExecOutput, ExecStart, TaskRecord, TerminalSize, exec_input::Input, exec_output::Output,
    exec_service_client::ExecServiceClient, exec_start::Action, terminal_service_client::TerminalServiceClient,
};
use proto_types::exec::{CHUNK_BYTES, INPUT_BYTES_AHEAD};
use std::{io, sync::Arc};
use tokio::sync::{Semaphore, mpsc};
use tokio_stream::{StreamExt, wrappers::ReceiverStream};
use tonic::{Code, Status, Streaming};

/// Messages that wait to be sent.
const INPUTS_MAX: usize = 4;

/// Characters of the longest message of a server that is shown.
const MESSAGE_CHARACTERS_MAX: usize = 2000;

const MASTER_TOO_OLD: &str = "the master is too old for this command; upgrade it";

/// An open session. Dropping it ends the command.
pub(crate) struct Session {
    outputs: Streaming<ExecOutput>,
    sender: Sender,
    /// The estimated size of a volume's archive, once the agent has sent it.
    pub(crate) expected_bytes: Option<u64>,
}

/// The way to the command. Writing blocks while the command takes no input, so it needs a thread of its own.
#[derive(Clone)]
pub(crate) struct Sender {
    inputs: mpsc::Sender<ExecInput>,
    /// The bytes that may still be sent ahead.
    room: Arc<Semaphore>,
}

/// What comes from the command.
pub(crate) enum Event {
    Output(Vec<u8>),
    Errors(Vec<u8>),
    Exit(u8),
}

impl Session {
    pub(crate) async fn open(operator: &mut Operator, task: &TaskRecord, action: Action) -> Result<Self> {
        let start =
            ExecStart { framework_id: task.framework_id.clone(), task_id: task.id.clone(), action: Some(action) };
        Self::begin(operator, Input::Start(start)).await
    }

    /// Opens a session in a task or on a volume, according to its first message.
    pub(crate) async fn begin(operator: &mut Operator, first: Input) -> Result<Self> {
        let first = &first;
        let opened = operator.call(|channel| {
            let (inputs, receiver) = mpsc::channel(INPUTS_MAX);
            let sent =
                tokio_stream::once(ExecInput { input: Some(first.clone()) }).chain(ReceiverStream::new(receiver));
            async move {
                // Masters of 0.2 only know this name of `ExecService`.
                let mut tasks = TerminalServiceClient::new(channel.clone());
                let mut volumes = ExecServiceClient::new(channel);
                let response = match first {
                    Input::Volume(volume) if volume.import_options.is_some() => volumes.import_volume(sent).await,
                    Input::Volume(_) => volumes.export_volume(sent).await,
                    Input::Start(ExecStart { action: Some(Action::Command(_)), .. }) => tasks.exec(sent).await,
                    _ => tasks.copy(sent).await,
                };
                Ok(response.map_err(explain_old_master)?.map(|outputs| (inputs, outputs)))
            }
        });
        let (inputs, outputs) = Box::pin(opened).await?;
        let sender = Sender { inputs, room: Arc::new(Semaphore::new(INPUT_BYTES_AHEAD)) };
        Ok(Self { outputs, sender, expected_bytes: None })
    }

    pub(crate) fn sender(&self) -> Sender {
        self.sender.clone()
    }

    /// The next event. Input only flows while this is called. Cancelling it loses nothing.
    pub(crate) async fn next(&mut self) -> Result<Event> {
        loop {
            let Some(message) = self.outputs.message().await.map_err(|status| broken(&status))? else {
                bail!("the connection to the agent was lost, which ends the command");
            };
            match message.output {
                Some(Output::Stdout(bytes)) => return Ok(Event::Output(bytes)),
                Some(Output::Stderr(bytes)) => return Ok(Event::Errors(bytes)),
                Some(Output::ExitCode(code)) => return Ok(Event::Exit(u8::try_from(code).unwrap_or(u8::MAX))),
                Some(Output::InputTaken(count)) => self.sender.room.add_permits(count as usize),
                Some(Output::ExpectedBytes(bytes)) => self.expected_bytes = Some(bytes),
                None => {}
            }
        }
    }
}

impl Drop for Session {
    fn drop(&mut self) {
        self.sender.room.close();
    }
}

fn explain_old_master(status: Status) -> Status {
    match status.code() {
        Code::Unimplemented => Status::failed_precondition(MASTER_TOO_OLD),
        _ => status,
    }
}

fn broken(status: &Status) -> anyhow::Error {
    let message = proffer_client::printable::line(status.message(), MESSAGE_CHARACTERS_MAX);
    match status.code() {
        Code::FailedPrecondition => anyhow!("{message}"),
        // Version 0.1 answers unknown calls in plain HTTP, which shows only when the stream is read.
        Code::Internal if message.contains("404 Not Found") => anyhow!(MASTER_TOO_OLD),
        // What a master itself answers has no cause.
        _ if std::error::Error::source(status).is_some() => {
            anyhow!("the connection to the master was lost, which ends the command")
        }
        _ => anyhow!("the session broke, which ends the command: {message}"),
    }
}

impl Sender {
    /// Whether the session still takes input.
    pub(crate) fn is_open(&self) -> bool {
        !self.room.is_closed() && !self.inputs.is_closed()
    }

    /// Ends the command's input. It blocks.
    pub(crate) fn end(&self) {
        // The session tells why it has ended.
        let _ = self.inputs.blocking_send(ExecInput { input: Some(Input::EndOfInput(true)) });
    }

    pub(crate) async fn resize(&self, size: TerminalSize) {
        let _ = self.inputs.send(ExecInput { input: Some(Input::Resize(size)) }).await;
    }
}

impl io::Write for Sender {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let bytes = &bytes[..bytes.len().min(CHUNK_BYTES)];
        let ended = || io::Error::other("the session has ended");
        futures::executor::block_on(self.room.acquire_many(bytes.len() as u32)).map_err(|_| ended())?.forget();
        self.inputs.blocking_send(ExecInput { input: Some(Input::Data(bytes.to_vec())) }).map_err(|_| ended())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
