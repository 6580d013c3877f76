//! Starts a task with its pipes, files or terminal.

use super::{
    Supervisor,
    error_file::ErrorFile,
    process,
    subreaper::{Prepared, Subreaper},
};
use crate::{
    process::output_file::{about, open_output},
    protocol::{
        messages::{Mpi, Stream, Task},
        wire::Kind,
    },
    step::terminal,
};
use batch_api::slurm::Variables;
use nix::{
    fcntl::{FcntlArg, OFlag, fcntl},
    pty::openpty,
};
use proffer_os::relay::{Background, Relay};
use std::{
    fs::File,
    io,
    os::{
        fd::{AsRawFd, OwnedFd},
        unix::net::UnixStream,
    },
    path::Path,
    process::Stdio,
};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::unix::pipe,
    process::Command,
};

pub(super) type Reader = Box<dyn AsyncRead + Send + Unpin>;
pub(super) type Writer = Box<dyn AsyncWrite + Send + Unpin>;

/// The supervisor's ends of a running task's streams.
pub(super) struct Started {
    pub(super) outputs: Vec<(Kind, Reader)>,
    pub(super) input: Option<Writer>,
    pub(super) pmi: Option<Writer>,
    pub(super) terminal: Option<OwnedFd>,
    /// Copies its output to the files that it names.
    pub(super) relay: Option<Background>,
    pub(super) error_file: Option<ErrorFile>,
}

impl Started {
    /// Starts a task. An error with a code of the system concerns the program itself.
    pub(super) fn start(
        supervisor: &Supervisor,
        task: &Task,
        mut variables: Variables,
    ) -> io::Result<(Subreaper, Self)> {
        let directory = Path::new(task.directory.as_deref().unwrap_or("."));
        let sockets = (task.mpi != Mpi::None).then(UnixStream::pair).transpose()?;
        let kept = sockets.as_ref().map(|(_, theirs)| theirs.as_raw_fd());
        variables.extend(kept.map(|descriptor| ("PMI_FD".to_owned(), descriptor.to_string())));
        let job_cpus = supervisor.node_env.variable("SLURM_CPUS_ON_NODE").parse().unwrap_or(0);
        let mut command = process::program(task, &variables);
        let subreaper = Prepared::insert(&mut command)?;
        process::add_session(&mut command, task, &variables, job_cpus, kept);
        let mut started = match task.terminal {
            Some(size) => Self::in_terminal(command, size)?,
            None => Self::with_streams(command, supervisor, task, directory)?,
        };
        if let Some((ours, _)) = sockets {
            ours.set_nonblocking(true)?;
            let (reader, writer) = tokio::net::UnixStream::from_std(ours)?.into_split();
            started.outputs.push((Kind::Pmi, Box::new(reader)));
            started.pmi = Some(Box::new(writer));
        }
        Ok((subreaper.connect()?, started))
    }

    fn with_streams(mut command: Command, supervisor: &Supervisor, task: &Task, directory: &Path) -> io::Result<Self> {
        let read = |name: &str| File::open(directory.join(name)).map_err(|error| about(Path::new(name), &error));
        let write = |name: &str| {
            let is_first = || supervisor.state().opened.insert((task.place.unwrap_or_default().0, name.to_owned()));
            open_output(&directory.join(name), !task.append && is_first())
        };
        let error_file = ErrorFile::of(task);
        let input = file(&task.input, read)?;
        let mut output = file(&task.output, write)?;
        let mut errors = file(&task.error, write)?;
        let relay = Relay::insert(output.iter_mut().chain(&mut errors))?;
        let relay = relay.is_open().then(|| relay.spawn()).transpose()?;
        command.stdin(stdio(&task.input, input)).stdout(stdio(&task.output, output)).stderr(stdio(&task.error, errors));
        // Tokio reaps the child after it is dropped.
        let mut child = command.spawn()?;
        let output = child.stdout.take().map(|pipe| (Kind::Output, Box::new(pipe) as Reader));
        let errors = child.stderr.take().map(|pipe| (Kind::Error, Box::new(pipe) as Reader));
        let input = child.stdin.take().map(|pipe| Box::new(pipe) as Writer);
        let outputs = output.into_iter().chain(errors).collect();
        Ok(Self { outputs, input, pmi: None, terminal: None, relay, error_file })
    }

    fn in_terminal(mut command: Command, size: (u16, u16)) -> io::Result<Self> {
        let opened = openpty(None, None)?;
        // Unlike the originals, the copies are not inherited by other programs.
        let ours = opened.master.try_clone()?;
        let theirs = opened.slave.try_clone()?;
        drop(opened);
        terminal::resize(&ours, size);
        fcntl(&ours, FcntlArg::F_SETFL(OFlag::O_NONBLOCK))?;
        let reader: Reader = Box::new(pipe::Receiver::from_owned_fd_unchecked(ours.try_clone()?)?);
        let writer: Writer = Box::new(pipe::Sender::from_owned_fd_unchecked(ours.try_clone()?)?);
        command.stdin(theirs.try_clone()?).stdout(theirs.try_clone()?).stderr(theirs).spawn()?;
        Ok(Self {
            outputs: vec![(Kind::Output, reader)],
            input: Some(writer),
            pmi: None,
            terminal: Some(ours),
            relay: None,
            error_file: None,
        })
    }
}

fn file(stream: &Stream, open: impl Fn(&str) -> io::Result<File>) -> io::Result<Option<File>> {
    match stream {
        Stream::Relay | Stream::Null => Ok(None),
        Stream::File(name) => open(name).map(Some),
    }
}

fn stdio(stream: &Stream, file: Option<File>) -> Stdio {
    match stream {
        Stream::Relay => Stdio::piped(),
        Stream::Null | Stream::File(_) => file.map_or_else(Stdio::null, Stdio::from),
    }
}
