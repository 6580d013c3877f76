//! The gRPC service for the Unix ids, budgets and usage of owners.

use crate::{
    driver::handle::Handle,
    security::{AccessStore, Security, authorise::caller, refused},
    shared::Shared,
};
use access::{
    Kind, Permission,
    directory::{Addition, Change, Directory, TaskUsers},
};
use master_core::{OperatorCall, OperatorReply, UsagePeriod};
use membership::budgets;
use proffer_proto::v1::{
    self,
    owner_service_server::{OwnerService, OwnerServiceServer},
};
use proffer_server::gate::Caller;
use proto_types::time::Wall;
use std::{collections::BTreeMap, sync::Arc};
use tonic::{Request, Response, Status, service::Routes};

/// The most bytes of one policy's budgets. They are stored as one record.
const BUDGETS_BYTES_MAX: usize = 256 << 10;

type Answer<T> = Result<Response<T>, Status>;

struct OwnerHandler {
    handle: Arc<Handle>,
    security: Arc<Security>,
}

pub(super) fn add(services: Routes, shared: &Shared) -> Routes {
    let handler = OwnerHandler { handle: Arc::clone(&shared.handle), security: Arc::clone(&shared.security) };
    services.add_service(OwnerServiceServer::new(handler).max_decoding_message_size(BUDGETS_BYTES_MAX))
}

/// Checks that the caller is one of the cluster's own frameworks, or an operator.
fn require_service(caller: &Caller) -> Result<(), Status> {
    if caller.kind == Kind::Service && caller.permissions.include_a_framework() {
        return Ok(());
    }
    caller.require(&Permission::Operate).map_err(|why| refused(why.into()))
}

/// Checks that the caller may speak for the framework of this name. One that runs tasks as root can do anything anyway.
pub(super) fn require_framework(caller: &Caller, access: &AccessStore, name: &str) -> Result<(), Status> {
    require_service(caller)?;
    if !(1..=255).contains(&name.len()) {
        return Err(Status::invalid_argument("framework: must be a framework's name"));
    }
    let snapshot = access.model.snapshot();
    let mut named = snapshot.frameworks.values().filter(|framework| !framework.removed && framework.info.name == name);
    if named.any(|framework| framework.principal == caller.principal) || caller.may(&Permission::RunAs("root".into())) {
        return Ok(());
    }
    caller.require(&Permission::Operate).map_err(|why| refused(why.into()))
}

/// The changes that drop the budgets and the holds on secrets of a framework that has been removed.
pub(super) fn forget_framework(directory: &Directory, name: &str) -> Vec<Change> {
    let budgets = directory.budgets.contains_key(name).then(|| Addition::Budgets(name.to_owned(), None));
    let holds = directory.secrets.holds.contains_key(name).then(|| Addition::SecretHolds(name.to_owned(), None));
    budgets.into_iter().chain(holds).map(Change::from).collect()
}

fn amounts(by_owner: &BTreeMap<String, [u64; 3]>) -> BTreeMap<String, v1::Amounts> {
    by_owner.iter().map(|(owner, &[cpus, mem, gpus])| (owner.clone(), v1::Amounts { cpus, mem, gpus })).collect()
}

fn period(period: &UsagePeriod) -> v1::UsagePeriod {
    v1::UsagePeriod { end_ms: period.end.0, used: amounts(&period.used) }
}

fn task_users(access: &AccessStore, setting: TaskUsers) -> v1::TaskUsers {
    let directory = access.directory();
    let owners = directory.unix_users().map(|(owner, unix_user)| v1::OwnerRecord { owner: owner.into(), unix_user });
    v1::TaskUsers {
        is_separate: setting.is_separate,
        uids: setting.uids.to_string(),
        owners: owners.collect(),
        obstacles: access.obstacles(),
        old_agents: u32::try_from(access.limited_agents().old.len()).unwrap_or(u32::MAX),
    }
}

#[tonic::async_trait]
impl OwnerService for OwnerHandler {
    async fn set_task_users(&self, request: Request<v1::SetTaskUsersRequest>) -> Answer<v1::TaskUsers> {
        let (caller, by) = caller(&request)?;
        let request = request.into_inner();
        let access = self.security.access().await?;
        let present = access.directory().task_users;
        let uids = if request.uids.is_empty() { present.uids } else { request.uids.parse().map_err(refused)? };
        let wanted = TaskUsers { is_separate: request.is_separate.unwrap_or(present.is_separate), uids };
        caller.set_audit_object(format_args!("{} {uids}", if wanted.is_separate { "separate" } else { "shared" }));
        if wanted.is_separate && !present.is_separate && !access.is_secured() {
            return Err(Status::failed_precondition(
                "this cluster does not know who its callers are; secure it first, as \
                 docs/reference/operate/security.md describes",
            ));
        }
        if request.dry_run || wanted == present {
            caller.changes_nothing();
            access.directory().set_task_users(&caller, wanted).map_err(refused)?;
        } else {
            access.change(&by, |directory| directory.set_task_users(&caller, wanted)).await?;
        }
        Ok(Response::new(task_users(&access, wanted)))
    }

    async fn set_group_user(&self, request: Request<v1::SetGroupUserRequest>) -> Answer<v1::SetGroupUserResponse> {
        let (caller, by) = caller(&request)?;
        let v1::SetGroupUserRequest { path, unix_user } = request.into_inner();
        caller.set_audit_object(format_args!("{path} as {unix_user}"));
        let user = Some(unix_user.as_str()).filter(|user| !user.is_empty());
        self.security.access().await?.change(&by, |all| all.set_group_user(&caller, &path, user)).await?;
        Ok(Response::new(v1::SetGroupUserResponse {}))
    }

    async fn set_budgets(&self, request: Request<v1::SetBudgetsRequest>) -> Answer<v1::SetBudgetsResponse> {
        let (caller, by) = caller(&request)?;
        let request = request.into_inner();
        caller.set_audit_object(&request.framework);
        require_framework(&caller, &*self.security.access().await?, &request.framework)?;
        let framework = request.framework.clone();
        let budgets = budgets::from_wire(request);
        let access = self.security.access().await?;
        let wanted = Some(budgets).filter(|budgets| !budgets.is_empty());
        // Without a key there are no users, so the batch framework's own limits are all that can apply.
        let replace = |directory: &Directory| {
            let is_new = access.has_key() && directory.budgets.get(&framework) != wanted.as_ref();
            Ok(Vec::from_iter(is_new.then(|| Addition::Budgets(framework, wanted).into())))
        };
        if access.change(&by, replace).await?.is_empty() {
            caller.changes_nothing();
        }
        Ok(Response::new(v1::SetBudgetsResponse {}))
    }

    async fn list_budgets(&self, request: Request<v1::ListBudgetsRequest>) -> Answer<v1::ListBudgetsResponse> {
        require_service(&caller(&request)?.0)?;
        let directory = self.security.access().await?.directory();
        let policies = directory.budgets.iter().map(|(framework, own)| budgets::to_wire(framework, own.clone()));
        Ok(Response::new(v1::ListBudgetsResponse { policies: policies.collect() }))
    }

    async fn get_other_work(&self, request: Request<v1::GetOtherWorkRequest>) -> Answer<v1::OtherWork> {
        let (caller, by) = caller(&request)?;
        caller.require(&Permission::View).or_else(|_| require_service(&caller))?;
        self.security.access().await?;
        let epoch = self.handle.model()?.epoch.0;
        let v1::GetOtherWorkRequest { after_ms, framework, ends_period } = request.into_inner();
        let call = match (1..=255).contains(&framework.len()) && require_service(&caller).is_ok() {
            true => OperatorCall::BillOtherWork { after: Wall(after_ms), framework, ends_period },
            false => OperatorCall::ReadOtherWork(Wall(after_ms)),
        };
        let OperatorReply::OtherWork(work) = self.handle.operate(by, call).await? else {
            return Err(Status::internal("the master answered with something else than usage"));
        };
        Ok(Response::new(v1::OtherWork {
            epoch,
            held: amounts(&work.held),
            periods: work.periods.iter().map(|ended| period(ended)).collect(),
            current: work.current.as_ref().map(period),
            billed_elsewhere: work.billed_elsewhere.iter().map(|end| end.0).collect(),
        }))
    }
}
