//! The gRPC service for the members of the cluster: certificates, credentials of their callers, and their audit logs.

use super::failed;
use crate::security::{AccessStore, Security};
use access::Kind;
use futures::{Stream, StreamExt};
use membership::wire;
use proffer_client::datetime;
use proffer_proto::v1::{self, identify_request::Credential, membership_service_server::MembershipService};
use proffer_server::gate::{Caller, Denial, Proof, Verified, Verifier};
use std::{
    collections::HashMap,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
};
use tokio_stream::wrappers::WatchStream;
use tonic::{Request, Response, Status};

/// How far in the future an entry of the audit log may be, in milliseconds. A later one would be kept for too long.
const FUTURE_MAX_MS: u64 = 24 * 3600 * 1000;

/// The most entries a minute of an agent or a service that only reads. They only record refusals, and could otherwise
/// push everything else out of the log. What is over the limit comes later.
const REPORTED_MAX: usize = 1000;

#[derive(Debug)]
pub(crate) struct MembershipHandler {
    pub(crate) security: Arc<Security>,
    pub(crate) reported: Mutex<Reported>,
}

/// How many entries each member has handed over in one minute.
#[derive(Debug, Default)]
pub(crate) struct Reported {
    minute: u64,
    counts: HashMap<String, usize>,
}

impl Reported {
    /// Counts entries, unless their reporter has handed over enough for now.
    fn admit(&mut self, reporter: &str, count: usize, now_ms: u64) -> bool {
        if std::mem::replace(&mut self.minute, now_ms / 60_000) != self.minute {
            self.counts.clear();
        }
        let counted = self.counts.entry(reporter.to_owned()).or_default();
        let is_admitted = *counted < REPORTED_MAX && count <= REPORTED_MAX;
        *counted += count;
        is_admitted
    }
}

type Answer<T> = Result<Response<T>, Status>;
type SecurityStates = Pin<Box<dyn Stream<Item = Result<v1::Standing, Status>> + Send>>;

/// A member is among the followers until this is dropped.
struct Following {
    access: Arc<AccessStore>,
    principal: String,
    said: Arc<v1::FollowRequest>,
}

impl Following {
    fn begin(access: Arc<AccessStore>, principal: String, said: v1::FollowRequest) -> Self {
        let said = Arc::new(said);
        access.followers.lock().unwrap_or_else(PoisonError::into_inner).insert(principal.clone(), Arc::clone(&said));
        Self { access, principal, said }
    }

    fn security_state(&self) -> v1::Standing {
        // Members only need the fingerprints, and there may be thousands of them.
        v1::Standing { authorities: String::new(), ..self.access.security_state() }
    }
}

impl Drop for Following {
    fn drop(&mut self) {
        let mut followers = self.access.followers.lock().unwrap_or_else(PoisonError::into_inner);
        if followers.get(&self.principal).is_some_and(|latest| Arc::ptr_eq(latest, &self.said)) {
            followers.remove(&self.principal);
        }
    }
}

fn identified(found: Result<Verified, Denial>) -> Answer<v1::IdentifyResponse> {
    Ok(Response::new(match found {
        Ok(verified) => {
            let identity = Some(wire::identity(&verified.identity));
            v1::IdentifyResponse { identity, expires_ms: verified.expires_ms, ..v1::IdentifyResponse::default() }
        }
        Err(Denial::Unavailable(why)) => return Err(Status::failed_precondition(why)),
        Err(Denial::ExpiredOrWithdrawn { holder, why }) => {
            v1::IdentifyResponse { refusal: why, holder, ..v1::IdentifyResponse::default() }
        }
        Err(denial) => v1::IdentifyResponse { refusal: denial.to_string(), ..v1::IdentifyResponse::default() },
    }))
}

#[tonic::async_trait]
impl MembershipService for MembershipHandler {
    type FollowStream = SecurityStates;

    async fn enrol(&self, request: Request<v1::EnrolRequest>) -> Answer<v1::Enrolment> {
        let caller = Caller::of(request.extensions());
        let request = request.into_inner();
        if !caller.has_tls() {
            return Err(Status::unauthenticated("certificates are only issued over TLS"));
        }
        let access = self.security.access().await.inspect_err(|_| caller.changes_nothing())?;
        let token = request.token.parse::<access::token::Token>().ok();
        let hash = token.map(|token| proffer_client::secrets::hash(token.secret));
        let with = hash.map(|hash| format!(" with token {}", access::directory::token_id(&hash))).unwrap_or_default();
        caller.set_audit_object(format_args!("{}{with}", request.kind));
        let enrolment = access.enrol(&request, &caller).await?;
        if request.dry_run {
            caller.changes_nothing();
        }
        caller.set_audit_object(format_args!("{}{with}", enrolment.principal));
        Ok(Response::new(enrolment))
    }

    async fn follow(&self, request: Request<v1::FollowRequest>) -> Answer<SecurityStates> {
        let caller = Caller::of(request.extensions());
        let access = self.security.access().await?;
        let ended = access.ended.clone().cancelled_owned();
        let following = Following::begin(access, caller.principal.to_string(), request.into_inner());
        let states = WatchStream::new(self.security.changes()).map(move |_| Ok(following.security_state()));
        Ok(Response::new(Box::pin(states.take_until(ended))))
    }

    async fn identify(&self, request: Request<v1::IdentifyRequest>) -> Answer<v1::IdentifyResponse> {
        let credential = request.into_inner().credential;
        let credential = credential.ok_or_else(|| Status::invalid_argument("credential: is missing"))?;
        let access = self.security.access().await?;
        identified(match credential {
            Credential::Token(text) => {
                let proof = text.parse().map(Proof::Token).map_err(|why| Denial::Unauthenticated(why.to_string()));
                proof.and_then(|proof| access.identify(&proof))
            }
            Credential::Certified(principal) => match principal.strip_prefix(wire::RESPONSIBLE_FOR) {
                Some(id) => access.responsible_user(id),
                None => access.identify(&Proof::Certified(principal)),
            },
        })
    }

    async fn find_responsible_user(
        &self,
        request: Request<v1::FindResponsibleUserRequest>,
    ) -> Answer<v1::IdentifyResponse> {
        identified(self.security.access().await?.responsible_user(&request.into_inner().user_id))
    }

    async fn report(&self, request: Request<v1::ReportRequest>) -> Answer<v1::ReportResponse> {
        let caller = Caller::of(request.extensions());
        let request = request.into_inner();
        self.security.access().await?;
        let is_admitted = caller.permissions.include_a_framework()
            || self.reported.lock().unwrap_or_else(PoisonError::into_inner).admit(
                caller.principal.as_str(),
                request.entries.len(),
                datetime::now(),
            );
        if !is_admitted {
            return Err(Status::failed_precondition(format!(
                "more than {REPORTED_MAX} entries a minute; send them later"
            )));
        }
        let latest = datetime::now() + FUTURE_MAX_MS;
        let read = |entry: v1::AuditEntry| {
            // A member can say anything about others, but not hide that it was the one who said it.
            let reporter =
                if caller.kind == Kind::Master { entry.reporter.clone() } else { caller.principal.to_string() };
            wire::read_entry(v1::AuditEntry { time_ms: entry.time_ms.min(latest), reporter, ..entry })
        };
        let entries = request.entries.into_iter().map(read).collect();
        let store =
            self.security.member.audit_log().receive(&request.store, entries).await.map_err(|error| failed(&error))?;
        Ok(Response::new(v1::ReportResponse { store }))
    }

    async fn replicate(&self, request: Request<v1::ReplicateRequest>) -> Answer<v1::ReplicateResponse> {
        self.security.access().await?;
        let v1::ReplicateRequest { store, positions_of, after } = request.into_inner();
        let batch = self
            .security
            .member
            .audit_log()
            .read(&store, &positions_of, after)
            .await
            .map_err(|error| failed(&error))?;
        let entries = batch.entries.into_iter().map(wire::entry).collect();
        Ok(Response::new(v1::ReplicateResponse { store: batch.store, entries, position: batch.position }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_hands_over_only_so_much_a_minute() {
        let mut reported = Reported::default();
        let calls = [("a", 1000, 0), ("a", 1, 59_000), ("b", 1, 59_000), ("a", 1, 60_000), ("c", 1001, 60_000)];
        assert_eq!(calls.map(|(who, count, time)| reported.admit(who, count, time)), [true, false, true, true, false]);
    }
}
