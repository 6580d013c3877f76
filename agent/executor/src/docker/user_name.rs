//! Gives an owner's Unix id a name inside a container. PostgreSQL, ssh and others refuse to run without one.
//!
//! The line is added to the container's own files before it starts, so the image's users stay.

use super::{
    create::SANDBOX,
    engine::{SHORT_TIMEOUT, call},
};
use crate::host::unix_ids;
use bollard::{
    Docker,
    errors::Error,
    models::ContainerCreateBody,
    query_parameters::{DownloadFromContainerOptions, UploadToContainerOptions},
};
use futures::TryStreamExt;
use proto_types::unix_id::UnixId;
use std::{io::Read, path::Path};

const DIRECTORY: &str = "/etc";

/// The largest file that gets the line.
const BYTES_MAX: usize = 1 << 20;

/// Whether the files are the container's own. A mounted one may be the machine's.
pub(super) fn is_possible(body: &ContainerCreateBody) -> bool {
    let Some(host) = &body.host_config else { return true };
    let bound = host.binds.iter().flatten().filter_map(|bind| bind.split(':').nth(1));
    let mut targets = bound.chain(host.mounts.iter().flatten().filter_map(|mount| mount.target.as_deref()));
    let covers = |target: &str| ["/etc/passwd", "/etc/group"].iter().any(|file| Path::new(file).starts_with(target));
    host.readonly_rootfs != Some(true) && !targets.any(covers)
}

/// Adds the lines. Most programs need no name, so the container starts even if this fails.
pub(super) async fn add(docker: &Docker, container: &str, id: &UnixId) {
    let added = call(SHORT_TIMEOUT, Box::pin(upload(docker, container, id))).await;
    if let Err(why) = added.map_err(|late| late.to_string()).and_then(|added| added.map_err(|why| why.to_string())) {
        tracing::warn!(container, why, "cannot add the user's name to the container's /etc/passwd");
    }
}

async fn upload(docker: &Docker, container: &str, id: &UnixId) -> Result<(), Error> {
    let mut archive = tar::Builder::new(Vec::new());
    for (name, line) in unix_ids::entries(id, SANDBOX) {
        let Some(text) = download(docker, container, name).await? else { continue };
        let text = unix_ids::with_entry(text, &line);
        let mut header = tar::Header::new_gnu();
        header.set_size(text.len() as u64);
        header.set_mode(0o644);
        header.set_uid(0);
        header.set_gid(0);
        archive.append_data(&mut header, name, text.as_slice())?;
    }
    let options = UploadToContainerOptions { path: DIRECTORY.to_owned(), ..UploadToContainerOptions::default() };
    docker.upload_to_container(container, Some(options), bollard::body_full(archive.into_inner()?.into())).await
}

/// The text of a file, which is empty if it is missing. None: it is too large, or no regular file.
pub(super) async fn download(docker: &Docker, container: &str, name: &str) -> Result<Option<Vec<u8>>, Error> {
    let options = DownloadFromContainerOptions { path: format!("{DIRECTORY}/{name}") };
    let mut pieces = Box::pin(docker.download_from_container(container, Some(options)));
    let mut bytes = Vec::new();
    loop {
        match pieces.try_next().await {
            Ok(Some(piece)) if bytes.len() + piece.len() <= BYTES_MAX => bytes.extend(piece),
            Ok(Some(_)) => return Ok(None),
            Ok(None) => break,
            Err(Error::DockerResponseServerError { status_code: 404, .. }) => return Ok(Some(Vec::new())),
            Err(error) => return Err(error),
        }
    }
    let mut archive = tar::Archive::new(bytes.as_slice());
    let mut text = Vec::new();
    let file = archive.entries()?.next().transpose()?.filter(|file| file.header().entry_type().is_file());
    Ok(file.map(|mut file| file.read_to_end(&mut text)).transpose()?.map(|_| text))
}
