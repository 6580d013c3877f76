//! What subscribers of the event stream are told.
//!
//! Fields are Marathon's, as its code wrote them. Where a consumer may read either of `taskId` and `instanceId`, both are
//! there. New are the ids: a subscriber that comes back says which event it saw last, and gets the rest.

mod apps;
mod deployments;
mod filter;
mod frame;
mod health;
mod id;
mod instances;
mod log;
mod record;
mod system;

#[cfg(test)]
mod tests;

pub use apps::{
    api_post, app_terminated, group_change_failed, group_change_success, pod_created, pod_deleted, pod_updated,
};
pub use deployments::{
    deployment_failed, deployment_info, deployment_step_failure, deployment_step_success, deployment_success,
};
pub use filter::Filter;
pub use frame::{Frame, HEARTBEAT, TOO_SLOW};
pub use health::{
    add_health_check, failed_health_check, health_status_changed, instance_health_changed, remove_health_check,
    unhealthy_instance_kill,
};
pub use id::{EventId, InvalidEventId};
pub use instances::{instance_changed, status_update, unknown_instance_terminated};
pub use log::{EventLog, LogLimits, LoggedEvent, Lost};
pub use record::Record;
pub use system::{
    event_stream_attached, event_stream_detached, events_lost, framework_message, scheduler_disconnected,
    scheduler_registered, scheduler_reregistered, subscribe, unsubscribe,
};

use crate::app::Timestamp;
use serde_json::Value;
use std::collections::BTreeMap;

/// An event, as it is told.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Event {
    /// `eventType`.
    pub kind: &'static str,
    /// All of it as JSON, on one line. Its fields are Marathon's.
    pub json: String,
}

impl Event {
    /// One with these fields besides its type and time.
    fn new<'a>(kind: &'static str, now: Timestamp, fields: impl IntoIterator<Item = (&'a str, Value)>) -> Self {
        let own = [("eventType", kind.into()), ("timestamp", text(&now))];
        let all: BTreeMap<&str, Value> = fields.into_iter().chain(own).collect();
        // Writing values with text keys to memory cannot fail.
        Self { kind, json: serde_json::to_string(&all).unwrap_or_default() }
    }
}

/// Anything that is written as text.
fn text(value: &impl ToString) -> Value {
    Value::String(value.to_string())
}
