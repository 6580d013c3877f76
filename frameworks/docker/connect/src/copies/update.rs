//! Brings one copy up to date with this machine's files.

use super::{
    conflict::{Conflict, some_paths},
    databases,
    files::{self, Listing, Versions},
    invalid,
    plan::{Plan, Record, States},
    subfolders::{self, FolderIds},
};
use crate::front::{self, Front, Refusal};
use anyhow::{Context, Result};
use axum::{
    body::Body,
    http::{Method, StatusCode},
};
use docker_front_api::{
    copies::{self, FileState, ListedCopy},
    path_stat::read_path_state,
};
use proffer_client::secrets;
use proto_types::refusal_code::RefusalCode;
use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};
use tokio::task::spawn_blocking;
use tokio_util::io::ReaderStream;
use url::form_urlencoded;

/// So many of the longest paths fit into a body.
const PATHS_PER_REQUEST: usize = 500;

/// What is known about a copy before its update.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Expected {
    Empty,
    /// This machine is creating a container, and another machine may have sent files meanwhile.
    Anything {
        is_read_only: bool,
    },
    /// It has what the record says, unless a container has changed that.
    AsRecorded,
}

pub(super) struct Update {
    /// The container's path in the API.
    pub(super) container: String,
    /// The container's id, if it starts after this update.
    pub(super) starting: Option<String>,
    /// The copy's route at the front.
    url: String,
    pub(super) volume: String,
    pub(super) is_file: bool,
    pub(super) root: PathBuf,
    /// The file that has the record.
    pub(super) file: PathBuf,
    pub(super) before: Option<Record>,
    pub(super) expected: Expected,
}

/// An update without conflicts.
pub(super) struct PlannedUpdate {
    update: Update,
    now: Listing,
    versions: Versions,
    folders: FolderIds,
    plan: Plan,
}

impl Update {
    /// `records` is the directory in which this machine notes its copies. The caller sets the root.
    pub(super) fn new(records: &Path, container: &str, copy: &ListedCopy, expected: Expected) -> Self {
        // Other clusters have volumes of the same name.
        let file = records.join(secrets::hash(format!("{} {}", copy.volume, copy.id)));
        Self {
            container: container.to_owned(),
            starting: None,
            url: format!("{}?{}={}", copies::route(container), copies::VOLUME_PARAMETER, copy.volume),
            volume: copy.volume.clone(),
            is_file: copies::kind_of(&copy.volume) == Some(copies::FILE),
            root: PathBuf::new(),
            before: std::fs::read(&file).ok().and_then(|bytes| serde_json::from_slice(&bytes).ok()),
            file,
            expected,
        }
    }

    /// Whether the copy has files that the user has deleted. Each update warns of them.
    pub(super) fn keeps_deleted_files(&self) -> bool {
        self.before.as_ref().is_some_and(|before| !before.kept.is_empty())
    }

    pub(super) fn has_sent_files(&self) -> bool {
        self.before.as_ref().is_some_and(|before| !before.files.is_empty())
    }

    /// Whether this machine has files that the running container with this id has not got. It does not ask the front.
    pub(super) async fn is_outdated(&self, id: &str) -> Result<bool> {
        let root = self.root.clone();
        let is_file = self.is_file;
        let listed = spawn_blocking(move || {
            let (now, _) = files::list(&root, is_file)?;
            anyhow::Ok((files::versions(&root, &now), subfolders::ids(&root, &now), now))
        });
        let (versions, folders, now) = listed.await??;
        let Some(before) = &self.before else { return Ok(!now.is_empty()) };
        let has_edits = !now.is_empty() && (now != before.files || versions != before.versions);
        Ok(has_edits || !subfolders::remade(&before.folders, &folders).is_empty() || before.with_old_file.contains(id))
    }

    /// It changes nothing. `notes` gets what the user should know.
    pub(super) async fn plan(self, front: &mut Front, notes: &mut Vec<String>) -> Result<PlannedUpdate> {
        let root = self.root.clone();
        let is_file = self.is_file;
        let before = self.before.clone().unwrap_or_default();
        let listed = spawn_blocking(move || {
            let (now, note) = files::list(&root, is_file)?;
            let deleted = files::deleted(&root, &before.files, &now);
            let versions = files::versions(&root, &now);
            let folders = subfolders::ids(&root, &now);
            anyhow::Ok((before, now, versions, folders, deleted, note))
        });
        let (mut before, now, versions, folders, deleted, note) = listed.await?.map_err(invalid)?;
        notes.extend(note);
        // The project was moved. That is no reason to empty the copy.
        if now.is_empty() {
            if !before.files.is_empty() {
                notes.push(format!(
                    "{} no longer exists here, so containers keep what they had. If you have moved it, create them \
                     again, and they keep their data",
                    self.root.display()
                ));
            }
            let plan = Plan { not_sent: before.not_sent, kept: before.kept, ..Plan::default() };
            return Ok(PlannedUpdate {
                update: self,
                now: before.files,
                versions: before.versions,
                folders: before.folders,
                plan,
            });
        }
        let absent: Vec<String> = deleted.iter().chain(&before.kept).cloned().collect();
        let replaced = before.replaced(&now, &versions);
        let mut states = match self.all_states(front, &now, &absent).await? {
            Some(states) => {
                notes.extend(missing_note(&self.root, &before.files, &now, &states));
                states
            }
            None => self.changed_states(front, &before.files, &now, &[&absent[..], &replaced].concat()).await?,
        };
        if self.before.is_none() && self.expected == (Expected::Anything { is_read_only: true }) {
            before.assume_sent(&now, &states);
        }
        let edited = now.iter().filter(|(name, own)| before.files.get(*name) != Some(own)).map(|(name, _)| name);
        let present = edited.chain(&replaced).chain(&deleted).filter(|name| states.contains_key(*name));
        let logs = databases::possible_logs(&self.root, present);
        let found = self.states_of(front, logs.iter().map(|(log, _)| log).collect()).await?;
        databases::mark_changed(&mut states, &logs, &found);
        let mut plan = Plan::new(&before, &now, &deleted, &states);
        plan.add_sent(before.with_new_access(&now, &versions, |name| files::is_opened_up(&self.root, name)));
        if !plan.conflicts.is_empty() {
            return Err(Refusal::new(StatusCode::CONFLICT, self.conflict(front, &plan.conflicts).await).into());
        }
        if let changed @ [_, ..] = &plan.add_replaced(&before, &replaced, &states)[..] {
            let paths = some_paths(&self.root, changed);
            notes.push(
                self.keeps_copy(&format!("you have replaced {paths}, but a container has changed that in the copy")),
            );
        }
        if !plan.kept.is_empty() {
            let paths = some_paths(&self.root, &Vec::from_iter(plan.kept.iter().cloned()));
            let volume = &self.volume;
            notes.push(self.keeps_deleted(&format!(
                "a container has changed some of {paths}. Delete them inside a container. To start afresh, remove the containers, and run `docker volume rm {volume}`"
            )));
        }
        notes.extend(self.remade_note(front, &subfolders::remade(&before.folders, &folders)).await?);
        Ok(PlannedUpdate { update: self, now, versions, folders, plan })
    }

    /// Only the user's own files are deleted in a copy, so a folder that was made again may still have old results.
    async fn remade_note(&self, front: &mut Front, remade: &[String]) -> Result<Option<String>> {
        if remade.is_empty() || super::is_unchanged(front, &self.container, &self.volume).await? == Some(true) {
            return Ok(None);
        }
        Ok(Some(format!(
            "you have removed {} and made it again, but the copy keeps any files that containers have written there. \
             Delete them inside a container",
            some_paths(&self.root, remade)
        )))
    }

    async fn conflict(&self, front: &mut Front, names: &[String]) -> String {
        let details = front.get(&format!("{}/json", self.container)).await.unwrap_or_default();
        let conflict = Conflict {
            root: &self.root,
            volume: &self.volume,
            is_file: self.is_file,
            names,
            container: self.container.rsplit('/').next().filter(|_| self.expected == Expected::AsRecorded),
            image: details["Config"]["Image"].as_str().unwrap_or("IMAGE"),
        };
        conflict.message()
    }

    fn keeps_copy(&self, why: &str) -> String {
        format!(
            "{why}, so containers keep what they had. To start afresh, remove them, and run `docker volume rm {}`",
            self.volume
        )
    }

    fn keeps_deleted(&self, why: &str) -> String {
        format!("the copy of {} keeps files that you have deleted: {why}", self.root.display())
    }

    /// None: they are not needed, or would take long.
    async fn all_states(&self, front: &mut Front, now: &Listing, deleted: &[String]) -> Result<Option<States>> {
        match self.expected {
            Expected::Empty => Ok(Some(States::new())),
            Expected::AsRecorded => Ok(None),
            Expected::Anything { .. } => {
                let quick = format!("&{}=1", copies::QUICK_PARAMETER);
                self.describe(front, now.keys().chain(deleted).collect(), &quick).await
            }
        }
    }

    async fn changed_states(
        &self,
        front: &mut Front,
        before: &Listing,
        now: &Listing,
        others: &[String],
    ) -> Result<States> {
        let changed = now.iter().filter(|(name, own)| before.get(*name) != Some(own)).map(|(name, _)| name);
        self.states_of(front, changed.chain(others).collect()).await
    }

    async fn states_of(&self, front: &mut Front, paths: Vec<&String>) -> Result<States> {
        match self.describe(front, paths.clone(), "").await? {
            Some(states) => Ok(states),
            None => self.describe_through_container(front, paths).await,
        }
    }

    /// A front of 0.4 only has Docker's own route, which describes one path of the container at a time.
    async fn describe_through_container(&self, front: &mut Front, paths: Vec<&String>) -> Result<States> {
        let container = &self.container;
        let details = front.get(&format!("{container}/json")).await?;
        let mut states = States::new();
        let mut mounts = details["Mounts"].as_array().into_iter().flatten();
        let mount = mounts.find(|mount| mount["Source"].as_str().is_some_and(|source| source.contains(&self.volume)));
        let target = mount.and_then(|mount| mount["Destination"].as_str());
        let target = target.with_context(|| format!("the container does not mount {}", self.volume))?;
        for name in paths {
            let path = if self.is_file { target.to_owned() } else { format!("{target}/{name}") };
            let query = form_urlencoded::Serializer::new(String::new()).append_pair("path", &path).finish();
            let answer = match front.ask(Method::HEAD, &format!("{container}/archive?{query}"), Body::empty()).await {
                Err(error) if front::refusal_code(&error) == Some(RefusalCode::NotFound) => continue,
                answer => answer?,
            };
            let state = read_path_state(answer.headers());
            states.insert(name.clone(), state.with_context(|| format!("the engine does not describe {path}"))?);
        }
        Ok(states)
    }

    /// None: the front cannot answer such a request.
    async fn describe(&self, front: &mut Front, paths: Vec<&String>, options: &str) -> Result<Option<States>> {
        let url = format!("{}{options}", self.url);
        let mut states = States::new();
        for paths in paths.chunks(PATHS_PER_REQUEST) {
            let answer: Vec<Option<FileState>> =
                match front.ask(Method::POST, &url, serde_json::to_vec(paths)?.into()).await {
                    Err(error) if front::refusal_code(&error) == Some(RefusalCode::UnknownRoute) => {
                        return Ok(None);
                    }
                    answer => front::json(answer?.into_body()).await?,
                };
            let found = paths.iter().zip(answer);
            states.extend(found.filter_map(|(path, state)| Some(((*path).clone(), state?))));
        }
        Ok(Some(states))
    }
}

impl PlannedUpdate {
    pub(super) async fn apply(self, front: &mut Front, notes: &mut Vec<String>) -> Result<()> {
        let Self { mut update, mut now, versions, folders, plan } = self;
        // A refusal must not stop the start, because a node executor without root can never delete.
        if let Err(error) = delete(front, &update.url, plan.delete.iter().rev().collect()).await {
            let why = error.downcast::<Refusal>()?.message;
            if let Some(name) = plan.send.iter().find(|name| plan.delete.contains(*name)) {
                return Err(Refusal::new(
                    StatusCode::CONFLICT,
                    cannot_replace(&files::path_of(&update.root, name), &why),
                )
                .into());
            }
            notes.push(update.keeps_deleted(&why));
            // The next start tries again.
            let earlier = |name: &String| Some((name.clone(), *update.before.as_ref()?.files.get(name)?));
            now.extend(plan.delete.iter().filter_map(earlier));
        }
        let mut with_old_file = update.before.as_ref().map(|before| before.with_old_file.clone()).unwrap_or_default();
        if !plan.send.is_empty() {
            if update.is_file && update.expected != Expected::Empty {
                with_old_file = running_with(front, &update.volume).await?;
            }
            let root = update.root.clone();
            let mut begun = Record { root: Some(root.clone()), ..update.before.clone().unwrap_or_default() };
            begun.unfinished.extend(plan.send.iter().cloned());
            secrets::write(&update.file, &serde_json::to_vec(&begun)?)?;
            update.before = Some(begun);
            let archive = spawn_blocking(move || files::pack(&root, &plan.send)).await?.map_err(invalid)?;
            let body = Body::from_stream(ReaderStream::with_capacity(tokio::fs::File::from(archive), 64 << 10));
            let sent = front.ask(Method::PUT, &update.url, body).await;
            sent.with_context(|| format!("cannot send {}", update.root.display()))?;
        }
        if let Some(id) = &update.starting {
            with_old_file.remove(id);
        }
        let after = Record {
            files: now,
            not_sent: plan.not_sent,
            kept: plan.kept,
            root: Some(update.root),
            unfinished: BTreeSet::new(),
            versions,
            folders,
            with_old_file,
        };
        if update.before.as_ref() != Some(&after) {
            secrets::write(&update.file, &serde_json::to_vec(&after)?)?;
        }
        Ok(())
    }
}

/// The ids of the running containers that have mounted the volume.
async fn running_with(front: &mut Front, volume: &str) -> Result<BTreeSet<String>> {
    let mut ids = BTreeSet::new();
    for container in front.get("/containers/json").await?.as_array().into_iter().flatten() {
        if container["Mounts"].to_string().contains(volume) {
            ids.extend(container["Id"].as_str().map(str::to_owned));
        }
    }
    Ok(ids)
}

async fn delete(front: &mut Front, url: &str, paths: Vec<&String>) -> Result<()> {
    for paths in paths.chunks(PATHS_PER_REQUEST) {
        front.ask(Method::PATCH, url, serde_json::to_vec(paths)?.into()).await?;
    }
    Ok(())
}

fn cannot_replace(path: &Path, why: &str) -> String {
    format!(
        "{} has changed between a file and a folder, and the old one cannot be deleted in the copy: {why}. Delete it \
         from inside a container, or remove the copy's volume",
        path.display()
    )
}

/// Names the unchanged files that the copy no longer has. They are not sent again, because they may be a database's.
fn missing_note(root: &Path, before: &Listing, now: &Listing, states: &States) -> Option<String> {
    let unchanged = now.iter().filter(|(name, own)| !own.is_directory() && before.get(*name) == Some(own));
    let names: Vec<String> =
        unchanged.map(|(name, _)| name).filter(|name| !states.contains_key(*name)).cloned().collect();
    (!names.is_empty()).then(|| {
        let paths = some_paths(root, &names);
        format!("a container or another machine has deleted the copy of {paths}; `touch` a file to send it again")
    })
}

#[cfg(test)]
mod tests {
    use super::{files::LocalState, *};

    #[test]
    fn files_that_others_have_deleted_in_the_copy_are_named() {
        let listing = |names: &[&str]| -> Listing {
            names
                .iter()
                .map(|name| ((*name).to_owned(), LocalState { size: 1, modified_ns: 1, mode: 0o100_644 }))
                .collect()
        };
        let kept = FileState { is_directory: false, size: 1, seconds: 0, nanoseconds: 1 };
        let now = listing(&["deleted", "kept", "new"]);
        let states = [("kept".to_owned(), kept)].into();
        let note = |before| missing_note(Path::new("/shop"), &listing(before), &now, &states);
        assert!(note(&["deleted", "kept"]).unwrap().contains("the copy of /shop/deleted;"));
        assert_eq!(note(&["kept"]), None);
    }
}
