//! The gRPC service for secrets and configuration files.

use super::owners::require_framework;
use crate::{
    security::{AccessStore, authorise::caller, refused},
    shared::Shared,
};
use access::{
    Identity, Kind, Owner, Permission,
    directory::{
        Addition, Directory, Refusal,
        secrets::{Name, Publication, Secret, Value, Version},
    },
};
use proffer_client::datetime;
use proffer_proto::v1::{
    self,
    change_secret_request::Change,
    secret_service_server::{SecretService, SecretServiceServer},
};
use proffer_server::gate::{Caller, Proof};
use std::{ops::Bound, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep};
use tonic::{Request, Response, Status, service::Routes};

/// The most names in one answer.
const PAGE_MAX: usize = 100;

/// The largest request. A value or a list of holds is stored as one record.
const REQUEST_BYTES_MAX: usize = 512 << 10;

const RELEASE_TIMEOUT: Duration = Duration::from_secs(3);

type Answer<T> = Result<Response<T>, Status>;

struct SecretHandler(Shared);

pub(super) fn add(services: Routes, shared: &Shared) -> Routes {
    let server = SecretServiceServer::new(SecretHandler(shared.clone()));
    services.add_service(server.max_decoding_message_size(REQUEST_BYTES_MAX))
}

fn record(name: &str, secret: &Secret) -> v1::SecretRecord {
    let versions = secret.versions.iter().map(|(&number, Version { created_ms, principal, replaced })| {
        let principal = principal.clone().unwrap_or_default();
        v1::SecretVersion { number, created_ms: *created_ms, principal, replaced: *replaced }
    });
    v1::SecretRecord {
        name: name.to_owned(),
        current: secret.current,
        last: secret.last,
        versions: versions.collect(),
        taken_by: secret.taken_by.clone().unwrap_or_default(),
    }
}

fn read_record(wire: &v1::SecretRecord) -> Secret {
    let versions = wire.versions.iter().map(|version| {
        let principal = Some(version.principal.clone()).filter(|principal| !principal.is_empty());
        (version.number, Version { created_ms: version.created_ms, principal, replaced: version.replaced })
    });
    Secret {
        current: wire.current,
        last: wire.last,
        versions: versions.collect(),
        taken_by: Some(wire.taken_by.clone()),
    }
}

fn stored(access: &AccessStore, name: &str) -> v1::SecretRecord {
    record(name, access.directory().secrets.entries.get(name).unwrap_or(&Secret::default()))
}

/// Checks that a service may handle a name for users. One that can run tasks as root can read the secrets of all tasks
/// anyway. Any other needs `deploy` for the path, like a user.
fn require_trusted(caller: &Identity, name: Name<'_>) -> Result<(), Status> {
    if caller.kind != Kind::Service && !caller.is_unchecked() {
        return Err(Status::permission_denied("only tasks and the cluster's own frameworks get the value of a secret"));
    }
    if caller.may(&Permission::RunAs("root".to_owned())) {
        return Ok(());
    }
    // With this code, a marathon-lite keeps the value itself, as it does with masters of 0.3.
    name.require_user(caller).map_err(|why| Status::unimplemented(why.to_string()))
}

/// The user whose request this is, if they may use the name now.
fn requester(access: &AccessStore, caller: &Caller, name: Name<'_>, principal: &str) -> Result<Arc<Identity>, Status> {
    let requester = if principal.is_empty() && caller.kind != Kind::Service {
        caller.identity()
    } else {
        require_trusted(caller, name)?;
        // The service acts for a caller that needed no credential, or for work from before the cluster was secured.
        if principal.is_empty() || principal == proto_types::Principal::anonymous().as_str() {
            return Ok(Arc::new(Identity::unchecked()));
        }
        let found = match Owner::user(principal) {
            Some(id) => access.responsible_user(id),
            None => access.identify(&Proof::Certified(principal.to_owned())),
        };
        found.map_err(|denial| Status::permission_denied(denial.to_string()))?.identity
    };
    name.require_user(&requester).map_err(refused)?;
    Ok(requester)
}

/// Checks that no framework has to deploy the changes of a name.
fn require_free(access: &AccessStore, directory: &Directory, name: Name<'_>) -> Result<(), Refusal> {
    let snapshot = access.model.snapshot();
    let taker = directory.secrets.get(name).ok().and_then(|secret| secret.taken_by.as_deref());
    match taker.and_then(|id| snapshot.frameworks.get(id)).filter(|framework| !framework.removed) {
        Some(framework) => Err(Refusal::Conflict(format!(
            "apps of the framework {} use {name}, so it can only be changed while that framework answers",
            framework.info.name
        ))),
        None => Ok(()),
    }
}

/// Waits briefly until no job needs a name. A batch framework takes a moment to report that its last job has ended.
async fn await_release(access: &AccessStore, name: Name<'_>) {
    let until = Instant::now() + RELEASE_TIMEOUT;
    while Instant::now() < until && matches!(access.directory().secrets.remove(name, false), Err(Refusal::Conflict(_)))
    {
        sleep(RELEASE_TIMEOUT / 20).await;
    }
}

impl SecretHandler {
    /// Checks that a name which the masters don't know is new. A marathon-lite may not have published it yet.
    fn require_new(&self, name: Name<'_>) -> Result<(), Status> {
        let status = self.0.monitor.status()?;
        let mut servers = status.servers.iter().filter_map(|server| server.announcement.as_ref());
        if servers.any(|server| server.role == "marathon") {
            return Err(Status::failed_precondition(format!(
                "marathon-lite may have {name} already, and does not answer; start it, or run `proffer server remove` for it"
            )));
        }
        Ok(())
    }

    /// The store, if it can keep secrets. A master without ZooKeeper has no standbys, so it creates the key when a user
    /// first needs it. Until then, marathon-lite keeps the values that it gets.
    async fn store(&self, is_of_user: bool, is_needed: bool) -> Result<Arc<AccessStore>, Status> {
        let access = self.0.security.access().await?;
        let is_alone = self.0.security.policy.zookeeper().is_none() && is_of_user;
        if is_alone && is_needed {
            access.bootstrap(&proto_types::Principal::anonymous()).await?;
        }
        if is_alone || access.has_key() {
            return Ok(access);
        }
        Err(Status::unimplemented(
            "the masters share no key, so they cannot keep secrets; run `proffer token create master`, and restart the \
             other masters with --join",
        ))
    }
}

#[tonic::async_trait]
impl SecretService for SecretHandler {
    async fn list_secrets(&self, request: Request<v1::ListSecretsRequest>) -> Answer<v1::ListSecretsResponse> {
        let (caller, _) = caller(&request)?;
        let request = request.into_inner();
        let directory = self.store(true, false).await?.directory();
        if !request.name.is_empty() {
            let name = Name::parse(&request.name).map_err(refused)?;
            name.require_user(&caller)
                .or_else(|why| if name.is_visible_to(&caller) { Ok(()) } else { Err(refused(why)) })?;
            let found = record(&request.name, directory.secrets.get(name).map_err(refused)?);
            return Ok(Response::new(v1::ListSecretsResponse { secrets: vec![found] }));
        }
        let later = directory.secrets.entries.range((Bound::Excluded(request.after), Bound::Unbounded));
        let is_shown = |(name, secret): &(&String, &Secret)| {
            !secret.versions.is_empty() && Name::parse(name).is_ok_and(|name| name.is_visible_to(&caller))
        };
        let secrets = later.filter(is_shown).take(PAGE_MAX).map(|(name, secret)| record(name, secret)).collect();
        Ok(Response::new(v1::ListSecretsResponse { secrets }))
    }

    async fn change_secret(&self, request: Request<v1::ChangeSecretRequest>) -> Answer<v1::SecretRecord> {
        let (caller, by) = caller(&request)?;
        let request = request.into_inner();
        let name = Name::parse(&request.name).map_err(refused)?;
        caller.set_audit_object(&request.name);
        let change = request.change.ok_or_else(|| Status::invalid_argument("change: is missing"))?;
        let requester = requester(&*self.0.security.access().await?, &caller, name, &request.on_behalf_of)?;
        // marathon-lite has recorded the request under its user's name.
        if caller.kind == Kind::Service {
            caller.changes_nothing();
        }
        let is_of_user = request.on_behalf_of.is_empty();
        if is_of_user && !self.0.security.access().await?.directory().secrets.entries.contains_key(&request.name) {
            self.require_new(name)?;
        }
        let access = self.store(is_of_user, matches!(change, Change::Set(_))).await?;
        if change == Change::RemoveByForce(false) {
            await_release(&access, name).await;
        }
        let decide = |directory: &Directory| {
            require_free(&access, directory, name)?;
            let principal = (!requester.is_unchecked()).then(|| requester.principal.to_string());
            match change {
                Change::Set(value) => directory.secrets.set(name, Value(value.into()), principal, datetime::now()),
                Change::RollBack(to) => directory.secrets.roll_back(name, (to > 0).then_some(to)),
                Change::RemoveByForce(force) => directory.secrets.remove(name, force),
            }
        };
        access.change(&by, decide).await?;
        Ok(Response::new(stored(&access, &request.name)))
    }

    async fn read_secret(&self, request: Request<v1::ReadSecretRequest>) -> Answer<v1::SecretValue> {
        let (caller, _) = caller(&request)?;
        let request = request.into_inner();
        let name = Name::parse(&request.name).map_err(refused)?;
        let user = Some(request.on_behalf_of.as_str()).filter(|user| !user.is_empty());
        caller.set_audit_object(format_args!("{} for {}", request.name, user.unwrap_or(caller.principal.as_str())));
        if name.is_secret() {
            require_trusted(&caller, name)?;
        } else {
            caller.changes_nothing();
        }
        let access = self.store(user.is_none(), false).await?;
        if name.is_secret() || !caller.may(&Permission::Operate) {
            requester(&access, &caller, name, &request.on_behalf_of)?;
        }
        let directory = access.directory();
        let (version, value) = directory.secrets.value(name, request.version).map_err(refused)?;
        Ok(Response::new(v1::SecretValue { version, value: value.0.to_vec() }))
    }

    async fn hold_secrets(&self, request: Request<v1::HoldSecretsRequest>) -> Answer<v1::HoldSecretsResponse> {
        let (caller, by) = caller(&request)?;
        let v1::HoldSecretsRequest { framework, holds } = request.into_inner();
        require_framework(&caller, &*self.0.security.access().await?, &framework)?;
        let access = self.store(false, false).await?;
        let is_elsewhere = |source: &String| {
            let name = source.split_once('@').map_or(source.as_str(), |(name, _)| name);
            access.directory().secrets.entries.get(name).is_none_or(|secret| secret.taken_by.is_some())
        };
        let concerns_marathon = holds.keys().any(is_elsewhere);
        let replace = |directory: &Directory| {
            let wanted = Some(holds).filter(|holds| !holds.is_empty());
            let is_new = access.has_key() && directory.secrets.holds.get(&framework) != wanted.as_ref();
            Ok(Vec::from_iter(is_new.then(|| Addition::SecretHolds(framework, wanted).into())))
        };
        access.change(&by, replace).await?;
        Ok(Response::new(v1::HoldSecretsResponse { concerns_marathon }))
    }

    async fn take_secret(&self, request: Request<v1::TakeSecretRequest>) -> Answer<v1::SecretRecord> {
        let (caller, by) = caller(&request)?;
        let request = request.into_inner();
        let name = Name::parse(&request.name).map_err(refused)?;
        require_trusted(&caller, name)?;
        let access = self.store(false, false).await?;
        requester(&access, &caller, name, &request.on_behalf_of)?;
        let take = |directory: &Directory| {
            if directory.secrets.get(name)?.taken_by.as_ref() != Some(&request.framework_id) {
                require_free(&access, directory, name)?;
            }
            directory.secrets.take(name, &request.framework_id)
        };
        access.change(&by, take).await?;
        Ok(Response::new(stored(&access, &request.name)))
    }

    async fn publish_secret(&self, request: Request<v1::PublishSecretRequest>) -> Answer<v1::PublishSecretResponse> {
        let (caller, by) = caller(&request)?;
        let v1::PublishSecretRequest { secret, value } = request.into_inner();
        let wire = secret.ok_or_else(|| Status::invalid_argument("secret: is missing"))?;
        let name = Name::parse(&wire.name).map_err(refused)?;
        require_trusted(&caller, name)?;
        let access = self.store(false, false).await?;
        let mut response = v1::PublishSecretResponse::default();
        let publish = |directory: &Directory| {
            if directory.secrets.get(name).is_ok_and(|known| known.taken_by.as_ref() != Some(&wire.taken_by)) {
                require_free(&access, directory, name)?;
            }
            let sent = value.map(|sent| (sent.version, Value(sent.value.into())));
            let changes;
            (response.lacks, response.is_outdated, changes) =
                match directory.secrets.publish(name, read_record(&wire), sent)? {
                    Publication::Complete(changes) => (None, false, changes),
                    Publication::Lacks(version, changes) => (Some(version), false, changes),
                    Publication::Outdated => (None, true, Vec::new()),
                };
            Ok(changes)
        };
        access.change(&by, publish).await?;
        Ok(Response::new(response))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_service_gets_only_the_secrets_of_tasks_that_it_could_launch() {
        let gets = |kind, permissions: &str| {
            let caller = Identity { permissions: permissions.parse().unwrap(), ..Identity::new(kind, "one") };
            require_trusted(&caller, Name::parse("secret:/shop/key").unwrap()).is_ok()
        };
        assert!(gets(Kind::Service, "framework:*,run-as:*") && gets(Kind::Service, "framework:lab,deploy:/shop"));
        assert!(!gets(Kind::Service, "framework:*,deploy:/lab") && !gets(Kind::User, "administrator"));
    }
}
