//! Requests to the ACME server.

use super::stored::AccountKey;
use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use instant_acme::{Account, BodyWrapper, BytesResponse, ExternalAccountKey, HttpClient, Key, NewAccount, Problem};
use jiff::{Timestamp, fmt::rfc2822::DateTimeParser};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use serde::de::DeserializeOwned;
use std::{
    pin::Pin,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

/// The longest answer. A certificate with its chain has a few kilobytes.
const ANSWER_BYTES_MAX: usize = 1 << 20;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    #[error("the ACME server refuses: {0}")]
    Refused(String),
    #[error("the ACME server cannot validate the name: {0}")]
    Validation(String),
    #[error("the ACME server offers no HTTP-01 challenge")]
    NoChallenge,
    #[error("the request to the ACME server failed")]
    Request(#[source] instant_acme::Error),
    #[error("the ACME server sent a certificate that is damaged or almost expired; check the clock")]
    Unusable,
    #[error("the ACME server sent a certificate for another key")]
    WrongKey,
    #[error("cannot make a key")]
    Key(#[from] rcgen::Error),
    #[error("marathon-lite runs without --acme-server")]
    NoServer,
}

impl From<instant_acme::Error> for Error {
    fn from(error: instant_acme::Error) -> Self {
        match error {
            instant_acme::Error::Api(problem) => Self::Refused(detail(&problem)),
            other => Self::Request(other),
        }
    }
}

/// The credentials of an account at the CA, to which the ACME account is bound (RFC 8555, section 7.3.4).
#[derive(Clone)]
pub(crate) struct Binding {
    pub(super) id: String,
    pub(super) key: Vec<u8>,
}

/// The server that the operator has named. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Server {
    pub(super) url: String,
    client: reqwest::Client,
    pub(super) binding: Option<Binding>,
    /// A `mailto:` URL.
    pub(super) contact: Option<String>,
    /// The status and the `Retry-After` of the latest answer, which the library does not show.
    latest: Arc<Mutex<Latest>>,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Latest {
    /// None: there was no answer.
    status: Option<http::StatusCode>,
    pub(super) wait: Option<Duration>,
}

impl Latest {
    /// Whether the server has refused the request itself, so that repeating it is of no use.
    pub(super) fn is_refusal(self) -> bool {
        self.status.is_some_and(|status| status.is_client_error() && ![408, 429].contains(&status.as_u16()))
    }
}

impl Server {
    pub(super) fn new(url: String, client: reqwest::Client) -> Self {
        Self { url, client, binding: None, contact: None, latest: Arc::default() }
    }

    pub(super) fn latest(&self) -> Latest {
        *self.latest.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether the operator has named a binding that this key does not have.
    pub(super) fn needs_other_key(&self, key: &AccountKey) -> bool {
        self.binding.as_ref().is_some_and(|binding| key.bound_to != Some((self.url.clone(), binding.id.clone())))
    }

    /// Creates an account with a new key.
    pub(super) async fn register(&self) -> Result<AccountKey, Error> {
        let contact = self.contact.as_deref();
        let wanted =
            NewAccount { contact: contact.as_slice(), terms_of_service_agreed: true, only_return_existing: false };
        let external = self.binding.as_ref().map(|binding| ExternalAccountKey::new(binding.id.clone(), &binding.key));
        let builder = Account::builder_with_http(Box::new(self.clone()));
        let (account, credentials) = builder.create(&wanted, self.url.clone(), external.as_ref()).await?;
        Ok(AccountKey {
            pkcs8: credentials.private_key().secret_pkcs8_der().to_vec(),
            thumbprint: account.key_thumbprint().to_owned(),
            bound_to: self.binding.as_ref().map(|binding| (self.url.clone(), binding.id.clone())),
        })
    }

    /// The account of this key. Unless that needs a binding, the server creates it if it does not have it.
    pub(super) async fn account(&self, stored: &AccountKey) -> Result<Account, Error> {
        let der = || PrivatePkcs8KeyDer::from(stored.pkcs8.clone());
        let key = (Key::from_pkcs8_der(der())?, PrivateKeyDer::Pkcs8(der()));
        let builder = Account::builder_with_http(Box::new(self.clone()));
        let account = match stored.bound_to.as_ref().is_some_and(|(server, _)| *server == self.url) {
            true => builder.from_key(key, self.url.clone()).await?.0,
            false => builder.create_from_key(key, self.url.clone()).await?.0,
        };
        // The account may be older than the setting. Certificates must be renewed even if this fails.
        if let Some(contact) = &self.contact
            && let Err(error) = account.update_contacts(&[contact.as_str()]).await
        {
            tracing::warn!(%error, "the ACME server did not take the address of --acme-email");
        }
        Ok(account)
    }

    /// Reads a resource that needs no signature. None: there is no such answer.
    pub(super) async fn get<T: DeserializeOwned>(&self, url: &str) -> Option<T> {
        let request = http::Request::get(url).header(http::header::USER_AGENT, "proffer").body(BodyWrapper::default());
        let mut answer = self.request(request.ok()?).await.ok().filter(|answer| answer.parts.status.is_success())?;
        serde_json::from_slice(&answer.body.into_bytes().await.ok()?).ok()
    }
}

impl HttpClient for Server {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, instant_acme::Error>> + Send>> {
        let server = self.clone();
        Box::pin(async move { send(&server, request).await.map_err(instant_acme::Error::Other) })
    }
}

async fn send(
    server: &Server,
    request: http::Request<BodyWrapper<Bytes>>,
) -> Result<BytesResponse, Box<dyn std::error::Error + Send + Sync>> {
    let (parts, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();
    let answer = server.client.execute(http::Request::from_parts(parts, body).try_into()?).await;
    let wait = answer.as_ref().ok().and_then(|answer| answer.headers().get(http::header::RETRY_AFTER)?.to_str().ok());
    let latest = Latest {
        status: answer.as_ref().ok().map(reqwest::Response::status),
        wait: wait.and_then(|text| retry_after(text, Timestamp::now())),
    };
    *server.latest.lock().unwrap_or_else(PoisonError::into_inner) = latest;
    let mut answer = answer?;
    let (mut parts, ()) = http::Response::new(()).into_parts();
    parts.status = answer.status();
    parts.headers = answer.headers().clone();
    let mut body = BytesMut::new();
    while let Some(piece) = answer.chunk().await? {
        body.extend_from_slice(&piece);
        if body.len() > ANSWER_BYTES_MAX {
            return Err("the answer is too long".into());
        }
    }
    // A proxy's error page would otherwise be reported as invalid JSON.
    if !parts.status.is_success() && !body.trim_ascii_start().starts_with(b"{") {
        return Err(format!("the answer is {}", parts.status).into());
    }
    Ok(BytesResponse { parts, body: Box::new(body.freeze()) })
}

/// The header has seconds or a date.
fn retry_after(text: &str, now: Timestamp) -> Option<Duration> {
    let until =
        || Some(DateTimeParser::new().parse_timestamp(text).ok()?.duration_since(now).try_into().unwrap_or_default());
    text.trim().parse().map(Duration::from_secs).ok().or_else(until)
}

pub(super) fn detail(problem: &Problem) -> String {
    problem.detail.clone().unwrap_or_else(|| problem.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_servers_wait_is_seconds_or_a_date() {
        let now = "1994-11-06T08:49:00Z".parse().unwrap();
        let waits = [" 120", "Sun, 06 Nov 1994 08:49:37 GMT", "Sat, 05 Nov 1994 08:49:37 GMT", "soon"];
        assert_eq!(
            waits.map(|text| retry_after(text, now).map(|wait| wait.as_secs())),
            [Some(120), Some(37), Some(0), None]
        );
    }
}
