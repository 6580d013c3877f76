//! Instances: the tasks of apps, from the decision to launch one to its end.
//!
//! [`Instances`] is the table of them. What happens goes in, and comes out as a [`Transition`]: what is to be stored, to be
//! killed and to be told. Everything in it is stored before anything else of it is done, so a new leader that reads what
//! was stored ([`Instances::recover`]) and asks for the states of tasks goes on where the old one was.

mod condition;
mod failure;
mod instance;
mod recovery;
mod render;
mod rules;
mod run_once;
mod status;
mod stop;
mod stored;
mod table;
mod task_id;
mod transition;

#[cfg(test)]
mod tests;

pub use condition::{Condition, task_state};
pub(crate) use failure::agents::AgentFailures;
pub use failure::agents::FailedAgents;
pub use failure::restarts::Restarts;
pub(crate) use failure::streak::HOSTS_MAX;
pub use failure::streak::Streak;
pub use instance::{CheckHealth, ContainerTask, Instance, OomKill, Readiness, TaskFailure};
pub use render::ip_addresses;
pub use render::statistics::statistics;
pub use render::task_info::{TaskInfo, Volumes};
pub use rules::Rules;
pub use run_once::RunProgress;
pub(crate) use stored::{instance_fields, read_instance};
pub use table::counts::Counts;
pub(crate) use table::deadlines::Deadlines;
pub use table::{ByApp, Instances};
pub use task_id::{app_of, container_task_id, instance_id};
pub use transition::{Transition, TransitionKind, Write};
