//! Checks whether a caller may act on a framework, task, reservation or volume.
//!
//! The table of routes says who may make a call at all.

use crate::{
    read_model::Snapshot,
    security::{AccessStore, Visibility, task_users::authorise_owner},
};
use access::{Forbidden, Identity, Kind, Permission, directory::Directory, tasks};
use master_core::effect::VolumeView;
use proffer_proto::convert::scheduling::LeftOut;
use proffer_server::gate::Caller;
use proto_types::{
    AgentId, FrameworkId, FrameworkInfo, Principal, ReservationId, Role, TaskKey, VolumeId, scheduling::Accept,
};
use tonic::{Request, Status};

/// The metadata in which a caller without a credential may say who they are.
const PRINCIPAL: &str = "proffer-principal";

#[derive(Debug, Clone, Copy)]
pub(crate) enum Action<'a> {
    /// Run a framework with this description, with this cluster's users.
    Schedule(&'a FrameworkInfo, &'a AccessStore),
    /// Give their running framework this description.
    Describe(&'a FrameworkInfo),
    /// Keep other frameworks off agents, with a demand that has a period.
    ReserveAgents,
    Teardown(&'a FrameworkId),
    HandOver(&'a FrameworkId),
    /// Agree to get this framework from its owner.
    Accept(&'a FrameworkId),
    Kill(&'a TaskKey),
    Read(&'a TaskKey),
    Unreserve(&'a AgentId, &'a ReservationId),
    RemoveVolume(&'a AgentId, &'a VolumeId),
    /// Export a volume. marathon-lite may have named its app.
    ExportVolume(&'a AgentId, &'a VolumeId, Option<&'a str>),
    ImportVolume,
}

/// Who calls, and under which name it is stored.
///
/// # Errors
/// If what a caller without a credential says is no principal.
pub(crate) fn caller<T>(request: &Request<T>) -> Result<(Caller, Principal), Status> {
    let caller = Caller::of(request.extensions());
    let Some(value) = request.metadata().get(PRINCIPAL).filter(|_| caller.is_unchecked()) else {
        let principal = caller.principal.clone();
        return Ok((caller, principal));
    };
    let text = value.to_str().map_err(|_| Status::unauthenticated("proffer-principal: must be visible ASCII"))?;
    let principal =
        Principal::new(text).map_err(|error| Status::unauthenticated(format!("proffer-principal: {error}")))?;
    // Only a credential makes somebody a user or a machine.
    Ok((caller, if principal.is_verified() { Principal::anonymous() } else { principal }))
}

pub(crate) fn authorise(caller: &Caller, snapshot: &Snapshot, action: Action<'_>) -> Result<(), Status> {
    let visibility = Visibility::of(caller.identity());
    let is_own = match action {
        Action::Schedule(framework, access) => {
            return may_schedule(caller, snapshot, framework, access).map_err(forbidden);
        }
        Action::Describe(framework) => return may_describe(caller, framework).map_err(forbidden),
        // The batch framework checks that an operator has asked for it.
        Action::ReserveAgents => caller.kind == Kind::Service,
        Action::Teardown(framework) | Action::HandOver(framework) => visibility.owns_framework(snapshot, framework),
        Action::Accept(framework) => return may_accept(caller, snapshot, framework).map_err(forbidden),
        Action::Kill(task) => visibility.owns_task(snapshot, task),
        Action::Read(task) => visibility.owns_task(snapshot, task) || caller.task.as_ref() == Some(task),
        Action::Unreserve(agent, id) => return may_manage(caller, reservation_owner(snapshot, agent, id)),
        Action::RemoveVolume(agent, id) | Action::ExportVolume(agent, id, None) => {
            return may_manage(caller, find_volume(snapshot, agent, id).and_then(volume_owner));
        }
        Action::ExportVolume(_, _, Some(app)) => return caller.require(&Permission::to_deploy(app)).map_err(forbidden),
        Action::ImportVolume => return may_import(caller).map_err(forbidden),
    };
    if is_own || caller.may(&Permission::Operate) {
        return Ok(());
    }
    Err(forbidden(caller.lacks(&match action {
        Action::Kill(task) | Action::Read(task) => to_control(snapshot, task),
        _ => Permission::Operate,
    })))
}

/// Whether the caller's right to a volume depends on its app. What a user has reserved is no team's, whatever its name.
pub(crate) fn depends_on_app(caller: &Identity, snapshot: &Snapshot, agent: &AgentId, id: &VolumeId) -> bool {
    let is_of_no_user =
        |volume: VolumeView| volume.reserved_by.or(volume.info.owner).is_none_or(|owner| owner.user().is_none());
    !caller.may(&Permission::Operate) && find_volume(snapshot, agent, id).is_some_and(is_of_no_user)
}

fn find_volume(snapshot: &Snapshot, agent: &AgentId, id: &VolumeId) -> Option<VolumeView> {
    snapshot.agents.get(agent)?.volumes().find(|volume| volume.info.id == *id)
}

fn volume_owner(volume: VolumeView) -> Option<(Principal, Role)> {
    // Without a reservation, the agent's record counts. An app's data stays closed, as it does for schedulers.
    let recorded = volume.info.owner.filter(|_| volume.info.app.is_none());
    Some((volume.reserved_by.or(recorded)?, volume.info.role?))
}

fn reservation_owner(snapshot: &Snapshot, agent: &AgentId, id: &ReservationId) -> Option<(Principal, Role)> {
    let agent = snapshot.agents.get(agent)?;
    let reservation = agent.reservations.iter().find(|reservation| reservation.id == *id)?;
    Some((agent.volume_details.reserved_by.get(id)?.clone(), reservation.role.clone()))
}

/// An owner also needs the role, as their scheduler does. A stranger is not told whether the object exists.
fn may_manage(caller: &Caller, owner: Option<(Principal, Role)>) -> Result<(), Status> {
    if caller.may(&Permission::Operate) {
        return Ok(());
    }
    let visibility = Visibility::of(caller.identity());
    match owner.filter(|(owner, _)| visibility.owns_reservation(owner.as_str())) {
        Some((_, role)) => caller.require(&Permission::Framework(role.to_string())).map_err(forbidden),
        None => {
            let why = caller.lacks(&Permission::Operate);
            Err(Status::permission_denied(format!("it is not known to be yours, and {why}")))
        }
    }
}

/// Not even owners may import, because their tasks could not create such files.
fn may_import(caller: &Identity) -> Result<(), Forbidden> {
    let explain = |Forbidden(why)| Forbidden(format!("an import can create files of any Unix user, and {why}"));
    caller.require(&Permission::Operate).map_err(explain)
}

/// The smallest permission with which somebody else may kill a task and read its files.
pub(crate) fn to_control(snapshot: &Snapshot, key: &TaskKey) -> Permission {
    let task = snapshot.tasks.get(key).and_then(|task| Some((&task.principal, task.info.as_ref()?)));
    task.map_or(Permission::Operate, |(principal, info)| tasks::to_control(principal.as_str(), &info.options))
}

pub(crate) fn forbidden(Forbidden(why): Forbidden) -> Status {
    Status::permission_denied(why)
}

fn may_describe(caller: &Identity, framework: &FrameworkInfo) -> Result<(), Forbidden> {
    may_use_roles(caller, framework)?;
    framework.user.iter().try_for_each(|user| caller.require(&Permission::RunAs(user.clone())))
}

fn may_use_roles(caller: &Identity, framework: &FrameworkInfo) -> Result<(), Forbidden> {
    framework.roles.iter().try_for_each(|role| {
        caller.require(&Permission::Framework(role.to_string())).map_err(|Forbidden(why)| match role.is_any() {
            true => {
                Forbidden(format!("{why}. Or choose a role that you may use, with --role or a scheduler's setting `roles`; `proffer whoami` lists them"))
            }
            false => Forbidden(why),
        })
    })
}

fn may_schedule(
    caller: &Identity,
    snapshot: &Snapshot,
    framework: &FrameworkInfo,
    access: &AccessStore,
) -> Result<(), Forbidden> {
    may_describe(caller, framework)?;
    let known = framework.id.as_ref().and_then(|id| snapshot.frameworks.get(id));
    let owner = match known {
        Some(known) if known.removed || known.principal == caller.principal => return Ok(()),
        // An executor that the operator has started still runs as the user of the present description.
        Some(known) if known.first_owner.as_ref() == Some(&caller.principal) => {
            return may_describe(caller, &known.info);
        }
        Some(known) => may_use_roles(caller, &known.info).map(|()| known.principal.as_str())?,
        None if framework.id.is_some() && access.has_lost_frameworks() => "",
        None => return may_add_framework(caller, snapshot),
    };
    let (is_free, whose) = match Kind::of(owner) {
        // The instances of a service have a certificate each.
        Kind::Service => (caller.kind == Kind::Service, owner),
        Kind::User | Kind::Master => (false, owner),
        // It is from before the cluster was secured, or from a registry that was lost. It may be marathon-lite's.
        _ => (caller.kind == Kind::Service || !access.is_secured(), "an unknown user"),
    };
    let why = |Forbidden(why)| Forbidden(format!("the framework belongs to {whose}, and {why}"));
    if is_free { Ok(()) } else { caller.require(&Permission::Operate).map_err(why) }
}

/// The answer is the same for a framework that does not exist, so that a stranger learns nothing.
fn may_accept(caller: &Identity, snapshot: &Snapshot, id: &FrameworkId) -> Result<(), Forbidden> {
    if snapshot.frameworks.get(id).is_none_or(|framework| may_use_roles(caller, &framework.info).is_err()) {
        let why = format!("there is no framework {id} whose roles you may all use; `proffer whoami` lists yours");
        return Err(Forbidden(why));
    }
    may_add_framework(caller, snapshot)
}

fn may_add_framework(caller: &Identity, snapshot: &Snapshot) -> Result<(), Forbidden> {
    let limit = caller.limits.frameworks;
    let principal = &caller.principal;
    let own = snapshot.frameworks.values().filter(|framework| !framework.removed && framework.principal == *principal);
    if limit == 0 || (own.count() as u64) < limit {
        return Ok(());
    }
    let frameworks = proto_types::wording::count(limit, "framework");
    Err(Forbidden(format!(
        "{principal} is at its limit of {frameworks}; remove one with `proffer teardown`, or ask an operator \
         to raise the limit with `proffer user change {} --frameworks N`",
        caller.name()
    )))
}

/// Leaves out the tasks that the caller may not launch. Their verdicts say why.
pub(crate) fn leave_out_forbidden(directory: &Directory, caller: &Caller, accept: &mut Accept, left_out: &mut LeftOut) {
    let mut first = None;
    let mut others = 0;
    left_out.forbid(accept, |task, executor| {
        let of_executor = || executor.map_or(Ok(()), |executor| tasks::authorise_command(caller, &executor.command));
        let of_owner = || authorise_owner(directory, caller, task, executor);
        let Forbidden(why) =
            tasks::authorise(caller, task).and_then(|()| of_executor()).and_then(|()| of_owner()).err()?;
        others += usize::from(first.is_some());
        first.get_or_insert_with(|| (task.id.clone(), why.clone()));
        Some(why)
    });
    if let Some((task, why)) = first {
        caller.refused_part(if others == 0 { task.to_string() } else { format!("{task} and {others} more") }, why);
    }
}
