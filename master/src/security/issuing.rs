//! Issues certificates: to machines that ask for one, and to the leader itself.

use super::{
    AccessStore,
    access_store::WriteLock,
    authority::{self, Holder, milliseconds},
    refused,
};
use access::{
    Kind,
    directory::{Admission, CertificateRequester, Certified},
    token::Token,
};
use proffer_client::{datetime, secrets, tls::certificate::Unit};
use proffer_proto::v1::{EnrolRequest, Enrolment};
use proffer_server::gate::Caller;
use proto_types::Principal;
use std::sync::Arc;
use tonic::Status;

fn suffix() -> String {
    hex::encode(secrets::random::<6>())
}

impl AccessStore {
    /// Issues a certificate to a machine that shows a token, or its present certificate.
    pub(crate) async fn enrol(self: &Arc<Self>, request: &EnrolRequest, caller: &Caller) -> Result<Enrolment, Status> {
        let certified = caller.certified();
        let kind = Kind::named(&request.kind)
            .ok_or_else(|| Status::invalid_argument("kind: must be agent, master or service"))?;
        let token = Some(&request.token).filter(|text| !text.is_empty()).map(|text| text.parse::<Token>());
        let token = token.transpose().map_err(|error| Status::unauthenticated(error.to_string()))?;
        let hash = token.as_ref().map(|token| secrets::hash(&token.secret));
        let token = token.as_ref().zip(hash.as_deref());
        let applicant = CertificateRequester {
            kind,
            token,
            certified,
            hosts: &request.hosts,
            address: caller.address(),
            suffix: &suffix(),
        };
        self.key()?;
        // Once without waiting, so that strangers do not hold up those who change something.
        self.directory().admit(&applicant, datetime::now()).map_err(refused)?;
        if request.dry_run {
            return Ok(Enrolment::default());
        }
        if let Some((token, _)) = token {
            self.note_use(token);
        }
        let turn = self.turn().await;
        let admission = self.directory().admit(&applicant, datetime::now()).map_err(refused)?;
        self.issue(turn, admission, request, certified).await.map(|(enrolment, _)| enrolment)
    }

    /// Gives the leader a new certificate. It needs nobody's leave, so a cluster whose certificates have all expired
    /// comes back.
    pub(super) async fn certify_itself(self: &Arc<Self>, turn: WriteLock) -> Result<(), Status> {
        let failed = |error: membership::Error| Status::internal(error.to_string());
        let (request, key) = self.member.certificate_request().map_err(failed)?;
        let directory = self.directory();
        let principal = self.member.principal();
        let name = self
            .member
            .operator_name()
            .or_else(|| Kind::Master.name_in(&principal).map(str::to_owned))
            .unwrap_or_else(suffix);
        let mut admission =
            Admission::without_token(Kind::Master, name, directory.hosts_for(Kind::Master, &request.hosts, ""));
        if let Some(known) = directory.machines.get(&principal) {
            admission.machine.token.clone_from(&known.token);
            admission.machine.revoked = known.revoked;
        }
        let (enrolment, _turn) = self.issue(turn, admission, &request, None).await?;
        self.member.install(&enrolment, &key, None).map_err(failed)
    }

    async fn issue(
        self: &Arc<Self>,
        turn: WriteLock,
        mut admission: Admission,
        request: &EnrolRequest,
        certified: Option<&Certified>,
    ) -> Result<(Enrolment, WriteLock), Status> {
        let chain = self.sign(&mut admission, request, certified)?;
        let now_ms = datetime::now();
        let key = self.key()?;
        let machine = &admission.machine;
        let principal = machine.kind.join(&admission.name);
        let runs_frameworks = machine.kind == Kind::Service && machine.account.permissions.include_a_framework();
        let master_key = if machine.kind == Kind::Master { key.bytes().to_vec() } else { Vec::new() };
        let framework_key = if runs_frameworks { key.for_frameworks() } else { Vec::new() };
        let renew_ms = now_ms + milliseconds(self.policy.lifetime) / 2;
        let by = Principal::new(&principal).map_err(|error| Status::invalid_argument(error.to_string()))?;
        let turn = self.store(turn, &by, Vec::new(), admission.changes()).await?;
        let standing = Some(self.security_state());
        Ok((Enrolment { principal, chain, renew_ms, standing, master_key, framework_key }, turn))
    }

    /// Signs the request and notes the certificate in the record. A machine that asks for none keeps the operator's.
    fn sign(
        &self,
        admission: &mut Admission,
        request: &EnrolRequest,
        certified: Option<&Certified>,
    ) -> Result<String, Status> {
        let directory = self.directory();
        let now_ms = datetime::now();
        let machine = &mut admission.machine;
        let settings = directory
            .settings
            .as_ref()
            .ok_or_else(|| Status::unavailable("the cluster is being secured; try again shortly"))?;
        machine.issued_ms = now_ms;
        if request.signing_request.is_empty() {
            let kept = certified
                .filter(|kept| kept.name == admission.name && settings.operator_fingerprints.contains(&kept.authority));
            let why = "a --certificate that names a role replaces the token; leave out --join, and give the \
                masters the same --ca";
            let kept = kept.ok_or_else(|| Status::invalid_argument(why))?;
            machine.authority = kept.authority.clone();
            machine.expires_ms = kept.expires_ms;
            return Ok(String::new());
        }
        let unit = match machine.kind {
            Kind::Master => Unit::Master,
            Kind::Service if machine.account.permissions.include_a_framework() => Unit::Service,
            Kind::Service => Unit::Observer,
            _ => Unit::Agent,
        };
        machine.authority = settings.signer().map(|signer| signer.fingerprint.clone()).unwrap_or_default();
        machine.expires_ms = now_ms + milliseconds(self.policy.lifetime);
        let holder = Holder { unit, name: &admission.name, hosts: &machine.hosts };
        authority::sign(settings, &request.signing_request, &holder, now_ms, self.policy.lifetime)
            .map_err(|error| Status::invalid_argument(format!("signing_request: {error}")))
    }
}
