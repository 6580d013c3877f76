//! Starts supervisors and cleaners from the agent, and connects their input and output.

use super::{
    CHUNK_BYTES, COMMAND, Error, ExecSession, Outputs, Window,
    request::{CONTROL, Request},
    terminal,
};
use crate::process::launcher::Frames;
use futures::{FutureExt, StreamExt, future::BoxFuture, future::Shared, stream};
use nix::libc;
use proffer_proto::v1::{TerminalSize, exec_output::Output};
use std::{
    io,
    os::fd::{AsRawFd, OwnedFd},
    process::Stdio,
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{UnixStream, unix::pipe},
    process::{Child, Command},
};

/// How long output is waited for after the worker's end. It may have passed its descriptors to a process of the task.
const LINGER: Duration = Duration::from_secs(1);

/// How a supervisor has ended: with an exit code, or with its message, which is empty if it was killed.
type End = Shared<BoxFuture<'static, (Option<i32>, String)>>;

/// A supervisor or cleaner. Dropping this tells it to end the session.
pub(super) struct Helper {
    child: Child,
    control: UnixStream,
}

impl Helper {
    /// Starts one with this standard input, output and error.
    pub(super) async fn start(request: &Request, [input, output, errors]: [Stdio; 3]) -> io::Result<Self> {
        let (control, inner) = std::os::unix::net::UnixStream::pair()?;
        control.set_nonblocking(true)?;
        let mut command = Command::new("/proc/self/exe");
        command.arg0("proffer").arg(COMMAND).env_clear().current_dir("/");
        command.stdin(input).stdout(output).stderr(errors);
        // SAFETY: one system call, which is allowed between fork and exec. The runtime holds descriptor 3 of the agent, so
        // the socket has another number.
        #[expect(unsafe_code, reason = "no safe form passes a fourth descriptor")]
        unsafe {
            command.pre_exec(move || match libc::dup2(inner.as_raw_fd(), CONTROL) {
                CONTROL => Ok(()),
                _ => Err(io::Error::last_os_error()),
            });
        }
        let mut helper = Self { child: command.spawn()?, control: UnixStream::from_std(control)? };
        // It holds the helper's ends of all channels.
        drop(command);
        helper.send(request).await?;
        Ok(helper)
    }

    pub(super) async fn send(&mut self, request: &Request) -> io::Result<()> {
        let mut bytes = Vec::new();
        Frames::write(request, &mut bytes);
        self.control.write_all(&bytes).await
    }

    async fn end(mut self) -> (Option<i32>, String) {
        let mut failure = String::new();
        let _ = self.control.read_to_string(&mut failure).await;
        let code = self.child.wait().await.ok().and_then(|status| status.code());
        (code, failure)
    }
}

/// The last output of an exec session.
async fn last(end: End) -> Result<Output, Error> {
    match end.await {
        (_, failure) if !failure.is_empty() => Err(Error::Supervisor(failure)),
        (code, _) => code.map(|code| Output::ExitCode(code.unsigned_abs())).ok_or(Error::SupervisorKilled),
    }
}

/// Starts a supervisor and its worker, with a terminal of this size or else with pipes.
pub(super) async fn supervised(request: &Request, size: Option<TerminalSize>) -> Result<ExecSession, Error> {
    let session = match size {
        Some(size) => with_terminal(request, size).await,
        None => with_pipes(request).await,
    };
    session.map_err(Error::Spawn)
}

async fn with_pipes(request: &Request) -> io::Result<ExecSession> {
    let input = io::pipe()?;
    let output = io::pipe()?;
    let errors = io::pipe()?;
    let end = Helper::start(request, [input.0.into(), output.1.into(), errors.1.into()]).await?.end().boxed().shared();
    let read = |from: OwnedFd, kind| pipe::Receiver::from_owned_fd(from).map(|from| chunks(from, kind, end.clone()));
    let both = stream::select(read(output.0.into(), Output::Stdout)?, read(errors.0.into(), Output::Stderr)?);
    let input = Box::pin(pipe::Sender::from_owned_fd(input.1.into())?);
    Ok(ExecSession { input, outputs: both.chain(stream::once(last(end))).boxed(), window: None })
}

async fn with_terminal(request: &Request, size: TerminalSize) -> io::Result<ExecSession> {
    let (outer, inner) = terminal::open(size)?;
    let standard = [inner.try_clone()?.into(), inner.try_clone()?.into(), inner.into()];
    let end = Helper::start(request, standard).await?.end().boxed().shared();
    let output = chunks(pipe::Receiver::from_owned_fd_unchecked(outer.try_clone()?)?, Output::Stdout, end.clone());
    let input = Box::pin(pipe::Sender::from_owned_fd_unchecked(outer.try_clone()?)?);
    Ok(ExecSession { input, outputs: output.chain(stream::once(last(end))).boxed(), window: Some(Window::Own(outer)) })
}

/// What arrives on a pipe or terminal. A terminal reports its end as an error.
fn chunks(from: pipe::Receiver, kind: fn(Vec<u8>) -> Output, end: End) -> Outputs {
    let next = move |(mut from, end): (pipe::Receiver, End)| async move {
        let mut bytes = Vec::with_capacity(CHUNK_BYTES);
        let count = tokio::select! {
            biased;
            count = from.read_buf(&mut bytes) => count.unwrap_or(0),
            () = end.clone().then(|_| tokio::time::sleep(LINGER)) => 0,
        };
        (count > 0).then(|| (Ok(kind(bytes)), (from, end)))
    };
    stream::unfold((from, end), next).boxed()
}
