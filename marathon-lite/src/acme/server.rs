//! Requests to the ACME server.

use bytes::{Bytes, BytesMut};
use http_body_util::BodyExt;
use instant_acme::{
    Account, BodyWrapper, BytesResponse, ChallengeStatus, ChallengeType, HttpClient, Identifier, Key, NewOrder, Order,
    OrderStatus, Problem, RetryPolicy,
};
use rustls::pki_types::{PrivateKeyDer, PrivatePkcs8KeyDer};
use std::{pin::Pin, time::Duration};

/// The longest answer. A certificate with its chain has a few kilobytes.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// How long the server may take to validate a name, and to issue a certificate.
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(90));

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

/// The server that the operator has named. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Server {
    pub(super) url: String,
    pub(super) client: reqwest::Client,
}

impl Server {
    /// The account of this key. The server creates it unless it has it already.
    pub(super) async fn account(&self, pkcs8: &[u8]) -> Result<Account, Error> {
        let der = || PrivatePkcs8KeyDer::from(pkcs8.to_vec());
        let key = (Key::from_pkcs8_der(der())?, PrivateKeyDer::Pkcs8(der()));
        let builder = Account::builder_with_http(Box::new(self.clone()));
        Ok(builder.create_from_key(key, self.url.clone()).await?.0)
    }
}

impl HttpClient for Server {
    fn request(
        &self,
        request: http::Request<BodyWrapper<Bytes>>,
    ) -> Pin<Box<dyn Future<Output = Result<BytesResponse, instant_acme::Error>> + Send>> {
        let client = self.client.clone();
        Box::pin(async move { send(client, request).await.map_err(instant_acme::Error::Other) })
    }
}

async fn send(
    client: reqwest::Client,
    request: http::Request<BodyWrapper<Bytes>>,
) -> Result<BytesResponse, Box<dyn std::error::Error + Send + Sync>> {
    let (parts, body) = request.into_parts();
    let body = body.collect().await?.to_bytes();
    let mut answer = client.execute(http::Request::from_parts(parts, body).try_into()?).await?;
    let (mut parts, ()) = http::Response::new(()).into_parts();
    (parts.status, parts.headers) = (answer.status(), answer.headers().clone());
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

/// A new key for an account, as PKCS #8.
pub(super) fn new_key() -> Result<Vec<u8>, Error> {
    Ok(Key::generate_pkcs8()?.1.secret_pkcs8_der().to_vec())
}

/// Orders a certificate, and returns its chain and its new key as PEM. The load balancers answer any token, so nothing
/// has to be published first.
pub(super) async fn order(account: &Account, host: &str) -> Result<String, Error> {
    let identifiers = [Identifier::Dns(host.to_owned())];
    let mut order = account.new_order(&NewOrder::new(&identifiers)).await?;
    if order.state().status == OrderStatus::Pending {
        validate(&mut order).await?;
    }
    let key = order.finalize().await?;
    let chain = order.poll_certificate(&POLLING).await?;
    Ok(format!("{}\n{key}", chain.trim_end()))
}

async fn validate(order: &mut Order) -> Result<(), Error> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        let mut challenge = authorization.challenge(ChallengeType::Http01).ok_or(Error::NoChallenge)?;
        if challenge.status == ChallengeStatus::Pending {
            challenge.set_ready().await?;
        }
    }
    match order.poll_ready(&POLLING).await {
        Ok(OrderStatus::Ready) => return Ok(()),
        Ok(_) => {}
        Err(instant_acme::Error::Api(problem)) => return Err(Error::Validation(detail(&problem))),
        Err(error) => return Err(error.into()),
    }
    // Some servers give the reason only in the challenge.
    let mut authorizations = order.authorizations();
    let mut authorization = authorizations.next().await.ok_or(Error::NoChallenge)??;
    let problem = authorization.refresh().await?.challenges.iter().find_map(|challenge| challenge.error.as_ref());
    Err(Error::Validation(problem.map_or_else(|| "it gives no reason".to_owned(), detail)))
}

fn detail(problem: &Problem) -> String {
    problem.detail.clone().unwrap_or_else(|| problem.to_string())
}
