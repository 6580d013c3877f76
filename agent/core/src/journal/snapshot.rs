//! Expresses the agent's state as a short list of facts. Each new journal file begins with such a snapshot.

use super::fact::{ExecutorStart, Fact, LaunchRecord, UpdateRecord};
use crate::{
    Agent,
    executors::Executor,
    frameworks::{Framework, FrameworkState},
    tasks::{GroupId, Task},
};
use proto_types::{
    AgentId, ExecutorId, FrameworkId, GpuDevice, Role, TaskId, TaskInfo, TaskKey,
    weight::{BATCH_MAX, batches},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// The executor, role, user and group that the tasks of one launch record share.
type LaunchKey = (ExecutorId, Role, Option<String>, Option<GroupId>);

impl Agent {
    /// Returns facts from which the agent's current state can be rebuilt.
    #[must_use]
    pub fn snapshot(&self) -> Vec<Fact> {
        let mut facts = vec![Fact::EpochSeen(self.epoch)];
        for (framework, tasks) in self.forgotten.by_framework() {
            facts.push(Fact::TasksForgotten { framework, tasks });
        }
        for (id, framework) in &self.frameworks.by_id {
            framework_facts(id, framework, &mut facts);
        }
        match (self.id.clone(), self.cluster.clone(), AgentId::new("none")) {
            (Some(agent), Some(cluster), _) => facts.push(Fact::Identified { agent, cluster }),
            // The agent was marked as GONE, so it has a cluster but no id. Only the fact `Identified` can restore the
            // cluster, and that fact needs an agent id. So the snapshot uses the dummy id "none". The next fact,
            // `Abandoned`, removes that id again.
            (None, Some(cluster), Ok(agent)) => facts.extend([Fact::Identified { agent, cluster }, Fact::Abandoned]),
            _ => {}
        }
        facts
    }
}

fn framework_facts(id: &FrameworkId, framework: &Framework, facts: &mut Vec<Fact>) {
    let starting = |executor: &Executor| {
        Fact::ExecutorStarting(Box::new(ExecutorStart {
            framework: id.clone(),
            info: executor.info.clone(),
            token: executor.token.clone(),
            role: executor.role.clone(),
            user: executor.user.clone(),
            gpus: executor.gpus.clone(),
        }))
    };
    facts.extend(framework.executors.values().map(starting));
    let active = framework.tasks.values().filter(|task| task.info.is_some());
    let (from_earlier_start, present): (Vec<_>, Vec<_>) = active.partition(|task| task.is_from_earlier_start);
    let orphaning: BTreeSet<_> = from_earlier_start.iter().map(|task| &task.executor).collect();
    launch_facts(id, from_earlier_start, facts);
    // The executors in `orphaning` were restarted after the tasks above were launched. A second `ExecutorStarting` fact
    // records such a restart. On replay, that fact makes the executor adopt the tasks above instead of starting them
    // again. The tasks in `present` come after the fact, so it does not affect them.
    let again = orphaning.into_iter().filter_map(|executor| framework.executors.get(executor));
    facts.extend(again.map(starting));
    launch_facts(id, present, facts);
    for (task_id, task) in &framework.tasks {
        update_facts(&TaskKey { framework: id.clone(), task: task_id.clone() }, task, facts);
    }
    if framework.state != FrameworkState::Active {
        facts.push(Fact::FrameworkShutDown(id.clone()));
    }
}

/// Appends the launches of these tasks in records of bounded size. A task group always stays in one record.
fn launch_facts(id: &FrameworkId, tasks: Vec<&Task>, facts: &mut Vec<Fact>) {
    let mut launches: BTreeMap<LaunchKey, Vec<Arc<TaskInfo>>> = BTreeMap::new();
    let mut gpus: BTreeMap<TaskId, Vec<GpuDevice>> = BTreeMap::new();
    for task in tasks {
        let Some(info) = &task.info else {
            debug_assert!(false, "the caller passes only tasks that have a description");
            continue;
        };
        if !task.gpus.is_empty() {
            gpus.insert(info.id.clone(), task.gpus.clone());
        }
        let common = (task.executor.clone(), task.role.clone(), task.user.clone(), task.group);
        launches.entry(common).or_default().push(Arc::clone(info));
    }
    for ((executor, role, user, group), tasks) in launches {
        let record = |tasks: Vec<Arc<TaskInfo>>| {
            let gpus = tasks.iter().filter_map(|task| gpus.get_key_value(&task.id));
            let gpus = gpus.map(|(task, gpus)| (task.clone(), gpus.clone())).collect();
            Fact::TaskLaunched(Box::new(LaunchRecord {
                framework: id.clone(),
                executor: executor.clone(),
                tasks,
                group: group.is_some(),
                role: role.clone(),
                user: user.clone(),
                gpus,
            }))
        };
        if group.is_some() {
            facts.push(record(tasks));
        } else {
            facts.extend(batches(tasks, BATCH_MAX).into_iter().map(record));
        }
    }
}

fn update_facts(key: &TaskKey, task: &Task, facts: &mut Vec<Fact>) {
    if task.sequence == 0 {
        return;
    }
    let record = |status: &proto_types::TaskStatus| {
        let number = if status.sequence == task.sequence { task.number } else { 0 };
        Fact::UpdateMade(Box::new(UpdateRecord {
            framework: key.framework.clone(),
            status: status.clone(),
            number,
            role: task.role.clone(),
        }))
    };
    if task.unacknowledged.is_empty() {
        facts.push(record(&task.latest));
        facts.push(Fact::UpdateAcknowledged { key: key.clone(), sequence: task.sequence });
        return;
    }
    facts.extend(task.unacknowledged.iter().map(record));
}
