//! Sends copies of this machine's files for bind mounts, when a container is created and before each start.
//!
//! Only files that have changed here are sent again, so that they do not replace what containers have written.

mod files;
mod mounts;

use super::front::{self, Front, Refusal};
use anyhow::{Context, Result};
use axum::{
    Json,
    body::Body,
    http::{Method, Request, Response, StatusCode, header},
    response::IntoResponse,
};
use docker_front_core::copies;
use files::Listing;
use proffer_client::secrets;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    fs::{self, DirBuilder},
    io::Write,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};
use tokio::{sync::Mutex, task::spawn_blocking};
use tokio_util::io::ReaderStream;

/// The front reads no larger body.
const BODY_BYTES_MAX: usize = 4 << 20;
/// So many of the longest paths fit into a body.
const DELETED_PER_REQUEST: usize = 500;

#[derive(Debug)]
pub(super) struct Copies {
    always: bool,
    /// Has the secret of this machine, and a file for each copy. None: the user has no home directory.
    directory: Option<PathBuf>,
    /// Compose creates the containers that share a copy at the same time.
    turn: Mutex<()>,
}

/// What a copy has got.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Sent {
    files: Listing,
}

impl Copies {
    pub(super) fn new(always: bool) -> Self {
        let directory = proffer_client::credentials::logins::configuration().map(|own| own.join("docker-copies"));
        Self { always, directory, turn: Mutex::new(()) }
    }

    pub(super) async fn create(&self, front: &mut Front, request: Request<Body>) -> Result<Response<Body>> {
        let (mut head, body) = request.into_parts();
        let too_large =
            |_| Refusal(StatusCode::PAYLOAD_TOO_LARGE, format!("the body has more than {BODY_BYTES_MAX} bytes"));
        let bytes = axum::body::to_bytes(body, BODY_BYTES_MAX).await.map_err(too_large)?;
        let mut body: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        head.headers.remove(header::TRANSFER_ENCODING);
        head.headers.remove(header::CONTENT_LENGTH);
        if !mounts::has_own_paths(&body) || !front.is_privileged().await?.is_some_and(|is| self.always || !is) {
            return front.send(Request::from_parts(head, bytes.into())).await;
        }
        let secret = self.secret()?;
        let body =
            spawn_blocking(move || mounts::replace(&mut body, &secret).map(|()| body)).await?.map_err(invalid)?;
        let response = front.send(Request::from_parts(head, body.to_string().into())).await?;
        if response.status() != StatusCode::CREATED {
            return Ok(response);
        }
        let mut created = front::json(response.into_body()).await?;
        let container = format!("/containers/{}", created["Id"].as_str().unwrap_or_default());
        match self.update(front, &container).await {
            Ok(notes) => {
                let own = created["Warnings"].as_array().into_iter().flatten().cloned();
                created["Warnings"] = own.chain(notes.into_iter().map(Value::from)).collect();
                Ok((StatusCode::CREATED, Json(created)).into_response())
            }
            Err(error) => {
                let _ = front.ask(Method::DELETE, &format!("{container}?v=1"), Body::empty()).await;
                Err(error)
            }
        }
    }

    /// Updates the copies of the container at this path of the API. Returns what the user should know.
    pub(super) async fn update(&self, front: &mut Front, container: &str) -> Result<Vec<String>> {
        let Some(directory) = self.directory.as_ref().filter(|directory| directory.exists()) else {
            return Ok(Vec::new());
        };
        // If the container cannot be asked about, its start gives the reason.
        let Ok(Value::Array(listed)) = front.get(&format!("{container}/copies")).await else { return Ok(Vec::new()) };
        let (secret, mut notes) = (self.secret()?, Vec::new());
        for copy in &listed {
            let [volume, path, id] = ["Volume", "Path", "Id"].map(|field| copy[field].as_str().unwrap_or_default());
            // A container with docker.sock could name any path. Only this machine can make the key that belongs to it.
            if mounts::is_own(volume, path, &secret) {
                let _turn = self.turn.lock().await;
                let url = format!("{container}/copies?volume={volume}");
                // Other clusters have volumes of the same name.
                let record = directory.join(secrets::hash(format!("{volume} {id}")));
                let note = send(front, &url, Path::new(path), volume, &record).await;
                notes.extend(note.with_context(|| format!("cannot send {path}"))?);
            }
        }
        notes.iter().for_each(|note| eprintln!("# {note}"));
        Ok(notes)
    }

    fn secret(&self) -> Result<Vec<u8>> {
        let directory = self.directory.as_ref().context("copies need a home directory; set HOME or XDG_CONFIG_HOME")?;
        let path = directory.join("secret");
        if !path.exists() {
            DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
            let mut new = tempfile::NamedTempFile::new_in(directory)?;
            new.write_all(&secrets::random::<32>())?;
            // Another socket may have been faster.
            let _ = new.persist_noclobber(&path);
        }
        fs::read(&path).with_context(|| format!("cannot read {}", path.display()))
    }
}

fn invalid(error: anyhow::Error) -> Refusal {
    Refusal(StatusCode::BAD_REQUEST, format!("{error:#}"))
}

/// Sends what has changed since the state in `record`.
async fn send(front: &mut Front, url: &str, path: &Path, volume: &str, record: &Path) -> Result<Option<String>> {
    let sent = fs::read(record).ok().and_then(|bytes| serde_json::from_slice::<Sent>(&bytes).ok());
    let (shown, root) = (path.display(), path.to_owned());
    let before = sent.as_ref().map(|sent| sent.files.clone()).unwrap_or_default();
    let is_file = copies::kind_of(volume) == Some(copies::FILE);
    let mut changes = spawn_blocking(move || files::changes(&root, is_file, &before)).await?.map_err(invalid)?;
    let refusal = delete(front, url, &changes.deleted).await?;
    if let Some(sent) = sent.as_ref().filter(|_| refusal.is_some()) {
        // The next start tries again.
        changes.listing.extend(changes.deleted.into_iter().map(|name| (name.clone(), sent.files[&name])));
    }
    if let Some(archive) = changes.archive {
        front
            .ask(
                Method::PUT,
                url,
                Body::from_stream(ReaderStream::with_capacity(tokio::fs::File::from(archive), 64 << 10)),
            )
            .await?;
    }
    if sent.as_ref().is_none_or(|sent| sent.files != changes.listing) {
        secrets::write(record, &serde_json::to_vec(&Sent { files: changes.listing })?)?;
    }
    Ok(match (sent, refusal) {
        (None, _) => Some(format!("containers get a copy of {shown}, and their changes stay on the agent")),
        (_, None) => None,
        (_, Some(refusal)) => Some(format!(
            "the copy of {shown} keeps files that you have deleted ({refusal}); `docker volume rm {volume}` removes it"
        )),
    })
}

/// Returns the front's refusal. It must not stop the start, because a node executor without root can never delete.
async fn delete(front: &mut Front, url: &str, paths: &[String]) -> Result<Option<Refusal>> {
    for paths in paths.chunks(DELETED_PER_REQUEST) {
        if let Err(error) = front.ask(Method::PATCH, url, serde_json::to_vec(paths)?.into()).await {
            return error.downcast().map(Some);
        }
    }
    Ok(None)
}
