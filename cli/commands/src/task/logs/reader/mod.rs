//! Reads a task's output: each byte once, also after interruptions, with a note where bytes are missing.

mod lines;
mod screen;

pub(crate) use lines::Lines;
pub(crate) use screen::{Screen, Sink};

use proffer_framework::operator::{FileWanted, Operator, OperatorError, v1::FileChunk};
use std::{
    io,
    time::{Duration, Instant},
};

/// How to keep more output, for messages.
pub(crate) const KEEP_MORE: &str =
    "keep more with `proffer agent --keep-output`, or with PROFFER_KEEP_OUTPUT=MIB in the environment of the task";

/// Why an output cannot be read on.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ReadError {
    /// It cannot be read, now.
    #[error(transparent)]
    Read(#[from] OperatorError),
    /// It cannot be written where people see it, nor will it be.
    #[error(transparent)]
    Show(#[from] io::Error),
}

/// An output of a task, and how far it was read.
#[derive(Debug)]
pub(crate) struct Reader {
    wanted: FileWanted,
    /// The place in the output up to which all was shown or is missing. None: reading begins before the end.
    position: Option<u64>,
    begun: bool,
    /// When the agent answered the latest read. None: it did not.
    opened: Option<Instant>,
    missing: u64,
    /// The part of those that came before the first byte.
    missing_at_start: u64,
}

impl Reader {
    /// Begins at the wanted offset. The path is `stdout` or `stderr`.
    pub(crate) fn new(wanted: FileWanted) -> Self {
        let position = u64::try_from(wanted.offset).ok();
        Self { wanted, position, begun: false, opened: None, missing: 0, missing_at_start: 0 }
    }

    /// Reads on to the present end, or until the task is over. `show` gets the bytes, and how many are missing before them.
    pub(crate) async fn read(
        &mut self,
        operator: &mut Operator,
        follow: bool,
        mut show: impl FnMut(&[u8], u64) -> io::Result<()>,
    ) -> Result<(), ReadError> {
        self.opened = None;
        let mut output = match follow {
            true => operator.follow_output(&self.wanted).await?,
            false => operator.read_output(&self.wanted).await?,
        };
        self.opened = Some(Instant::now());
        while let Some(chunk) = output.next().await? {
            let missing = self.take(&chunk);
            show(&chunk.bytes, missing)?;
        }
        Ok(())
    }

    /// Notes a chunk; says how many bytes are missing before it.
    fn take(&mut self, chunk: &FileChunk) -> u64 {
        let begin = chunk.offset.saturating_sub(chunk.bytes.len() as u64);
        let missing = self.position.map_or(0, |position| begin.saturating_sub(position));
        self.position = Some(chunk.offset);
        self.wanted.offset = i64::try_from(chunk.offset).unwrap_or(i64::MAX);
        self.missing += missing;
        if !std::mem::replace(&mut self.begun, true) {
            self.missing_at_start = missing;
        }
        missing
    }

    /// How long ago the agent answered the latest read. Zero if it did not.
    pub(crate) fn open_for(&self) -> Duration {
        self.opened.map_or(Duration::ZERO, |opened| opened.elapsed())
    }

    /// Whether anything came.
    pub(crate) fn has_begun(&self) -> bool {
        self.begun
    }

    /// How many bytes are missing in all, also before the first that came.
    pub(crate) fn missing(&self) -> u64 {
        self.missing
    }

    pub(crate) fn missing_after_start(&self) -> u64 {
        self.missing - self.missing_at_start
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_bytes_are_counted() {
        let wanted = |offset| FileWanted {
            framework: String::new(),
            task: String::new(),
            agent: String::new(),
            path: "stdout".to_owned(),
            offset,
        };
        let chunk = |offset, length| FileChunk { offset, bytes: vec![0; length].into(), ..FileChunk::default() };
        let mut reader = Reader::new(wanted(0));
        assert_eq!([chunk(10, 10), chunk(30, 5), chunk(40, 10)].map(|chunk| reader.take(&chunk)), [0, 15, 0]);
        assert_eq!((reader.missing(), reader.wanted.offset), (15, 40));
        assert_eq!(reader.take(&chunk(5, 5)), 0, "the task emptied the file");
        let mut tail = Reader::new(wanted(-10));
        assert_eq!((tail.take(&chunk(1000, 10)), tail.missing()), (0, 0));
    }
}
