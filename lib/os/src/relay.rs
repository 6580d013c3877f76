//! Copies the output of programs from pipes to files.
//!
//! A program that is given the file itself empties it with `echo x > /dev/stdout`, because Linux opens the file again.

use nix::{
    errno::Errno,
    fcntl::{FcntlArg, OFlag, fcntl, open},
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::stat::Mode,
};
use std::{
    fs::{File, Permissions},
    io::{self, ErrorKind, PipeReader, PipeWriter, Read, Write},
    os::{
        fd::{AsFd, AsRawFd, BorrowedFd, OwnedFd},
        unix::fs::{MetadataExt, PermissionsExt},
    },
};
use tokio::sync::oneshot;

/// What a pipe usually holds. Reading it all at once keeps each write of a program in one piece.
const READ_BYTES: usize = 64 << 10;

/// The most that a pipe can hold, and the most that is kept while a file cannot be written.
const BACKLOG_MAX: usize = 1 << 20;

/// Between tries to write to a file that has failed.
const RETRY_MS: u16 = 500;

#[derive(Debug, Default)]
pub struct Relay {
    streams: Vec<Stream>,
    buffer: Vec<u8>,
}

#[derive(Debug)]
struct Stream {
    /// None: all writers have closed it, or the backlog grew too large.
    pipe: Option<PipeReader>,
    /// The pipe while the backlog is too large. This handle is not a reader, so writes fail, but it can open one again.
    paused: Option<OwnedFd>,
    file: File,
    backlog: Vec<u8>,
    /// Why output is missing in the file.
    error: Option<io::Error>,
    has_overflowed: bool,
}

/// What a relay needs to go on with one file in another program.
#[derive(Debug)]
pub struct Part {
    /// None: all writers have closed it.
    pub pipe: Option<PipeReader>,
    pub file: File,
    /// What the file has refused so far.
    pub backlog: Vec<u8>,
}

/// A relay on its own thread. Dropping this stops it.
#[derive(Debug)]
pub struct Background {
    stop: PipeWriter,
    done: oneshot::Receiver<io::Result<()>>,
}

impl Relay {
    /// Replaces each regular file with a pipe that leads to it. Handles of one file share a pipe, which keeps the order.
    pub fn insert<'a>(files: impl IntoIterator<Item = &'a mut File>) -> io::Result<Self> {
        let mut relay = Self::default();
        let mut writers: Vec<((u64, u64), &File)> = Vec::new();
        for file in files {
            let metadata = file.metadata()?;
            let identity = (metadata.dev(), metadata.ino());
            if let Some((_, writer)) = writers.iter().find(|(of, _)| *of == identity) {
                *file = writer.try_clone()?;
            } else if metadata.is_file() {
                let (pipe, writer) = pipe()?;
                let target = std::mem::replace(file, writer);
                let stream = Stream {
                    pipe: Some(pipe),
                    paused: None,
                    file: target,
                    backlog: Vec::new(),
                    error: None,
                    has_overflowed: false,
                };
                relay.streams.push(stream);
                writers.push((identity, &*file));
            }
        }
        Ok(relay)
    }

    #[must_use]
    pub fn is_open(&self) -> bool {
        self.streams.iter().any(|stream| stream.pipe.is_some())
            || self.streams.iter().filter_map(|stream| stream.paused.as_ref()).any(has_writers)
    }

    /// Whether all writers are gone and all that they wrote is in the files.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.streams.iter().all(|stream| stream.pipe.is_none() && stream.backlog.is_empty())
    }

    /// Waits for output or for one of `others`, and copies the output. Returns which of `others` are readable.
    pub fn copy(&mut self, others: &[BorrowedFd<'_>]) -> io::Result<Vec<bool>> {
        let pipes = self.streams.iter().filter_map(|stream| Some(stream.pipe.as_ref()?.as_fd()));
        let mut watched: Vec<_> = others.iter().map(|fd| PollFd::new(*fd, PollFlags::POLLIN)).collect();
        watched.extend(pipes.map(|fd| PollFd::new(fd, PollFlags::POLLIN)));
        match poll(&mut watched, if self.is_behind() { PollTimeout::from(RETRY_MS) } else { PollTimeout::NONE }) {
            Ok(_) | Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
        let events: Vec<_> = watched.iter().map(|watched| watched.revents().unwrap_or(PollFlags::empty())).collect();
        let ready = events[..others.len()].iter().map(|events| !events.is_empty()).collect();
        let mut pipes = events[others.len()..].iter();
        for stream in &mut self.streams {
            match stream.pipe.as_ref().and_then(|_| pipes.next()) {
                // It is empty and has no writers.
                Some(events) if *events == PollFlags::POLLHUP => stream.pipe = None,
                Some(events) if !events.is_empty() => {
                    stream.read(&mut self.buffer);
                }
                _ => {}
            }
            stream.write();
        }
        Ok(ready)
    }

    /// Copies everything that was written so far. It does not wait for more.
    pub fn flush(&mut self) -> io::Result<()> {
        for stream in &mut self.streams {
            let mut left = BACKLOG_MAX;
            while left > 0 {
                let count = stream.read(&mut self.buffer);
                stream.write();
                left = if count == 0 { 0 } else { left.saturating_sub(count) };
            }
        }
        let error = self.streams.iter().find_map(|stream| stream.error.as_ref());
        error.map_or(Ok(()), |error| Err(io::Error::new(error.kind(), error.to_string())))
    }

    /// Whether a file has refused output.
    #[must_use]
    pub fn is_behind(&self) -> bool {
        self.streams.iter().any(|stream| !stream.backlog.is_empty())
    }

    /// Whether no pipe has unread output.
    #[must_use]
    pub fn is_drained(&self) -> bool {
        let pipes = self.streams.iter().filter_map(|stream| stream.pipe.as_ref());
        let mut watched: Vec<_> = pipes.map(|pipe| PollFd::new(pipe.as_fd(), PollFlags::POLLIN)).collect();
        let is_empty = |pipe: &PollFd<'_>| pipe.revents().is_some_and(|events| !events.contains(PollFlags::POLLIN));
        poll(&mut watched, PollTimeout::ZERO).is_ok() && watched.iter().all(is_empty)
    }

    /// Takes it apart. Nothing is lost if it has not copied again since it fell behind.
    #[must_use]
    pub fn into_parts(self) -> Vec<Part> {
        self.streams.into_iter().map(|Stream { pipe, file, backlog, .. }| Part { pipe, file, backlog }).collect()
    }

    #[must_use]
    pub fn from_parts(parts: Vec<Part>) -> Self {
        let stream = |Part { pipe, file, backlog }| Stream {
            pipe,
            paused: None,
            file,
            backlog,
            error: None,
            has_overflowed: false,
        };
        Self { streams: parts.into_iter().map(stream).collect(), ..Self::default() }
    }

    pub fn spawn(mut self) -> io::Result<Background> {
        let (stopped, stop) = io::pipe()?;
        let (report, done) = oneshot::channel();
        if !self.is_open() && !self.is_behind() {
            return Ok(Background { stop, done });
        }
        let mut run = move || {
            while self.is_open() && !self.copy(&[stopped.as_fd()])?[0] {}
            self.flush()
        };
        std::thread::Builder::new().name("relay".to_owned()).spawn(move || drop(report.send(run())))?;
        Ok(Background { stop, done })
    }
}

impl Background {
    /// Copies the rest and closes the pipes. With `waits`, it first waits until all writers have closed them.
    pub async fn finish(self, waits: bool) -> io::Result<()> {
        let _kept = waits.then_some(self.stop);
        self.done.await.unwrap_or(Ok(()))
    }
}

impl Stream {
    /// Reads once without waiting, and returns the number of bytes.
    fn read(&mut self, buffer: &mut Vec<u8>) -> usize {
        let Some(pipe) = &mut self.pipe else { return 0 };
        buffer.resize(READ_BYTES, 0);
        match pipe.read(buffer) {
            Ok(count @ 1..) => {
                self.backlog.extend_from_slice(&buffer[..count]);
                return count;
            }
            Err(error) if error.kind() == ErrorKind::WouldBlock => {}
            Ok(_) | Err(_) => self.pipe = None,
        }
        0
    }

    /// Writes the backlog. If that keeps failing, the pipe is closed until it works again, so that the program's
    /// writes fail too.
    fn write(&mut self) {
        while !self.backlog.is_empty() {
            match self.file.write(&self.backlog) {
                Ok(count @ 1..) => drop(self.backlog.drain(..count)),
                failed => {
                    self.error = Some(failed.err().unwrap_or_else(|| ErrorKind::WriteZero.into()));
                    if self.backlog.len() > BACKLOG_MAX {
                        self.pause();
                    }
                    return;
                }
            }
        }
        if let Some(paused) = self.paused.take() {
            self.pipe = reopen(&paused, OFlag::O_RDONLY).map(PipeReader::from);
        }
        if !self.has_overflowed {
            self.error = None;
        }
    }

    fn pause(&mut self) {
        self.has_overflowed = true;
        if let Some(pipe) = self.pipe.take() {
            self.paused = reopen(&pipe, OFlag::O_PATH);
        }
    }
}

/// Opens a pipe again. Linux allows that even after its last reader has closed it.
fn reopen(pipe: &impl AsRawFd, access: OFlag) -> Option<OwnedFd> {
    let path = format!("/proc/self/fd/{}", pipe.as_raw_fd());
    open(path.as_str(), access | OFlag::O_NONBLOCK | OFlag::O_CLOEXEC, Mode::empty()).ok()
}

/// Only a reader can tell, so this opens one for a moment. What is written meanwhile stays in the pipe.
fn has_writers(paused: &OwnedFd) -> bool {
    // Without requested events, only the end of the last writer is reported.
    reopen(paused, OFlag::O_RDONLY)
        .is_some_and(|reader| poll(&mut [PollFd::new(reader.as_fd(), PollFlags::empty())], PollTimeout::ZERO) != Ok(1))
}

fn pipe() -> io::Result<(PipeReader, File)> {
    let (reader, writer) = io::pipe()?;
    fcntl(&reader, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
    let writer = File::from(OwnedFd::from(writer));
    // A program may change its user and then open /dev/stdout. Only those who may trace it can reach the pipe.
    let _ = writer.set_permissions(Permissions::from_mode(0o666));
    Ok((reader, writer))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::{fs, path::Path, process::Command};

    #[tokio::test]
    async fn output_is_complete_and_in_order_however_it_is_opened() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let [mut output, mut errors] = [(); 2].map(|()| File::options().append(true).open(&path).unwrap());
        let relay = Relay::insert([&mut output, &mut errors]).unwrap().spawn().unwrap();
        // This stands for a process that the program leaves behind.
        let _left = output.try_clone().unwrap();
        let line = "echo 1; echo 2 >/dev/stderr; echo 3 >/proc/self/fd/1; seq 4 50000 >/dev/stdout";
        assert!(Command::new("sh").args(["-c", line]).stdout(output).stderr(errors).status().unwrap().success());
        relay.finish(false).await.unwrap();
        let expected: String = (1..=50_000).map(|number| format!("{number}\n")).collect();
        assert!(fs::read_to_string(&path).unwrap() == expected);
    }

    #[test]
    fn a_relay_goes_on_from_its_parts() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let mut output = File::open(&path).unwrap();
        let mut relay = Relay::insert([&mut output]).unwrap();
        output.write_all(b"refused, ").unwrap();
        assert!(!relay.is_drained() && !relay.is_behind());
        relay.copy(&[]).unwrap();
        assert!(relay.is_drained() && relay.is_behind());
        output.write_all(b"unread").unwrap();
        let mut parts = relay.into_parts();
        parts[0].file = File::create(&path).unwrap();
        Relay::from_parts(parts).flush().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"refused, unread");
    }

    #[test]
    fn output_waits_while_its_file_fails_but_not_without_limit() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let mut output = File::open(&path).unwrap();
        let mut relay = Relay::insert([&mut output]).unwrap();
        output.write_all(b"kept").unwrap();
        relay.flush().unwrap_err();
        let read_only = std::mem::replace(&mut relay.streams[0].file, File::create(&path).unwrap());
        relay.flush().unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"kept");
        let writable = std::mem::replace(&mut relay.streams[0].file, read_only);
        while output.write_all(&[0; 4096]).is_ok() {
            relay.flush().unwrap_err();
        }
        relay.streams[0].file = writable;
        assert!(relay.flush().is_err(), "what came after the overflow is missing");
    }

    #[test]
    fn a_relay_is_complete_when_its_writers_are_gone_and_nothing_waits() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let mut output = File::open(&path).unwrap();
        let mut relay = Relay::insert([&mut output]).unwrap();
        assert!(!relay.is_complete());
        output.write_all(b"kept").unwrap();
        drop(output);
        while relay.is_open() {
            relay.copy(&[]).unwrap();
        }
        assert!(!relay.is_complete(), "the file has refused it");
        relay.streams[0].file = File::create(&path).unwrap();
        relay.flush().unwrap();
        assert!(relay.is_complete());
    }

    /// A relay whose file has failed until the program's writes failed too, and the program's end of the pipe.
    fn overflowed(path: &Path) -> (Relay, File) {
        let mut output = File::open(path).unwrap();
        let mut relay = Relay::insert([&mut output]).unwrap();
        while output.write_all(&[0; 4096]).is_ok() {
            relay.flush().unwrap_err();
        }
        (relay, output)
    }

    #[test]
    fn output_resumes_after_an_overflow_and_still_counts_as_lost() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let (mut relay, mut output) = overflowed(&path);
        assert!(relay.is_open(), "the program still has its end");
        relay.streams[0].file = File::create(&path).unwrap();
        relay.copy(&[]).unwrap();
        // Another test's fork may have kept the pipe open until it was full. The next write would then block.
        relay.flush().unwrap_err();
        output.write_all(b"later").unwrap();
        assert!(relay.flush().is_err(), "what came during the overflow is missing");
        assert!(fs::read(&path).unwrap().ends_with(b"\0later"));
    }

    #[tokio::test]
    async fn an_overflowed_relay_ends_with_its_writers() {
        let path = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        let (relay, output) = overflowed(&path);
        let relay = relay.spawn().unwrap();
        drop(output);
        relay.finish(true).await.unwrap_err();
    }
}
