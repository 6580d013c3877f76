//! Writes instances and their failures as JSON.

pub(crate) mod statistics;
pub(crate) mod task_info;

use super::{Instance, TaskFailure, task_state};
use serde_json::{Value, json};

/// The addresses of an instance: its own, or the agent's if that is known by its address.
#[must_use]
pub fn ip_addresses(instance: &Instance) -> Value {
    let agents = instance.host.parse::<std::net::IpAddr>().is_ok().then_some(&instance.host);
    let own = instance.ip_addresses.iter();
    let all = own.chain(agents.filter(|_| instance.ip_addresses.is_empty()));
    let protocol = |address: &str| if address.contains(':') { "IPv6" } else { "IPv4" };
    all.map(|address| json!({"ipAddress": address, "protocol": protocol(address)})).collect()
}

impl TaskFailure {
    /// `lastTaskFailure`.
    #[must_use]
    pub fn render(&self, app: &crate::app::PathId) -> Value {
        let mut out = json!({
            "appId": app.as_str(),
            "host": self.host,
            "message": self.message,
            "state": task_state(self.state),
            "taskId": self.task.as_str(),
            "timestamp": self.timestamp.to_string(),
            "version": self.version.to_string(),
        });
        if let Some(agent) = &self.agent {
            out["slaveId"] = agent.as_str().into();
        }
        out
    }
}
