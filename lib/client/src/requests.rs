//! HTTP requests to the servers of a cluster, with TLS and a credential if the process has one.

use crate::{
    credentials::{AuthMethods, Credential},
    tls::{self, Expected},
};
use access::token::Token;
use reqwest::{Client, ClientBuilder, Method, RequestBuilder, Response, StatusCode, Url};
use std::{
    fmt,
    sync::{Arc, Mutex, PoisonError},
};

/// The most clients that a sender keeps. A process has only so many credentials.
const CLIENTS_MAX: usize = 32;

/// Sends requests to addresses that say `http://` or `https://`, whichever the server speaks. Cheap to clone.
#[derive(Clone)]
pub struct Sender {
    builder: Arc<dyn Fn() -> ClientBuilder + Send + Sync>,
    expected: Expected,
    /// None: that of the process.
    credential: Option<Credential>,
    clients: Arc<Mutex<Vec<(Trust, Client)>>>,
}

/// Whose certificates a client accepts.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Trust {
    /// Nobody's. Reading the machine's certificates takes longer than all the rest of a short command.
    Nobody,
    /// Those of the machine's authorities.
    Machine,
    /// Those of a cluster: the one of this token, or the one that the process has joined.
    Cluster(Option<Token>),
}

/// Why a request has no answer.
#[derive(Debug, thiserror::Error)]
pub enum Failure {
    /// Nothing was sent: nobody accepts a connection, or the server is not the one that was expected.
    #[error("{0}")]
    Unsent(String),
    /// The request may have arrived.
    #[error(transparent)]
    Broken(reqwest::Error),
}

impl fmt::Debug for Sender {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Sender({:?})", self.expected)
    }
}

impl Sender {
    /// Sends to marathon-lite or the batch framework with the credential of the process: see [`AuthMethods::for_host`]. The builder
    /// gives the settings other than TLS.
    pub fn new(builder: impl Fn() -> ClientBuilder + Send + Sync + 'static) -> Self {
        crate::tls::install_provider();
        Self { builder: Arc::new(builder), expected: Expected::Framework, credential: None, clients: Arc::default() }
    }

    #[must_use]
    pub fn with(self, credential: Credential) -> Self {
        Self { credential: Some(credential), clients: Arc::default(), ..self }
    }

    #[must_use]
    pub fn expecting(self, expected: Expected) -> Self {
        Self { expected, clients: Arc::default(), ..self }
    }

    /// The authentication methods for an address. Its password may be a token.
    pub fn auth_methods(&self, url: &Url) -> Result<AuthMethods, Failure> {
        match (url.password().and_then(|password| password.parse().ok()), &self.credential) {
            (Some(token), _) => Ok(Credential::of_token(token, "with the token in the address").auth_methods()),
            (None, Some(credential)) => Ok(credential.auth_methods()),
            (None, None) => AuthMethods::for_host(url.host_str().unwrap_or_default())
                .map_err(|error| Failure::Unsent(error.to_string())),
        }
    }

    /// Sends a request. `complete` adds headers and the body; it is called again for each method that is tried.
    pub async fn send(
        &self,
        method: &Method,
        url: &Url,
        mut complete: impl FnMut(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, Failure> {
        let auth_methods = self.auth_methods(url)?;
        let mut first_why = None;
        for credential in &auth_methods.credentials {
            let request = self.request(Some(credential), method, url)?;
            match complete(request).send().await {
                Err(error) if error.is_connect() => {
                    first_why.get_or_insert_with(|| credential.failure(&error).to_string());
                }
                Ok(answer) if answer.status() == StatusCode::UNAUTHORIZED => {
                    // A connection keeps the certificate with which it began, also after that has been renewed.
                    self.clients.lock().unwrap_or_else(PoisonError::into_inner).clear();
                    return Ok(answer);
                }
                sent => return sent.map_err(Failure::Broken),
            }
        }
        // A proxy or a real Marathon may have a certificate that the machine trusts. It is shown no token.
        if let Some(why) = first_why.clone().filter(|_| !auth_methods.may_be_plain && url.scheme() == "http") {
            return Err(Failure::Unsent(why));
        }
        match complete(self.request(None, method, url)?).send().await {
            Err(error) if error.is_connect() => Err(Failure::Unsent(
                first_why.filter(|_| !auth_methods.may_be_plain).unwrap_or_else(|| last_cause(&error)),
            )),
            sent => sent.map_err(Failure::Broken),
        }
    }

    /// A request with TLS and this credential, or without a credential to the address as it is.
    pub fn request(
        &self,
        credential: Option<&Credential>,
        method: &Method,
        url: &Url,
    ) -> Result<RequestBuilder, Failure> {
        let Some(credential) = credential else {
            // An address without a port may redirect to https.
            let trust = if url.scheme() == "http" && url.port().is_some() { Trust::Nobody } else { Trust::Machine };
            return Ok(self.client(trust, None)?.request(method.clone(), url.clone()));
        };
        let client = self.client(Trust::Cluster(credential.token().cloned()), Some(credential))?;
        let mut secure = url.clone();
        let port = url.port_or_known_default();
        // These only fail for addresses without a host, which no request reaches anyway.
        let _ = secure.set_scheme("https").and(secure.set_port(port)).and(secure.set_password(None));
        let _ = secure.set_username("");
        let request = client.request(method.clone(), secure);
        Ok(credential.token().into_iter().fold(request, |request, token| request.bearer_auth(token.reveal())))
    }

    fn client(&self, trust: Trust, credential: Option<&Credential>) -> Result<Client, Failure> {
        let mut clients = self.clients.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, client)) = clients.iter().find(|(other, _)| *other == trust) {
            return Ok(client.clone());
        }
        let built = match credential {
            Some(credential) => {
                let configuration = tls::client_configuration(credential.keyring(), self.expected, &[b"http/1.1"]);
                (self.builder)().tls_backend_preconfigured(configuration).https_only(true).build()
            }
            None if trust == Trust::Nobody => (self.builder)().tls_certs_only([]).build(),
            None => crate::framework_api::client(&*self.builder),
        };
        let client = built.map_err(|error| Failure::Unsent(crate::exit::chain(&error)))?;
        clients.truncate(CLIENTS_MAX - 1);
        clients.insert(0, (trust, client.clone()));
        Ok(client)
    }
}

/// What an error of the HTTP client comes from, which is the only part of it that tells something.
#[must_use]
pub fn last_cause(error: &reqwest::Error) -> String {
    if error.is_timeout() {
        return "no answer in time".to_owned();
    }
    let causes = std::iter::successors(Some(error as &dyn std::error::Error), |cause| cause.source());
    causes.last().map(ToString::to_string).unwrap_or_default()
}
