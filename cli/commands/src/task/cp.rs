//! `proffer cp`.

use super::{
    exec::{
        session::{Event, Session},
        target::running_task,
    },
    logs::reader::Screen,
};
use crate::{interrupts::Interrupts, master_option::MasterOption, usage};
use anyhow::{Context, Result, bail};
use clap::Args;
use proffer_archive::copy;
use proffer_proto::v1::exec_start::Action;
use proto_types::exec::CHUNK_BYTES;
use std::{
    fs::{self, File, Permissions},
    io::{self, BufReader, BufWriter, Seek},
    os::unix::fs::{FileTypeExt, PermissionsExt},
    path::{Path, PathBuf},
    process::ExitCode,
};
use tokio::{io::AsyncWriteExt, net::unix::pipe, task::spawn_blocking};

/// Bytes of the task's messages that are kept. The latest say why a copy failed.
const MESSAGES_BYTES_MAX: usize = 64 << 10;

/// Characters of the longest message that is shown.
const MESSAGE_CHARACTERS_MAX: usize = 2000;

/// The local path that means standard input or output.
const STANDARD: &str = "-";

/// What `cp` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    /// The file or directory to copy: a local path, - for standard input, or TASK:PATH. To copy only a directory's contents, write
    /// DIRECTORY/. as the path.
    ///
    /// TASK is a task, app or job, as in `proffer exec`. A relative PATH starts in the task's working directory. Write
    /// ./ before a local path that has a colon.
    source: String,
    /// The destination file or directory: a local path, - for standard output, or TASK:PATH.
    destination: String,
}

/// The two sides of a copy.
#[derive(Debug, PartialEq, Eq)]
struct Endpoints<'a> {
    task: &'a str,
    remote: &'a str,
    local: &'a str,
    is_upload: bool,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let Endpoints { task, remote, local, is_upload } = endpoints(&options.source, &options.destination)?;
    let mut operator = options.master.operator();
    let task = running_task(&mut operator, task).await?;
    let spooled = if is_upload { spool(local, remote)? } else { None };
    let action = if is_upload { Action::CopyIn } else { Action::CopyOut };
    let session = Session::open(&mut operator, &task, action(remote.to_owned())).await?;
    match is_upload {
        true => upload(session, local.into(), spooled).await?,
        false => download(session, Path::new(remote), local.into()).await?,
    }
    Ok(ExitCode::SUCCESS)
}

fn endpoints<'a>(source: &'a str, destination: &'a str) -> Result<Endpoints<'a>> {
    let in_task = |text: &'a str| {
        let (task, path) = text.split_once(':').filter(|_| !text.starts_with("./") && !text.starts_with("../"))?;
        Some((task, if path.is_empty() { "." } else { path }))
    };
    // An absolute path with a colon looks like an app. It is local if the other side does not begin with a slash.
    let is_absolute = |text: &str| text.starts_with('/');
    let ((task, remote), local, is_upload) = match (in_task(source), in_task(destination)) {
        (Some(remote), None) => (remote, destination, false),
        (None, Some(remote)) => (remote, source, true),
        (Some(remote), Some(_)) if is_absolute(destination) && !is_absolute(source) => (remote, destination, false),
        (Some(_), Some(remote)) if is_absolute(source) && !is_absolute(destination) => (remote, source, true),
        (Some(_), Some(_)) => {
            return Err(usage(
                "the source or the destination must be local; write ./ before a local path that has a colon",
            ));
        }
        (None, None) => return Err(usage("the source or the destination must be in a task, written as TASK:PATH")),
    };
    if task.is_empty() || local.is_empty() {
        return Err(usage("the task and the local path must not be empty"));
    }
    Ok(Endpoints { task, remote, local, is_upload })
}

/// Reads standard input or a pipe into a temporary file, because an archive needs the size first. None: it is neither.
fn spool(source: &str, destination: &str) -> Result<Option<File>> {
    let unreadable = || format!("cannot read {source}");
    let mut from: Box<dyn io::Read> = match source {
        STANDARD if destination == "." || destination.ends_with('/') => {
            return Err(usage("standard input has no name; write the destination as TASK:FILE"));
        }
        STANDARD => Box::new(io::stdin()),
        _ if fs::metadata(source).is_ok_and(|found| found.file_type().is_fifo()) => {
            Box::new(File::open(source).with_context(unreadable)?)
        }
        _ => return Ok(None),
    };
    let mut file = tempfile::tempfile().context("cannot create a temporary file")?;
    io::copy(&mut from, &mut file).context("cannot copy the input to a temporary file")?;
    file.set_permissions(Permissions::from_mode(0o644))?;
    file.rewind()?;
    Ok(Some(file))
}

async fn upload(mut session: Session, source: PathBuf, spooled: Option<File>) -> Result<()> {
    let sender = session.sender();
    let packing = spawn_blocking(move || {
        let mut writer = BufWriter::with_capacity(CHUNK_BYTES, sender);
        let packed = match spooled {
            Some(file) if source == Path::new(STANDARD) => copy::pack_file(file, Path::new("stdin"), &mut writer),
            Some(file) => copy::pack_file(file, Path::new(copy::top(&source)), &mut writer),
            None => copy::pack(&source, &mut writer, &mut warn),
        };
        let (sender, _) = writer.into_parts();
        // If the task's side has given up first, it has the reason.
        let failure = packed.err().filter(|_| sender.is_open());
        // After a failure, the task's side removes its incomplete file.
        sender.end();
        failure
    });
    let remote = finish(&mut session, None).await;
    drop(session);
    match packing.await? {
        Some(local) => Err(local.into()),
        None => remote,
    }
}

async fn download(mut session: Session, source: &Path, destination: PathBuf) -> Result<()> {
    let mut interrupts = Interrupts::listen()?;
    let (reader, writer) = io::pipe()?;
    let writer = pipe::Sender::from_owned_fd(writer.into())?;
    let top = copy::top(source).to_owned();
    let unpacking = spawn_blocking(move || {
        let mut reader = BufReader::with_capacity(CHUNK_BYTES, reader);
        match destination.as_os_str() == STANDARD {
            true => copy::unpack_file(&mut reader, &mut Screen::new())?,
            false => copy::unpack(&mut reader, &destination, Some(&top), &mut warn)?,
        }
        io::copy(&mut reader, &mut io::sink())
    });
    let remote = tokio::select! {
        remote = finish(&mut session, Some(writer)) => remote,
        () = interrupts.next() => Err(anyhow::anyhow!("the copy was interrupted")),
    };
    // The pipe is closed by now, so an incomplete file is removed.
    let local = tokio::select! {
        local = unpacking => local?,
        () = interrupts.next() => {
            eprintln!("proffer: the copy was interrupted");
            // Returning would wait for a destination that nobody reads.
            std::process::exit(proffer_client::exit::FAILED.into())
        }
    };
    remote?;
    local.map(drop).map_err(|error| anyhow::anyhow!(printable(&error.to_string())))
}

/// Follows the task's side of a copy to its end, or until the receiver of its output has given up.
async fn finish(session: &mut Session, mut output: Option<pipe::Sender>) -> Result<()> {
    let mut said = Vec::new();
    let code = loop {
        match (session.next().await.context("the copy failed")?, &mut output) {
            (Event::Output(bytes), Some(output)) => {
                if output.write_all(&bytes).await.is_err() {
                    return Ok(());
                }
            }
            (Event::Output(_), None) => {}
            (Event::Errors(bytes), _) => {
                said.extend(bytes);
                said.drain(..said.len().saturating_sub(MESSAGES_BYTES_MAX));
            }
            (Event::Exit(code), _) => break code,
        }
    };
    let said = String::from_utf8_lossy(&said);
    let mut lines = said.lines();
    let reason = if code == proffer_client::exit::FAILED { lines.next_back() } else { None };
    lines.map(str::to_owned).for_each(warn);
    match (code, reason) {
        (0, _) => Ok(()),
        (_, Some(reason)) => bail!("in the task: {}", printable(reason)),
        (_, None) => bail!("the copy was killed in the task with exit code {code}; the task may have ended"),
    }
}

/// Messages have names of the task's files in them.
fn printable(message: &str) -> String {
    proffer_client::printable::line(message, MESSAGE_CHARACTERS_MAX).into_owned()
}

fn warn(message: String) {
    eprintln!("proffer: {}", printable(&message));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_side_is_in_a_task() {
        let read = |source, destination| {
            endpoints(source, destination)
                .ok()
                .map(|endpoints| (endpoints.task, endpoints.remote, endpoints.local, endpoints.is_upload))
        };
        assert_eq!(read("/shop/web:/a:b", "."), Some(("/shop/web", "/a:b", ".", false)));
        assert_eq!(read("./a:b", "web:"), Some(("web", ".", "./a:b", true)));
        assert_eq!(read("web:log", "/tmp/12:00"), Some(("web", "log", "/tmp/12:00", false)));
        assert_eq!([read("a", "b"), read("a:x", "b:y"), read(":x", "b"), read("a:x", "")], [None; 4]);
    }
}
