//! Keeps the last good state of each app and task that the source reported.

use super::{
    App, AppId, Apps, Digest, Event, HealthState, ParsedApps, SkippedPart, Task, TaskId, TaskState, read::ParsedApp,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The known apps and tasks. They stay while the source is unreachable, or its answers are invalid or incomplete.
#[derive(Debug, Clone, Default)]
pub struct AppCache {
    apps: Apps,
    /// The health of tasks that an earlier process has saved. It applies until the source's first full answer.
    restored: BTreeMap<TaskId, bool>,
    /// Whether the cache has ever accepted a full answer.
    answered: bool,
    /// Whether the last full answer was unexpectedly empty. The cache accepts that only if the next one is empty too.
    doubted: bool,
    away: Option<String>,
    /// The apps that must be fetched, because the cache could not apply an event, such as the first task of a release.
    outdated: BTreeSet<AppId>,
}

/// The effect of an answer or an event on the cache.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Merge {
    /// The apps that were added, changed or removed.
    pub changed: BTreeSet<AppId>,
    /// The apps that keep their old state or tasks, because the answer was invalid or incomplete for them.
    pub kept: BTreeSet<AppId>,
    pub refused: Vec<SkippedPart>,
    /// Whether the answer was ignored because it was unexpectedly empty. The caller should fetch all apps again.
    pub doubted: bool,
}

/// The apps that the caller must fetch from the source after an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// The event was complete, or does not matter for traffic.
    Nothing,
    Apps(BTreeSet<AppId>),
    All,
}

impl AppCache {
    /// Starts with the health that an earlier process has saved, so that a restart does not forget it.
    #[must_use]
    pub fn with_task_health(task_health: BTreeMap<TaskId, bool>) -> Self {
        Self { restored: task_health, ..Self::default() }
    }

    #[must_use]
    pub fn apps(&self) -> &Apps {
        &self.apps
    }

    /// Whether the source has ever listed all apps. Until then, an empty cache does not mean that there are none.
    #[must_use]
    pub fn is_answered(&self) -> bool {
        self.answered
    }

    /// Returns the reason while the source is unreachable.
    #[must_use]
    pub fn away(&self) -> Option<&str> {
        self.away.as_deref()
    }

    /// Records that the source is unreachable, or that its answer was invalid. The known apps stay.
    pub fn source_unreachable(&mut self, why: String) {
        self.away = Some(why);
    }

    /// Lists the apps that wait for an instance to be ready, or for a release to be stable. No event reports either, so
    /// the caller must poll these apps.
    pub fn unready_apps(&self) -> impl Iterator<Item = &AppId> {
        let waits = |app: &&Arc<App>| {
            app.awaits_routes() || app.unready.iter().flatten().any(|task| app.tasks.contains_key(task))
        };
        self.apps.values().filter(waits).map(|app| &app.id)
    }

    #[must_use]
    pub fn digest(&self) -> Digest {
        Digest::of(&self.apps)
    }

    /// Applies a list of all apps. Apps that it lacks are removed, unless it is unexpectedly empty or partly
    /// unreadable.
    pub fn merge(&mut self, reading: ParsedApps) -> Merge {
        self.away = None;
        let mut merge = Merge { refused: reading.refused, ..Merge::default() };
        let may_have_apps = !self.apps.is_empty() || !self.answered;
        let is_empty = reading.apps.is_empty() && merge.refused.is_empty();
        // A new leader may answer before it has read its state, so an empty list only counts the second time.
        if is_empty && may_have_apps && !self.doubted {
            self.doubted = true;
            merge.doubted = true;
            merge.kept = self.apps.keys().cloned().collect();
            return merge;
        }
        self.doubted = false;
        self.answered = true;
        let unreadable: BTreeSet<AppId> = merge.refused.iter().filter_map(|refused| refused.app.clone()).collect();
        // An app without a readable id may be any of those that the answer does not list.
        let has_unreadable_id = merge.refused.iter().any(|refused| refused.app.is_none());
        let missing: Vec<AppId> = self.apps.keys().filter(|id| !reading.apps.contains_key(*id)).cloned().collect();
        for id in missing {
            if has_unreadable_id || unreadable.contains(&id) {
                merge.kept.insert(id);
            } else {
                self.apps.remove(&id);
                merge.changed.insert(id);
            }
        }
        self.store_apps(reading.apps, &mut merge);
        self.restored.clear();
        self.outdated.clear();
        merge
    }

    /// Applies an answer about single apps. The other apps stay as they are.
    pub fn merge_app(&mut self, reading: ParsedApps) -> Merge {
        self.away = None;
        let mut merge = Merge { refused: reading.refused, ..Merge::default() };
        merge.kept = merge.refused.iter().filter_map(|refused| refused.app.clone()).collect();
        self.outdated.retain(|id| !reading.apps.contains_key(id) && !merge.kept.contains(id));
        self.store_apps(reading.apps, &mut merge);
        merge
    }

    pub fn remove(&mut self, id: &AppId) -> Merge {
        self.away = None;
        self.outdated.remove(id);
        let gone = self.apps.remove(id).map(|_| id.clone());
        Merge { changed: gone.into_iter().collect(), ..Merge::default() }
    }

    /// Applies an event, and returns the apps that must be fetched to complete it.
    pub fn apply(&mut self, event: Event) -> (Merge, Next) {
        match event {
            Event::Task { app, id, task, is_unreachable } => self.apply_task(&app, &id, task, is_unreachable),
            Event::Health { app, instance, alive } => self.apply_health(&app, &instance, alive),
            Event::AppsChanged(apps) if apps.is_empty() => (Merge::default(), Next::Nothing),
            Event::AppsChanged(apps) => (Merge::default(), Next::Apps(apps)),
            Event::Changed => (Merge::default(), Next::All),
            Event::Other => (Merge::default(), Next::Nothing),
        }
    }

    fn apply_task(&mut self, id: &AppId, task: &TaskId, mut new: Option<Task>, is_unreachable: bool) -> (Merge, Next) {
        let is_known = |app: &&Arc<App>| !app.is_pod() && new.as_ref().is_none_or(|new| app.knows_version_of(new));
        // A task that is being killed still serves. While the app is outdated, the cache may lack its replacement.
        let waits = self.outdated.contains(id) && new.as_ref().is_some_and(|new| new.state == TaskState::Killing);
        let Some(app) = self.apps.get(id).filter(is_known).filter(|_| !waits) else { return self.await_answer(id) };
        let old = app.tasks.get(task).map(Arc::as_ref);
        if let (Some(old), Some(new)) = (old, &mut new) {
            new.verdict = old.verdict;
            new.started.clone_from(&old.started);
            new.version.clone_from(&old.version);
            // An update about a task that is being killed may lack its ports.
            if new.ports.is_empty() {
                new.ports.clone_from(&old.ports);
            }
            // The old address may be that of an agent that has moved.
            if new.addresses.is_empty() && (new.host.is_empty() || new.host == old.host) {
                new.addresses.clone_from(&old.addresses);
            }
        }
        if old == new.as_ref() && app.unreachable.contains(task) == is_unreachable {
            return (Merge::default(), Next::Nothing);
        }
        let is_new = old.is_none();
        // A new task of an earlier release may mean that this release has the routes again.
        let is_fallback =
            is_new && new.iter().flat_map(|new| &new.version).any(|version| app.releases.listed.contains_key(version));
        let next = if is_fallback { Next::Apps([id.clone()].into()) } else { next_after_change(app) };
        if let Some(app) = self.apps.get_mut(id).map(Arc::make_mut) {
            if is_new && let Some(unready) = &mut app.unready {
                unready.insert(task.clone());
            }
            if is_unreachable {
                app.unreachable.insert(task.clone());
            } else {
                app.unreachable.remove(task);
            }
        }
        (self.put_task(id, task.clone(), new), next)
    }

    /// A health event reports a single check. If the task has several, the app is fetched to learn whether all pass.
    fn apply_health(&mut self, id: &AppId, instance: &str, alive: bool) -> (Merge, Next) {
        let app = self.apps.get(id).filter(|app| !app.is_pod());
        let found = app.and_then(|app| Some((app, task_of_instance(app, instance)?)));
        let Some((app, task)) = found.filter(|(app, task)| app.definition_of(task).checks.len() <= 1) else {
            return self.await_answer(id);
        };
        let verdict = if alive { HealthState::Alive } else { HealthState::Dead };
        if task.verdict == verdict {
            return (Merge::default(), Next::Nothing);
        }
        let task = Task { verdict, ..Task::clone(task) };
        let next = next_after_change(app);
        (self.put_task(id, task.id.clone(), Some(task)), next)
    }

    fn await_answer(&mut self, id: &AppId) -> (Merge, Next) {
        self.outdated.insert(id.clone());
        (Merge::default(), Next::Apps([id.clone()].into()))
    }

    /// Replaces or removes one task.
    fn put_task(&mut self, app: &AppId, id: TaskId, task: Option<Task>) -> Merge {
        if let Some(app) = self.apps.get_mut(app).map(Arc::make_mut) {
            match task {
                Some(task) => app.tasks.insert(id, Arc::new(task)),
                None => app.tasks.remove(&id),
            };
        }
        Merge { changed: [app.clone()].into(), ..Merge::default() }
    }

    /// Stores the apps of an answer. Tasks that could not be read keep their old state.
    fn store_apps(&mut self, mut apps: BTreeMap<AppId, ParsedApp>, merge: &mut Merge) {
        for refused in &merge.refused {
            if let (Some(id), Some(task)) = (&refused.app, &refused.task)
                && let (Some(old), Some(new)) = (self.apps.get(id), apps.get_mut(id))
                && let Some(task) = old.tasks.get(&TaskId(task.clone()))
            {
                Arc::make_mut(&mut new.app).tasks.insert(task.id.clone(), Arc::clone(task));
            }
        }
        for (id, app) in apps {
            self.store_app(id, app, merge);
        }
    }

    /// Stores one app. If the answer lacks its tasks or their health, the old values stay.
    fn store_app(&mut self, id: AppId, reading: ParsedApp, merge: &mut Merge) {
        let ParsedApp { mut app, with_tasks, changed_at } = reading;
        let old = self.apps.get(&id);
        if let Some(old) = old
            && !with_tasks
        {
            Arc::make_mut(&mut app).tasks = old.tasks.clone();
            merge.kept.insert(id.clone());
        }
        if let Some((old, changed_at)) = old.zip(changed_at) {
            Arc::make_mut(&mut app).remember_releases(old, &changed_at);
        }
        let tasks = app.tasks.clone();
        for task in tasks.values().filter(|task| task.verdict == HealthState::Unknown) {
            let before = old.and_then(|old| old.tasks.get(&task.id)).map(|task| task.verdict);
            let verdict = match (before, self.restored.get(&task.id)) {
                (Some(HealthState::Alive), _) | (None, Some(true)) => HealthState::Alive,
                (Some(HealthState::Dead), _) | (None, Some(false)) => HealthState::Dead,
                _ => continue,
            };
            Arc::make_mut(&mut app).tasks.insert(task.id.clone(), Arc::new(Task { verdict, ..Task::clone(task) }));
        }
        if old.is_none_or(|old| **old != *app) {
            merge.changed.insert(id.clone());
            self.apps.insert(id, app);
        }
    }
}

/// Decides whether to fetch an app after one of its tasks has changed. No event reports that a task has become ready,
/// that an unreachable one was dropped, or that a release has got the routes. But some task changes in each such case.
fn next_after_change(app: &App) -> Next {
    let waits = app.unready.is_some() || !app.unreachable.is_empty() || app.releases.current.is_some();
    if waits { Next::Apps([app.id.clone()].into()) } else { Next::Nothing }
}

/// Returns the known health of all tasks, which the process saves for its next start.
#[must_use]
pub fn task_health(apps: &Apps) -> BTreeMap<TaskId, bool> {
    let tasks = apps.values().flat_map(|app| app.tasks.values()).filter(|task| task.verdict != HealthState::Unknown);
    tasks.map(|task| (task.id.clone(), task.verdict == HealthState::Alive)).collect()
}

/// Finds the task of an instance, in any of Marathon's forms of ids. The task `a_b.instance-<uuid>._app.1` belongs to
/// the instance `a_b.instance-<uuid>`. The task `a_b.<uuid>` belongs to an instance with the same id, or to
/// `a_b.marathon-<uuid>` or `a_b.instance-<uuid>`.
fn task_of_instance<'a>(app: &'a App, instance: &str) -> Option<&'a Arc<Task>> {
    let with_suffix = || {
        let prefix = TaskId(format!("{instance}."));
        let (id, task) = app.tasks.range::<_, TaskId>(&prefix..).next()?;
        id.0.starts_with(&prefix.0).then_some(task)
    };
    let without = |marker| {
        let (stem, uuid) = instance.rsplit_once(marker)?;
        app.tasks.get(&TaskId(format!("{stem}.{uuid}")))
    };
    let own = app.tasks.get(&TaskId(instance.to_owned()));
    own.or_else(with_suffix).or_else(|| without(".marathon-")).or_else(|| without(".instance-"))
}
