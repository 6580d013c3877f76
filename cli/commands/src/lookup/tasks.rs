//! Resolves a name to one task, or to the tasks of an app, a pod or a job.

use super::{
    is_over,
    names::{Named, matching},
};
use crate::job::Target;
use anyhow::{Result, bail};
use batch_api::{RankId, spec::Array};
use proffer_framework::operator::v1::{FrameworkRecord, TaskRecord};
use proto_types::{
    TaskId,
    task::{JOB_LABEL, PATH_LABEL},
};
use std::collections::{BTreeMap, BTreeSet};

/// The most tasks that a message lists.
const LISTED_MAX: usize = 5;

/// Tasks of one framework and one owner. At least one.
#[derive(Debug, Clone)]
pub(crate) struct Tasks {
    pub(crate) framework: String,
    pub(crate) owner: Owner,
    /// Whether the name was a task's id or a job's number.
    pub(crate) is_by_id: bool,
    part: Part,
    /// Ended ones too.
    pub(crate) all: Vec<TaskRecord>,
}

/// What a task runs for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Owner {
    /// An app or a pod, by its path.
    App(String),
    /// A job, by its number.
    Job(String),
    Framework,
}

/// Which of an owner's tasks are meant.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Part {
    Whole,
    /// Only those that were found, and no later ones.
    Found,
    /// The container of this name in every instance of a pod.
    Container(String),
    Elements(Array),
}

/// The tasks that a name means. It is read as a task's id, a job's number, a task's name, a pod's instance, a path and
/// `POD/CONTAINER`, in this order. All but paths may follow a framework and a slash.
pub(super) fn select(frameworks: &[FrameworkRecord], tasks: &[TaskRecord], name: &str) -> Result<Option<Tasks>> {
    let (within, short) = in_framework(frameworks, tasks, name);
    let among = |is_meant: &dyn Fn(&TaskRecord) -> bool| -> Vec<&TaskRecord> {
        within.iter().copied().filter(|task| is_meant(task)).collect()
    };
    if let Some(found) = of_one_owner(among(&|task| task.id == short), name, Part::Found)? {
        return Ok(Some(Tasks { is_by_id: true, ..found }));
    }
    if let Ok(Target { job, elements }) = short.parse::<Target>() {
        let job = Owner::Job(job.to_string());
        let part = elements.map_or(Part::Whole, Part::Elements);
        let of_job = among(&|task| Owner::of(task) == job && part.includes(task));
        refuse_shared_number(frameworks, &of_job, short)?;
        if let Some(found) = of_one_owner(of_job, name, part)? {
            return Ok(Some(Tasks { is_by_id: true, ..found }));
        }
    }
    let things = within.iter().map(|task| Named { id: &task.id, name: name_of(task) });
    let ids: BTreeSet<&str> = matching(short, things).into_iter().collect();
    if let Some(found) = of_one_owner(among(&|task| ids.contains(task.id.as_str())), name, Part::Found)? {
        return Ok(Some(Tasks { part: part_by_name(&found, short), ..found }));
    }
    match of_one_owner(among(&|task| instance_of(task) == Some(short)), name, Part::Found)? {
        Some(found) => Ok(Some(found)),
        None => at_path(tasks, name),
    }
}

/// Each batch framework numbers its own jobs, so even an ended job makes a number ambiguous.
fn refuse_shared_number(frameworks: &[FrameworkRecord], of_job: &[&TaskRecord], job: &str) -> Result<()> {
    let is_removed = |id: &str| frameworks.iter().any(|framework| framework.removed && framework.id == id);
    let ids: BTreeSet<&str> = of_job.iter().map(|task| task.framework_id.as_str()).collect();
    let names: Vec<String> = ids.into_iter().filter(|id| !is_removed(id)).map(|id| format!("{id}/{job}")).collect();
    if names.len() > 1 {
        bail!("several frameworks have a job {job}: name one of {}", names.join(", "));
    }
    Ok(())
}

/// The tasks of the framework before the name's last slash, and the rest of the name. Without a slash: all tasks.
fn in_framework<'a>(
    frameworks: &[FrameworkRecord],
    tasks: &'a [TaskRecord],
    name: &'a str,
) -> (Vec<&'a TaskRecord>, &'a str) {
    let Some((framework, short)) = name.rsplit_once('/') else { return (tasks.iter().collect(), name) };
    let ids = matching(framework, frameworks.iter().map(super::framework_names));
    // A user may see a task without its framework.
    let is_inside = |task: &&TaskRecord| task.framework_id == framework || ids.contains(&task.framework_id.as_str());
    (tasks.iter().filter(is_inside).collect(), short)
}

/// The tasks of an app or a job share their name, and so do those of a pod's container.
fn part_by_name(found: &Tasks, name: &str) -> Part {
    let task = &found.all[0];
    match instance_of(task) {
        _ if found.owner == Owner::Framework || task.id.eq_ignore_ascii_case(name) => Part::Found,
        Some(_) => Part::Container(name_of(task).to_owned()),
        None => Part::Whole,
    }
}

fn at_path(tasks: &[TaskRecord], name: &str) -> Result<Option<Tasks>> {
    let path = path_of(name);
    let (pod, container) = path.rsplit_once('/').unwrap_or_default();
    for (path, part) in [(path.as_str(), Part::Whole), (pod, Part::Container(container.to_owned()))] {
        let app = Owner::App(path.to_owned());
        let of_app = tasks.iter().filter(|task| Owner::of(task) == app && part.includes(task)).collect();
        if let Some(found) = of_one_owner(of_app, name, part)? {
            return Ok(Some(found));
        }
    }
    Ok(None)
}

/// The path of an app, a pod or a group, with one slash before each part.
pub(crate) fn path_of(name: &str) -> String {
    let parts: Vec<&str> = name.split('/').filter(|part| !part.is_empty()).collect();
    format!("/{}", parts.join("/"))
}

/// The tasks of the only owner that has active ones, or else of the owner whose task ended last.
fn of_one_owner(found: Vec<&TaskRecord>, name: &str, part: Part) -> Result<Option<Tasks>> {
    let key = |task: &TaskRecord| (task.framework_id.clone(), Owner::of(task));
    let Some(chosen) = found.iter().copied().max_by_key(|task| recency(task)).map(key) else { return Ok(None) };
    let active: Vec<&TaskRecord> = found.iter().copied().filter(|task| !is_over(task)).collect();
    if active.iter().any(|task| key(task) != chosen) {
        bail!("several running tasks are called {name}: name one of {}", listed(&active));
    }
    let all = found.into_iter().filter(|task| key(task) == chosen).cloned().collect();
    Ok(Some(Tasks { framework: chosen.0, owner: chosen.1, is_by_id: false, part, all }))
}

impl Tasks {
    /// The tasks that matter now, in the order of their ids. Of a job: the last attempt of each element. Otherwise the
    /// active tasks, or else the instance that ended last.
    pub(crate) fn current(&self) -> Vec<&TaskRecord> {
        let mut current: Vec<&TaskRecord> = self.all.iter().collect();
        let Some(newest) = self.all.iter().max_by_key(|task| recency(task)) else { return current };
        if matches!(self.owner, Owner::Job(_)) {
            let mut last = BTreeMap::new();
            for rank in self.all.iter().filter_map(rank_of) {
                let attempt = last.entry(rank.element).or_insert(rank.attempt);
                *attempt = rank.attempt.max(*attempt);
            }
            current.retain(|task| rank_of(task).is_none_or(|rank| last[&rank.element] == rank.attempt));
        } else if !is_over(newest) {
            current.retain(|task| !is_over(task));
        } else if instance_of(newest).is_some() {
            current.retain(|task| instance_of(task) == instance_of(newest));
        } else {
            current = vec![newest];
        }
        current.sort_by_key(|task| (rank_of(task), task.id.clone()));
        current
    }

    /// The first of the current tasks. It tells the user if there are others.
    pub(crate) fn first(&self, name: &str) -> &TaskRecord {
        let current = self.current();
        let first = current.iter().copied().find(|task| !is_over(task)).unwrap_or(current[0]);
        if current.len() > 1 {
            eprintln!("proffer: {name} has {} tasks; using {}", current.len(), first.id);
        }
        first
    }

    /// The only active task, or else the one that ended last.
    ///
    /// # Errors
    /// Several are active.
    pub(crate) fn only(&self, name: &str) -> Result<&TaskRecord> {
        let active: Vec<&TaskRecord> = self.current().into_iter().filter(|task| !is_over(task)).collect();
        if active.len() > 1 {
            bail!("{name} has {} running tasks: name one of {}", active.len(), listed(&active));
        }
        Ok(self.all.iter().max_by_key(|task| recency(task)).unwrap_or(&self.all[0]))
    }

    /// Whether the name also means tasks that start later.
    pub(crate) fn is_open(&self) -> bool {
        self.part != Part::Found
    }

    /// Whether the name means only some elements of a job.
    pub(crate) const fn is_elements(&self) -> bool {
        matches!(self.part, Part::Elements(_))
    }

    /// Whether the name means this task, which may have started later.
    pub(crate) fn includes(&self, task: &TaskRecord) -> bool {
        match self.part {
            Part::Found => self.all.iter().any(|found| found.id == task.id),
            _ => Owner::of(task) == self.owner && self.part.includes(task),
        }
    }
}

impl Owner {
    fn of(task: &TaskRecord) -> Self {
        let label = |label: &str| task.info.as_ref()?.labels.get(label).cloned();
        label(PATH_LABEL).map(Self::App).or_else(|| label(JOB_LABEL).map(Self::Job)).unwrap_or(Self::Framework)
    }
}

impl Part {
    fn includes(&self, task: &TaskRecord) -> bool {
        match self {
            Self::Whole | Self::Found => true,
            Self::Container(name) => instance_of(task).is_some() && name_of(task) == name,
            Self::Elements(elements) => {
                task.id.contains('_') && rank_of(task).is_some_and(|rank| elements.has(rank.element.index))
            }
        }
    }
}

fn name_of(task: &TaskRecord) -> &str {
    task.info.as_ref().map_or("", |info| &info.name)
}

/// The instance of a pod's task, whose id is `INSTANCE.CONTAINER`.
fn instance_of(task: &TaskRecord) -> Option<&str> {
    task.info.as_ref()?.labels.get(PATH_LABEL)?;
    task.id.strip_suffix(name_of(task))?.strip_suffix('.')
}

fn rank_of(task: &TaskRecord) -> Option<RankId> {
    RankId::of(&task.id.parse::<TaskId>().ok()?)
}

/// Greatest for the active task that changed last.
fn recency(task: &TaskRecord) -> (bool, u64) {
    (!is_over(task), task.latest.as_ref().map_or(0, |status| status.timestamp_ms))
}

fn listed(tasks: &[&TaskRecord]) -> String {
    let ids: Vec<_> = tasks.iter().take(LISTED_MAX).map(|task| format!("{}/{}", task.framework_id, task.id)).collect();
    match tasks.len().saturating_sub(LISTED_MAX) {
        0 => ids.join(", "),
        more => format!("{} and {more} more", ids.join(", ")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proffer_framework::operator::v1::{FrameworkInfo, TaskInfo, TaskState, TaskStatus};

    /// The current tasks that a name means.
    fn found(name: &str) -> Result<String, String> {
        // Framework, id, name, path or job, and the time of its end.
        let tasks = [
            ("F1", "shop_web.a", "web.shop", "/shop/web", 0),
            ("F1", "shop_web.b", "web.shop", "/shop/web", 0),
            ("F1", "shop_web.old", "web.shop", "/shop/web", 1),
            ("F1", "blog_web.a", "web.blog", "/blog/web", 0),
            ("F1", "pair.a.clock", "clock", "/pair", 0),
            ("F1", "pair.a.idle", "idle", "/pair", 0),
            ("F1", "pair.b.clock", "clock", "/pair", 0),
            ("F1", "gone.a.one", "one", "/gone", 1),
            ("F1", "gone.b.one", "one", "/gone", 2),
            ("F1", "gone.b.two", "two", "/gone", 3),
            ("F2", "1.1.0", "nap", "1", 1),
            ("F2", "2_2.1.0", "nap", "2", 2),
            ("F2", "2_2.2.0", "nap", "2", 3),
            ("F2", "2_10.1.0", "nap", "2", 0),
            ("F3", "1.1.0", "other", "1", 2),
            ("F4", "t", "t", "", 0),
            ("F5", "t", "t", "", 0),
            ("F4", "u", "u", "", 0),
            ("F5", "u", "u", "", 1),
        ];
        let tasks = tasks.map(|(framework, id, name, owner, timestamp_ms)| {
            let label = if owner.starts_with('/') { PATH_LABEL } else { JOB_LABEL };
            let labels = (!owner.is_empty()).then(|| (label.to_owned(), owner.to_owned())).into_iter().collect();
            let state = if timestamp_ms == 0 { TaskState::TaskRunning } else { TaskState::TaskFinished };
            TaskRecord {
                framework_id: framework.to_owned(),
                id: id.to_owned(),
                info: Some(TaskInfo { name: name.to_owned(), labels, ..TaskInfo::default() }),
                latest: Some(TaskStatus { state: state.into(), timestamp_ms, ..TaskStatus::default() }),
                ..TaskRecord::default()
            }
        });
        let info = Some(FrameworkInfo { name: "batch".to_owned(), ..FrameworkInfo::default() });
        let frameworks = [FrameworkRecord { id: "F2".to_owned(), info, ..FrameworkRecord::default() }];
        let found = select(&frameworks, &tasks, name).map_err(|error| error.to_string())?;
        let shown = |found: Tasks| {
            let ids: Vec<&str> = found.current().iter().map(|task| task.id.as_str()).collect();
            format!("{} {}", found.framework, ids.join(" "))
        };
        Ok(found.map(shown).unwrap_or_default())
    }

    #[test]
    fn every_form_of_a_name_means_its_current_tasks() {
        for (names, expected) in [
            ("/shop/web shop/web //shop/web/ web.shop WEB.SHOP F1/web.shop", "F1 shop_web.a shop_web.b"),
            ("shop_web.old F1/shop_web.old SHOP_WEB.OLD", "F1 shop_web.old"),
            ("/pair pair", "F1 pair.a.clock pair.a.idle pair.b.clock"),
            ("clock /pair/clock pair/clock", "F1 pair.a.clock pair.b.clock"),
            ("pair.a", "F1 pair.a.clock pair.a.idle"),
            ("/gone", "F1 gone.b.one gone.b.two"),
            ("2 nap batch/2 batch/nap 2_1-10", "F2 2_2.2.0 2_10.1.0"),
            ("2_2", "F2 2_2.2.0"),
            ("batch/1 F2/1", "F2 1.1.0"),
            ("F3/1", "F3 1.1.0"),
            ("u", "F4 u"),
            ("/shop /clock /t / 3 2_3 F2/1_0 shop/t /shop/web/web.shop", ""),
        ] {
            for name in names.split(' ') {
                assert_eq!(found(name).as_deref(), Ok(expected), "{name}");
            }
        }
    }

    #[test]
    fn a_name_that_several_running_owners_share_is_refused() {
        assert_eq!(found("t").unwrap_err(), "several running tasks are called t: name one of F4/t, F5/t");
        assert_eq!(found("1").unwrap_err(), "several frameworks have a job 1: name one of F2/1, F3/1");
        assert!(found("web").unwrap_err().ends_with("F1/shop_web.b, F1/blog_web.a"));
    }
}
