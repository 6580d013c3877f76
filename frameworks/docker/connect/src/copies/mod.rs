//! Sends copies of this machine's files for bind mounts, when a container is created, and before each start or exec.
//!
//! Only files that have changed here are sent again, and never over what a container has written.

mod conflict;
mod container;
mod databases;
mod existing;
mod files;
mod mounts;
mod names;
mod origin;
mod plan;
mod subfolders;
mod update;

pub(super) use existing::Start;

use super::front::{self, Front, Refusal};
use anyhow::{Context, Result};
use axum::{
    Json,
    body::Body,
    http::{Method, Request, Response, StatusCode, header},
    response::IntoResponse,
};
use docker_front_api::{
    cluster::{ListedVolume, VOLUMES_PATH, Volumes},
    copies::{self, ListedCopy},
    labels,
};
use mounts::CopiedPath;
use names::CopyFinder;
use origin::{Origin, Origins};
use proffer_client::secrets;
use proto_types::refusal_code::RefusalCode;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, DirBuilder},
    io::Write,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};
use tokio::{
    sync::{Mutex, Notify},
    task::spawn_blocking,
};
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
    check_requested: Notify,
}

/// The mounts of a container that this machine has just created.
struct NewMounts {
    finder: CopyFinder,
    paths: BTreeMap<String, CopiedPath>,
    /// The volumes that no agent had before.
    unplaced: BTreeSet<String>,
    /// Whether `docker run` or `docker compose run` has created the container, and not `docker compose up`.
    is_single_run: bool,
}

impl Copies {
    pub(super) fn new(always: bool) -> Self {
        let directory = proffer_client::credentials::logins::configuration().map(|own| own.join("docker-copies"));
        Self { always, directory, turn: Mutex::new(()), check_requested: Notify::new() }
    }

    pub(super) async fn create(&self, front: &mut Front, request: Request<Body>) -> Result<Response<Body>> {
        let (mut head, body) = request.into_parts();
        let too_large =
            |_| Refusal::new(StatusCode::PAYLOAD_TOO_LARGE, format!("the body has more than {BODY_BYTES_MAX} bytes"));
        let bytes = axum::body::to_bytes(body, BODY_BYTES_MAX).await.map_err(too_large)?;
        let mut body: Value = serde_json::from_slice(&bytes).unwrap_or_default();
        head.headers.remove(header::TRANSFER_ENCODING);
        head.headers.remove(header::CONTENT_LENGTH);
        if !mounts::has_own_paths(&body) || !front.is_privileged().await?.is_some_and(|is| self.always || !is) {
            return front.send(Request::from_parts(head, bytes.into())).await;
        }
        let secret = self.secret()?;
        let directory = self.directory()?.to_owned();
        let listed = volumes(front).await?;
        let replaced = spawn_blocking(move || {
            let pool = listed.pool.clone();
            let origins = Origins { directory: &directory, pool: &pool };
            let finder = CopyFinder::new(&body, listed, secret, &directory);
            let paths = mounts::replace(&mut body, &finder)?;
            // The client may go away once the container exists. Its next start must still know what to send.
            for (volume, CopiedPath { path, .. }) in &paths {
                origins.write(volume, &Origin::at(copies::kind_of(volume).unwrap_or_default(), path))?;
            }
            let unplaced = paths.keys().filter(|volume| !finder.exists(volume)).cloned().collect();
            let is_single_run = !finder.has_project() || body["Labels"]["com.docker.compose.oneoff"] == "True";
            anyhow::Ok((body, NewMounts { finder, paths, unplaced, is_single_run }))
        });
        let (body, mut new) = replaced.await?.map_err(invalid)?;
        let response = front.send(Request::from_parts(head, body.to_string().into())).await?;
        if response.status() != StatusCode::CREATED {
            return Ok(response);
        }
        let mut created: Value = front::json(response.into_body()).await?;
        let container = format!("/containers/{}", created["Id"].as_str().unwrap_or_default());
        // Compose creates its containers at the same time, so the first list lacks the copies of the others.
        if !new.unplaced.is_empty()
            && let Ok(listed) = volumes(front).await
        {
            new.finder = CopyFinder::new(&body, listed, self.secret()?, self.directory()?);
        }
        match self.fill(front, &container, &new).await {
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

    /// Sends the files for a new container. Returns what the user should know.
    async fn fill(&self, front: &mut Front, container: &str, new: &NewMounts) -> Result<Vec<String>> {
        let listed = list(front, container).await?;
        let _turn = self.turn.lock().await;
        let mut notes = Vec::new();
        let mut updates = Vec::new();
        let mut reused = BTreeMap::new();
        for copy in &listed {
            let Some(CopiedPath { path, is_read_only }) = new.paths.get(&copy.volume).cloned() else { continue };
            let mut update = Update::new(self.directory()?, container, copy, Expected::Anything { is_read_only });
            let is_new = update.before.is_none();
            if is_new && new.unplaced.contains(&copy.volume) {
                update.expected = Expected::Empty;
                notes.extend(new_folder_note(&new.finder, &copy.volume, &path));
                if !is_read_only && Origin::at(copies::DIRECTORY, &path).may_miss_removal() {
                    notes.push(removal_note(&copy.volume, &path));
                }
            }
            // Each `docker run` that may write could be a backup whose file the user expects here.
            let is_due = is_new || !is_read_only && !new.finder.has_project();
            notes.extend(creation_note(&new.finder, &copy.volume, &path, is_due));
            if new.is_single_run && !is_new && !is_read_only {
                reused.insert(copy.volume.as_str(), path.clone());
            }
            let earlier = update.before.as_ref().and_then(|before| before.root.as_ref());
            if let Some(earlier) = earlier.filter(|earlier| **earlier != path) {
                notes.push(format!(
                    "containers get the copy of {}, which has moved to {}",
                    earlier.display(),
                    path.display()
                ));
            }
            update.root = path;
            updates.push(update);
        }
        notes.extend(earlier_results_notes(front, container, &reused).await);
        apply_all(front, updates, &mut notes).await?;
        print(&notes);
        Ok(notes)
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

async fn list(front: &mut Front, container: &str) -> Result<Vec<ListedCopy>> {
    front.get_as(&copies::route(container)).await
}

async fn list_with_changes(front: &mut Front, container: &str) -> Result<Vec<ListedCopy>> {
    front.get_as(&format!("{}?{}=1", copies::route(container), copies::CHANGES_PARAMETER)).await
}

/// Whether no container has changed the copy. Returns `None` if the front cannot tell.
async fn is_unchanged(front: &mut Front, container: &str, volume: &str) -> Result<Option<bool>> {
    let listed = list_with_changes(front, container).await?;
    Ok(listed.iter().find(|copy| copy.volume == volume).and_then(|copy| copy.is_unchanged))
}

/// Plans all updates first, because a conflict in one copy must leave the others as they are.
async fn apply_all(front: &mut Front, updates: Vec<Update>, notes: &mut Vec<String>) -> Result<()> {
    let mut planned = Vec::new();
    for update in updates {
        planned.push(Box::pin(update.plan(front, notes)).await?);
    }
    for update in planned {
        Box::pin(update.apply(front, notes)).await?;
    }
    Ok(())
}

fn print<'a>(notes: impl IntoIterator<Item = &'a String>) {
    for note in notes {
        eprintln!("# {note}");
    }
}

fn invalid(error: anyhow::Error) -> Refusal {
    Refusal::new(StatusCode::BAD_REQUEST, format!("{error:#}"))
}

async fn volumes(front: &mut Front) -> Result<Volumes> {
    match front.get_as(VOLUMES_PATH).await {
        Err(error) if front::refusal_code(&error) == Some(RefusalCode::UnknownRoute) => {
            Ok(volumes_of_version_04(&front.get("/volumes").await?))
        }
        listed => listed,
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
    Volumes { volumes: listed["Volumes"].as_array().into_iter().flatten().map(volume).collect(), ..Volumes::default() }
}

fn new_folder_note(finder: &CopyFinder, volume: &str, root: &Path) -> Option<String> {
    let earlier = finder.of_earlier_folder(volume, root)?;
    let what = if root.is_dir() { "a new folder" } else { "in a new folder" };
    Some(format!(
        "{} is {what}, so it gets a fresh copy. What containers wrote to the earlier one is kept in the volume {earlier}",
        root.display()
    ))
}

/// The user cannot see what containers have written, and may believe that a run starts from an empty folder.
/// `reused` has the local path of each volume.
async fn earlier_results_notes(front: &mut Front, container: &str, reused: &BTreeMap<&str, PathBuf>) -> Vec<String> {
    let mut notes = Vec::new();
    if reused.is_empty() {
        return notes;
    }
    // A missing note must not stop the container.
    for copy in list_with_changes(front, container).await.unwrap_or_default() {
        // A copy from version 0.5 always counts as changed, so the note cannot be certain.
        if copy.is_unchanged == Some(false)
            && let Some(root) = reused.get(copy.volume.as_str())
        {
            notes.push(format!(
                "the copy of {} keeps any files that earlier containers wrote there. To delete those files for good, \
                 remove the containers, and run `docker volume rm {}`",
                root.display(),
                copy.volume
            ));
        }
    }
    notes
}

fn removal_note(volume: &str, root: &Path) -> String {
    format!(
        "the file system of {} does not record when a folder was made. If you remove it to start afresh, also run \
         `docker volume rm {volume}`",
        root.display()
    )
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
    let root = root.display();
    let other = other.unwrap_or_default();
    Some(format!("containers get a copy of {root}{without}, and their changes stay on the agent{other}"))
}
