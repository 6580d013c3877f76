//! Asks the master which volumes exist.

use crate::leader::driver::Message;
use framework_durable::Inbox;
use marathon_lite_core::{
    app::PathId,
    reservations::{ListedVolume, Presence, VolumeList, VolumeNote},
    scheduler::Input,
};
use proffer_framework::{
    MasterAddress,
    operator::{Operator, OperatorError},
};
use proffer_proto::v1::{AgentState, VolumeRecord, VolumeState};
use proto_types::Scalar;
use std::time::Duration;

const TIMEOUT: Duration = Duration::from_secs(5);

/// The core always gets an answer, because it asks one question at a time.
pub(crate) fn list(masters: &[MasterAddress], inbox: &Inbox<Message>, role: String) {
    let inbox = inbox.clone();
    let mut operator = Operator::of(masters.to_vec());
    tokio::spawn(async move {
        let list = match tokio::time::timeout(TIMEOUT, Box::pin(read(&mut operator, &role))).await {
            Ok(answer) => answer.map_err(|error| error.to_string()),
            Err(_) => Err("the master does not answer".to_owned()),
        };
        let list = list.inspect_err(|error| tracing::warn!(%error, "cannot list the persistent volumes"));
        inbox.put(Input::Volumes(list.ok())).await;
    });
}

async fn read(operator: &mut Operator, role: &str) -> Result<VolumeList, OperatorError> {
    let (records, awaits_agents) = match operator.volume_list().await? {
        Some(list) => (list.volumes, list.incomplete),
        None => (operator.volumes().await?, false),
    };
    let own = records.into_iter().filter(|one| one.role.is_empty() || one.role == role);
    Ok(VolumeList { volumes: own.filter_map(listed).collect(), awaits_agents })
}

fn listed(record: VolumeRecord) -> Option<ListedVolume> {
    let presence = match (record.state(), record.agent_state()) {
        (VolumeState::Removing, _) => return None,
        (VolumeState::Lost, _) => Presence::Gone,
        (VolumeState::Unreserved, AgentState::Connected) => Presence::Unreserved,
        (_, AgentState::Connected) => Presence::Reserved,
        _ => Presence::Unreachable,
    };
    Some(ListedVolume {
        name: record.id.parse().ok()?,
        agent: record.agent_id.parse().ok()?,
        size: Scalar::from_units(record.size_mib),
        app: PathId::parse(&record.app_id).ok().filter(|app| !app.is_root()),
        host: record.hostname,
        path: record.path,
        note: VolumeNote::read(&record.note),
        in_use: record.in_use,
        presence,
    })
}
