//! Copies through the engine, for agents that cannot enter a container. The engine copies as root, so this is only for
//! clusters without users.

use super::{
    CHUNK_BYTES, Error, ExecSession,
    container::{Container, ask},
};
use bollard::query_parameters::{ContainerArchiveInfoOptions, DownloadFromContainerOptions, UploadToContainerOptions};
use futures::{StreamExt, stream};
use proffer_proto::v1::{ExecStart, exec_output::Output, exec_start::Action};
use std::{
    fs::{self, File},
    io::{self, BufReader, BufWriter, Seek},
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};
use tokio::{io::AsyncReadExt, net::unix::pipe};

/// The bit of a directory in the engine's file modes.
const DIRECTORY: u32 = 1 << 31;

/// Begins a copy. Relative paths start in `directory`. An upload is collected below `scratch` until it is complete.
pub(super) async fn begin(
    container: Container,
    directory: &Path,
    start: ExecStart,
    scratch: &Path,
) -> Result<ExecSession, Error> {
    match start.action {
        Some(Action::CopyOut(path)) => Ok(download(&container, &directory.join(path))),
        Some(Action::CopyIn(path)) => upload(container, &directory.join(path), scratch).await,
        Some(Action::Command(_)) | None => Err(Error::NotACopy),
    }
}

fn download(container: &Container, source: &Path) -> ExecSession {
    let options = DownloadFromContainerOptions { path: source.display().to_string() };
    let pieces = container.docker.download_from_container(&container.id, Some(options)).flat_map(|bytes| {
        stream::iter(match bytes {
            Ok(bytes) => bytes.chunks(CHUNK_BYTES).map(|piece| Ok(Output::Stdout(piece.to_vec()))).collect(),
            Err(error) => vec![Err(error.into())],
        })
    });
    let outputs = pieces.chain(stream::iter([Ok(Output::ExitCode(0))])).boxed();
    ExecSession { input: Box::pin(tokio::io::sink()), outputs, window: None }
}

async fn upload(container: Container, destination: &Path, scratch: &Path) -> Result<ExecSession, Error> {
    let options = ContainerArchiveInfoOptions { path: format!("{}/", destination.display()) };
    let found = ask(container.docker.get_container_archive_info(&container.id, Some(options))).await;
    let is_directory = found.is_ok_and(|found| found.file_mode & DIRECTORY != 0);
    // The engine only unpacks into a directory, so the copy gets its new name here.
    let (directory, name) = match destination.parent().zip(destination.file_name()).filter(|_| !is_directory) {
        Some((parent, name)) => (parent, PathBuf::from(name)),
        None => (destination, PathBuf::new()),
    };
    let (reader, writer) = io::pipe().map_err(Error::Copy)?;
    let input = Box::pin(pipe::Sender::from_owned_fd(writer.into()).map_err(Error::Copy)?);
    let home = scratch.join(format!("copy-{}", uuid::Uuid::new_v4()));
    let collecting = tokio::task::spawn_blocking(move || {
        let collected = collect(reader, &home, &name);
        let _ = fs::remove_dir_all(home);
        collected
    });
    let path = directory.display().to_string();
    let end = async move {
        let file = collecting.await?.map_err(Error::Copy)?;
        let pieces = stream::try_unfold(tokio::fs::File::from_std(file), |mut file| async move {
            let mut bytes = Vec::with_capacity(CHUNK_BYTES);
            Ok::<_, io::Error>((file.read_buf(&mut bytes).await? > 0).then(|| (bytes.into(), file)))
        });
        let options =
            UploadToContainerOptions { path, no_overwrite_dir_non_dir: Some("true".into()), copy_uidgid: None };
        // Its own task finishes it even if the caller goes away.
        let uploading = tokio::spawn(async move {
            let body = bollard::body_try_stream(pieces);
            Box::pin(container.docker.upload_to_container(&container.id, Some(options), body)).await
        });
        uploading.await??;
        Ok(Output::ExitCode(0))
    };
    Ok(ExecSession { input, outputs: stream::once(end).boxed(), window: None })
}

/// Unpacks an archive as `name` below `home`, and returns an archive of the result.
fn collect(from: io::PipeReader, home: &Path, name: &Path) -> io::Result<File> {
    let files = home.join("files");
    fs::DirBuilder::new().recursive(true).mode(0o700).create(&files)?;
    proffer_archive::copy::unpack(BufReader::with_capacity(CHUNK_BYTES, from), &files.join(name), None, &mut drop)?;
    let mut file = File::options().read(true).write(true).create_new(true).open(home.join("archive"))?;
    proffer_archive::copy::pack(&files.join("."), &mut BufWriter::with_capacity(CHUNK_BYTES, &file), &mut drop)?;
    file.rewind()?;
    Ok(file)
}
