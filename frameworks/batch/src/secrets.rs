//! Fetches the secrets and configuration files of jobs from the master, or else from marathon-lite.

use crate::{
    api::Failure,
    driver::Message,
    secret_holds::{self, SecretHolds},
    term::Term,
};
use axum::http::{Method, StatusCode};
use base64::{Engine, prelude::BASE64_STANDARD};
use batch_api::{Spec, spec::Source};
use batch_core::{Caller, Input, Refused, SecretValues, View};
use membership::Member;
use proffer_client::{
    api_address::ApiAddress,
    discovery::{Instances, Wanted},
    framework_api::Servers,
};
use proffer_proto::{
    convert::status::is_unknown_call,
    v1::{self, secret_service_client::SecretServiceClient, status_service_client::StatusServiceClient},
};
use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
    time::Duration,
};
use tokio::time::{sleep, timeout};
use tonic::{Code, Response, Status, transport::Channel};

/// The longest waits for one value. Together they are shorter than a submitter's wait for the answer.
const MASTER_TIMEOUT: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a pass over the waiting jobs, in which the core takes in the values.
const PAUSE: Duration = Duration::from_millis(50);

/// The same if a value could not be fetched.
const RETRY_PAUSE: Duration = Duration::from_secs(2);

pub(crate) struct SecretStore {
    member: Member,
    /// The cluster's marathon-lite. It has the values if the masters share no key or are of 0.3.
    servers: Servers,
    pub(crate) holds: SecretHolds,
}

impl SecretStore {
    pub(crate) fn of(member: &Member, framework: String) -> Self {
        let wanted = Wanted { role: "marathon", name: "marathon".to_owned(), ..Wanted::default() };
        let servers = Servers::of(Instances::new(wanted, member.discovery()));
        Self { member: member.clone(), servers, holds: SecretHolds::new(framework) }
    }

    /// Sends the list of [`SecretHolds`] to the master. Says whether marathon-lite needs it too.
    pub(crate) async fn hold_at_master(&self, request: &v1::HoldSecretsRequest) -> Result<bool, String> {
        let call = |channel| async move { SecretServiceClient::new(channel).hold_secrets(request.clone()).await };
        match self.ask_master(call).await {
            Ok(answer) => Ok(answer.concerns_marathon),
            Err(status) if status.code() == Code::Unimplemented => Ok(true),
            Err(status) => Err(status.message().to_owned()),
        }
    }

    async fn ask_master<T, F>(&self, call: impl Fn(Channel) -> F) -> Result<T, Status>
    where
        F: Future<Output = Result<Response<T>, Status>>,
    {
        let answer = timeout(MASTER_TIMEOUT, Box::pin(self.member.ask(call))).await;
        let answer = answer.unwrap_or_else(|_| Err(Status::unavailable("no master answers")));
        answer.map_err(|status| if is_unknown_call(&status) { Status::unimplemented(status.message()) } else { status })
    }

    /// Whether the cluster may have a marathon-lite.
    pub(crate) async fn has_marathon(&self) -> bool {
        let call = |channel| async move {
            StatusServiceClient::new(channel)
                .max_decoding_message_size(usize::MAX)
                .get_status(v1::GetStatusRequest {})
                .await
        };
        let is_marathon =
            |server: &v1::ServerRecord| server.announcement.as_ref().is_some_and(|one| one.role == "marathon");
        self.ask_master(call).await.ok().is_none_or(|status| status.servers.iter().any(is_marathon))
    }

    /// The same list for marathon-lite.
    pub(crate) async fn hold_at_marathon(&self, body: &serde_json::Value) -> Result<(), String> {
        let url = |server: &ApiAddress| server.at("/v2/secret-holds").unwrap_or_else(|_| server.url().clone());
        let answer = timeout(TIMEOUT, self.servers.ask_idempotent(&Method::PUT, url, Some(body))).await;
        let status = answer.map_err(|_| "it does not answer")?.map_err(|why| why.to_string())?.status;
        if status.is_success() { Ok(()) } else { Err(format!("it answers with {status}")) }
    }

    /// Checks the sources of a submission with the caller's permissions, and gives each one its version.
    pub(crate) async fn pin(&self, view: &View, caller: &Caller, spec: &mut Spec) -> Result<(), Failure> {
        if spec.sources().next().is_none() {
            return Ok(());
        }
        spec.check_secrets().map_err(Refused::from)?;
        caller.require_sources(spec)?;
        let mut values = SecretValues::default();
        let submitter = caller.submitter(view);
        for source in spec.secret_environment.values_mut().chain(spec.secret_files.values_mut()) {
            let (version, value) = Box::pin(self.fetch(source, submitter.as_deref())).await?;
            source.version = Some(version);
            values.0.insert(source.clone(), value);
        }
        Ok(values.check(spec).map_err(Refused::from)?)
    }

    /// A value for a job of this submitter.
    async fn fetch(&self, source: &Source, submitter: Option<&str>) -> Result<(u32, Arc<[u8]>), Failure> {
        let name = format!("{}:{}", source.kind(), source.path());
        let on_behalf_of = submitter.unwrap_or_default().to_owned();
        let request = &v1::ReadSecretRequest { name, on_behalf_of, version: source.version };
        let call = |channel| async move { SecretServiceClient::new(channel).read_secret(request.clone()).await };
        let status = match self.ask_master(call).await {
            Ok(answer) => return Ok((answer.version, answer.value.into())),
            Err(status) => status,
        };
        let refusal = |code| Err(Failure::new(code, format!("{source}: {}", status.message())));
        match status.code() {
            Code::PermissionDenied => refusal(StatusCode::FORBIDDEN),
            Code::NotFound | Code::Unimplemented if !Box::pin(self.has_marathon()).await => {
                refusal(StatusCode::BAD_REQUEST)
            }
            _ => Box::pin(self.fetch_from_marathon(source)).await,
        }
    }

    async fn fetch_from_marathon(&self, source: &Source) -> Result<(u32, Arc<[u8]>), Failure> {
        let failed = |why: &str| Failure::unavailable(format!("cannot get {source} from marathon-lite: {why}"));
        let url = |server: &ApiAddress| {
            let path = format!("/v2/{}-values{}", source.kind(), source.path());
            let mut url = server.at(&path).unwrap_or_else(|_| server.url().clone());
            url.set_query(source.version.map(|version| format!("version={version}")).as_deref());
            url
        };
        let answer = timeout(TIMEOUT, self.servers.ask(&Method::GET, url, None)).await;
        let answer = answer.map_err(|_| failed("it does not answer"))?.map_err(|why| failed(&why.to_string()))?;
        let body = answer.json();
        let message = body["message"].as_str().unwrap_or("its answer has no value");
        if answer.status.is_client_error() && ![401, 403, 429].contains(&answer.status.as_u16()) {
            return Err(Failure::new(StatusCode::BAD_REQUEST, format!("{source}: {message}")));
        }
        let version = body["version"].as_u64().and_then(|version| u32::try_from(version).ok());
        let value = body["base64"].as_str().and_then(|text| BASE64_STANDARD.decode(text).ok());
        version.zip(value.map(Arc::from)).ok_or_else(|| failed(message))
    }
}

/// Gives jobs their values in the background until the term ends.
pub(crate) fn supply(term: &Arc<Term>) {
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(secret_holds::keep_sending(Arc::clone(term)))));
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(keep_supplying(Arc::clone(term)))));
}

/// A value, or why it is missing.
type Fetched = Result<Arc<[u8]>, String>;

async fn keep_supplying(term: Arc<Term>) {
    let mut views = term.views();
    let mut in_use = InUse::default();
    while views.wait_for(|view| view.without_secrets().next().is_some()).await.is_ok() {
        let view = term.view();
        // The master checks each submitter's permissions, so one job's answer only serves the same submitter.
        let mut by_submitter: BTreeMap<Option<String>, BTreeMap<Source, Fetched>> = BTreeMap::new();
        let mut pause = PAUSE;
        for job in view.without_secrets().cloned().collect::<Vec<_>>() {
            // A requeued job needs its values again.
            term.secrets.holds.add(&term, &job).await;
            let sources: Vec<Source> = job.spec.sources().cloned().collect();
            let fetched = by_submitter.entry(job.submitter.clone()).or_default();
            for source in &sources {
                if !fetched.contains_key(source) {
                    let value = match term.secrets.fetch(source, job.submitter.as_deref()).await {
                        Ok((_, value)) => Ok(in_use.share(source, value)),
                        Err(failure) => Err(failure.message().to_owned()),
                    };
                    fetched.insert(source.clone(), value);
                }
            }
            let values = sources.into_iter().map(|source| fetched[&source].clone().map(|value| (source, value)));
            let values = values.collect::<Result<_, _>>().map(SecretValues);
            if values.is_err() || job.secrets_failure().is_some() {
                pause = RETRY_PAUSE;
            }
            let is_known = values.as_ref().is_err_and(|why| job.secrets_failure() == Some(why.as_str()));
            if !is_known {
                term.inbox().put(Message::Input(Input::Secrets { job: job.id, values })).await;
            }
        }
        in_use.0.retain(|_, value| value.strong_count() > 0);
        sleep(pause).await;
    }
}

/// The values that jobs hold, so that many jobs need one copy.
#[derive(Default)]
struct InUse(BTreeMap<Source, Weak<[u8]>>);

impl InUse {
    fn share(&mut self, source: &Source, value: Arc<[u8]>) -> Arc<[u8]> {
        let value = self.0.get(source).and_then(Weak::upgrade).filter(|known| *known == value).unwrap_or(value);
        self.0.insert(source.clone(), Arc::downgrade(&value));
        value
    }
}
