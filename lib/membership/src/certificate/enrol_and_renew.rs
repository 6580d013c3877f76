//! Requests a certificate from the leading master, and renews it.

use super::operator::OperatorCertificate;
use crate::{Error, Member};
use access::{Kind, token::Token};
use futures::future::BoxFuture;
use proffer_client::credentials::role_files::State;
use proffer_client::{
    credentials::Credential,
    datetime,
    tls::{Keyring, certificate},
};
use proffer_proto::v1::{EnrolRequest, Enrolment};
use proto_types::retry::Backoff;
use rcgen::{CertificateParams, KeyPair};
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout};
use tonic::{Code, Status};
use tracing::{info, warn};

/// The file with the key to the secrets in the registry.
const MASTER_KEY: &str = "master.key";

/// The first and the longest pause between two tries.
const PAUSE_MIN: Duration = Duration::from_millis(100);
const PAUSE_MAX: Duration = Duration::from_secs(10);

/// The longest sleep before the clock is read again. It may jump, and the machine may be suspended.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_secs(10);

/// How long the start of a role that has a certificate waits for a newer one.
const START_TIMEOUT: Duration = Duration::from_secs(5);

/// Between two looks at the operator's files.
const RELOAD_INTERVAL: Duration = Duration::from_secs(1);

/// Why there is no new certificate.
pub(crate) enum Failure {
    Transient(String),
    Final(Error),
}

/// Pauses that grow, and a warning whenever their reason is another.
struct Retry {
    backoff: Backoff,
    logged: String,
}

impl Retry {
    fn new() -> Self {
        Self { backoff: Backoff::new(PAUSE_MIN, PAUSE_MAX), logged: String::new() }
    }

    async fn pause(&mut self, what: &str, why: String) {
        if why != self.logged {
            warn!("{what}: {why}");
            self.logged = why;
        }
        sleep(self.backoff.next_pause().mul_f64(rand::random_range(0.5..1.0))).await;
    }
}

/// Repeats `attempt` until the cluster accepts or refuses it, and gives up after `limit`.
pub(crate) async fn until_decided<F>(limit: Duration, attempt: impl Fn() -> F) -> Result<(), Error>
where
    F: Future<Output = Result<(), Failure>>,
{
    let mut retry = Retry::new();
    let mut last = "the master does not answer".to_owned();
    let trying = async {
        loop {
            match attempt().await {
                Ok(()) => return Ok(()),
                Err(Failure::Final(error)) => return Err(error),
                Err(Failure::Transient(why)) => last = why,
            }
            retry.pause("waiting for the leading master", last.clone()).await;
        }
    };
    timeout(limit, Box::pin(trying)).await.unwrap_or(Err(Error::Refused(last)))
}

impl Member {
    /// Gets a certificate at the start, if one is due. It only insists if the role cannot work without.
    ///
    /// # Errors
    /// The role has not joined yet, and the cluster refuses.
    pub fn join(&self) -> BoxFuture<'_, Result<(), Error>> {
        Box::pin(async move {
            let mut retry = Retry::new();
            while self.is_due() {
                if !self.0.leader.is_named() {
                    return Err(Error::Refused("no master address was given; add --master".to_owned()));
                }
                let is_expired = self.0.kind == Kind::Service && self.current().state.expires_ms <= datetime::now();
                let is_needed = !self.has_joined() || is_expired;
                let time_limit = if is_needed { Duration::MAX } else { START_TIMEOUT };
                match timeout(time_limit, self.renew()).await {
                    Ok(Err(Failure::Final(error))) if !self.has_joined() => return Err(error),
                    Ok(Err(failure)) if is_needed => {
                        // The machine's boot must not wait for a master.
                        proffer_server::readiness::set_started();
                        retry.pause("waiting for a certificate", failure.to_text()).await;
                    }
                    _ => break,
                }
            }
            Ok(())
        })
    }

    pub(crate) async fn keep_renewing(&self) {
        // A single master has nobody to ask. It signs its own certificate as soon as it leads.
        if self.0.kind == Kind::Master && !self.0.leader.is_named() {
            return;
        }
        let mut retry = Retry::new();
        let mut is_token_refused = false;
        loop {
            if !self.is_certificate_due() && (is_token_refused || self.new_token().is_none()) {
                let left = Duration::from_millis(self.current().state.renew_ms.saturating_sub(datetime::now()));
                let left = if self.has_joined() { left.min(CLOCK_CHECK_INTERVAL) } else { CLOCK_CHECK_INTERVAL };
                let _ = timeout(left, self.0.renewal.notified()).await;
                continue;
            }
            match self.renew().await {
                // Only a correct clock helps now, here or at the master.
                Ok(()) if self.current().is_from_future() => {
                    let why = "the new one is not valid yet; compare this machine's clock with the master's";
                    retry.pause("cannot renew the certificate", why.to_owned()).await;
                }
                Ok(()) => {
                    retry = Retry::new();
                    is_token_refused = self.new_token().is_some();
                    // Also if the master keeps refusing what it has just issued.
                    sleep(PAUSE_MIN).await;
                }
                Err(failure) => retry.pause("cannot renew the certificate", failure.to_text()).await,
            }
        }
    }

    #[must_use]
    pub fn is_due(&self) -> bool {
        self.new_token().is_some() || self.is_certificate_due()
    }

    /// Whether its certificate is old, not valid yet, refused, or no longer fits.
    #[must_use]
    pub fn is_certificate_due(&self) -> bool {
        let current = self.current();
        let state = &current.state;
        match current.given.as_ref().filter(|given| given.names_role()) {
            Some(given) if self.0.kind != Kind::Master || state.principal.is_empty() => {
                current.is_refused || given.details.expires_ms != state.expires_ms
            }
            _ if state.principal.is_empty() => false,
            _ => {
                let is_outdated = state.fingerprints.first() != Some(&state.authority) || state.hosts != self.0.hosts;
                let is_unusable = current.is_refused || current.issued.is_none() || current.is_from_future();
                is_unusable || is_outdated || state.renew_ms <= datetime::now()
            }
        }
    }

    /// The token of `--join`, unless it has joined with that already.
    pub(crate) fn new_token(&self) -> Option<&Token> {
        self.0
            .options
            .join
            .as_ref()
            .filter(|token| proffer_client::secrets::hash(&token.secret) != self.current().state.token_hash)
    }

    /// Enrols with a new token or with the certificate. If that is refused, it tries the other.
    async fn renew(&self) -> Result<(), Failure> {
        let new = self.new_token();
        let token = self.0.options.join.as_ref();
        match self.enrol(new).await {
            Err(Failure::Final(error)) if new.is_some() && self.has_joined() => {
                warn!("--join is ignored, and the present certificate is used: {error}");
                self.enrol(None).await
            }
            Err(Failure::Final(error)) if new.is_none() && token.is_some() => {
                self.enrol(token).await.map_err(|_| Failure::Final(error))
            }
            enrolled => enrolled,
        }
    }

    pub(crate) async fn enrol(&self, token: Option<&Token>) -> Result<(), Failure> {
        let (mut request, key) = self.certificate_request().map_err(Failure::Final)?;
        let credential = match token {
            None => self.credential(),
            Some(token) => {
                request.token = token.reveal();
                let keyring = Keyring::trusting(token.fingerprints.clone());
                keyring.hold(self.0.keyring.own(), None);
                Credential::of_keyring(Arc::new(keyring), "with the token of --join")
            }
        };
        // A connection that is open already shows the certificate that it was opened with.
        let leader = self.0.leader.with_credential(credential);
        let enrolment = leader.call(|mut client| {
            let request = request.clone();
            async move { client.enrol(request).await }
        });
        let enrolment = enrolment.await.map_err(|status| Failure::of(&status))?;
        self.install(&enrolment, &key, token).map_err(Failure::Final)
    }

    /// A request for a certificate, and the private key for it as PEM.
    pub fn certificate_request(&self) -> Result<(EnrolRequest, String), Error> {
        let mut request =
            EnrolRequest { kind: self.0.kind.to_string(), hosts: self.0.hosts.clone(), ..Default::default() };
        // Masters keep a certificate of the cluster's, with which `proffer login --as-master` works.
        if self.0.kind != Kind::Master && self.current().given.as_ref().is_some_and(OperatorCertificate::names_role) {
            return Ok((request, String::new()));
        }
        let failed = |error: rcgen::Error| Error::Refused(format!("cannot make a key: {error}"));
        // A handshake with P-384, the default, costs ten times as much, and a new leader has one with every agent.
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(failed)?;
        request.signing_request =
            CertificateParams::default().serialize_request(&key).and_then(|one| one.pem()).map_err(failed)?;
        Ok((request, key.serialize_pem()))
    }

    /// Stores and uses the answer to a certificate request, which was made with this key and token.
    pub fn install(&self, enrolment: &Enrolment, key: &str, token: Option<&Token>) -> Result<(), Error> {
        let files = &self.0.files;
        let standing = enrolment.standing.clone().unwrap_or_default();
        if !enrolment.master_key.is_empty() && self.master_key().ok().flatten().as_ref() != Some(&enrolment.master_key)
        {
            self.keep_master_key(&enrolment.master_key)?;
        }
        let issued =
            (!enrolment.chain.is_empty()).then(|| files.write_certificate(key, &enrolment.chain)).transpose()?;
        let before = self.current().clone();
        let details = issued.as_ref().and_then(|issued| certificate::details(issued.cert.first()?));
        let state = State {
            principal: enrolment.principal.clone(),
            authority: standing.fingerprints.first().cloned().unwrap_or_default(),
            fingerprints: standing.fingerprints,
            authorities: standing.authorities,
            is_open: standing.is_open,
            renew_ms: datetime::now().saturating_add(enrolment.renew_ms.saturating_sub(standing.now_ms)),
            expires_ms: details.or(before.given.map(|given| given.details)).map_or(0, |details| details.expires_ms),
            hosts: self.0.hosts.clone(),
            token_hash: token.map_or(before.state.token_hash, |token| proffer_client::secrets::hash(&token.secret)),
            framework_key: hex::encode(&enrolment.framework_key),
        };
        files.write_state(&state)?;
        info!(principal = %state.principal, expires = %datetime::show(state.expires_ms), "this server has a certificate");
        crate::security_updates::check_clock(standing.now_ms);
        self.change(|current| {
            current.state = state;
            current.issued = issued;
            current.is_refused = false;
        });
        Ok(())
    }

    /// A master's key to the secrets in the registry. None: it has none.
    pub fn master_key(&self) -> Result<Option<Vec<u8>>, Error> {
        let damaged = || self.0.files.damaged(MASTER_KEY, "it is cut off or damaged");
        let decode = |text: String| hex::decode(text.trim()).ok().filter(|key| key.len() == 32).ok_or_else(damaged);
        Ok(self.0.files.read(MASTER_KEY)?.map(decode).transpose()?)
    }

    /// Stores a master's key to the secrets in the registry.
    pub fn keep_master_key(&self, key: &[u8]) -> Result<(), Error> {
        Ok(self.0.files.write(MASTER_KEY, &format!("{}\n", hex::encode(key)))?)
    }

    /// The fingerprints of the authorities in `--ca`, if the operator's certificate identifies this role.
    #[must_use]
    pub fn operator_fingerprints(&self) -> Vec<String> {
        self.current().given.as_ref().map(|given| given.fingerprints.clone()).unwrap_or_default()
    }

    #[must_use]
    pub fn operator_name(&self) -> Option<String> {
        self.current().given.as_ref().filter(|given| given.names_role()).map(|given| given.details.name.clone())
    }

    #[must_use]
    pub fn operator_certificate(&self) -> Option<certificate::Details> {
        self.current().given.as_ref().map(|given| given.details.clone())
    }

    /// Reads the operator's files again and again, for ever. Files that do not fit together leave the last good
    /// certificate in use.
    pub fn reload(self) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let mut logged = String::new();
            while self.0.options.certificate.is_some() {
                sleep(RELOAD_INTERVAL).await;
                let chain =
                    |given: &Option<OperatorCertificate>| given.as_ref().map(|given| given.certificate.cert.clone());
                match OperatorCertificate::read(&self.0.options, self.0.kind) {
                    Ok(given) if chain(&given) == chain(&self.current().given) => logged.clear(),
                    Ok(given) => {
                        info!("--certificate has changed, and is used for new connections");
                        self.change(|current| current.given = given);
                        self.0.reloaded.notify_one();
                        self.0.renewal.notify_one();
                    }
                    Err(error) if error.to_string() == logged => {}
                    Err(error) => {
                        logged = error.to_string();
                        warn!("the previous certificate stays in use: {logged}");
                    }
                }
            }
        })
    }
}

impl Failure {
    pub(crate) fn of(status: &Status) -> Self {
        match status.code() {
            Code::Unauthenticated | Code::PermissionDenied | Code::InvalidArgument | Code::Unimplemented => {
                Self::Final(Error::Refused(status.message().to_owned()))
            }
            _ => Self::Transient(status.message().to_owned()),
        }
    }

    fn to_text(&self) -> String {
        match self {
            Self::Transient(why) | Self::Final(Error::Refused(why)) => why.clone(),
            Self::Final(error) => error.to_string(),
        }
    }
}
