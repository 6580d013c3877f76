//! One open terminal: passes the viewer's input to the task, and turns its output into updates of the screen.

use super::screen::{Screen, Size};
use futures::{StreamExt, stream::BoxStream};
use proffer_proto::v1::{self, exec_input, exec_output::Output};
use serde_json::{Value, json};
use std::time::Duration;
use tokio::{
    sync::mpsc,
    task::spawn_blocking,
    time::{Instant, sleep_until},
};
use tonic::Status;

/// The protocol's limits for one message of input, and for all input that the agent has not confirmed.
pub(super) const TEXT_BYTES_MAX: usize = 64 * 1024;
const UNCONFIRMED_BYTES_MAX: usize = 1 << 20;

/// An update collects output for this long, and stops reading at so many bytes. Faster programs have to wait.
const UPDATE_INTERVAL: Duration = Duration::from_millis(15);
const UPDATE_BYTES: usize = 32 * 1024;

#[derive(Debug)]
pub(super) enum Input {
    Text(String),
    Resize(Size),
    /// Lines up, or down if negative.
    Scroll(isize),
}

pub(super) struct Session {
    pub(super) screen: Screen,
    pub(super) inputs: mpsc::Receiver<Input>,
    pub(super) to_task: mpsc::Sender<v1::ExecInput>,
    pub(super) outputs: BoxStream<'static, Result<v1::ExecOutput, Status>>,
    pub(super) unconfirmed_bytes: usize,
}

impl From<Size> for v1::TerminalSize {
    fn from(size: Size) -> Self {
        Self { rows: size.rows.get().into(), columns: size.columns.get().into() }
    }
}

impl Session {
    /// Waits for the next event for the page. The session comes back unless it has ended.
    pub(super) async fn next(mut self) -> (Value, Option<Self>) {
        let (output, end) = self.collect().await;
        // Some escape sequences are expensive, and a task can send any number of them.
        let emulated = spawn_blocking(move || (self.screen.update(&output), self)).await;
        match emulated {
            Ok((screen, session)) => (json!({"screen": screen, "end": end}), end.is_none().then_some(session)),
            Err(_) => (json!({"end": "The terminal cannot show the command's output. Use proffer exec."}), None),
        }
    }

    /// The output for one update, and why the session has ended, if it has.
    async fn collect(&mut self) -> (Vec<u8>, Option<String>) {
        let mut bytes = Vec::new();
        let mut due = None;
        loop {
            let has_room = self.unconfirmed_bytes + TEXT_BYTES_MAX <= UNCONFIRMED_BYTES_MAX;
            tokio::select! {
                output = self.outputs.next(), if bytes.len() < UPDATE_BYTES => {
                    if let Some(end) = self.take_output(output, &mut bytes) {
                        return (bytes, Some(end));
                    }
                }
                Some(input) = self.inputs.recv(), if has_room && self.to_task.capacity() > 0 => self.take_input(input),
                () = sleep_until(due.unwrap_or_else(|| Instant::now() + UPDATE_INTERVAL)),
                    if due.is_some() || self.to_task.capacity() == 0 => return (bytes, None),
            }
            due.get_or_insert_with(|| Instant::now() + UPDATE_INTERVAL);
        }
    }

    /// Returns why the session has ended, if it has.
    fn take_output(&mut self, output: Option<Result<v1::ExecOutput, Status>>, bytes: &mut Vec<u8>) -> Option<String> {
        match output.map(|output| output.map(|output| output.output)) {
            Some(Ok(Some(Output::Stdout(more) | Output::Stderr(more)))) => bytes.extend_from_slice(&more),
            Some(Ok(Some(Output::InputTaken(taken)))) => {
                self.unconfirmed_bytes = self.unconfirmed_bytes.saturating_sub(taken as usize);
            }
            Some(Ok(Some(Output::ExitCode(code)))) => return Some(format!("The command exited with code {code}.")),
            Some(Ok(Some(Output::ExpectedBytes(_)) | None)) => {}
            Some(Err(status)) => return Some(format!("The session has ended: {}.", status.message())),
            None => return Some("The session has ended, because the agent closed it.".to_owned()),
        }
        None
    }

    fn take_input(&mut self, input: Input) {
        let input = match input {
            Input::Scroll(lines) => return self.screen.scroll(lines),
            Input::Resize(size) => {
                self.screen.resize(size);
                exec_input::Input::Resize(size.into())
            }
            Input::Text(text) => {
                self.screen.scroll(isize::MIN);
                self.unconfirmed_bytes += text.len();
                exec_input::Input::Data(text.into())
            }
        };
        // There is room, so it only fails if the agent is gone. Its output says so next.
        let _ = self.to_task.try_send(v1::ExecInput { input: Some(input) });
    }
}
