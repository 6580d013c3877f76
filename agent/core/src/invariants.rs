//! The invariants that must hold after every input. Each check has a name.

use crate::{
    Agent,
    frameworks::{Framework, FrameworkState},
    journal::recover::UPDATES_LOST_MAX,
    resources::cores::CoreLoad,
};
use proto_types::{FrameworkId, Resources};
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub rule: &'static str,
    /// The affected object, and the values that break the rule.
    pub detail: String,
}

impl Agent {
    #[must_use]
    pub fn check(&self) -> Vec<Violation> {
        let mut violations = Vec::new();
        self.check_used(&mut violations);
        self.check_indexes(&mut violations);
        self.check_gpus(&mut violations);
        self.check_cores(&mut violations);
        self.check_connections(&mut violations);
        for (id, framework) in &self.frameworks.by_id {
            self.check_framework_state(id, framework, &mut violations);
            check_tasks(id, framework, &mut violations);
            check_executors(id, framework, &mut violations);
        }
        violations
    }

    fn check_used(&self, violations: &mut Vec<Violation>) {
        let mut used = Resources::default();
        for framework in self.frameworks.by_id.values() {
            for task in framework.tasks.values().filter(|task| !task.is_over()) {
                used.add(&task.info.as_ref().map(|info| info.resources.as_registered()).unwrap_or_default());
            }
            for executor in framework.executors.values() {
                used.add(&executor.info.resources.as_registered());
            }
        }
        if used != self.frameworks.used {
            let detail = format!("the tasks use {used}, the books say {}", self.frameworks.used);
            violations.push(Violation { rule: "what is used is what tasks and executors use", detail });
        }
        if !self.shrunk && !self.info.resources.contains(&used) {
            let detail = format!("used {used} of {}", self.info.resources);
            violations.push(Violation { rule: "no more is used than there is", detail });
        }
    }

    fn check_indexes(&self, violations: &mut Vec<Violation>) {
        let with_gpus = self.frameworks.select(|task| !task.is_over() && !task.gpus.is_empty());
        let in_groups = self.frameworks.select(|task| !task.is_over() && task.group.is_some());
        let members: BTreeSet<_> = self.frameworks.members.values().flatten().collect();
        if with_gpus.iter().ne(&self.frameworks.with_gpus) || in_groups.iter().ne(members) {
            let detail = format!("with GPUs: {with_gpus:?}, in groups: {in_groups:?}");
            violations.push(Violation { rule: "the indexes match the tasks", detail });
        }
    }

    fn check_cores(&self, violations: &mut Vec<Violation>) {
        let mut load = CoreLoad::default();
        let tasks = self.frameworks.by_id.values().flat_map(|framework| framework.tasks.values());
        for info in tasks.filter_map(|task| task.info.as_deref()) {
            load.add(info);
        }
        if load != self.frameworks.cores {
            let detail = format!("the tasks have {load:?}, the index has {:?}", self.frameworks.cores);
            violations.push(Violation { rule: "the load of cores matches the tasks", detail });
        }
    }

    fn check_gpus(&self, violations: &mut Vec<Violation>) {
        let mut seen = BTreeSet::new();
        for gpu in self.held_gpus().filter(|gpu| !seen.insert(*gpu)) {
            let detail = format!("GPU {gpu}");
            violations.push(Violation { rule: "a GPU belongs to one task or executor", detail });
        }
    }

    /// Checks that a framework has the state `Abandoned` if and only if the agent was marked as GONE. Also checks that
    /// the agent keeps no needless state for the framework.
    fn check_framework_state(&self, id: &FrameworkId, framework: &Framework, violations: &mut Vec<Violation>) {
        let abandoned = framework.state == FrameworkState::Abandoned;
        if abandoned != self.is_gone() {
            let detail = format!("{id}, while the agent is {:?}", self.id);
            violations.push(Violation { rule: "only an agent that is gone has what is abandoned", detail });
        }
        let over = framework.tasks.values().any(crate::tasks::Task::is_over);
        let empty = framework.tasks.is_empty() && framework.executors.is_empty();
        if empty || (abandoned && over) {
            let detail = format!("{id}");
            violations.push(Violation { rule: "what nobody waits for is forgotten", detail });
        }
    }

    fn check_connections(&self, violations: &mut Vec<Violation>) {
        for (connection, (framework, id)) in &self.connections {
            let bound = self.frameworks.executor(framework, id).and_then(crate::executors::Executor::any_connection);
            if bound != Some(*connection) {
                let detail = format!("{connection:?} of {framework}/{id}");
                violations.push(Violation { rule: "a connection belongs to its executor", detail });
            }
        }
    }
}

fn check_tasks(id: &FrameworkId, framework: &Framework, violations: &mut Vec<Violation>) {
    for (task_id, task) in &framework.tasks {
        let numbers: Vec<u64> = task.unacknowledged.iter().map(|status| status.sequence).collect();
        // Sequence numbers may only have a gap where the agent has skipped numbers on purpose. The agent skips numbers
        // when the journal may have lost updates.
        let follows = |pair: &[u64]| pair[1] == pair[0] + 1 || pair[1] > pair[0] + UPDATES_LOST_MAX;
        let in_order = numbers.windows(2).all(follows) && numbers.last().is_none_or(|last| *last == task.sequence);
        if !in_order {
            let detail = format!("{id}/{task_id}: {numbers:?}, the newest is {}", task.sequence);
            violations.push(Violation { rule: "updates of a task are numbered without gaps", detail });
        }
        if task.is_over() && task.unacknowledged.is_empty() {
            let detail = format!("{id}/{task_id}");
            violations.push(Violation { rule: "a task that is over and acknowledged is forgotten", detail });
        }
        let held = framework.executors.get(&task.executor).is_some_and(|executor| executor.tasks.contains(task_id));
        if held == task.is_over() {
            let detail = format!("{id}/{task_id} of executor {}", task.executor);
            violations.push(Violation { rule: "a task that is not over has an executor", detail });
        }
        if task.retry.is_none() && !task.unacknowledged.is_empty() {
            let detail = format!("{id}/{task_id}");
            violations.push(Violation { rule: "what is not acknowledged will be sent again", detail });
        }
    }
}

fn check_executors(id: &FrameworkId, framework: &Framework, violations: &mut Vec<Violation>) {
    for (executor_id, executor) in &framework.executors {
        let ended = executor.tasks.iter().filter(|task| framework.tasks.get(*task).is_none_or(|task| task.is_over()));
        for task in ended {
            let detail = format!("{id}/{executor_id}: {task}");
            violations.push(Violation { rule: "an executor's tasks are not over", detail });
        }
    }
}
