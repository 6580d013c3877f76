//! Writes an instance as Marathon's `Task`.

use crate::{
    app::Timestamp,
    instances::{CheckHealth, Instance, ip_addresses},
    reservations::volume_id,
};
use proto_types::{ReservationId, TaskId};
use serde::{Serialize, Serializer, ser::SerializeMap};
use serde_json::{Value, json};

/// An instance, written as Marathon's `Task` without an intermediate form: lists have ten thousands of them.
///
/// The results of health checks are left out while nothing is known: load balancers take an empty list for unhealthy, and
/// remember what they knew if there is none.
pub struct TaskInfo<'a> {
    pub instance: &'a Instance,
    /// The app's service ports, in lists of tasks; among the app's own tasks there are none.
    pub service_ports: &'a [u16],
    /// The role whose resources it uses.
    pub role: &'a str,
}

impl TaskInfo<'_> {
    /// The task as JSON, for answers that are put together from parts.
    #[must_use]
    pub fn render(&self) -> Value {
        serde_json::to_value(self).unwrap_or_default()
    }
}

impl Serialize for TaskInfo<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let instance = self.instance;
        let mut out = serializer.serialize_map(None)?;
        out.serialize_entry("id", instance.id.as_str())?;
        out.serialize_entry("appId", instance.app.as_str())?;
        out.serialize_entry("host", &instance.host)?;
        out.serialize_entry("slaveId", instance.agent.as_str())?;
        out.serialize_entry("ports", &instance.host_ports)?;
        out.serialize_entry("servicePorts", self.service_ports)?;
        out.serialize_entry("ipAddresses", &ip_addresses(instance))?;
        out.serialize_entry("state", instance.condition.task_state())?;
        out.serialize_entry("stagedAt", &TimestampText(instance.staged_at))?;
        out.serialize_entry("version", &TimestampText(instance.version))?;
        out.serialize_entry("role", self.role)?;
        if let Some(started) = instance.started_at {
            out.serialize_entry("startedAt", &TimestampText(started))?;
        }
        if let Some(region) = &instance.region {
            out.serialize_entry("region", region)?;
        }
        if let Some(zone) = &instance.zone {
            out.serialize_entry("zone", zone)?;
        }
        if let Some(reservation) = &instance.reservation {
            out.serialize_entry("localVolumes", &Volumes(reservation, instance))?;
        }
        if instance.health.iter().any(|health| health.alive.is_some()) {
            out.serialize_entry("healthCheckResults", &Results(instance))?;
        }
        out.end()
    }
}

/// A moment, written without making a text of it first.
struct TimestampText(Timestamp);

impl Serialize for TimestampText {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(&self.0)
    }
}

/// The volumes of an instance with data.
pub struct Volumes<'a>(pub &'a ReservationId, pub &'a Instance);

impl Serialize for Volumes<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self(reservation, instance) = self;
        let mounted = instance.volumes.iter().enumerate().filter(|(_, path)| !path.is_empty());
        serializer.collect_seq(mounted.map(|(index, path)| {
            json!({
                "runSpecId": instance.app.as_str(),
                "containerPath": path,
                "uuid": reservation.as_str().rsplit_once('.').map_or("", |(_, uuid)| uuid),
                "persistenceId": volume_id(reservation, index).map(|id| id.to_string()),
            })
        }))
    }
}

/// What those health checks say that have spoken.
struct Results<'a>(&'a Instance);

impl Serialize for Results<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let said = self.0.health.iter().filter_map(|health| Some((health.alive?, health)));
        serializer.collect_seq(said.map(|(alive, health)| CheckResult { alive, health, instance: &self.0.id }))
    }
}

/// What a health check says.
struct CheckResult<'a> {
    alive: bool,
    health: &'a CheckHealth,
    instance: &'a TaskId,
}

impl Serialize for CheckResult<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut out = serializer.serialize_map(None)?;
        out.serialize_entry("alive", &self.alive)?;
        out.serialize_entry("consecutiveFailures", &self.health.consecutive_failures)?;
        out.serialize_entry("instanceId", self.instance.as_str())?;
        let times = [
            ("firstSuccess", self.health.first_success),
            ("lastSuccess", self.health.last_success),
            ("lastFailure", self.health.last_failure),
        ];
        for (name, time) in times {
            if let Some(time) = time {
                out.serialize_entry(name, &TimestampText(time))?;
            }
        }
        if let Some(cause) = &self.health.last_failure_cause {
            out.serialize_entry("lastFailureCause", cause)?;
        }
        out.end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{app::PathId, instances::Condition};
    use proto_types::{AgentId, TaskState};
    use serde_json::json;

    fn task(instance: &Instance, role: &str, service_ports: &[u16]) -> Value {
        TaskInfo { instance, service_ports, role }.render()
    }

    fn instance() -> Instance {
        let id = TaskId::new("web.1").unwrap();
        let agent = AgentId::new("a1").unwrap();
        let mut one = Instance::new(id, PathId::parse("/web").unwrap(), agent, "h1".into(), Timestamp::from_millis(5));
        one.host_ports = vec![31_000];
        one
    }

    #[test]
    fn a_fresh_task_says_nothing_of_its_health() {
        let mut one = instance();
        one.health = vec![CheckHealth::default(); 2];
        let expected = json!({
            "id": "web.1", "appId": "/web", "host": "h1", "slaveId": "a1", "ports": [31000], "servicePorts": [],
            "ipAddresses": [], "state": "TASK_STAGING", "stagedAt": "1970-01-01T00:00:00.005Z",
            "version": "1970-01-01T00:00:00.005Z", "role": "*",
        });
        assert_eq!(task(&one, "*", &[]), expected);
    }

    #[test]
    fn a_running_task_shows_what_is_known() {
        let mut one = instance();
        one.condition = Condition::Task(TaskState::Running);
        one.started_at = Some(Timestamp::from_millis(7));
        one.ip_addresses = vec!["172.17.0.2".into(), "fd00::2".into()];
        one.region = Some("eu".into());
        one.zone = Some("a".into());
        let spoken = CheckHealth {
            alive: Some(false),
            consecutive_failures: 2,
            last_failure: Some(Timestamp::from_millis(9)),
            last_failure_cause: Some("refused".into()),
            ..CheckHealth::default()
        };
        one.health = vec![CheckHealth::default(), spoken];
        let shown = task(&one, "dev", &[10_000]);
        assert_eq!(
            (&shown["state"], &shown["startedAt"]),
            (&json!("TASK_RUNNING"), &json!("1970-01-01T00:00:00.007Z"))
        );
        assert_eq!((&shown["servicePorts"], &shown["role"]), (&json!([10_000]), &json!("dev")));
        let addresses = json!([
            {"ipAddress": "172.17.0.2", "protocol": "IPv4"}, {"ipAddress": "fd00::2", "protocol": "IPv6"}
        ]);
        assert_eq!(shown["ipAddresses"], addresses);
        let results = json!([{
            "alive": false, "consecutiveFailures": 2, "instanceId": "web.1",
            "lastFailure": "1970-01-01T00:00:00.009Z", "lastFailureCause": "refused",
        }]);
        assert_eq!(shown["healthCheckResults"], results);
    }
}
