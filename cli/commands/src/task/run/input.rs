//! Passes the standard input of `proffer run -i` to its task.
//!
//! The task reads from a named pipe in its sandbox, which an exec session fills. A helper in the task holds that pipe
//! open until a second session says that the input has ended. So a broken session never looks like the input's end.

use super::follow::Progress;
use crate::task::exec::session::{Event, Session};
use anyhow::{Context, Result, bail};
use nix::{
    poll::{PollFd, PollFlags, PollTimeout, poll},
    sys::stat::{SFlag, fstat},
    unistd::{Whence, lseek},
};
use proffer_framework::{
    Command,
    operator::{FileWanted, Operator},
};
use proffer_proto::v1::{ExecCommand, ExecStart, exec_input::Input, exec_start::Action};
use proto_types::exec::CHUNK_BYTES;
use std::{
    io::{self, BufReader},
    os::fd::BorrowedFd,
    time::Duration,
};
use tokio::{
    sync::{oneshot, watch},
    time::timeout,
};

/// Makes the two pipes. The task and the session both do this, because either may be first.
const MAKE_PIPES: &str = r#"mkfifo -m 600 "$PROFFER_SANDBOX/.input" "$PROFFER_SANDBOX/.input-end" 2>/dev/null
test -p "$PROFFER_SANDBOX/.input-end" || { echo "proffer: -i needs mkfifo and a writable sandbox" >&2; exit 1; }"#;

/// Makes the first pipe the task's input. Only the helper in the background keeps descriptor 3, which can write to it.
///
/// A program that opens `/dev/stdin` waits until the named pipe has a writer. So after the input's end, the helper keeps
/// opening the pipe for a moment.
const READ_PIPE: &str = r#"exec 3<>"$PROFFER_SANDBOX/.input" <"$PROFFER_SANDBOX/.input"
({ read -r _ <"$PROFFER_SANDBOX/.input-end"; exec 3>&-; while sleep 1; do : <>"$PROFFER_SANDBOX/.input"; done; } \
    >/dev/null 2>&1 &)
exec 3>&-"#;

/// The task makes this file in its sandbox once the pipe is its input.
const CONNECTED: &str = ".input-connected";

const WRITE_PIPE: &str = r#"exec cat >"$PROFFER_SANDBOX/.input""#;
const END_INPUT: &str = r#"echo >"$PROFFER_SANDBOX/.input-end""#;

/// A task's sessions end with it, and the client may hear of that first. It waits so long for the task's last update.
const LAST_UPDATE_TIMEOUT: Duration = Duration::from_secs(3);

/// Lets a command read what [`Writer`] sends.
pub(super) fn prepare(command: &mut Command) {
    framework_map::command::run_first(
        command,
        &format!("{MAKE_PIPES}\n{READ_PIPE}\n: >\"$PROFFER_SANDBOX/{CONNECTED}\""),
    );
}

/// Whether a file or another program provides input that may not be empty. This reads nothing.
pub(super) fn is_provided(input: BorrowedFd<'_>) -> bool {
    let Ok(status) = fstat(input) else { return false };
    let kind = SFlag::from_bits_truncate(status.st_mode) & SFlag::S_IFMT;
    if kind == SFlag::S_IFREG {
        return lseek(input, 0, Whence::SeekCur).is_ok_and(|position| position < status.st_size);
    }
    if kind != SFlag::S_IFIFO {
        return false;
    }
    let mut pipe = [PollFd::new(input, PollFlags::POLLIN)];
    let has_ended = poll(&mut pipe, PollTimeout::ZERO).is_ok() && pipe[0].revents() == Some(PollFlags::POLLHUP);
    !has_ended
}

/// Sends the standard input to one running task.
pub(super) struct Writer {
    pub(super) operator: Operator,
    pub(super) framework: String,
    pub(super) task: String,
    pub(super) is_container: bool,
    pub(super) progress: watch::Receiver<Progress>,
}

impl Writer {
    /// Sends until the input or the task has ended.
    ///
    /// # Errors
    /// The task still runs and will not get the rest of its input, or it has ended without any.
    pub(super) async fn run(mut self) -> Result<()> {
        let mut progress = self.progress.clone();
        let sent = tokio::select! {
            sent = self.send() => Some(sent),
            _ = progress.wait_for(|progress| progress.over) => None,
        };
        if let Some(sent) = sent {
            let Err(error) = sent else { return Ok(()) };
            if timeout(LAST_UPDATE_TIMEOUT, progress.wait_for(|progress| progress.over)).await.is_err() {
                return Err(error.context("killed the task, because it cannot get the rest of the standard input"));
            }
        }
        self.check_connected().await
    }

    /// An image's entrypoint gets the shell that connects the input as its arguments, and may never run it.
    async fn check_connected(&mut self) -> Result<()> {
        let sandbox = FileWanted {
            framework: self.framework.clone(),
            task: self.task.clone(),
            agent: String::new(),
            path: String::new(),
            offset: 0,
        };
        if self.is_container
            && let Ok(Ok(entries)) = timeout(LAST_UPDATE_TIMEOUT, self.operator.list_files(&sandbox)).await
            && !entries.iter().any(|entry| entry.path == CONNECTED)
        {
            bail!(
                "the command did not get the standard input. With -i, the image needs sh and mkfifo, and its entrypoint \
                 must run its arguments as a command. For other images, use `docker run -i` through `proffer docker connect`"
            );
        }
        Ok(())
    }

    async fn send(&mut self) -> Result<()> {
        let session = self.open(&format!("{MAKE_PIPES}\n{WRITE_PIPE}")).await?;
        let mut sender = session.sender();
        let (report, copied) = oneshot::channel();
        // The program ends without waiting for this thread.
        std::thread::Builder::new().spawn(move || {
            let _ = report.send(io::copy(&mut BufReader::with_capacity(CHUNK_BYTES, io::stdin()), &mut sender));
            sender.end();
        })?;
        await_success(session).await?;
        copied.await?.context("cannot read it")?;
        await_success(self.open(END_INPUT).await?).await
    }

    async fn open(&mut self, script: &str) -> Result<Session> {
        let arguments = ["/bin/sh", "-c", script].map(str::to_owned).into();
        let action = Some(Action::Command(ExecCommand { arguments, ..ExecCommand::default() }));
        let start = ExecStart { framework_id: self.framework.clone(), task_id: self.task.clone(), action };
        Session::begin(&mut self.operator, Input::Start(start)).await
    }
}

async fn await_success(mut session: Session) -> Result<()> {
    let mut message = Vec::new();
    loop {
        match session.next().await? {
            Event::Output(bytes) | Event::Errors(bytes) => message = bytes,
            Event::Exit(0) => return Ok(()),
            Event::Exit(code) => bail!("its session ended with {code} {}", String::from_utf8_lossy(&message).trim()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use nix::{
        sys::signal::{Signal, killpg},
        unistd::Pid,
    };
    use std::{
        io::{Read, Seek, Write},
        os::{fd::AsFd, unix::process::CommandExt},
        process::Stdio,
    };

    #[test]
    fn only_input_that_may_have_data_counts() {
        let (reader, mut writer) = io::pipe().unwrap();
        assert!(is_provided(reader.as_fd()), "the other program may still write");
        writer.write_all(b"a").unwrap();
        drop(writer);
        assert!(is_provided(reader.as_fd()));
        assert_eq!((&reader).read(&mut [0; 2]).unwrap(), 1);
        assert!(!is_provided(reader.as_fd()));

        let mut file = tempfile::tempfile().unwrap();
        file.write_all(b"a").unwrap();
        assert!(!is_provided(file.as_fd()));
        file.rewind().unwrap();
        assert!(is_provided(file.as_fd()));
        assert!(!is_provided(std::fs::File::open("/dev/null").unwrap().as_fd()));
    }

    #[test]
    fn the_end_of_a_session_is_not_the_end_of_the_input() {
        let sandbox = tempfile::tempdir().unwrap();
        let shell = |script: String| {
            let mut command = std::process::Command::new("sh");
            command.args(["-c", &script]).env("PROFFER_SANDBOX", sandbox.path());
            command
        };
        let task = shell(format!("{MAKE_PIPES}\n{READ_PIPE}\ncat\ncat /dev/stdin"))
            .process_group(0)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let group = Pid::from_raw(task.id().try_into().unwrap());
        for word in ["first", "second"] {
            assert!(shell(format!("{MAKE_PIPES}\necho {word} | {WRITE_PIPE}")).status().unwrap().success());
        }
        assert!(shell(END_INPUT.to_owned()).status().unwrap().success());
        assert_eq!(task.wait_with_output().unwrap().stdout, b"first\nsecond\n");
        killpg(group, Signal::SIGKILL).unwrap();
    }
}
