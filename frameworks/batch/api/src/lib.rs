//! The requests and answers of the batch framework, and the vocabulary that its clients share with it.
//!
//! The server, the commands, the supervisors of jobs and the pilots all use these types. Many of them are also stored,
//! so their JSON must stay readable by the previous and by every later release.

/// The conversions with which serde stores a type as the text of its `FromStr` and `Display`.
macro_rules! string_conversions {
    ($name:ty) => {
        impl TryFrom<String> for $name {
            type Error = <Self as std::str::FromStr>::Err;

            fn try_from(text: String) -> Result<Self, Self::Error> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(value: $name) -> Self {
                value.to_string()
            }
        }
    };
}

pub mod accounting;
mod caller;
mod job;
pub mod listing;
mod nodes;
pub mod pilots;
pub mod policy;
mod redirection;
mod refusal;
mod resize;
pub mod slurm;
pub mod spec;
mod statistics;
mod update;

pub use caller::{ANONYMOUS, CallerIdentity, owner};
pub use job::counts::ElementCounts;
pub use job::detail::{JobDetail, JobScript, JobSummary, RunDetail, SpecScript, TaskDetail};
pub use job::end::{CLOCK_TOLERANCE_MS, End, Ending, Outcome};
pub use job::ids::{ElementId, JobId, RankId};
pub use job::progress::{Progress, Submitted};
pub use job::start_estimate::StartEstimate;
pub use job::usage::ResourceUsage;
pub use nodes::{NodeUpdate, WantedState};
pub use proto_types::control::TaskControl;
pub use redirection::Redirection;
pub use refusal::{RefusalBody, Service};
pub use resize::Resize;
pub use spec::{Login, SECRET_VARIABLES, Spec, Starts};
pub use statistics::Statistics;
pub use update::{Changed, Update};
