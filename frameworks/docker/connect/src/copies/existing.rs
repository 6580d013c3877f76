//! The copies of containers that exist: it updates them before a start or an exec, and reports those that are outdated.

use super::{
    Copies,
    conflict::quoted,
    container::Container,
    names,
    origin::{Origin, Origins},
    update::{Expected, Update},
};
use crate::front::{Front, Refusal};
use anyhow::Result;
use axum::{
    body::Body,
    http::{Method, StatusCode},
};
use docker_front_api::copies::{self, ListedCopy};
use std::{collections::BTreeSet, sync::Arc, time::Duration};
use tokio::time::sleep;

/// A script may list its containers all the time, and each check reads whole folders.
const CHECK_PAUSE: Duration = Duration::from_secs(2);

/// A request that starts a container.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Start {
    /// The engine leaves a running container alone.
    IfStopped,
    Again,
}

impl Copies {
    /// Updates the copies of the container at this path of the API, before it starts.
    pub(crate) async fn before_start(&self, front: &mut Front, path: &str, start: Start) -> Result<()> {
        if !self.has_records() {
            return Ok(());
        }
        let Some((container, listed)) = bind_mounts_of(front, path).await else { return Ok(()) };
        let mut notes = Vec::new();
        let updated = if container.is_running() && start == Start::IfStopped {
            self.send_edits(front, &container, &listed, &mut notes).await
        } else {
            self.update_all(front, &container, &listed, &mut notes).await
        };
        super::print(&notes);
        // An engine removes such a container after a failed start, and `docker run --rm` waits for that.
        if updated.is_err() && container.is_removed_at_its_end() && !container.is_running() {
            let _ = front.ask(Method::DELETE, &format!("{path}?v=1"), Body::empty()).await;
        }
        updated
    }

    async fn update_all(
        &self,
        front: &mut Front,
        container: &Container,
        listed: &[ListedCopy],
        notes: &mut Vec<String>,
    ) -> Result<()> {
        let _turn = self.turn.lock().await;
        let mut updates = Vec::new();
        for (copy, mut update) in self.own_updates(container, listed, notes)? {
            self.check_folder(front, container, copy, &update, notes).await?;
            update.starting = Some(container.id().to_owned());
            updates.push(update);
        }
        super::apply_all(front, updates, notes).await
    }

    /// Sends the edits for a running container. Returns warnings, because the command runs in any case.
    pub(crate) async fn before_exec(&self, front: &mut Front, path: &str) -> Vec<String> {
        let mut notes = Vec::new();
        if let Some((container, listed)) = bind_mounts_of(front, path).await
            && let Err(error) = self.send_edits(front, &container, &listed, &mut notes).await
        {
            notes.push(format!("the command runs with an outdated or incomplete copy of your files: {error:#}"));
        }
        super::print(&notes);
        notes
    }

    async fn send_edits(
        &self,
        front: &mut Front,
        container: &Container,
        listed: &[ListedCopy],
        notes: &mut Vec<String>,
    ) -> Result<()> {
        let _turn = self.turn.lock().await;
        let mut updates = Vec::new();
        for (copy, update) in self.own_updates(container, listed, notes)? {
            let path = update.root.display();
            if !update.is_file && !update.root.exists() && update.has_sent_files() {
                notes.push(format!(
                    "{path} has moved or gone, so no edits arrive; create the container again to send them"
                ));
                continue;
            }
            self.check_folder(front, container, copy, &update, notes).await?;
            if !update.keeps_deleted_files() && !update.is_outdated(container.id()).await? {
                continue;
            }
            if update.is_file {
                // A new version is a new file, and the running container has mounted the old one.
                notes.push(format!("the container has an outdated copy of {path}; restart it to get the changed file"));
            } else {
                updates.push(update);
            }
        }
        super::apply_all(front, updates, notes).await
    }

    /// The copies whose files are on this machine, each with its update. The others get a note.
    fn own_updates<'a>(
        &self,
        container: &Container,
        listed: &'a [ListedCopy],
        notes: &mut Vec<String>,
    ) -> Result<Vec<(&'a ListedCopy, Update)>> {
        let mut own = Vec::new();
        for copy in listed {
            match self.existing_update(container, copy)? {
                Some(update) => own.push((copy, update)),
                None => notes.push(of_other_machine(copy)),
            }
        }
        Ok(own)
    }

    /// A copy belongs to one folder. It only passes to a new folder at the same path if it has no data of containers.
    async fn check_folder(
        &self,
        front: &mut Front,
        container: &Container,
        copy: &ListedCopy,
        update: &Update,
        notes: &mut Vec<String>,
    ) -> Result<()> {
        let Update { volume, root, .. } = update;
        let origins = self.origins(copy)?;
        let present = Origin::at(copies::kind_of(volume).unwrap_or_default(), root);
        let recorded = origins.read(volume).and_then(|origin| origin.folder);
        if recorded.is_none() {
            return origins.write(volume, &present);
        }
        // A job that has deployed a project may have removed all of it. Its containers must still be able to start.
        let is_project_gone = !root.exists()
            && container.project_folder().into_iter().chain(root.parent()).any(|folder| !folder.exists());
        let is_same = recorded.zip(present.folder).is_some_and(|(earlier, now)| earlier.matches_at_same_path(now));
        if is_same || recorded == present.folder || update.is_file || is_project_gone {
            return Ok(());
        }
        match super::is_unchanged(front, &container.path, volume).await? {
            Some(false) => Err(Refusal::new(StatusCode::CONFLICT, of_removed_folder(container, update)).into()),
            Some(true) if present.folder.is_some() => origins.write(volume, &present),
            Some(true) => Ok(()),
            None => {
                notes.push(of_removed_folder(container, update));
                Ok(())
            }
        }
    }

    /// Asks for a check of the running containers. Users list those after an edit, as `compose up` does.
    pub(crate) fn request_check(&self) {
        self.check_requested.notify_one();
    }

    /// Prints which running containers have outdated copies, once for each copy until it is up to date again.
    pub(crate) async fn report_outdated(self: Arc<Self>, mut front: Front) {
        let mut reported = BTreeSet::new();
        loop {
            self.check_requested.notified().await;
            if self.has_records()
                && let Ok(notes) = Box::pin(self.outdated_notes(&mut front)).await
            {
                super::print(notes.difference(&reported));
                reported = notes;
            }
            sleep(CHECK_PAUSE).await;
        }
    }

    async fn outdated_notes(&self, front: &mut Front) -> Result<BTreeSet<String>> {
        let mut notes = BTreeSet::new();
        for running in front.get("/containers/json").await?.as_array().into_iter().flatten() {
            if !running["Mounts"].to_string().contains(copies::PREFIX) {
                continue;
            }
            let path = format!("/containers/{}", running["Id"].as_str().unwrap_or_default());
            let name = running["Names"][0].as_str().unwrap_or_default().trim_start_matches('/');
            let Some((container, listed)) = bind_mounts_of(front, &path).await else { continue };
            for copy in listed {
                // A folder that cannot be read any more counts as outdated, and the restart says why.
                if let Some(update) = self.existing_update(&container, &copy)?
                    && update.is_outdated(container.id()).await.unwrap_or(true)
                {
                    let path = update.root.display();
                    notes.insert(format!(
                        "{name} runs with an outdated copy of {path}; `docker restart {name}` sends yours"
                    ));
                }
            }
        }
        Ok(notes)
    }

    fn has_records(&self) -> bool {
        self.directory.as_ref().is_some_and(|directory| directory.exists())
    }

    fn origins<'a>(&'a self, copy: &'a ListedCopy) -> Result<Origins<'a>> {
        Ok(Origins { directory: self.directory()?, pool: &copy.pool })
    }

    /// Returns `None` if the files of this copy are on another machine.
    fn existing_update(&self, container: &Container, copy: &ListedCopy) -> Result<Option<Update>> {
        if !self.has_records() {
            return Ok(None);
        }
        let mut update = Update::new(self.directory()?, &container.path, copy, Expected::AsRecorded);
        // A container with docker.sock could name any path. So only paths that this machine has asked for are sent.
        let own = names::local_origin(self.origins(copy)?, &copy.volume, &copy.path, &self.secret()?);
        let recorded = update.before.as_ref().and_then(|before| before.root.clone());
        let Some(root) = recorded.or(own.map(|origin| origin.path)) else { return Ok(None) };
        update.root = root;
        Ok(Some(update))
    }
}

/// The container with the copies that stand for its bind mounts. Returns `None` if it has no copies, and also if the
/// front refuses, because the user's own request then gets the reason.
async fn bind_mounts_of(front: &mut Front, path: &str) -> Option<(Container, Vec<ListedCopy>)> {
    let mut listed = super::list(front, path).await.ok().filter(|listed| !listed.is_empty())?;
    let container = Container::inspect(front, path).await.ok()?;
    listed.retain(|copy| !container.names_volume(&copy.volume));
    Some((container, listed))
}

fn of_other_machine(copy: &ListedCopy) -> String {
    format!("the copy of {} is from another machine; create the container again to send yours", copy.path)
}

/// The command fetches into another folder, because the old copy must not overwrite the user's new files.
fn of_removed_folder(container: &Container, update: &Update) -> String {
    let root = update.root.display();
    let source = format!("{}:{}", container.id(), container.target_of(&update.volume).unwrap_or_default());
    format!(
        "{root} was removed or replaced, but the container has the copy of the earlier folder, with what containers \
         wrote there. To start afresh, create the container again, as with `docker compose up -d --force-recreate`. To \
         fetch that data into a new folder: `docker cp {}`",
        quoted([source, format!("{root}.earlier")].into_iter())
    )
}
