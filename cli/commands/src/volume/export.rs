//! `proffer volume export`.

use super::{find::Named, transfer};
use crate::output::destination::{Destination, directory_of};
use crate::{interrupts::Interrupts, master_option::MasterOption};
use anyhow::{Context, Result, anyhow, bail};
use clap::Args;
use nix::{
    fcntl::{AT_FDCWD, AtFlags},
    unistd::linkat,
};
use proffer_proto::v1::VolumeRecord;
use std::{
    fs::File,
    io,
    os::fd::AsRawFd,
    path::{Path, PathBuf},
    process::ExitCode,
};
use tempfile::{NamedTempFile, TempPath};
use tokio::io::AsyncWriteExt;

/// What `volume export` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    #[command(flatten)]
    master: MasterOption,
    #[command(flatten)]
    volume: Named,
    /// The tar archive to write, or - for standard output. An existing file is replaced when the export is complete.
    #[arg(default_value = "-")]
    file: PathBuf,
}

pub(crate) async fn run(options: Options) -> Result<ExitCode> {
    let destination = Destination::open(&options.file)?;
    let volume = options.volume.find(&options.master).await?;
    let exported = match destination {
        Destination::Stream(stream) => download(&options.master, &volume, stream).await,
        Destination::File(path) => save(&options.master, &volume, &path).await,
    };
    let size = exported.with_context(|| format!("cannot export volume {}", volume.id))?;
    eprintln!("exported {} from volume {}", proto_types::wording::bytes(size), volume.id);
    Ok(ExitCode::SUCCESS)
}

async fn save(master: &MasterOption, volume: &VolumeRecord, path: &Path) -> Result<u64> {
    let unwritable = || format!("cannot write {}", path.display());
    let mut interrupts = Interrupts::listen()?;
    let draft = Draft::create(directory_of(path)).with_context(unwritable)?;
    let size = tokio::select! {
        size = download(master, volume, draft.file.try_clone()?) => size?,
        () = interrupts.next() => bail!("it was interrupted; {} is unchanged", path.display()),
    };
    draft.persist(path).with_context(unwritable)?;
    Ok(size)
}

async fn download(master: &MasterOption, volume: &VolumeRecord, to: File) -> Result<u64> {
    // A reader that leaves early has no archive. With its cause, a broken pipe would count as success.
    let unwritable = |error: io::Error| anyhow!("cannot write the archive: {error}");
    let mut session = transfer::open(master, volume, None).await?;
    let mut to = tokio::fs::File::from_std(to);
    let bar = transfer::progress_bar("exporting", Some(0));
    while let Some(bytes) = transfer::receive(&mut session, &bar).await? {
        to.write_all(&bytes).await.map_err(unwritable)?;
        bar.set_length(session.expected_bytes.unwrap_or(0).max(bar.position() + bytes.len() as u64));
        bar.inc(bytes.len() as u64);
    }
    to.flush().await.map_err(unwritable)?;
    Ok(bar.position())
}

/// The archive until it is complete. It has no name if the file system allows that, so a killed command leaves nothing.
struct Draft {
    file: File,
    name: Option<TempPath>,
}

impl Draft {
    fn create(directory: &Path) -> io::Result<Self> {
        if let Some(file) = create_unnamed(directory) {
            return Ok(Self { file, name: None });
        }
        let (file, name) = NamedTempFile::with_prefix_in(".proffer-export-", directory)?.into_parts();
        Ok(Self { file, name: Some(name) })
    }

    fn persist(self, path: &Path) -> io::Result<()> {
        self.file.sync_all()?;
        let open = format!("/proc/self/fd/{}", self.file.as_raw_fd());
        let link = |name: &Path| {
            linkat(AT_FDCWD, open.as_str(), AT_FDCWD, name, AtFlags::AT_SYMLINK_FOLLOW).map_err(io::Error::from)
        };
        let name = match self.name {
            Some(name) => name,
            None => tempfile::Builder::new().make_in(directory_of(path), link)?.into_temp_path(),
        };
        name.persist(path)?;
        File::open(directory_of(path))?.sync_all()
    }
}

#[cfg(target_os = "linux")]
fn create_unnamed(directory: &Path) -> Option<File> {
    use std::os::unix::fs::OpenOptionsExt;
    File::options().write(true).mode(0o600).custom_flags(nix::libc::O_TMPFILE).open(directory).ok()
}

/// Other systems cannot give a name to a file that has none.
#[cfg(not(target_os = "linux"))]
fn create_unnamed(_directory: &Path) -> Option<File> {
    None
}
