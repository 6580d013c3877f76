//! `proffer volume import`.

use super::{find::Named, transfer};
use crate::{
    master_option::MasterOption,
    task::exec::session::{Sender, Session},
    usage,
};
use anyhow::{Context, Result};
use clap::Args;
use indicatif::ProgressBar;
use proffer_archive::volume::{self, decompress};
use proffer_proto::v1::VolumeImportOptions;
use proto_types::exec::CHUNK_BYTES;
use std::{
    fs::File,
    io::{self, IsTerminal, Read, Seek, SeekFrom, Write},
    os::fd::AsFd,
    path::{Path, PathBuf},
    process::ExitCode,
};
use tokio::sync::oneshot;

const UNREADABLE: &str = "cannot read the archive";

/// What `volume import` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    #[command(flatten)]
    volume: Named,
    /// The tar archive to read, or - for standard input. It may be compressed with gzip, bzip2 or xz.
    #[arg(default_value = "-")]
    file: PathBuf,
    /// Delete all present files of the volume, once the whole archive has arrived. Default: the volume must be empty.
    #[arg(long)]
    replace: bool,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let file = open(&options.file)?;
    let volume = options.volume.find(&options.master).await?;
    let failed = || format!("cannot import into volume {}", volume.id);
    let size = Some(file.metadata()?).filter(|found| found.is_file()).map(|found| found.len());
    let content_bytes = size.map_or(Ok(0), |size| check(&file, size)).context(UNREADABLE)?;
    let import = VolumeImportOptions { replace: options.replace, content_bytes };
    let session = transfer::open(&options.master, &volume, Some(import)).await.with_context(failed)?;
    let bar = transfer::progress_bar("importing", size);
    let uploaded = upload(session, file, &bar).await;
    let size = bar.position();
    bar.finish_and_clear();
    uploaded.with_context(failed)?;
    eprintln!("imported {} into volume {}", proto_types::wording::bytes(size), volume.id);
    Ok(ExitCode::SUCCESS)
}

fn open(path: &Path) -> Result<File> {
    let opened = match path == Path::new("-") {
        true => io::stdin().as_fd().try_clone_to_owned().map(File::from),
        false => File::open(path),
    };
    let file = opened.map_err(|error| usage(format!("cannot read {}: {error}", path.display())))?;
    if file.is_terminal() || file.metadata()?.is_dir() {
        return Err(usage("name a tar archive, or pipe one in, such as from `tar -C DIRECTORY -c .`"));
    }
    Ok(file)
}

/// Reads a regular file once before it is sent, and returns the size of the files in it.
fn check(mut file: &File, size: u64) -> io::Result<u64> {
    let start = file.stream_position()?;
    let from = transfer::progress_bar("checking", Some(size)).wrap_read(file.try_clone()?);
    let content_bytes = volume::content_bytes(decompress(from)?)?;
    file.seek(SeekFrom::Start(start))?;
    Ok(content_bytes)
}

async fn upload(mut session: Session, file: File, bar: &ProgressBar) -> Result<()> {
    let from = bar.wrap_read(file);
    let to = session.sender();
    let (report, sent) = oneshot::channel();
    // The runtime would wait for one of its own threads, which a silent pipe blocks for ever.
    std::thread::spawn(move || drop(report.send(send(from, to))));
    let confirmed = async {
        while transfer::receive(&mut session, bar).await?.is_some() {}
        anyhow::Ok(())
    };
    tokio::select! {
        confirmed = confirmed => confirmed,
        Ok(Err(error)) = sent => Err(anyhow::Error::from(error).context(UNREADABLE)),
    }
}

/// Ends the input only if all of it could be read, because that lets the agent replace the files.
fn send(from: impl Read + 'static, mut to: Sender) -> io::Result<()> {
    let mut archive = decompress(from)?;
    let mut buffer = vec![0; CHUNK_BYTES];
    while let count @ 1.. = archive.read(&mut buffer)? {
        if to.write_all(&buffer[..count]).is_err() {
            // The session says why it has ended.
            return Ok(());
        }
    }
    to.end();
    Ok(())
}
