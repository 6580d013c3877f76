//! Questions to Marathon's API.

use super::Source;
use access::token::Token;
use bytes::Bytes;
use haproxy_gen_core::source::{AppId, EVENT_TYPES, InvalidResponse, ParsedApps, TaskId, read_app, read_changed_apps};
use proffer_client::{
    api_address::ApiAddress,
    credentials::Credential,
    discovery::{Instances, NotFound},
    requests::{Failure, Sender},
};
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode, Url, header};
use serde_json::Value;
use std::{fmt::Write as _, sync::Arc, time::Duration};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(3);

/// How long an answer may take: a Marathon with thousands of tasks takes its time.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

/// How long the source may take to accept a report.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// The longest answer; a thousand apps with five tasks each are 3 MiB.
const ANSWER_BYTES_MAX: usize = 512 << 20;

/// How often a question may be sent elsewhere, as instances that do not lead do.
const REDIRECTS_MAX: usize = 3;

#[derive(Debug, thiserror::Error)]
pub(super) enum Error {
    /// Nobody answers, or not to the end.
    #[error("{address} does not answer")]
    Silent { address: Box<ApiAddress>, source: Failure },
    #[error("no instance answers at {} ({})", .0.addresses(), .0.why())]
    Missing(NotFound),
    /// It is silent, and another instance leads.
    #[error("{address} does not answer, and another instance leads")]
    Replaced { address: Box<ApiAddress> },
    /// The answer is a refusal; an API says why, whatever else listens there may not.
    #[error("{address} answers with {status}{}", .why.as_ref().map(|why| format!(": {why}")).unwrap_or_default())]
    Refused { address: Box<ApiAddress>, status: StatusCode, why: Option<String> },
    #[error("{address} answers with more than {ANSWER_BYTES_MAX} bytes")]
    TooLong { address: Box<ApiAddress> },
    #[error("{address} sent an invalid answer")]
    InvalidResponse { address: Box<ApiAddress>, source: InvalidResponse },
    /// It sends the question to something that is no address.
    #[error("{address} sent an invalid redirect: {why}")]
    Redirect { address: Box<ApiAddress>, why: String },
}

impl Error {
    /// Whether the source wants a credential, or another one.
    pub(super) fn is_denial(&self) -> bool {
        matches!(self, Self::Refused { status: StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN, .. })
    }
}

#[derive(Debug)]
pub(super) struct Listing {
    pub(super) reading: ParsedApps,
    /// The fingerprint by which the source knows it again; a Marathon gives none.
    tag: Option<String>,
}

/// A client of several instances, of which one is asked until it fails.
#[derive(Debug, Clone)]
pub(super) struct Api {
    /// Shows the role's certificate, or the token in an address.
    sender: Sender,
    /// For a real Marathon, which has users and passwords of its own and knows nothing of the cluster's authority.
    foreign: Sender,
    instances: Instances,
    /// The end of the query for apps.
    embed: &'static str,
    /// The start of the paths of apps and events.
    root: &'static str,
}

pub(crate) fn no_credential() -> Credential {
    Credential::of_keyring(Arc::default(), "without a credential")
}

impl Api {
    pub(super) fn new(source: &Source) -> Self {
        let agent = source.user_agent;
        let builder =
            move || Client::builder().user_agent(agent).redirect(reqwest::redirect::Policy::none()).no_proxy();
        let sender = Sender::new(move || builder().connect_timeout(CONNECT_TIMEOUT));
        let foreign = sender.clone().with(no_credential());
        let embed = if source.with_pods { "&embed=apps.stablePods" } else { "" };
        Self { sender, foreign, embed, root: source.root, instances: source.instances() }
    }

    pub(super) fn count(&self) -> usize {
        self.instances.count()
    }

    /// Asks another one from now on.
    pub(super) fn next_instance(&mut self) {
        self.instances.give_up();
    }

    /// All apps with their tasks. If they are as they were when `last` was answered, that is all the source says.
    pub(super) async fn apps(&self, last: Option<Arc<Listing>>) -> Result<Arc<Listing>, Error> {
        // A fingerprint is given to those only who name one.
        let known = last.as_ref().and_then(|last| last.tag.as_deref()).unwrap_or("\"\"");
        let headers = [(header::IF_NONE_MATCH.as_str(), known)];
        let path = format!(
            "{}/apps?changes=true&stableRange=true&embed=apps.tasks&embed=apps.readiness&embed=apps.releases{}",
            self.root, self.embed
        );
        let answer = self.get(&path, Some(ANSWER_TIMEOUT), &headers).await;
        let answer = match (answer, &last) {
            (Err(Error::Refused { status: StatusCode::NOT_MODIFIED, .. }), Some(last)) => return Ok(Arc::clone(last)),
            (answer, _) => answer?,
        };
        let tag = answer.headers().get(header::ETAG).and_then(|tag| tag.to_str().ok().map(str::to_owned));
        let address = ApiAddress::server_of(answer.url());
        let text = self.body(answer).await?;
        let garbage = |source| Error::InvalidResponse { address: Box::new(address), source };
        let reading = read_changed_apps(&text, last.as_ref().map_or(&ParsedApps::default(), |last| &last.reading));
        Ok(Arc::new(Listing { reading: reading.map_err(garbage)?, tag }))
    }

    /// One app with its tasks; none if there is no such app.
    pub(super) async fn app(&self, id: &AppId) -> Result<Option<ParsedApps>, Error> {
        let answer = self
            .get(
                &format!("{}/apps{id}?embed=app.tasks&embed=app.readiness&embed=app.releases{}", self.root, self.embed),
                Some(ANSWER_TIMEOUT),
                &[],
            )
            .await;
        let answer = match answer {
            Err(Error::Refused { status: StatusCode::NOT_FOUND, why: Some(_), .. }) => return Ok(None),
            answer => answer?,
        };
        let address = ApiAddress::server_of(answer.url());
        let reading = read_app(&self.body(answer).await?)
            .map_err(|source| Error::InvalidResponse { address: Box::new(address), source })?;
        Ok(Some(reading))
    }

    /// The stream of events, from behind the one that was seen last if the source still knows it.
    pub(super) async fn events(&self, last: Option<&str>) -> Result<Response, Error> {
        // Marathon 1.2 to 1.7 would tell of whole clusters otherwise.
        let mut path = format!("{}/events?plan-format=light", self.root);
        for kind in EVENT_TYPES {
            // Writing to a string does not fail.
            let _ = write!(path, "&event_type={kind}");
        }
        let accept = (header::ACCEPT.as_str(), "text/event-stream");
        let headers = [Some(accept), last.map(|last| ("last-event-id", last))];
        let headers: Vec<(&str, &str)> = headers.into_iter().flatten().collect();
        self.get(&path, None, &headers).await
    }

    /// A piece of a stream; none at its end.
    pub(super) async fn piece(&self, stream: &mut Response) -> Result<Option<Bytes>, Error> {
        let address = ApiAddress::server_of(stream.url());
        self.unless_replaced(&address, stream.chunk())
            .await?
            .map_err(|source| silent(&address, Failure::Broken(source)))
    }

    /// Says that nobody uses a task any more that is being killed, or will be.
    pub(super) async fn drained(&self, task: &TaskId, balancer: &str, balancers: u32) -> Result<(), Error> {
        let path = format!("/v2/tasks/{task}/drained?balancer={balancer}&balancers={balancers}");
        self.send(Method::POST, &path, Some(REPORT_TIMEOUT), &[]).await.map(drop)
    }

    pub(super) async fn post_json(&self, path: &str, body: &Value) -> Result<(), Error> {
        let headers = [(header::CONTENT_TYPE.as_str(), "application/json")];
        let body = Bytes::from(body.to_string());
        self.send_with_body(Method::POST, path, Some(REPORT_TIMEOUT), &headers, Some(body)).await.map(drop)
    }

    /// Reports what HAProxy has loaded for ACME, and returns the answer with what it lacks.
    pub(super) async fn exchange_certificates(&self, report: &Value) -> Result<Vec<u8>, Error> {
        let headers = [(header::CONTENT_TYPE.as_str(), "application/json")];
        let body = Some(Bytes::from(report.to_string()));
        self.body(self.send_with_body(Method::POST, "/v2/acme", Some(ANSWER_TIMEOUT), &headers, body).await?).await
    }

    /// Waits for an instance, unless it falls silent and another one takes over.
    async fn unless_replaced<T>(&self, address: &ApiAddress, answer: impl Future<Output = T>) -> Result<T, Error> {
        tokio::select! {
            biased;
            answer = answer => Ok(answer),
            () = self.instances.replaced(address) => Err(Error::Replaced { address: Box::new(address.clone()) }),
        }
    }

    fn sender_for(&self, url: &Url) -> &Sender {
        let has_token = url.password().is_some_and(|password| password.parse::<Token>().is_ok());
        let has_user = !url.username().is_empty() || url.password().is_some();
        if has_user && !has_token { &self.foreign } else { &self.sender }
    }

    async fn get(&self, path: &str, limit: Option<Duration>, headers: &[(&str, &str)]) -> Result<Response, Error> {
        self.send(Method::GET, path, limit, headers).await
    }

    async fn send(
        &self,
        method: Method,
        path: &str,
        limit: Option<Duration>,
        headers: &[(&str, &str)],
    ) -> Result<Response, Error> {
        self.send_with_body(method, path, limit, headers, None).await
    }

    async fn send_with_body(
        &self,
        method: Method,
        path: &str,
        limit: Option<Duration>,
        headers: &[(&str, &str)],
        body: Option<Bytes>,
    ) -> Result<Response, Error> {
        let address = &self.instances.find().await.map_err(Error::Missing)?;
        let elsewhere = |why| Error::Redirect { address: Box::new(address.clone()), why };
        let mut url = address.at(path).map_err(|error| elsewhere(error.to_string()))?;
        let complete = |request: RequestBuilder| {
            let request = headers.iter().fold(request, |request, (name, value)| request.header(*name, *value));
            let request = body.iter().cloned().fold(request, RequestBuilder::body);
            limit.into_iter().fold(request, RequestBuilder::timeout)
        };
        for _ in 0..=REDIRECTS_MAX {
            let answer = Box::pin(self.sender_for(&url).send(&method, &url, complete));
            let answer = self
                .unless_replaced(&ApiAddress::server_of(&url), answer)
                .await?
                .map_err(|failure| silent(address, failure))?;
            let status = answer.status();
            if status.is_success() {
                return Ok(answer);
            }
            let location = answer.headers().get(header::LOCATION).filter(|_| status.is_redirection());
            let Some(location) = location.and_then(|location| location.to_str().ok().map(str::to_owned)) else {
                let body: Value = serde_json::from_slice(&self.body(answer).await?).unwrap_or_default();
                let why = body["message"].as_str().map(str::to_owned);
                return Err(Error::Refused { address: Box::new(address.clone()), status, why });
            };
            let next = url.join(&location).map_err(|error| elsewhere(error.to_string()))?;
            url = address.as_user(next);
        }
        Err(elsewhere("too many redirects".to_owned()))
    }

    async fn body(&self, mut answer: Response) -> Result<Vec<u8>, Error> {
        let mut body = Vec::new();
        while let Some(piece) = self.piece(&mut answer).await? {
            if body.len() + piece.len() > ANSWER_BYTES_MAX {
                return Err(Error::TooLong { address: Box::new(ApiAddress::server_of(answer.url())) });
            }
            body.extend_from_slice(&piece);
        }
        Ok(body)
    }
}

fn silent(address: &ApiAddress, failure: Failure) -> Error {
    let source = match failure {
        Failure::Broken(source) => Failure::Broken(source.without_url()),
        unsent @ Failure::Unsent(_) => unsent,
    };
    Error::Silent { address: Box::new(address.clone()), source }
}
