//! Reads apps and tasks from Marathon's `GET /v2/apps?embed=apps.tasks` and from its events. The last good state is
//! kept while the source is unreachable, or its answers are invalid or incomplete.

mod app;
mod cache;
mod digest;
mod event;
mod json;
mod read;
mod read_app;
mod read_ports;
mod read_task;
mod release;
mod stable_address;
mod task;

pub use app::{App, AppId, AppIdError, AppPort, Apps, CheckProtocol, HealthCheck, Network, Protocol};
pub use cache::{AppCache, Merge, Next, task_health};
pub use digest::Digest;
pub use event::{EVENT_TYPES, Event, read_event};
pub use json::Malformed;
pub use read::{InvalidResponse, ParsedApps, SkippedPart, read_app, read_apps, read_changed_apps};
pub use release::{Release, Releases};
pub use stable_address::StableAddress;
pub use task::{HealthState, Task, TaskId, TaskState};

#[cfg(test)]
mod tests;
