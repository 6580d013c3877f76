//! Writes the tasks' output, without mixing the lines of different tasks.

use super::{
    layout::{Layout, Route},
    writer::Writer,
};
use crate::{process::output_file::open_output, protocol::messages::Stream};
use std::{
    collections::{BTreeMap, btree_map::Entry},
    fs::File,
    io,
    os::fd::AsFd,
    path::{Path, PathBuf},
    sync::Arc,
};

/// An incomplete line is passed on when it has so many bytes.
const LINE_BYTES_MAX: usize = 64 << 10;

/// One output stream of one task.
pub(super) struct Output {
    file: Arc<File>,
    /// The start of each line. Empty without `--label`.
    label: String,
    is_buffered: bool,
    unwritten: Vec<u8>,
    is_at_line_start: bool,
}

/// The files of a step. Each is opened once.
pub(super) struct Files {
    own: [Arc<File>; 2],
    opened: BTreeMap<PathBuf, Arc<File>>,
}

impl Files {
    pub(super) fn new() -> io::Result<Self> {
        let own = [io::stdout().as_fd().try_clone_to_owned()?, io::stderr().as_fd().try_clone_to_owned()?];
        Ok(Self { own: own.map(|descriptor| Arc::new(descriptor.into())), opened: BTreeMap::new() })
    }

    /// Both ends of a rank's standard output or error. Messages of the supervisor arrive here even if the task's don't.
    pub(super) fn connect(
        &mut self,
        layout: &Layout<'_>,
        rank: usize,
        route: Route,
        is_error: bool,
    ) -> io::Result<(Stream, Output)> {
        let step = layout.step;
        let (stream, path) = match route {
            Route::Nowhere => (Stream::Null, None),
            Route::Own => (Stream::Relay, None),
            Route::Local(path) => (Stream::Relay, Some(path)),
            Route::Remote(name) if step.label => (Stream::Relay, Some(Path::new(&step.directory).join(name))),
            Route::Remote(name) => (Stream::File(name), None),
        };
        let file = match path.map(|path| self.opened.entry(path)) {
            None => Arc::clone(&self.own[usize::from(is_error)]),
            Some(Entry::Occupied(known)) => Arc::clone(known.get()),
            Some(Entry::Vacant(new)) => {
                let file = open_output(new.key(), !step.append)?;
                Arc::clone(new.insert(Arc::new(file)))
            }
        };
        let width = (layout.size() - 1).to_string().len();
        let label = if step.label { format!("{rank:width$}: ") } else { String::new() };
        let is_buffered = layout.size() > 1 && !step.unbuffered && !step.terminal;
        Ok((stream, Output { file, label, is_buffered, unwritten: Vec::new(), is_at_line_start: true }))
    }
}

impl Output {
    /// Writes the lines that these bytes complete.
    pub(super) fn write(&mut self, bytes: &[u8], writer: &mut Writer) {
        self.unwritten.extend(bytes);
        let incomplete = bytes.iter().rev().position(|byte| *byte == b'\n').unwrap_or(self.unwritten.len());
        let kept = if self.is_buffered && incomplete < LINE_BYTES_MAX { incomplete } else { 0 };
        self.flush(self.unwritten.len() - kept, writer);
    }

    /// Writes the rest, after the task's end.
    pub(super) fn close(&mut self, writer: &mut Writer) {
        if !self.label.is_empty() && (!self.unwritten.is_empty() || !self.is_at_line_start) {
            self.unwritten.push(b'\n');
        }
        self.flush(self.unwritten.len(), writer);
    }

    fn flush(&mut self, count: usize, writer: &mut Writer) {
        let mut text = Vec::with_capacity(count);
        for line in self.unwritten.drain(..count).as_slice().split_inclusive(|byte| *byte == b'\n') {
            if self.is_at_line_start {
                text.extend(self.label.bytes());
            }
            text.extend(line);
            self.is_at_line_start = line.ends_with(b"\n");
        }
        writer.write(&self.file, text);
    }
}
