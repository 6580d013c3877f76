//! Converts the core's views into the records of the API.

use master_core::effect::{AgentState, AgentView, FrameworkView, RoleView, TaskView, VolumeState, VolumeView};
use proffer_proto::{
    convert::{conditions_to_wire, limits_to_wire, quantities_to_wire, resources_to_wire},
    v1,
};
use proto_types::{AgentId, ConditionKind, FrameworkId, Role, TaskInfo, TaskKey, agent::AdminState, condition};

pub(crate) fn agent_record(id: &AgentId, view: &AgentView) -> v1::AgentRecord {
    v1::AgentRecord {
        id: id.to_string(),
        info: Some((&*view.info).into()),
        state: agent_state(view.state).into(),
        used: resources_to_wire(&view.used),
        offered: resources_to_wire(&view.offered),
        tasks: view.tasks,
        since_ms: view.since.0,
        duty: agent_admin_state(view.duty).into(),
        drain: view.duty.drain().map(Into::into),
        unavailability: view.unavailability.map(Into::into),
        reservations: view.reservations.iter().map(|info| (&**info).into()).collect(),
        reservation_owners: view
            .volume_details
            .reserved_by
            .iter()
            .map(|(id, by)| (id.to_string(), by.to_string()))
            .collect(),
        disk_full: condition::has(&view.conditions, ConditionKind::DiskFull),
        conditions: conditions_to_wire(&view.conditions),
        used_by_services: quantities_to_wire(&view.services.all.plus(&view.services.old)),
        used_on_every_agent: quantities_to_wire(&view.services.on_every_agent),
        conditions_since_ms: view.conditions_since.0,
        silent_since_ms: view.silent_since.filter(|_| view.is_silent()).map(|since| since.0),
    }
}

pub(crate) fn volume_record(agent_id: &AgentId, agent: &AgentView, volume: VolumeView) -> v1::VolumeRecord {
    let v1::VolumeInfo { id, reservation_id, role, size_mib, app_id, owner, path, note, .. } = volume.info.into();
    let state = match volume.state {
        VolumeState::Reserved => v1::VolumeState::Reserved,
        VolumeState::Unreserved => v1::VolumeState::Unreserved,
        VolumeState::Lost => v1::VolumeState::Lost,
        VolumeState::Removing => v1::VolumeState::Removing,
    };
    v1::VolumeRecord {
        id,
        agent_id: agent_id.to_string(),
        hostname: agent.info.hostname.clone(),
        reservation_id,
        role,
        size_mib,
        state: state.into(),
        agent_state: agent_state(agent.state).into(),
        in_use: volume.in_use,
        app_id,
        reserved_by: volume.reserved_by.map_or(owner, |principal| principal.to_string()),
        path,
        note,
    }
}

fn agent_admin_state(duty: AdminState) -> v1::AgentDuty {
    match duty {
        AdminState::Active => v1::AgentDuty::Active,
        AdminState::Deactivated => v1::AgentDuty::Deactivated,
        AdminState::Draining(_) => v1::AgentDuty::Draining,
        AdminState::Drained(_) => v1::AgentDuty::Drained,
    }
}

pub(crate) fn agent_state(state: AgentState) -> v1::AgentState {
    match state {
        AgentState::Connected => v1::AgentState::Connected,
        AgentState::Disconnected => v1::AgentState::Disconnected,
        AgentState::Unreachable => v1::AgentState::Unreachable,
        AgentState::Recovered => v1::AgentState::Recovered,
        AgentState::Gone => v1::AgentState::Gone,
    }
}

pub(crate) fn framework_record(id: &FrameworkId, view: &FrameworkView) -> v1::FrameworkRecord {
    v1::FrameworkRecord {
        id: id.to_string(),
        info: Some((&*view.info).into()),
        connected: view.connected,
        incarnation: view.incarnation,
        deadline_ms: view.deadline.map(|deadline| deadline.0),
        suppressed_roles: view.suppressed.iter().map(ToString::to_string).collect(),
        used: quantities_to_wire(&view.used),
        offered: quantities_to_wire(&view.offered),
        tasks: view.tasks,
        principal: view.principal.to_string(),
        registered_ms: view.registered.0,
        removed: view.removed,
        drain_policy: v1::DrainPolicy::from(view.drain_policy).into(),
        named: view.named.is_some(),
        standby_hostnames: view.named.as_ref().map(|named| named.standbys.clone()).unwrap_or_default(),
        state_bytes: view.named.as_ref().map_or(0, |named| named.state_bytes),
    }
}

pub(crate) fn task_record(key: &TaskKey, view: &TaskView) -> v1::TaskRecord {
    v1::TaskRecord {
        framework_id: key.framework.to_string(),
        info: view.info.as_deref().map(without_secrets),
        id: key.task.to_string(),
        agent_id: view.agent.to_string(),
        hostname: view.hostname.clone(),
        executor_id: view.executor.to_string(),
        latest: Some((&view.latest).into()),
        unacknowledged: view.unacknowledged,
        role: view.role.to_string(),
        principal: view.principal.to_string(),
        agent_away: false,
    }
}

/// A task's description for whoever may list tasks.
fn without_secrets(task: &TaskInfo) -> v1::TaskInfo {
    let mut task = v1::TaskInfo::from(task);
    if let Some(command) = &mut task.command {
        command.environment.clear();
        for uri in &mut command.uris {
            uri.value = proffer_client::passwords::hide_in_address(&uri.value);
            uri.secret.iter_mut().for_each(Vec::clear);
        }
    }
    if let Some(v1::health_check::Probe::Command(check)) =
        task.health_check.as_mut().and_then(|check| check.probe.as_mut())
    {
        check.command.iter_mut().for_each(|command| command.environment.clear());
    }
    if let Some(v1::Container { kind: Some(v1::container::Kind::Docker(docker)) }) = &mut task.container {
        docker.credentials = None;
    }
    // It comes from the environment, and a task that knows it can join the namespace.
    task.private_ipc.iter_mut().for_each(|ipc| ipc.name = None);
    task
}

pub(crate) fn role_record(role: &Role, view: &RoleView) -> v1::RoleRecord {
    v1::RoleRecord {
        role: role.to_string(),
        weight_milli: view.weight_milli,
        limit: limits_to_wire(&view.limit),
        allocated: quantities_to_wire(&view.allocated),
        share_milli: view.share_milli,
        frameworks: view.frameworks.iter().map(ToString::to_string).collect(),
        guarantee: quantities_to_wire(&view.guarantee),
        reserved: quantities_to_wire(&view.reserved),
        reclaimable_ms: view.reclaimable.map(|time| time.as_millis() as u64),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto_types::task::{Command, Uri};

    #[test]
    fn lists_do_not_show_secret_files() {
        let task = TaskInfo {
            id: "t".parse().unwrap(),
            name: "t".to_owned(),
            resources: "cpus:1".parse().unwrap(),
            command: Command { uris: vec![Uri::secret("key", b"hush")], ..Command::default() },
            container: None,
            health_check: None,
            kill_policy: proto_types::KillPolicy::default(),
            max_completion_time: None,
            labels: proto_types::Labels::new(),
            data: Vec::new(),
            discovery: None,
            options: Default::default(),
        };
        let shown = without_secrets(&task).command.unwrap().uris.remove(0);
        assert_eq!((shown.value.as_str(), shown.secret), ("", Some(Vec::new())));
    }
}
