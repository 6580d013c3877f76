//! Removes the sandboxes of ended tasks after a delay, or earlier if the disk is getting full.

mod ages;
mod ended;
mod pressure;

use crate::{completed_tasks::CompletedTasks, read_model::Model, resources::disk, sandbox::executor_files};
use agent_executor::{
    layout::Layout,
    sandbox::{
        replacement::remove_tree,
        user_cache,
        volumes::{MEMBERS, leads_to},
    },
};
use ages::Ages;
use pressure::Pressure;
use proto_types::{ExecutorId, FrameworkId, link::PastTask};
use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    time::{Duration, SystemTime},
};
use tokio::sync::mpsc;
use tracing::{info, warn};

/// Groups of marks that may wait; a sandbox that is not marked counts from when it was last written.
const MARKS_MAX: usize = 1024;

/// What was made so recently is still being made.
const AGE_MIN: Duration = Duration::from_secs(600);
/// Between two times that sandboxes are marked, so that short tasks are marked many at once.
const MARKS_PAUSE: Duration = Duration::from_millis(100);

/// In the work directory: what is just being removed.
const TRASH: &str = "removed";

/// A sandbox whose task is over.
#[derive(Debug)]
pub(crate) struct EndedSandbox(pub(crate) Box<PastTask>);

#[derive(Debug, Clone, Copy)]
pub(crate) struct Policy {
    /// How long they are kept while the disk has its headroom.
    pub(crate) delay: Duration,
    /// The part of the disk that is to stay free.
    pub(crate) headroom: f64,
    /// How often it is looked.
    pub(crate) interval: Duration,
}

/// The channel that notifies the collector of sandboxes whose tasks are over.
pub(crate) fn marks() -> (mpsc::Sender<Vec<EndedSandbox>>, mpsc::Receiver<Vec<EndedSandbox>>) {
    mpsc::channel(MARKS_MAX)
}

/// Collects until nobody can tell of sandboxes any more.
pub(crate) async fn run(
    mut retired: mpsc::Receiver<Vec<EndedSandbox>>,
    layout: Layout,
    model: Model,
    completed_tasks: CompletedTasks,
    policy: Policy,
) {
    let mut marks = Vec::new();
    let mut ages = Ages::default();
    let mut pressure = Pressure::default();
    let mut ticker = tokio::time::interval(policy.interval);
    loop {
        let layout = layout.clone();
        let completed_tasks = completed_tasks.clone();
        tokio::select! {
            count = retired.recv_many(&mut marks, MARKS_MAX) => {
                if count == 0 {
                    return;
                }
                let marks: Vec<EndedSandbox> = std::mem::take(&mut marks).into_iter().flatten().collect();
                let model = model.clone();
                let work = move || {
                    ended::collect(&layout, &model);
                    mark(&layout, &marks, &mut ages);
                    completed_tasks.add(marks.into_iter().map(|EndedSandbox(task)| *task));
                    ages
                };
                ages = tokio::task::spawn_blocking(work).await.unwrap_or_default();
                tokio::time::sleep(MARKS_PAUSE).await;
            }
            _ = ticker.tick() => {
                let model = model.clone();
                let work = move || {
                    collect(&layout, &model, policy, &completed_tasks, (&mut ages, &mut pressure));
                    (ages, pressure)
                };
                (ages, pressure) = tokio::task::spawn_blocking(work).await.unwrap_or_default();
            }
        }
    }
}

/// From now on the sandboxes' time runs.
fn mark(layout: &Layout, retired: &[EndedSandbox], ages: &mut Ages) {
    for EndedSandbox(task) in retired {
        let path = layout.sandbox(&task.key.framework, &task.key.task);
        // A task that never started has no sandbox. The next collection finds that out, and forgets the task.
        ages.insert(touch(&path).unwrap_or(SystemTime::UNIX_EPOCH), task.key.clone());
    }
}

fn collect(
    layout: &Layout,
    model: &Model,
    policy: Policy,
    completed_tasks: &CompletedTasks,
    (ages, pressure): (&mut Ages, &mut Pressure),
) {
    ended::collect(layout, model);
    let scanned = ages.scan_if_due(layout);
    let (mut removed, mut gone) = ages.collect(layout, model, policy.delay);
    let mut relief = pressure.relieve((layout, model, policy), ages, &|part| disk::has_less_than(layout.root(), part));
    if !relief.gone.is_empty() {
        warn!(removed = relief.gone.len(), "removed sandboxes of ended tasks early, because the disk is getting full");
    }
    let has_relieved = !relief.gone.is_empty();
    gone.append(&mut relief.gone);
    let keep = if relief.is_urgent { Duration::ZERO } else { policy.delay };
    if scanned {
        completed_tasks.retain(|key| {
            layout.sandbox(&key.framework, &key.task).exists() || executor_files::are_kept(layout, completed_tasks, key)
        });
    } else if !gone.is_empty() {
        completed_tasks.retain(|key| !gone.contains(key) || executor_files::are_kept(layout, completed_tasks, key));
    }
    // A shared directory becomes due with its last sandbox, or later if it was still new then.
    if scanned || removed > 0 || has_relieved || keep < AGE_MIN {
        removed += collect_shared(layout) + sweep_shared(layout) + collect_user_caches(layout);
    }
    if ages.are_executors_due(keep) {
        for root in [layout.runs(), layout.executor_sandboxes()] {
            removed += collect_executors(&root, &layout.root().join(TRASH), model, keep);
        }
    }
    if removed > 0 {
        info!(removed, "removed sandboxes of ended tasks");
    }
}

/// Directories that tasks had in common go with the last of their sandboxes. A new one may have no members yet.
fn collect_shared(layout: &Layout) -> u32 {
    let mut removed = 0;
    for (path, framework) in directories(&layout.shared()) {
        let sandboxes = layout.sandboxes().join(framework);
        for (path, _) in directories(&path) {
            if is_old(&path, AGE_MIN) && !has_members(&path, &sandboxes) {
                removed += remove_shared(&path, layout, &sandboxes);
            }
        }
        let _ = fs::remove_dir(&path);
    }
    removed
}

fn collect_user_caches(layout: &Layout) -> u32 {
    let is_used = |place: &Path| user_cache::is_used(layout, place, AGE_MIN);
    let trash = layout.root().join(TRASH);
    let unused = directories(&layout.user_caches()).into_iter().filter(|(place, _)| !is_used(place));
    unused.map(|(place, _)| remove_unless(&place, &trash, || is_used(&trash))).sum()
}

/// Whether any task that has the directory in common with others still has its sandbox; also if nobody can tell.
fn has_members(common: &Path, sandboxes: &Path) -> bool {
    let is_there = |member: io::Result<fs::DirEntry>| sandboxes.join(member?.file_name()).try_exists();
    match fs::read_dir(common.join(MEMBERS)) {
        Ok(mut members) => members.any(|member| is_there(member).unwrap_or(true)),
        Err(error) => error.kind() != io::ErrorKind::NotFound,
    }
}

/// Removes a directory that tasks had in common, unless another one has just joined.
fn remove_shared(common: &Path, layout: &Layout, sandboxes: &Path) -> u32 {
    let files = leads_to(common, &layout.shared_files());
    let trash = &layout.root().join(TRASH);
    if trash.exists() && remove(trash) == 0 || fs::rename(common, trash).is_err() {
        return 0;
    }
    if has_members(trash, sandboxes) {
        if fs::rename(trash, common).is_err() {
            // Others have made it anew already. Whoever joined this one keeps its files, under a name that is free.
            let free = files.ok().and_then(|files| Some(common.with_extension(files.file_name()?)));
            free.map(|free| fs::rename(trash, free));
        }
        return 0;
    }
    let removed = files.map_or(0, |files| remove(&files));
    remove(trash);
    removed
}

fn shared_files(layout: &Layout) -> io::Result<BTreeSet<PathBuf>> {
    let mut files = BTreeSet::new();
    for framework in fs::read_dir(layout.shared())? {
        for common in fs::read_dir(framework?.path())? {
            match leads_to(&common?.path(), &layout.shared_files()) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                link => files.extend(link),
            }
        }
    }
    Ok(files)
}

/// Files that nothing leads to any more, because their removal was cut short.
fn sweep_shared(layout: &Layout) -> u32 {
    // Whoever cannot see what is in use removes nothing.
    let Ok(known) = shared_files(layout) else { return 0 };
    let lost = directories(&layout.shared_files()).into_iter().filter(|(path, _)| !known.contains(path));
    lost.filter(|(path, _)| is_old(path, AGE_MIN)).map(|(path, _)| remove(&path)).sum()
}

/// The directories of executors that ended; their time runs from when they were last seen alive.
fn collect_executors(root: &Path, trash: &Path, model: &Model, keep: Duration) -> u32 {
    let mut removed = 0;
    for (path, framework) in directories(root) {
        let Ok(framework) = framework.parse::<FrameworkId>() else { continue };
        for (path, executor) in directories(&path) {
            let Ok(executor) = executor.parse::<ExecutorId>() else { continue };
            let may_live = || model.may_live(&framework, &executor);
            if model.is_recovered() && may_live() {
                let _ = touch(&path);
            } else if is_old(&path, keep) && !may_live() {
                removed += remove_unless(&path, trash, may_live);
            }
        }
        let _ = fs::remove_dir(&path);
    }
    removed
}

/// Removes a directory that may be wanted again at any moment: set aside first, and put back if it is.
fn remove_unless(path: &Path, trash: &Path, wanted: impl Fn() -> bool) -> u32 {
    if trash.exists() && remove(trash) == 0 {
        return 0;
    }
    if let Err(error) = fs::rename(path, trash) {
        warn!(path = %path.display(), %error, "cannot remove a directory");
        return 0;
    }
    // Whoever wants it only now makes a new one, and then this one does not go back.
    if wanted() && fs::rename(trash, path).is_ok() {
        return 0;
    }
    remove(trash)
}

fn is_old(path: &Path, keep: Duration) -> bool {
    modified(path).and_then(|modified| modified.elapsed().ok()).is_some_and(|age| age >= keep)
}

fn touch(directory: &Path) -> io::Result<SystemTime> {
    let now = SystemTime::now();
    fs::File::open(directory)?.set_modified(now).map(|()| now)
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|metadata| metadata.modified()).ok()
}

fn remove(path: &Path) -> u32 {
    match remove_tree(path) {
        Ok(()) => 1,
        Err(error) => {
            warn!(path = %path.display(), %error, "cannot remove a sandbox");
            0
        }
    }
}

fn directories(path: &Path) -> Vec<(std::path::PathBuf, String)> {
    let read = || -> io::Result<Vec<_>> {
        let entries = fs::read_dir(path)?.filter_map(Result::ok);
        let named = entries.filter_map(|entry| Some((entry.path(), entry.file_name().into_string().ok()?)));
        Ok(named.collect())
    };
    read().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use agent_core::{Change, ExecutorView};
    use agent_executor::sandbox::volumes::FILES;
    use proto_types::{Role, TaskId, TaskKey, TaskState, TaskStatus, status::Source, time::Wall};

    const DAY: Duration = Duration::from_secs(24 * 3600);

    /// The first collection after a start.
    fn collect(layout: &Layout, model: &Model, policy: Policy) {
        super::collect(
            layout,
            model,
            policy,
            &CompletedTasks::open(layout.root().join("past")),
            (&mut Ages::default(), &mut Pressure::default()),
        );
    }

    fn key(task: &str) -> TaskKey {
        TaskKey { framework: FrameworkId::new("f").unwrap(), task: TaskId::new(task).unwrap() }
    }

    fn sandbox(layout: &Layout, task: &str, age: Duration) -> std::path::PathBuf {
        let path = layout.sandbox(&key(task).framework, &key(task).task);
        fs::create_dir_all(&path).unwrap();
        fs::write(path.join("stdout"), "text").unwrap();
        fs::File::open(&path).unwrap().set_modified(SystemTime::now() - age).unwrap();
        path
    }

    fn model(task: &str, state: TaskState) -> Model {
        Model::with_task(key(task), state)
    }

    #[test]
    fn old_sandboxes_go_and_those_of_tasks_that_run_stay() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let paths =
            [("old", 8 * DAY), ("new", DAY / 2), ("running", 8 * DAY)].map(|(task, age)| sandbox(&layout, task, age));
        let policy = Policy { delay: 7 * DAY, headroom: 0.0, interval: DAY };
        collect(&layout, &model("running", TaskState::Running), policy);
        let there = paths.map(|path| path.exists());
        assert_eq!(there, [false, true, true]);
    }

    #[test]
    fn what_tasks_had_in_common_goes_with_the_last_of_their_sandboxes() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let common = layout.shared().join("f/both");
        let files = layout.shared_files().join("secret");
        fs::create_dir_all(&files).unwrap();
        fs::create_dir_all(common.join(MEMBERS).join("a")).unwrap();
        std::os::unix::fs::symlink(&files, common.join(FILES)).unwrap();
        let sandbox = sandbox(&layout, "a", Duration::ZERO);
        let age = |age| fs::File::open(&common).unwrap().set_modified(SystemTime::now() - age).unwrap();
        age(DAY);
        assert_eq!((collect_shared(&layout), files.exists()), (0, true));
        fs::remove_dir_all(sandbox).unwrap();
        age(Duration::ZERO);
        assert_eq!((collect_shared(&layout), files.exists()), (0, true), "others may be about to join");
        age(DAY);
        assert_eq!((sweep_shared(&layout), collect_shared(&layout)), (0, 1));
        assert!(!files.exists() && !common.exists());
        fs::create_dir_all(&files).unwrap();
        fs::File::open(&files).unwrap().set_modified(SystemTime::now() - DAY).unwrap();
        assert_eq!((sweep_shared(&layout), files.exists()), (1, false), "nothing leads there");
    }

    #[test]
    fn what_ended_executors_left_goes_and_what_others_need_stays() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let model = Model::empty();
        let view = ExecutorView { resources: "".parse().unwrap(), connected: false, pid: 0, tasks: 0, restarts: 0 };
        let lives = ExecutorId::new("lives").unwrap();
        model.apply(vec![Change::Executor(key("a").framework, lives.clone(), view)]);
        let make = |id: &ExecutorId| {
            let path = layout.run(&key("a").framework, id);
            fs::create_dir_all(&path).unwrap();
            fs::File::open(&path).unwrap().set_modified(SystemTime::now() - 8 * DAY).unwrap();
            path
        };
        let ended = make(&ExecutorId::built_in());
        let lives = make(&lives);
        collect(&layout, &model, Policy { delay: 7 * DAY, headroom: 0.0, interval: DAY });
        assert_eq!((ended.exists(), lives.exists()), (false, true));
        collect_executors(&layout.runs(), &layout.root().join(TRASH), &Model::empty(), 7 * DAY);
        assert!(lives.exists(), "its time runs from its end, however long it has lived");
    }

    #[test]
    fn what_is_wanted_again_while_it_is_removed_is_there() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("run");
        let trash = directory.path().join(TRASH);
        let make = |name: &str| {
            fs::create_dir_all(&path).unwrap();
            fs::write(path.join(name), "").unwrap();
        };
        let names = || fs::read_dir(&path).map_or(0, |entries| entries.count());
        make("old");
        assert_eq!((remove_unless(&path, &trash, || true), names()), (0, 1), "it is put back");
        let made_anew = || {
            make("one");
            make("two");
            true
        };
        assert_eq!((remove_unless(&path, &trash, made_anew), names()), (1, 2), "the new one stays");
        assert_eq!((remove_unless(&path, &trash, || false), names()), (1, 0));
        assert!(!trash.exists());
    }

    #[test]
    fn nothing_goes_before_it_is_known_what_runs() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let path = sandbox(&layout, "a", 8 * DAY);
        let policy = Policy { delay: 7 * DAY, headroom: 0.0, interval: DAY };
        collect(&layout, &Model::default(), policy);
        assert!(path.exists());
        collect(&layout, &Model::empty(), policy);
        assert!(!path.exists());
    }

    #[test]
    fn the_time_of_a_sandbox_runs_from_the_end_of_its_task() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let path = sandbox(&layout, "silent", 8 * DAY);
        let retired = |task: &str| {
            let latest = TaskStatus::new(key(task).task, TaskState::Failed, Source::Executor, Wall(1));
            EndedSandbox(Box::new(PastTask::new(key(task), ExecutorId::built_in(), Role::any(), None, latest)))
        };
        mark(&layout, &[retired("silent"), retired("never started")], &mut Ages::default());
        collect(&layout, &Model::empty(), Policy { delay: 1000 * DAY, headroom: 0.0, interval: DAY });
        assert!(path.exists());
    }

    #[test]
    fn between_scans_only_sandboxes_that_are_due_are_looked_at() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let mut ages = Ages::default();
        for (task, days) in [("young", 1), ("written", 8), ("running", 8)] {
            sandbox(&layout, task, days * DAY);
        }
        assert!(ages.scan_if_due(&layout) && !ages.scan_if_due(&layout));
        // Only a look at the disk shows these ages.
        for (task, days) in [("young", 8), ("written", 1)] {
            sandbox(&layout, task, days * DAY);
        }
        assert_eq!(ages.collect(&layout, &model("running", TaskState::Running), 7 * DAY).0, 0);
        let idle = Model::empty();
        assert_eq!(ages.collect(&layout, &idle, 7 * DAY).0, 0, "a task that has just ended has no mark yet");
        assert_eq!(ages.collect(&layout, &idle, DAY / 2), (2, [key("written"), key("young")].into()));
    }
}
