//! Finding out who calls: by a token, by a certificate, or not at all.

use super::{
    Caller, Denial, Gate,
    caller::{CallerInfo, FORWARDED_CALLER},
};
use crate::{
    handshake::{TicketKey, TlsCredentials},
    serve::{Peer, PeerUser},
};
use access::{
    Forbidden, Identity, Kind, Permission,
    token::{InvalidToken, Token},
};
use axum::http::{HeaderMap, header, request::Parts};
use base64::{Engine, engine::general_purpose::STANDARD};
use futures::future::BoxFuture;
use proffer_client::{credentials::login_node::Claim, datetime};
use proto_types::Principal;
use std::{
    net::IpAddr,
    sync::{Arc, LazyLock},
};
use tokio::sync::watch;

pub const NO_CREDENTIAL: &str = "this cluster needs a credential: log in with `proffer login MASTER`, set PROFFER_TOKEN, or send \
     a token over https as `Authorization: Bearer TOKEN` or as the password; agents, masters and services start with \
     --join TOKEN; on a control machine, root can add `--as-master /var/lib/proffer/master` to the login";

static UNCHECKED: LazyLock<Arc<Identity>> = LazyLock::new(|| Arc::new(Identity::unchecked()));
static ANONYMOUS: LazyLock<Arc<Identity>> = LazyLock::new(|| Arc::new(Identity::anonymous()));

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Proof {
    Token(Token),
    /// A valid certificate for this principal, which may be revoked. Or this server acts [on its behalf](OnBehalfOf).
    Certified(String),
}

impl Proof {
    fn login_node_claim(&self) -> Option<Claim> {
        match self {
            Self::Token(token) => Claim::of(token),
            Self::Certified(_) => None,
        }
    }
}

/// The principal for whom this server vouches, among the extensions of a request. It replaces the request's credential.
#[derive(Debug, Clone)]
pub struct OnBehalfOf(pub Principal);

#[derive(Debug, Clone)]
pub struct Verified {
    pub identity: Arc<Identity>,
    /// When the credential expires, in milliseconds since 1970. None: not by time.
    pub expires_ms: Option<u64>,
}

/// Says whose a credential is: the leading master by itself, every other server by asking it.
pub trait Verifier: Send + Sync {
    /// The holder of a credential. `is_call` says that the request is a gRPC call, which only a leader serves.
    fn verify<'a>(&'a self, proof: &'a Proof, is_call: bool) -> BoxFuture<'a, Result<Verified, Denial>>;

    /// Whether programs on this machine need no credential.
    fn is_open(&self) -> bool;

    /// Changes whenever an earlier answer may have become wrong.
    fn changes(&self) -> watch::Receiver<u64>;

    /// None: this server resumes no TLS sessions.
    fn ticket_key(&self) -> Option<TicketKey> {
        None
    }
}

impl Gate {
    /// The caller of a request. If they are a stranger, also why.
    pub(super) async fn identify(&self, request: &Parts, is_call: bool) -> (Caller, Option<Denial>) {
        let mut known = CallerInfo::new(Arc::clone(&ANONYMOUS));
        let peer = request.extensions.get().map(|Peer(peer)| peer.ip().to_canonical());
        known.tls_credentials = request.extensions.get().cloned();
        known.address = match (peer, request.extensions.get()) {
            (None, Some(PeerUser(uid))) => format!("uid {uid}"),
            (peer, _) => peer.map(|peer| peer.to_string()).unwrap_or_default(),
        };
        let is_local = peer.is_none_or(|peer| peer.is_loopback());
        let needs_none = self.0.parts.is_insecure || is_local && self.0.parts.verifier.is_open();
        let shown = match request.extensions.get() {
            Some(OnBehalfOf(principal)) => {
                "a container".clone_into(&mut known.address);
                Ok((*principal != Principal::anonymous()).then(|| Proof::Certified(principal.to_string())))
            }
            None => proof(&request.headers, known.tls_credentials.as_deref()),
        };
        let verified = match shown {
            // A task may do what everybody may.
            Ok(Some(Proof::Token(token))) if needs_none && token.kind == Kind::Task => Ok(None),
            _ if needs_none && self.keyring().is_empty() => Ok(None),
            Ok(Some(_)) if !needs_none && !is_local && known.tls_credentials.is_none() => Err(Denial::Unauthenticated(
                "the token was sent without TLS, so others may have read it; use https://, and replace the token"
                    .to_owned(),
            )),
            Ok(Some(proof)) => self.verify(proof, &request.headers, &mut known, is_call).await.map(Some),
            Ok(None) => Ok(None),
            // A proxy in front of the server may have asked for a password of its own.
            Err(InvalidCredential::Token(InvalidToken::Foreign)) if needs_none => Ok(None),
            Err(invalid) => Err(Denial::Unauthenticated(invalid.to_string())),
        };
        let denial = match verified {
            Ok(Some(Verified { identity, expires_ms })) => {
                known.identity = identity;
                known.expires_ms = expires_ms;
                None
            }
            Ok(None) | Err(Denial::Unavailable(_)) if needs_none => {
                known.identity = Arc::clone(&UNCHECKED);
                known.proof = None;
                None
            }
            Ok(None) => Some(Denial::Unauthenticated(NO_CREDENTIAL.to_owned())),
            Err(denial) => Some(denial),
        };
        match &denial {
            Some(Denial::Gone(why)) => known.gone = Some(why.clone()),
            Some(Denial::ExpiredOrWithdrawn { holder, .. }) => known.holder = Some(holder.clone()),
            _ => {}
        }
        let caller = Caller(Arc::new(known));
        if let Some(purpose) =
            request.headers.get(proffer_client::purpose::HEADER).and_then(|value| value.to_str().ok())
        {
            caller.set_purpose(purpose);
        }
        (caller, denial)
    }

    /// Checks a proof. A standby or master that passes a request on is believed where it comes from and, if it was made
    /// with a certificate, whose that is.
    async fn verify(
        &self,
        proof: Proof,
        headers: &HeaderMap,
        known: &mut CallerInfo,
        is_call: bool,
    ) -> Result<Verified, Denial> {
        let verifier = &self.0.parts.verifier;
        let certified = known
            .tls_credentials
            .as_ref()
            .filter(|tls_credentials| tls_credentials.certificate_error.is_none())
            .and_then(|tls_credentials| tls_credentials.certified.as_ref());
        let is_passed_on = !is_call && headers.contains_key(header::VIA);
        let may_pass_on = |kind| matches!(kind, Kind::Service | Kind::Master);
        let standby = match certified.filter(|one| is_passed_on && may_pass_on(one.kind) && !one.is_observer) {
            Some(standby) => Some(verifier.verify(&Proof::Certified(standby.principal()), is_call).await?.identity),
            None => None,
        };
        let vouched = standby.as_ref().and_then(|_| headers.get(FORWARDED_CALLER)?.to_str().ok());
        let proof = vouched.map_or(proof, |principal| Proof::Certified(principal.to_owned()));
        let verified = self.verify_on_connection(&proof, known.tls_credentials.as_deref(), is_call).await?;
        if let Some(standby) = standby {
            if vouched.is_some() {
                check_forwarded_caller(&standby, &verified.identity).map_err(|why| Denial::Forbidden(why.0))?;
            }
            let last = headers.get_all("x-forwarded-for").iter().next_back();
            if let Some(first) = last.and_then(|value| value.to_str().ok()?.parse::<IpAddr>().ok()) {
                known.address = format!("{} via {}", first.to_canonical(), known.address);
            }
        }
        known.proof = Some(proof);
        Ok(verified)
    }

    /// Checks a proof. A connection that has outlasted its token from a login node is told to make way for a new one.
    async fn verify_on_connection(
        &self,
        proof: &Proof,
        connection: Option<&TlsCredentials>,
        is_call: bool,
    ) -> Result<Verified, Denial> {
        // A token in a header can be replaced, and a standby's connection carries those of many users.
        let connection = connection.filter(|connection| connection.token.is_some());
        let verified = self.0.parts.verifier.verify(proof, is_call).await;
        let Some(TlsCredentials { accepted, .. }) = connection else { return verified };
        match verified {
            Ok(_) => _ = accepted.get_or_init(|| proof.clone()),
            Err(Denial::Unauthenticated(why))
                if accepted.get() == Some(proof) && proof.login_node_claim().is_some() =>
            {
                return Err(Denial::Reconnect(why));
            }
            Err(_) => {}
        }
        verified
    }
}

/// Checks a proof that was accepted for an open stream. That outlasts a token from a login node, whose user could get
/// a new one but has no way to show it there.
pub(super) async fn verify_again(verifier: &dyn Verifier, proof: &Proof, is_call: bool) -> Result<Verified, Denial> {
    let Some(claim) = proof.login_node_claim() else { return verifier.verify(proof, is_call).await };
    if claim.expires_ms > datetime::now() {
        let answer = verifier.verify(proof, is_call).await;
        // The master's clock may be ahead.
        if !matches!(answer, Err(Denial::Unauthenticated(_))) {
            return answer;
        }
    }
    verifier.verify(&Proof::Certified(claim.session()), is_call).await
}

/// Checks that a standby gains nothing by naming another caller.
fn check_forwarded_caller(standby: &Identity, other: &Identity) -> Result<(), Forbidden> {
    if other.kind != Kind::Service {
        return Err(Forbidden(format!(
            "{} cannot pass on requests of {}; ask the leader",
            standby.principal, other.principal
        )));
    }
    standby.require_all(&other.permissions)?;
    other.unix_user.iter().try_for_each(|user| standby.require(&Permission::RunAs(user.clone())))
}

/// Why what a caller showed is no proof.
#[derive(Debug, thiserror::Error)]
enum InvalidCredential {
    #[error(transparent)]
    Token(#[from] InvalidToken),
    #[error("{0}")]
    Certificate(String),
}

/// The token of the request, or else that of the connection, or else its certificate.
fn proof(headers: &HeaderMap, tls_credentials: Option<&TlsCredentials>) -> Result<Option<Proof>, InvalidCredential> {
    if let Some(value) = headers.get(header::AUTHORIZATION) {
        return Ok(Some(Proof::Token(token_in(&String::from_utf8_lossy(value.as_bytes()))?)));
    }
    match tls_credentials {
        Some(TlsCredentials { token: Some(token), .. }) => Ok(Some(Proof::Token(token.clone()?))),
        Some(TlsCredentials { certificate_error: Some(certificate_error), .. }) => {
            Err(InvalidCredential::Certificate(certificate_error.clone()))
        }
        Some(TlsCredentials { certified: Some(certified), .. }) => Ok(Some(Proof::Certified(certified.principal()))),
        _ => Ok(None),
    }
}

/// Reads `Bearer TOKEN`, Marathon's `token=TOKEN`, and HTTP Basic with the token as the password or as the user.
fn token_in(authorization: &str) -> Result<Token, InvalidToken> {
    let (scheme, rest) = authorization.trim().split_once([' ', '=']).ok_or(InvalidToken::Foreign)?;
    match scheme.to_ascii_lowercase().as_str() {
        "bearer" | "token" => rest.parse(),
        "basic" => {
            let decoded = STANDARD.decode(rest.trim()).map_err(|_| InvalidToken::Foreign)?;
            let decoded = String::from_utf8_lossy(&decoded);
            let (user, password) = decoded.split_once(':').unwrap_or((&decoded, ""));
            if password.is_empty() { user.parse() } else { password.parse() }
        }
        _ => Err(InvalidToken::Foreign),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A framework without a master, which only remembers this proof.
    struct Remembers(Proof);

    impl Verifier for Remembers {
        fn verify<'a>(&'a self, proof: &'a Proof, _: bool) -> BoxFuture<'a, Result<Verified, Denial>> {
            let known = (*proof == self.0).then(|| Verified { identity: Arc::clone(&ANONYMOUS), expires_ms: None });
            Box::pin(std::future::ready(known.ok_or(Denial::Unavailable(String::new()))))
        }

        fn is_open(&self) -> bool {
            false
        }

        fn changes(&self) -> watch::Receiver<u64> {
            watch::channel(0).1
        }
    }

    #[tokio::test]
    async fn a_stream_with_an_expired_token_from_a_login_node_needs_no_master() {
        let claim = Claim { signer: "12ab".to_owned(), user: "ann".to_owned(), expires_ms: 7 };
        let proof = Proof::Token(Token { kind: Kind::User, fingerprints: Vec::new(), secret: claim.sign("key") });
        verify_again(&Remembers(Proof::Certified(claim.session())), &proof, false).await.unwrap();
    }

    #[test]
    fn a_token_is_found_as_each_client_sends_it() {
        let token = Token { kind: Kind::User, fingerprints: vec!["a".repeat(32)], secret: "b".repeat(48) };
        let text = token.reveal();
        let basic = |pair: String| format!("Basic {}", STANDARD.encode(pair));
        let forms = [
            format!("bearer  {text}"),
            format!("token={text}"),
            basic(format!("joe:{text}")),
            basic(format!("{text}:")),
        ];
        for form in forms {
            assert_eq!(token_in(&form), Ok(token.clone()), "{form}");
        }
        for other in ["", "Bearer", "Basic !", "Digest a=b", &basic("joe:password".to_owned())] {
            assert_eq!(token_in(other), Err(InvalidToken::Foreign), "{other}");
        }
    }
}
