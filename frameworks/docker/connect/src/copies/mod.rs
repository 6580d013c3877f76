//! Sends copies of this machine's files for bind mounts, when a container is created and before each start.
//!
//! Only files that have changed here are sent again, and never over what a container has written.

mod databases;
mod files;
mod mounts;
mod names;
mod plan;
mod update;

use super::front::{self, Front, Refusal};
use anyhow::{Context, Result};
use axum::{
    Json,
    body::Body,
    http::{Method, Request, Response, StatusCode, header},
    response::IntoResponse,
};
use docker_front::cluster::{ListedVolume, VOLUMES_PATH, Volumes};
use docker_front_core::{copies, labels};
use mounts::CopiedPath;
use names::CopyFinder;
use plan::Record;
use proffer_client::secrets;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, DirBuilder},
    io::Write,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};
use tokio::{sync::Mutex, task::spawn_blocking};
use update::{Expected, Update};

/// The front reads no larger body.
const BODY_BYTES_MAX: usize = 4 << 20;

#[derive(Debug)]
pub(super) struct Copies {
    always: bool,
    /// Has the secret of this machine, and a file for each copy. None: the user has no home directory.
    directory: Option<PathBuf>,
    /// Compose creates the containers that share a copy at the same time.
    turn: Mutex<()>,
}

/// The mounts of a container that this machine has just created.
struct NewMounts {
    finder: CopyFinder,
    paths: BTreeMap<String, CopiedPath>,
    /// The volumes that no agent had before.
    unplaced: BTreeSet<String>,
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
        let (secret, directory, listed) = (self.secret()?, self.directory()?.to_owned(), volumes(front).await?);
        let replaced = spawn_blocking(move || {
            let finder = CopyFinder::new(&body, listed, secret, &directory);
            let paths = mounts::replace(&mut body, &finder)?;
            // The client may go away once the container exists. Its next start must still know what to send.
            for (volume, CopiedPath { path, .. }) in &paths {
                secrets::write(&names::path_file(&directory, volume), path.as_os_str().as_encoded_bytes())?;
            }
            let unplaced = paths.keys().filter(|volume| !finder.exists(volume)).cloned().collect();
            anyhow::Ok((body, NewMounts { finder, paths, unplaced }))
        });
        let (body, mut new) = replaced.await?.map_err(invalid)?;
        let response = front.send(Request::from_parts(head, body.to_string().into())).await?;
        if response.status() != StatusCode::CREATED {
            return Ok(response);
        }
        let mut created = front::json(response.into_body()).await?;
        let container = format!("/containers/{}", created["Id"].as_str().unwrap_or_default());
        // Compose creates its containers at the same time, so the first list lacks the copies of the others.
        if !new.unplaced.is_empty()
            && let Ok(listed) = volumes(front).await
        {
            new.finder = CopyFinder::new(&body, listed, self.secret()?, self.directory()?);
        }
        match self.update_all(front, &container, Some(&new)).await {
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

    /// Updates the copies of the container at this path of the API, before it starts.
    pub(super) async fn update(&self, front: &mut Front, container: &str) -> Result<()> {
        if self.directory.as_ref().is_some_and(|directory| directory.exists()) {
            self.update_all(front, container, None).await?;
        }
        Ok(())
    }

    /// Returns what the user should know.
    async fn update_all(&self, front: &mut Front, container: &str, new: Option<&NewMounts>) -> Result<Vec<String>> {
        let listed = match front.get(&format!("{container}/copies")).await {
            // The start gives the reason.
            Err(_) if new.is_none() => Value::Null,
            listed => listed?,
        };
        let Some(listed) = listed.as_array().filter(|listed| !listed.is_empty()) else { return Ok(Vec::new()) };
        let (_turn, mut notes, mut planned) = (self.turn.lock().await, Vec::new(), Vec::new());
        // A conflict in one copy must leave the others as they are.
        for copy in listed {
            if let Some(update) = self.update_of(container, copy, new, &mut notes)? {
                planned.push(Box::pin(update.plan(front, &mut notes)).await?);
            }
        }
        for update in planned {
            Box::pin(update.apply(front, &mut notes)).await?;
        }
        notes.iter().for_each(|note| eprintln!("# {note}"));
        Ok(notes)
    }

    /// None: the files of this copy are on another machine.
    fn update_of(
        &self,
        container: &str,
        copy: &Value,
        new: Option<&NewMounts>,
        notes: &mut Vec<String>,
    ) -> Result<Option<Update>> {
        let [volume, path, id] = ["Volume", "Path", "Id"].map(|field| copy[field].as_str().unwrap_or_default());
        // Other clusters have volumes of the same name.
        let file = self.directory()?.join(secrets::hash(format!("{volume} {id}")));
        let before = fs::read(&file).ok().and_then(|bytes| serde_json::from_slice::<Record>(&bytes).ok());
        let (root, expected) = if let Some(NewMounts { finder, paths, unplaced }) = new {
            let Some(CopiedPath { path, is_read_only }) = paths.get(volume).cloned() else { return Ok(None) };
            // Each `docker run` that may write could be a backup whose file the user expects here.
            let is_due = before.is_none() || !is_read_only && !finder.has_project();
            notes.extend(creation_note(finder, volume, &path, is_due));
            let earlier = before.as_ref().and_then(|before| before.root.as_ref()).filter(|earlier| **earlier != path);
            notes.extend(earlier.map(|earlier| {
                format!(
                    "containers get the copy of {}, which seems to have moved to {}",
                    earlier.display(),
                    path.display()
                )
            }));
            let is_empty = before.is_none() && unplaced.contains(volume);
            (path, if is_empty { Expected::Empty } else { Expected::Anything { is_read_only } })
        } else {
            // A container with docker.sock could name any path. So only paths that this machine has asked for are sent.
            let own = names::local_path(self.directory()?, volume, path, &self.secret()?);
            let Some(root) = before.as_ref().and_then(|before| before.root.clone()).or(own) else {
                notes.push(format!(
                    "the copy of {path} is from another machine; create the container again to send yours"
                ));
                return Ok(None);
            };
            (root, Expected::AsRecorded)
        };
        let (url, is_file) =
            (format!("{container}/copies?volume={volume}"), copies::kind_of(volume) == Some(copies::FILE));
        Ok(Some(Update { url, volume: volume.to_owned(), is_file, root, file, before, expected }))
    }

    fn directory(&self) -> Result<&Path> {
        self.directory.as_deref().context("copies need a home directory; set HOME or XDG_CONFIG_HOME")
    }

    fn secret(&self) -> Result<Vec<u8>> {
        let directory = self.directory()?;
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

async fn volumes(front: &mut Front) -> Result<Volumes> {
    match front.get(VOLUMES_PATH).await {
        Err(error) if matches!(error.downcast_ref(), Some(Refusal(StatusCode::NOT_IMPLEMENTED, _))) => {
            Ok(volumes_of_version_04(&front.get("/volumes").await?))
        }
        listed => Ok(serde_json::from_value(listed?)?),
    }
}

/// Such a front only has Docker's own list. It has the caller's volumes, and names neither their owner nor agents' ids.
fn volumes_of_version_04(listed: &Value) -> Volumes {
    let volume = |listed: &Value| {
        let label = |name: &str| listed["Labels"][name].as_str().unwrap_or_default().to_owned();
        ListedVolume {
            name: listed["Name"].as_str().unwrap_or_default().to_owned(),
            agent_id: label(labels::AGENT),
            copy_of: label(labels::COPY_OF),
            project: label(labels::COPY_FOR),
            ..ListedVolume::default()
        }
    };
    Volumes { caller: String::new(), volumes: listed["Volumes"].as_array().into_iter().flatten().map(volume).collect() }
}

/// Two copies of the very same path are named every time, because the user takes them for one folder.
fn creation_note(finder: &CopyFinder, volume: &str, root: &Path, is_due: bool) -> Option<String> {
    let other = finder.overlapping(volume, root).filter(|(_, path)| is_due || *path == root && root.is_dir());
    if !is_due && other.is_none() {
        return None;
    }
    let without = if root.join(".git").exists() { " without .git" } else { "" };
    let other = other.map(|(name, path)| {
        format!("; it lacks what containers have written to another copy of {}, in the volume {name}", path.display())
    });
    let (root, other) = (root.display(), other.unwrap_or_default());
    Some(format!("containers get a copy of {root}{without}, and their changes stay on the agent{other}"))
}
