//! The caller's messages as blocking streams of bytes.

use agent_executor::exec::CHUNK_BYTES;
use proffer_proto::v1::{exec_input::Input, exec_output::Output};
use std::io::{self, Cursor, Read, Write};
use tokio::sync::mpsc;

pub(super) fn interrupted() -> io::Error {
    io::Error::other("the transfer was interrupted")
}

pub(super) struct Writer(pub(super) mpsc::Sender<Output>);

impl Writer {
    pub(super) fn send(&self, output: Output) -> io::Result<()> {
        self.0.blocking_send(output).map_err(|_| interrupted())
    }

    pub(super) fn warn(&self, message: String) {
        let mut bytes = message.into_bytes();
        bytes.truncate(CHUNK_BYTES);
        // The next read or write fails too.
        let _ = self.send(Output::Stderr(bytes));
    }

    pub(super) fn check_connected(&self) -> io::Result<()> {
        if self.0.is_closed() { Err(interrupted()) } else { Ok(()) }
    }
}

impl Write for &Writer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let count = bytes.len().min(CHUNK_BYTES);
        self.send(Output::Stdout(bytes[..count].to_vec())).map(|()| count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Ends only when the caller says so. A lost caller is an error, even after the archive's last byte.
pub(super) struct Reader<'a> {
    inputs: mpsc::Receiver<Input>,
    confirmations: &'a Writer,
    chunk: Cursor<Vec<u8>>,
    has_ended: bool,
}

impl<'a> Reader<'a> {
    pub(super) fn new(inputs: mpsc::Receiver<Input>, confirmations: &'a Writer) -> Self {
        Self { inputs, confirmations, chunk: Cursor::default(), has_ended: false }
    }
}

impl Read for Reader<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while !self.has_ended && self.chunk.position() == self.chunk.get_ref().len() as u64 {
            match self.inputs.blocking_recv().ok_or_else(interrupted)? {
                Input::Data(bytes) => {
                    self.confirmations.send(Output::InputTaken(bytes.len() as u32))?;
                    self.chunk = Cursor::new(bytes);
                }
                Input::EndOfInput(_) => self.has_ended = true,
                Input::Start(_) | Input::Resize(_) | Input::Volume(_) => {}
            }
        }
        self.chunk.read(buffer)
    }
}
