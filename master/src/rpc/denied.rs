//! Names the objects of denied requests for the audit log, and explains objects that a caller may not see.

use super::access::id_of;
use crate::{read_model::Snapshot, security::authorise::to_control};
use access::{Forbidden, Permission};
use proffer_proto::v1;
use proffer_server::gate::Caller;
use prost::Message;
use proto_types::subject::SubjectKind;

const PREFIX_BYTES: usize = 5;

const NAME_CHARACTERS_MAX: usize = 300;

/// The object of a change that the gate has refused, as its handler would have named it.
pub(crate) fn object(path: &str, body: &[u8]) -> Option<String> {
    fn read<T: Message + Default>(body: &[u8]) -> Option<T> {
        T::decode(body.get(PREFIX_BYTES..)?).ok()
    }
    if path.starts_with("/ui/") {
        let fields = web_console::Fields::parse(body);
        return ["agent", "task", "framework"].into_iter().find_map(|name| fields.get(name)).map(str::to_owned);
    }
    Some(match path.rsplit('/').next()? {
        "UpdateRole" => read::<v1::UpdateRoleRequest>(body)?.role,
        "KillTask" => read::<v1::KillTaskRequest>(body)?.task_id,
        "TeardownFramework" => read::<v1::TeardownFrameworkRequest>(body)?.framework_id,
        "DeactivateAgent" => read::<v1::DeactivateAgentRequest>(body)?.agent_id,
        "DrainAgent" | "DrainAgentAfterJobs" => read::<v1::DrainAgentRequest>(body)?.agent_id,
        "ReactivateAgent" => read::<v1::ReactivateAgentRequest>(body)?.agent_id,
        "MarkAgentGone" => read::<v1::MarkAgentGoneRequest>(body)?.agent_id,
        "ScheduleMaintenance" => read::<v1::ScheduleMaintenanceRequest>(body)?.agent_ids.join(", "),
        "CancelMaintenance" => read::<v1::CancelMaintenanceRequest>(body)?.agent_ids.join(", "),
        "ReserveResources" => {
            let request: v1::ReserveResourcesRequest = read(body)?;
            format!("{} on {}", request.reservation?.id, request.agent_id)
        }
        "UnreserveResources" => {
            let request: v1::UnreserveResourcesRequest = read(body)?;
            format!("{} on {}", request.reservation_id, request.agent_id)
        }
        "RemoveVolume" => {
            let request: v1::RemoveVolumeRequest = read(body)?;
            format!("{} on {}", request.volume_id, request.agent_id)
        }
        "RemoveServer" => read::<v1::RemoveServerRequest>(body)?.address,
        "Withdraw" => id_of(read::<v1::WithdrawRequest>(body)?.id),
        "CloseToken" => id_of(read::<v1::CloseTokenRequest>(body)?.id),
        "AddUser" | "ChangeUser" => read::<v1::UserRequest>(body)?.name,
        "RemoveUser" => read::<v1::RemoveUserRequest>(body)?.name,
        _ => return None,
    })
}

/// Checks that the caller's lists would show an object of this name.
///
/// # Errors
/// The permission that their purpose needs. It follows from the name, so that nobody can find objects by guessing. Only
/// the id of a task of an app or a job is looked up.
pub(super) fn would_see(
    caller: &Caller,
    snapshot: &Snapshot,
    request: &v1::ExplainMissingRequest,
) -> Result<(), Forbidden> {
    if caller.may(&Permission::View) {
        return Ok(());
    }
    let name = proffer_client::printable::line(&request.name, NAME_CHARACTERS_MAX);
    caller.set_purpose(&request.purpose);
    caller.set_audit_object(&name);
    let kind = SubjectKind::named(&request.kind);
    let of_tasks = to_reach(snapshot, &name).filter(|_| kind.is_none_or(|kind| kind == SubjectKind::Task));
    let needed = match (kind, of_tasks) {
        (_, Some(permission)) if caller.may(&permission) => return Ok(()),
        _ if !caller.has_purpose() => Permission::View,
        (_, Some(permission)) => permission,
        (Some(SubjectKind::Agent | SubjectKind::Framework), _) => Permission::Operate,
        _ => Permission::View,
    };
    if !caller.has_purpose() {
        caller.set_purpose("look up");
    }
    let kind = kind.map_or("object", SubjectKind::name);
    Err(Forbidden(format!("there is no {kind} {name} that you may see: {}", caller.lacks(&needed))))
}

/// The permission for the tasks that a name means. None: the name does not tell.
fn to_reach(snapshot: &Snapshot, name: &str) -> Option<Permission> {
    if name.starts_with('/') {
        return Some(Permission::to_deploy(name));
    }
    let last = name.rsplit('/').next()?;
    if last.starts_with(|first: char| first.is_ascii_digit()) && last.chars().all(|one| "0123456789_.".contains(one)) {
        return Some(Permission::AllJobs);
    }
    let id = last.parse::<proto_types::TaskId>().ok()?;
    let frameworks = snapshot.frameworks.keys();
    let keys = frameworks.map(|framework| proto_types::TaskKey { framework: framework.clone(), task: id.clone() });
    keys.map(|key| to_control(snapshot, &key)).find(|permission| *permission != Permission::Operate)
}
