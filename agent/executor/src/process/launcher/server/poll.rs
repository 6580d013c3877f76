//! Waits for requests, replies and ended children.

use super::{Server, batching::DELAY_MS};
use crate::process::launcher::Error;
use nix::{
    errno::Errno,
    poll::{PollFd, PollFlags, PollTimeout, poll},
};
use std::os::fd::AsFd;

/// Between looks at whether it is needed.
const IDLE_INTERVAL_MS: u16 = 10_000;

/// Between looks at processes that are nobody's children, tries to write what could not be written, and samples.
const POLL_INTERVAL_MS: u16 = 250;

pub(crate) struct Ready {
    /// An executor wants to speak to it.
    pub(crate) executor: bool,
    /// The present one said something, or can be told something.
    pub(crate) requests: bool,
    pub(crate) children: bool,
    /// Tasks of which a fork server or a shim has something to say.
    pub(crate) answers: Vec<String>,
}

impl Server {
    pub(crate) fn wait(&self) -> Result<Ready, Error> {
        let replies =
            self.processes.iter().filter_map(|(task, process)| Some((task, process, process.reply_stream()?)));
        // A start that would be held back is not worth waking up for. It is read with the next event.
        let may_hold = self.batching.is_holding() && self.connection.is_some() && self.unnamed.is_empty();
        let (later, now): (Vec<_>, Vec<_>) =
            replies.partition(|(_, process, _)| may_hold && process.is_starting_in_cgroup());
        let held = later.len();
        let replies =
            later.into_iter().chain(now).map(|(task, _, stream)| (task, PollFd::new(stream, PollFlags::POLLIN)));
        let (tasks, mut watched): (Vec<_>, Vec<_>) = replies.unzip();
        watched.push(PollFd::new(self.listener.as_fd(), PollFlags::POLLIN));
        watched.push(PollFd::new(self.children.as_fd(), PollFlags::POLLIN));
        if let Some(connection) = &self.connection {
            let mut interest = PollFlags::POLLIN;
            interest.set(PollFlags::POLLOUT, connection.has_backlog() && !self.batching.is_holding());
            watched.push(PollFd::new(connection.fd(), interest));
        }
        let timeout = if self.batching.is_holding() {
            PollTimeout::from(DELAY_MS)
        } else if !self.orphans.is_empty()
            || !self.leaving.is_empty()
            || self.records.is_behind()
            || self.sample_due.is_some()
        {
            PollTimeout::from(POLL_INTERVAL_MS)
        } else if self.idle_since.is_some() {
            PollTimeout::from(IDLE_INTERVAL_MS)
        } else {
            PollTimeout::NONE
        };
        wait_for(&mut watched[held..], timeout)?;
        if held > 0 {
            wait_for(&mut watched[..held], PollTimeout::ZERO)?;
        }
        let mut happened = watched.iter().map(|watched| watched.any().unwrap_or(false));
        let answered = happened.by_ref().take(tasks.len()).collect::<Vec<_>>().into_iter().zip(tasks);
        let answers = answered.filter(|(answered, _)| *answered).map(|(_, task)| task.clone()).collect();
        let mut next = || happened.next().unwrap_or(false);
        Ok(Ready { answers, executor: next(), children: next(), requests: next() })
    }
}

fn wait_for(watched: &mut [PollFd<'_>], timeout: PollTimeout) -> Result<(), Error> {
    match poll(watched, timeout) {
        Ok(_) | Err(Errno::EINTR) => Ok(()),
        Err(error) => Err(Error::Wait(error.into())),
    }
}
