//! `/v2/acme`: a load balancer reports which challenges it answers, and gets the certificates that it lacks.

use super::{
    Term,
    request::{
        call::{Answered, Call, ok},
        errors::Failure,
    },
};
use access::{Forbidden, Identity, Kind, Permission};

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
