//! `proffer exec`.

pub(crate) mod session;
pub(crate) mod target;
mod terminal;

use crate::{lookup::TASKS_HELP, master_option::MasterOption};
use anyhow::Result;
use clap::Args;
use proffer_proto::v1::{ExecCommand, TerminalSize, exec_start::Action};
use proto_types::exec::CHUNK_BYTES;
use session::{Event, Session};
use std::{
    io::{self, BufReader, IsTerminal},
    process::ExitCode,
};
use tokio::io::{AsyncWrite, AsyncWriteExt};

/// What `exec` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// Run the command in a terminal. This is the default if standard input and output are terminals.
    #[arg(short = 't', long, overrides_with = "no_tty")]
    tty: bool,
    /// Has no effect, because the command always gets the standard input. Users of Docker write -it.
    #[arg(short = 'i', long = "interactive")]
    _interactive: bool,
    /// Run the command without a terminal.
    #[arg(short = 'T', long)]
    no_tty: bool,
    #[arg(help = format!("{TASKS_HELP}. Of several tasks, the first running one is used"))]
    task: String,
    /// The program and its arguments.
    #[arg(trailing_var_arg = true, default_value = "sh")]
    command: Vec<String>,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let mut operator = options.master.operator();
    let task = target::running_task(&mut operator, &options.task).await?;
    let has_terminal = options.tty || !options.no_tty && io::stdin().is_terminal() && io::stdout().is_terminal();
    let size = has_terminal.then(terminal::size);
    let terminal_type = std::env::var("TERM").unwrap_or_default();
    let command = ExecCommand { arguments: options.command, terminal: size, terminal_type };
    let session = Session::open(&mut operator, &task, Action::Command(command)).await?;
    match size {
        Some(size) => run_in_terminal(session, size).await,
        None => run_session(session).await,
    }
}

async fn run_in_terminal(session: Session, size: TerminalSize) -> Result<ExitCode> {
    let signalled = terminal::catch_signals()?;
    terminal::follow_size(session.sender(), size)?;
    let raw = terminal::RawMode::begin();
    tokio::select! {
        ended = run_session(session) => ended,
        signal = signalled => {
            drop(raw);
            // Returning would wait for a write that may be stuck.
            std::process::exit(128 + signal)
        }
    }
}

/// Connects the standard streams with those of the command until it ends.
async fn run_session(mut session: Session) -> Result<ExitCode> {
    let mut sender = session.sender();
    // The program ends without waiting for this thread.
    std::thread::Builder::new().spawn(move || {
        // Input that cannot be read, as under nohup, has ended too.
        let _ = io::copy(&mut BufReader::with_capacity(CHUNK_BYTES, io::stdin()), &mut sender);
        sender.end();
    })?;
    let mut output = tokio::io::stdout();
    let mut errors = tokio::io::stderr();
    loop {
        match session.next().await? {
            Event::Output(bytes) => show(&mut output, &bytes).await?,
            Event::Errors(bytes) => show(&mut errors, &bytes).await?,
            Event::Exit(code) => return Ok(ExitCode::from(code)),
        }
    }
}

/// A slow reader must not block the thread that keeps the connection alive.
async fn show(to: &mut (impl AsyncWrite + Unpin), bytes: &[u8]) -> io::Result<()> {
    to.write_all(bytes).await?;
    to.flush().await
}
