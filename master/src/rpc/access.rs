//! The gRPC service for users, tokens, the certificate authority and the audit log.

use crate::security::{
    AccessStore, Security,
    authorise::{caller, forbidden},
    new_token, refused,
};
use access::{
    Identity, Kind, Permission,
    directory::{AccountChange, Change, Directory, NewToken, Settings, StoredToken, token_id},
    token::Token,
};
use membership::wire;
use proffer_client::datetime;
use proffer_proto::v1::{self, access_service_server::AccessService, change_authority_request::Step};
use proffer_server::gate::Caller;
use std::sync::Arc;
use tonic::{Request, Response, Status};

/// How long a token for joining is valid if nobody says otherwise, in milliseconds.
const JOIN_VALID_MS: u64 = 24 * 3600 * 1000;

/// The most entries of the audit log in one answer.
const AUDIT_PAGE_MAX: u32 = 500;

#[derive(Debug)]
pub(crate) struct AccessHandler {
    pub(crate) security: Arc<Security>,
}

type Answer<T> = Result<Response<T>, Status>;

fn account_change(wire: Option<v1::AccountChange>) -> Result<AccountChange, Status> {
    let wire = wire.unwrap_or_default();
    let read = |text: &str| {
        text.parse().map_err(|error: access::InvalidPermission| Status::invalid_argument(error.to_string()))
    };
    let v1::PrincipalLimits { calls, frameworks, streams, bytes } = wire.limits.unwrap_or_default();
    let unix_user = Some(wire.unix_user).filter(|user| !user.is_empty());
    Ok(AccountChange {
        granted: read(&wire.granted)?,
        denied: read(&wire.denied)?,
        unix_user,
        calls,
        frameworks,
        streams,
        bytes,
    })
}

/// A user and what is changed about them, for the audit log.
fn described(name: &str, change: &AccountChange) -> String {
    let texts = [
        ("may", change.granted.to_string()),
        ("may not", change.denied.to_string()),
        ("as", change.unix_user.clone().unwrap_or_default()),
    ];
    let limits = [
        ("calls", change.calls),
        ("frameworks", change.frameworks),
        ("streams", change.streams),
        ("bytes", change.bytes),
    ];
    let limits = limits.map(|(what, limit)| (what, limit.map(|limit| limit.to_string()).unwrap_or_default()));
    let parts = texts.into_iter().chain(limits).filter(|(_, text)| !text.is_empty());
    parts.fold(name.to_owned(), |all, (what, text)| format!("{all} {what} {text}"))
}

fn token_record(id: &str, token: &StoredToken) -> v1::TokenRecord {
    v1::TokenRecord {
        id: id.to_owned(),
        kind: token.kind.to_string(),
        name: token.name.clone(),
        permissions: token.account.permissions.to_string(),
        creator: token.creator.clone(),
        created_ms: token.created_ms,
        expires_ms: token.expires_ms,
        uses_left: token.uses_left,
        label: token.label.clone(),
        last_used_ms: token.last_used_ms,
    }
}

/// The id of a token or machine. People also have the token itself at hand.
pub(super) fn id_of(text: String) -> String {
    text.parse::<Token>().map_or(text, |token| token_id(&proffer_client::secrets::hash(token.secret)).to_owned())
}

fn expiry(valid_ms: u64) -> Option<u64> {
    (valid_ms > 0).then(|| datetime::now().saturating_add(valid_ms))
}

fn trusted(access: &AccessStore) -> Vec<String> {
    access.directory().settings.as_ref().map(Settings::trusted).unwrap_or_default()
}

fn created(access: &AccessStore, token: &Token, hash: &str) -> v1::CreatedToken {
    let id = token_id(hash);
    let record = access.directory().tokens.get(id).map(|stored| token_record(id, stored));
    v1::CreatedToken { token: token.reveal(), record, masters: access.masters(), ..Default::default() }
}

/// The directory as it will be after some changes.
fn after(directory: &Directory, changes: &[Change]) -> Directory {
    let mut directory = directory.clone();
    changes.iter().for_each(|change| directory.apply(change.clone()));
    directory
}

/// The warning for a new user, if a restore may have lost a user of this name without a trace.
fn forgotten_namesake(directory: &Directory, name: &str) -> Option<String> {
    directory.settings.as_ref().filter(|settings| settings.has_forgotten_users)?;
    Some(format!(
        "this cluster was restored without a record of the users who were added after the backup. If one of them was \
         called {name}, this user gets their jobs and files. If that was another person, run `proffer user remove \
         {name}`, and add the user again"
    ))
}

/// The name of the user whom a text means. Lists show a present user by their id, such as `sam~2`.
fn name_in<'a>(directory: &Directory, text: &'a str) -> &'a str {
    let name = access::name_of(text);
    if directory.user(name).is_some_and(|user| user.id() == text) { name } else { text }
}

fn access_of(access: &AccessStore, caller: &Caller, with_machines: bool) -> v1::Access {
    let directory = access.directory();
    let operates = caller.may(&Permission::Operate);
    let is_shown = |kind: Kind, name: &str| operates || kind == Kind::User && directory.is_user(caller, name);
    let users = directory.accounts.keys().filter(|name| is_shown(Kind::User, name));
    let tokens = directory.tokens.iter().filter(|(_, token)| is_shown(token.kind, &token.name));
    let machines =
        directory.machines.iter().filter(|_| operates && with_machines).map(|(principal, machine)| v1::MachineRecord {
            principal: principal.clone(),
            token_id: machine.token.clone(),
            hosts: machine.hosts.clone(),
            authority: machine.authority.clone(),
            expires_ms: machine.expires_ms,
            revoked: machine.revoked.map(|why| why.to_string()).unwrap_or_default(),
        });
    let authorities =
        directory.settings.iter().flat_map(|settings| &settings.authorities).map(|authority| v1::AuthorityRecord {
            fingerprint: authority.fingerprint.clone(),
            expires_ms: authority.expires_ms,
            is_retired: authority.is_retired,
        });
    v1::Access {
        users: users.filter_map(|name| directory.user(name)).map(|user| wire::identity(&user)).collect(),
        tokens: tokens.map(|(id, token)| token_record(id, token)).collect(),
        machines: machines.collect(),
        authorities: authorities.collect(),
        warnings: if caller.may(&Permission::View) { access.warnings() } else { Vec::new() },
        is_secured: access.is_secured(),
    }
}

#[tonic::async_trait]
impl AccessService for AccessHandler {
    async fn who_am_i(&self, request: Request<v1::WhoAmIRequest>) -> Answer<v1::WhoAmIResponse> {
        let identity = Some(wire::identity(&caller(&request)?.0));
        let access = self.security.access().await?;
        Ok(Response::new(v1::WhoAmIResponse {
            identity,
            standing: Some(access.security_state()),
            masters: access.masters(),
        }))
    }

    async fn get_access(&self, request: Request<v1::GetAccessRequest>) -> Answer<v1::Access> {
        let access = self.security.access().await?;
        Ok(Response::new(access_of(&access, &caller(&request)?.0, !request.get_ref().without_machines)))
    }

    async fn create_token(&self, request: Request<v1::CreateTokenRequest>) -> Answer<v1::CreatedToken> {
        let (caller, by) = caller(&request)?;
        let request = request.into_inner();
        let kind = Kind::named(&request.kind)
            .ok_or_else(|| Status::invalid_argument("kind: must be agent, master, service or user"))?;
        let is_own = kind == Kind::User && request.name.is_empty();
        if is_own && caller.kind != Kind::User {
            caller.require(&Permission::Operate).map_err(forbidden)?;
            return Err(Status::invalid_argument("name the user: proffer token create user NAME"));
        }
        let name = if is_own { caller.name() } else { &request.name };
        let account = account_change(request.account)?;
        let what = described(format!("{kind} {name}").trim_end(), &account);
        caller.set_audit_object(&what);
        let access = self.security.access().await?;
        access.bootstrap(&by).await?;
        let (token, new) = new_token(kind, name_in(&access.directory(), name), trusted(&access));
        let expires_ms = expiry(request.valid_ms.unwrap_or(if kind == Kind::User { 0 } else { JOIN_VALID_MS }));
        let hash = new.hash.clone();
        let new = NewToken { account, expires_ms, uses: request.uses, label: request.label.trim().to_owned(), ..new };
        access.change(&by, |directory| directory.create_token(&caller, new, datetime::now())).await?;
        caller.set_audit_object(format_args!("{} for {what}", token_id(&hash)));
        // ZooKeeper's password opens the whole registry.
        let is_administrator = !caller.is_unchecked() && caller.permissions.are_all();
        let zookeeper = self.security.policy.zookeeper();
        let zookeeper = zookeeper.filter(|_| is_administrator && matches!(kind, Kind::Master | Kind::Service));
        let zookeeper = zookeeper.as_ref().map(coordination::Address::reveal).unwrap_or_default();
        let has_control_machines = self.security.policy.is_on_control_machine();
        Ok(Response::new(v1::CreatedToken { zookeeper, has_control_machines, ..created(&access, &token, &hash) }))
    }

    async fn withdraw(&self, request: Request<v1::WithdrawRequest>) -> Answer<v1::WithdrawResponse> {
        let (caller, by) = caller(&request)?;
        let id = id_of(request.into_inner().id);
        caller.set_audit_object(&id);
        let changes = self.security.access().await?.change(&by, |directory| directory.withdraw(&caller, &id)).await?;
        let machines = changes.iter().filter(|change| matches!(change, Change::Machine(..))).count();
        Ok(Response::new(v1::WithdrawResponse { machines: u32::try_from(machines).unwrap_or(u32::MAX) }))
    }

    async fn close_token(&self, request: Request<v1::CloseTokenRequest>) -> Answer<v1::CloseTokenResponse> {
        let (caller, by) = caller(&request)?;
        let id = id_of(request.into_inner().id);
        caller.set_audit_object(&id);
        let access = self.security.access().await?;
        access.change(&by, |directory| directory.close_token(&caller, &id, datetime::now())).await?;
        let machines = access.directory().machines_of(&id).count();
        Ok(Response::new(v1::CloseTokenResponse { machines: u32::try_from(machines).unwrap_or(u32::MAX) }))
    }

    async fn add_user(&self, request: Request<v1::UserRequest>) -> Answer<v1::CreatedToken> {
        let (caller, by) = caller(&request)?;
        let request = request.into_inner();
        let name = request.name;
        let account = account_change(request.account)?;
        caller.set_audit_object(described(&name, &account));
        let access = self.security.access().await?;
        // Nothing is bootstrapped for a request that is wrong.
        Directory::default().add_user(&caller, &name, &account).map_err(refused)?;
        access.bootstrap(&by).await?;
        let (token, new) = new_token(Kind::User, &name, trusted(&access));
        let hash = new.hash.clone();
        let new = NewToken { expires_ms: expiry(request.valid_ms), ..new };
        let mut administrator = None;
        let add = |directory: &Directory| {
            let mut changes = Vec::from_iter(request.restore.then(|| directory.restore_user(&name)).transpose()?);
            changes.extend(after(directory, &changes).add_user(&caller, &name, &account)?);
            changes.extend(after(directory, &changes).create_token(&caller, new, datetime::now())?);
            // The caller would be locked out by their own command.
            if let Some(first) =
                directory.first_administrator().filter(|_| directory.is_open() && caller.is_unchecked())
            {
                let (token, new) = new_token(Kind::User, first, trusted(&access));
                changes.extend(directory.create_token(&Identity::unchecked(), new, datetime::now())?);
                administrator = Some(token.reveal());
            }
            Ok(changes)
        };
        access.change(&by, add).await?;
        let administrator_token = administrator.unwrap_or_default();
        let id = access.directory().user(&name).map(|user| user.id().to_owned()).filter(|id| *id != name);
        let renamed = id
            .map(|id| format!("a removed user was called {name}, so jobs, reports and the policy call this one {id}"));
        let forgotten = forgotten_namesake(&access.directory(), &name).filter(|_| !request.restore);
        let notes = renamed.into_iter().chain(forgotten).chain(access.task_user_warnings()).collect();
        Ok(Response::new(v1::CreatedToken { administrator_token, notes, ..created(&access, &token, &hash) }))
    }

    async fn change_user(&self, request: Request<v1::UserRequest>) -> Answer<v1::Identity> {
        let (caller, by) = caller(&request)?;
        let request = request.into_inner();
        let name = request.name;
        let account = account_change(request.account)?;
        caller.set_audit_object(described(&name, &account));
        let access = self.security.access().await?;
        let name = name_in(&access.directory(), &name);
        access.change(&by, |directory| directory.change_user(&caller, name, &account, datetime::now())).await?;
        Ok(Response::new(access.directory().user(name).map(|user| wire::identity(&user)).unwrap_or_default()))
    }

    async fn remove_user(&self, request: Request<v1::RemoveUserRequest>) -> Answer<v1::RemoveUserResponse> {
        let (caller, by) = caller(&request)?;
        let v1::RemoveUserRequest { name, successor, even_if_unknown } = request.into_inner();
        let successor = Some(successor.as_str()).filter(|successor| !successor.is_empty());
        caller.set_audit_object(successor.map_or_else(|| name.clone(), |other| format!("{name} in favour of {other}")));
        let access = self.security.access().await?;
        let mut id = String::new();
        if even_if_unknown {
            access.change(&by, |directory| directory.mark_as_removed(&caller, &name)).await?;
        }
        let remove = |directory: &Directory| {
            id = directory.id_to_remove(&name);
            directory.remove_user(&caller, &name, successor)
        };
        access.change(&by, remove).await?;
        Ok(Response::new(v1::RemoveUserResponse { id }))
    }

    async fn change_authority(
        &self,
        request: Request<v1::ChangeAuthorityRequest>,
    ) -> Answer<v1::ChangeAuthorityResponse> {
        let (caller, by) = caller(&request)?;
        let access = self.security.access().await?;
        match request.into_inner().step.ok_or_else(|| Status::invalid_argument("step: is missing"))? {
            Step::Replace(_) => {
                caller.set_audit_object("replace");
                access.replace_authority(&caller).await?;
            }
            Step::RetireByForce(force) => {
                caller.set_audit_object(if force { "retire by force" } else { "retire" });
                access.change(&by, |directory| directory.retire_authorities(&caller, force)).await?;
            }
            Step::RecoverMs(time) => {
                let until = datetime::now().saturating_add(time);
                caller.set_audit_object(format_args!("recover until {}", datetime::show(until)));
                access.change(&by, |directory| directory.recover(&caller, until)).await?;
            }
        }
        Ok(Response::new(v1::ChangeAuthorityResponse {}))
    }

    async fn explain_missing(&self, request: Request<v1::ExplainMissingRequest>) -> Answer<v1::ExplainMissingResponse> {
        let (caller, _) = caller(&request)?;
        let access = self.security.access().await?;
        super::denied::would_see(&caller, &access.model.snapshot(), request.get_ref()).map_err(forbidden)?;
        Ok(Response::new(v1::ExplainMissingResponse {}))
    }

    async fn list_audit(&self, request: Request<v1::ListAuditRequest>) -> Answer<v1::ListAuditResponse> {
        self.security.access().await?;
        let request = request.into_inner();
        let given = |text: String| Some(text).filter(|text| !text.is_empty());
        let filter = history::Filter {
            by: given(request.by),
            since_ms: request.since_ms,
            until_ms: request.until_ms,
            object: given(request.object),
            action: given(request.action),
            result: given(request.result),
            after: request.after.map(|last| (last.time_ms, last.id)),
            newest_first: request.newest_first,
            limit: if request.limit == 0 { AUDIT_PAGE_MAX } else { request.limit.min(AUDIT_PAGE_MAX) },
        };
        let entries = self.security.member.audit_log().query(&filter).await;
        let entries = entries.map_err(|error| Status::internal(proffer_client::exit::chain(&error)))?;
        Ok(Response::new(v1::ListAuditResponse { entries: entries.into_iter().map(wire::entry).collect() }))
    }
}
