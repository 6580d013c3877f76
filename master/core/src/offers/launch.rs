//! Carries out the plan of an Accept. The master records the accepted tasks, and sends each task to its agent.

use super::plan::Step;
use crate::{Master, state::accounting::Charges, tasks::Task};
use proto_types::{
    AgentId, ExecutorId, Filters, FrameworkId, Principal, Role, TaskKey, TaskState, TaskStatus,
    link::{AgentLaunch, ToAgent},
    offer::REFUSE_DEFAULT,
    status::Source,
    task::Launch,
};
use std::{collections::VecDeque, sync::Arc};

/// If a scheduler's launches are rejected more than this many times in a row, the master treats the offers as declined.
///
/// Otherwise, a scheduler that repeats a mistake would be offered the same agent endlessly.
const REJECTIONS_MAX: u32 = 16;

impl Master {
    pub(super) fn carry_out(&mut self, principal: &Principal, id: &FrameworkId, step: Step) {
        self.plan(|planner, cluster| planner.use_earmarks(id, &step, cluster.now.monotonic));
        for offer in &step.offers {
            if let Some(offer) = self.release_offer(offer) {
                self.on_offer_answered(&offer);
            }
        }
        let repeated = self.count_rejection(id, step.rejected && step.launches.is_empty());
        for executor in step.new_executors {
            self.add_executor(&step.agent, id, &step.role, executor);
        }
        if !step.launches.is_empty() {
            self.roles.note_launch(&step.role, id);
        }
        for mut launch in step.launches {
            for info in &mut launch.tasks {
                self.shared_resources.share(info);
                if let Some(agent) = self.agents.change(&step.agent) {
                    agent.describe_volumes(info, &self.frameworks);
                }
            }
            self.launch(principal, id, &step.agent, &step.role, launch);
        }
        if !step.rejected || repeated {
            // The scheduler chooses for how long the master withholds the unused resources from it, and may choose
            // zero. After repeated rejections, the master withholds them for at least the default time.
            let refuse = if repeated { step.filters.refuse.max(REFUSE_DEFAULT) } else { step.filters.refuse };
            self.refuse(&step.agent, id, &step.role, &step.left, Filters { refuse });
        }
    }

    /// Counts how many times in a row the master has rejected all tasks that the framework wanted to launch on an
    /// agent.
    ///
    /// Returns true if the count exceeds `REJECTIONS_MAX`. The master should then wait before it offers the agent to
    /// the framework again.
    fn count_rejection(&mut self, id: &FrameworkId, all_refused: bool) -> bool {
        let Some(framework) = self.frameworks.change(id) else {
            debug_assert!(false, "the framework has just made the Accept call");
            return false;
        };
        framework.rejections = if all_refused { framework.rejections.saturating_add(1) } else { 0 };
        framework.rejections > REJECTIONS_MAX
    }

    fn launch(&mut self, principal: &Principal, id: &FrameworkId, agent_id: &AgentId, role: &Role, launch: Launch) {
        let executor = launch.executor.as_ref().map_or_else(ExecutorId::built_in, |executor| executor.id.clone());
        let mut charges = Charges::default();
        for info in &launch.tasks {
            let key = TaskKey { framework: id.clone(), task: info.id.clone() };
            let mut latest = TaskStatus::new(info.id.clone(), TaskState::Staging, Source::Master, self.now.wall);
            latest.agent = Some(agent_id.clone());
            latest.executor = Some(executor.clone());
            let mut task = Task {
                info: Some(Arc::clone(info)),
                agent: agent_id.clone(),
                executor: executor.clone(),
                role: role.clone(),
                principal: principal.clone(),
                started: self.now.wall,
                latest,
                tail: VecDeque::new(),
                sent: 0,
                acknowledged: 0,
                received: 0,
                master_sequence: 0,
                control_number: None,
                charged: false,
                lost: false,
                waits: info.successor_of().is_some(),
                successors: VecDeque::new(),
            };
            if task.waits {
                self.append_to_chain(id, info);
            } else {
                charges.add(id, &mut task);
            }
            self.insert_task(&key, task);
        }
        self.charge_tasks(agent_id, charges);
        if let Some(framework) = self.frameworks.change_on(id, agent_id) {
            framework.agents.insert(agent_id.clone());
        }
        let Some(agent) = self.agents.get(agent_id) else {
            debug_assert!(false, "the plan has checked the agent");
            return;
        };
        let Some(framework) = self.frameworks.get(id) else {
            debug_assert!(false, "the framework has just made the Accept call");
            return;
        };
        let after = agent.written.max(framework.written);
        let message =
            AgentLaunch { framework: id.clone(), user: framework.info.user.clone(), role: role.clone(), launch };
        if let Some(link) = agent.link {
            self.out.send_agent(after, link, ToAgent::Launch(Box::new(message)));
        }
    }
}
