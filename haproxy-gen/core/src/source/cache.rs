//! Keeps the last good state of each app and task that the source reported.

use super::{
    App, AppId, Apps, Digest, Event, HealthState, ParsedApps, SkippedPart, Task, TaskId, TaskState, read::ParsedApp,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// Everything that is believed to run. It never shrinks because a source is away, answers garbage or does not say.
#[derive(Debug, Clone, Default)]
pub struct AppCache {
    apps: Apps,
    /// Verdicts of an earlier run, until the source gives its own.
    restored: BTreeMap<TaskId, bool>,
    /// Whether there was ever a full answer that was believed.
    answered: bool,
    /// Whether the last full answer was empty though there was something before, or nothing is known of before.
    doubted: bool,
    away: Option<String>,
    /// Apps with an event that only an answer can explain, such as the first task of a release.
    outdated: BTreeSet<AppId>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Merge {
    /// Apps that are different now, new or gone.
    pub changed: BTreeSet<AppId>,
    /// Apps that the answer did not properly tell of and that are kept as they were.
    pub kept: BTreeSet<AppId>,
    pub refused: Vec<SkippedPart>,
    /// Whether the answer was valid but empty, and is believed only when the next one says so too.
    pub doubted: bool,
}

/// What is to be asked of the source after an event.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Next {
    /// Nothing: the event said it all, or it is of no concern.
    Nothing,
    Apps(BTreeSet<AppId>),
    All,
}

impl AppCache {
    /// Begins with the verdicts of an earlier run, so that a restart does not forget who was healthy.
    #[must_use]
    pub fn with_task_health(task_health: BTreeMap<TaskId, bool>) -> Self {
        Self { restored: task_health, ..Self::default() }
    }

    #[must_use]
    pub fn apps(&self) -> &Apps {
        &self.apps
    }

    /// Whether the source ever said which apps there are. Until then that none is known means nothing.
    #[must_use]
    pub fn is_answered(&self) -> bool {
        self.answered
    }

    /// Why the source cannot be reached, while it cannot.
    #[must_use]
    pub fn away(&self) -> Option<&str> {
        self.away.as_deref()
    }

    /// Notes that the source cannot be reached or answers garbage; what is known stays.
    pub fn source_unreachable(&mut self, why: String) {
        self.away = Some(why);
    }

    /// The apps that wait for an instance to be ready, or for a release to be stable. No event tells of that, so the source
    /// has to be asked.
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

    /// Takes a full answer over: what it does not list is gone, unless the answer is doubtful.
    pub fn merge(&mut self, reading: ParsedApps) -> Merge {
        self.away = None;
        let mut merge = Merge { refused: reading.refused, ..Merge::default() };
        let news = !self.apps.is_empty() || !self.answered;
        let empty = reading.apps.is_empty() && merge.refused.is_empty() && news;
        // A leader that has just come up may answer before it has read its state: once is a hiccup, twice is the truth.
        if empty && !self.doubted {
            self.doubted = true;
            merge.doubted = true;
            merge.kept = self.apps.keys().cloned().collect();
            return merge;
        }
        self.doubted = false;
        self.answered = true;
        let unreadable: BTreeSet<AppId> = merge.refused.iter().filter_map(|refused| refused.app.clone()).collect();
        // An app without a readable id may be any of those that the answer does not list.
        let nameless = merge.refused.iter().any(|refused| refused.app.is_none());
        let missing: Vec<AppId> = self.apps.keys().filter(|id| !reading.apps.contains_key(*id)).cloned().collect();
        for id in missing {
            if nameless || unreadable.contains(&id) {
                merge.kept.insert(id);
            } else {
                self.apps.remove(&id);
                merge.changed.insert(id);
            }
        }
        self.take_all(reading.apps, &mut merge);
        self.restored.clear();
        self.outdated.clear();
        merge
    }

    /// Takes an answer about single apps over; it says nothing about the others.
    pub fn merge_app(&mut self, reading: ParsedApps) -> Merge {
        self.away = None;
        let mut merge = Merge { refused: reading.refused, ..Merge::default() };
        merge.kept = merge.refused.iter().filter_map(|refused| refused.app.clone()).collect();
        self.outdated.retain(|id| !reading.apps.contains_key(id) && !merge.kept.contains(id));
        self.take_all(reading.apps, &mut merge);
        merge
    }

    pub fn remove(&mut self, id: &AppId) -> Merge {
        self.away = None;
        self.outdated.remove(id);
        let gone = self.apps.remove(id).map(|_| id.clone());
        Merge { changed: gone.into_iter().collect(), ..Merge::default() }
    }

    /// Takes an event over as far as it goes, and says what is to be asked besides.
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
        // A task that is being killed still serves, and the task that replaces it may be what the cache lacks.
        let waits = self.outdated.contains(id) && new.as_ref().is_some_and(|new| new.state == TaskState::Killing);
        let Some(app) = self.apps.get(id).filter(is_known).filter(|_| !waits) else { return self.await_answer(id) };
        let old = app.tasks.get(task).map(Arc::as_ref);
        if let (Some(old), Some(new)) = (old, &mut new) {
            new.verdict = old.verdict;
            new.started.clone_from(&old.started);
            new.version.clone_from(&old.version);
            // Updates about a task that is being killed may come without what it was given.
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
        // An earlier release that gets a task may have got its routes back.
        let is_fallback =
            is_new && new.iter().flat_map(|new| &new.version).any(|one| app.releases.listed.contains_key(one));
        let next = if is_fallback { Next::Apps([id.clone()].into()) } else { next_after_change(app) };
        if let Some(app) = self.apps.get_mut(id).map(Arc::make_mut) {
            app.unready.iter_mut().filter(|_| is_new).for_each(|unready| drop(unready.insert(task.clone())));
            if is_unreachable {
                app.unreachable.insert(task.clone())
            } else {
                app.unreachable.remove(task)
            };
        }
        (self.put_task(id, task.clone(), new), next)
    }

    /// Such an event tells of one check alone. If a task has several, only an answer says whether all are passed.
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

    /// Takes the apps of an answer over. Tasks that could not be read stay as they were.
    fn take_all(&mut self, mut apps: BTreeMap<AppId, ParsedApp>, merge: &mut Merge) {
        for refused in &merge.refused {
            if let (Some(id), Some(task)) = (&refused.app, &refused.task)
                && let (Some(old), Some(new)) = (self.apps.get(id), apps.get_mut(id))
                && let Some(task) = old.tasks.get(&TaskId(task.clone()))
            {
                Arc::make_mut(&mut new.app).tasks.insert(task.id.clone(), Arc::clone(task));
            }
        }
        for (id, app) in apps {
            self.take(id, app, merge);
        }
    }

    /// Takes one app over, and keeps of the old one what the answer does not say.
    fn take(&mut self, id: AppId, reading: ParsedApp, merge: &mut Merge) {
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

/// What to ask after a task has changed. No event tells that another task has become ready, that an unreachable one is
/// forgotten, or that a release has got the routes. But each of those comes with the change of some task.
fn next_after_change(app: &App) -> Next {
    let waits = app.unready.is_some() || !app.unreachable.is_empty() || app.releases.current.is_some();
    if waits { Next::Apps([app.id.clone()].into()) } else { Next::Nothing }
}

/// What is known of the tasks' health, to be kept for the next run.
#[must_use]
pub fn task_health(apps: &Apps) -> BTreeMap<TaskId, bool> {
    let tasks = apps.values().flat_map(|app| app.tasks.values()).filter(|task| task.verdict != HealthState::Unknown);
    tasks.map(|task| (task.id.clone(), task.verdict == HealthState::Alive)).collect()
}

/// The task of an instance: `a_b.<uuid>` is its own, `a_b.instance-<uuid>._app.1` belongs to
/// `a_b.instance-<uuid>` and, as Marathon 1.4 and later write it, to `a_b.marathon-<uuid>`.
fn task_of_instance<'a>(app: &'a App, instance: &str) -> Option<&'a Arc<Task>> {
    let part = || {
        let prefix = TaskId(format!("{instance}."));
        let (id, task) = app.tasks.range::<_, TaskId>(&prefix..).next()?;
        id.0.starts_with(&prefix.0).then_some(task)
    };
    let without = |marker| {
        let (stem, uuid) = instance.rsplit_once(marker)?;
        app.tasks.get(&TaskId(format!("{stem}.{uuid}")))
    };
    let own = app.tasks.get(&TaskId(instance.to_owned()));
    own.or_else(part).or_else(|| without(".marathon-")).or_else(|| without(".instance-"))
}
