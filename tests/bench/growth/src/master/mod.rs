//! Operations of the master's core.

mod cluster;
mod demands;
mod offers;
mod roles;
mod tasks;

use crate::Operation;

pub(crate) fn operations() -> Vec<Operation> {
    vec![
        Operation { name: "set-guarantees", size_of: "roles", usual: 300, run: roles::set_guarantees },
        Operation { name: "offer-guarantees", size_of: "roles", usual: 300, run: roles::offer_guarantees },
        Operation { name: "agents-return-after-a-failover", size_of: "agents", usual: 100, run: roles::agents_return },
        Operation { name: "end-a-task-below-a-limit", size_of: "agents", usual: 100, run: roles::end_task_below_limit },
        Operation { name: "end-a-task-at-a-limit", size_of: "agents", usual: 100, run: roles::end_task_at_limit },
        Operation { name: "decline-50-agents", size_of: "frameworks", usual: 100, run: offers::decline_50_agents },
        Operation { name: "decline-offers-round", size_of: "agents", usual: 1000, run: offers::warm_round },
        Operation { name: "decline-offers-round-cold", size_of: "agents", usual: 1000, run: offers::cold_round },
        Operation { name: "launch-and-end-tasks", size_of: "tasks", usual: 3200, run: tasks::launch_and_end },
        Operation { name: "acknowledge-a-backlog", size_of: "updates", usual: 1000, run: tasks::acknowledge_backlog },
        Operation { name: "drain-an-agent", size_of: "tasks", usual: 500, run: tasks::drain },
        Operation { name: "accept-task-groups", size_of: "groups", usual: 100, run: tasks::accept_groups },
        Operation { name: "forget-gone-agents", size_of: "agents", usual: 300, run: tasks::forget_agents },
        Operation { name: "demands-first-pass", size_of: "agents", usual: 1000, run: demands::first_pass },
        Operation { name: "demands-later-pass", size_of: "agents", usual: 1000, run: demands::later_pass },
    ]
}
