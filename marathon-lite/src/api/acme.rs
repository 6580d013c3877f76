//! Certificates by ACME: `/v2/acme` for load balancers, and `/v2/certificates` for people, without the keys.

use super::{
    Term,
    request::{
        call::{Answered, Call, ok},
        errors::Failure,
    },
};
use access::{Forbidden, Identity, Kind, Permission};
use axum::{http::StatusCode, response::IntoResponse};
use marathon_lite_api::certificates::{Certificate, CertificateState};
use marathon_lite_core::{
    acme::{self, ListedCertificate},
    app::PathId,
    scheduler::deploys_within,
};

/// A load balancer reports which challenges it answers, and gets the certificates that it lacks.
pub(super) fn answer(term: &Term, call: &Call) -> Answered {
    if call.method != "POST" {
        return Err(Failure::method("POST"));
    }
    may_exchange(&call.caller).map_err(|why| call.refuse(why))?;
    let report = serde_json::from_value(call.json()?)
        .map_err(|error| Failure::argument(format!("the body is not a load balancer's report: {error}")))?;
    ok(&term.certificates.exchange(report, crate::clock::timestamp()))
}

pub(super) fn may_exchange(caller: &Identity) -> Result<(), Forbidden> {
    if caller.kind != Kind::Service && !caller.is_unchecked() {
        return Err(Forbidden("only load balancers that have joined the cluster get the keys of certificates".into()));
    }
    caller.require(&Permission::TlsKeys)
}

pub(super) fn certificates(term: &Term, call: &Call) -> Answered {
    match (call.method.as_str(), &call.parts()[2..]) {
        ("GET", []) => ok(&visible(term, call).iter().map(render).collect::<Vec<_>>()),
        ("POST", [host, "renew"]) => {
            let host = host.trim_end_matches('.').to_ascii_lowercase();
            call.caller.set_audit_object(&host);
            deploys_within(&call.caller, &PathId::root()).map_err(|why| call.refuse(why))?;
            let app = term.certificates.app_of(&host).filter(|app| call.view(term).visibility.shows(app));
            call.changeable(
                app.ok_or_else(|| Failure::not_found(format!("no app asks for a certificate for {host}")))?,
            )?;
            let now = crate::clock::timestamp();
            // All users share the limits of the ACME server.
            if term.certificates.is_new(&host, now) && !call.caller.may(&Permission::Operate) {
                let why = format!(
                    "the certificate for {host} is less than an hour old, so replacing it needs the permission operate"
                );
                return Err(call.refuse(Forbidden(why)));
            }
            term.certificates.replace(&host, now);
            Ok(StatusCode::ACCEPTED.into_response())
        }
        (_, []) => Err(Failure::method("GET")),
        (_, [_, "renew"]) => Err(Failure::method("POST")),
        _ => Err(Failure::no_such_address()),
    }
}

/// The certificates of the apps that the caller sees.
pub(crate) fn visible(term: &Term, call: &Call) -> Vec<ListedCertificate> {
    let view = call.view(term);
    let mut all = term.certificates.list(crate::clock::timestamp());
    all.retain(|certificate| view.visibility.shows(&certificate.app));
    all
}

fn render(certificate: &ListedCertificate) -> Certificate {
    Certificate {
        host: certificate.host.clone(),
        app_id: certificate.app.to_string(),
        state: match certificate.state {
            acme::CertificateState::Valid => CertificateState::Valid,
            acme::CertificateState::Ordering => CertificateState::Ordering,
            acme::CertificateState::Failing => CertificateState::Failing,
        },
        expires_at: certificate.expires.map(|time| time.to_string()),
        next_order_at: certificate.next_order.to_string(),
        error: certificate.error.clone(),
    }
}
