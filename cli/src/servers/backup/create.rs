//! `proffer backup create`.

use anyhow::{Context, Result};
use backup::Omissions;
use clap::Args;
use cli_commands::{
    interrupts::Interrupts,
    master_option::MasterOption,
    output::{self, destination::Destination},
    usage,
};
use proto_types::wording;
use std::{path::PathBuf, process::ExitCode};

/// The exit code after Ctrl-C.
const INTERRUPTED: u8 = 130;

/// What `backup create` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// File to write, or - for standard output. It contains the cluster's keys, so only you can read it. An existing file is replaced once the
    /// new one is complete.
    #[arg(value_name = "FILE")]
    file: PathBuf,
    #[command(flatten)]
    omissions: Omissions,
    /// Use the certificate in this directory of a master, as the backups of a control machine do.
    #[arg(long, hide = true, value_name = "DIR")]
    as_master: Option<PathBuf>,
    #[command(flatten)]
    master: MasterOption,
}

pub(super) async fn run(options: Options) -> Result<ExitCode> {
    if let Some(directory) = &options.as_master {
        membership::credential_in(directory)?.context("the master has no certificate yet")?.adopt();
    }
    // Opening a pipe may block, so signals are caught only afterwards.
    let destination = Destination::open(&options.file)?;
    let mut interrupts = Interrupts::listen()?;
    let shown = options.file.display();
    let draft = destination.draft().map_err(|error| usage(format!("cannot write {shown}: {error}")))?;
    let (draft, parts) = tokio::select! {
        created = backup::create(options.master.operator(), &options.omissions, draft, &options.file) => created?,
        () = interrupts.next() => return Ok(ExitCode::from(INTERRUPTED)),
    };
    let is_stream = matches!(destination, Destination::Stream(_));
    let bytes = tokio::select! {
        bytes = tokio::task::spawn_blocking(move || destination.deliver(draft)) => bytes?,
        // Returning would wait for the pipe's reader.
        () = interrupts.next(), if is_stream => std::process::exit(INTERRUPTED.into()),
    };
    let bytes = wording::bytes(bytes.with_context(|| format!("cannot write {shown}"))?);
    let done = format!("wrote {shown} ({bytes}) with the state of: {}", parts.join(", "));
    match is_stream {
        true => eprintln!("{}", proffer_client::printable::lines(&done)),
        false => output::text(&done)?,
    }
    Ok(ExitCode::SUCCESS)
}
