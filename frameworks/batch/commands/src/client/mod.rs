//! Speaks HTTP to the batch framework.

mod earlier_releases;
mod refusal;

pub use refusal::Refusal;

use batch_api::{CallerIdentity, Changed, JobId, Progress, RefusalBody, Submitted, Update, listing::Node, spec::Array};
use clap::Args;
use proffer_client::{
    api_address::ApiAddress,
    credentials::AuthMethods,
    discovery::{FAILOVER_TIME, Instances, Retry, Wanted},
    framework_api::{Answer, Servers, Unanswered},
};
use proffer_framework::{MasterAddress, operator::Operator};
use proto_types::refusal_code::RefusalCode;
use refusal::read;
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{sync::Arc, time::Duration};
use tokio::sync::OnceCell;

/// The framework's address if the masters list none.
const DEFAULT_ADDRESS: &str = "127.0.0.1:8081";

/// The parameter by which the framework recognises a repeated submission.
const REQUEST_ID: &str = "request_id";

/// Pause between attempts to reach a framework that has gone away.
const RETRY: Duration = Duration::from_millis(300);

/// Which batch framework a command speaks to.
#[derive(Debug, Clone, Args)]
pub struct BatchOption {
    /// Address of any instance of the batch framework, or several separated by commas. Default: ask the masters.
    #[arg(
        long = "batch",
        value_name = "HOST:PORT",
        env = "PROFFER_BATCH",
        hide_env_values = true,
        value_delimiter = ','
    )]
    addresses: Vec<ApiAddress>,
    /// Address of any master, or several separated by commas, or a zk:// address. The masters know where the framework
    /// is. Default: the address of your latest login, or 127.0.0.1:5050.
    #[arg(long, value_name = "HOST:PORT", env = "PROFFER_MASTER", hide_env_values = true)]
    master: Option<String>,
}

#[derive(Debug, Clone)]
pub struct BatchClient {
    /// Prefers the Unix socket of an instance on this machine.
    local: Servers,
    /// Only uses TCP.
    remote: Servers,
    has_credential: bool,
    /// Tells the user why a request waits for a busy framework.
    on_wait: Option<fn(&str)>,
    /// The answer of `local`, which shows no login through a socket.
    caller_identity: Arc<OnceCell<CallerIdentity>>,
}

impl BatchOption {
    /// A client of whichever instance answers. It says why it waits.
    pub fn client(&self) -> Result<BatchClient, Refusal> {
        let on_wait: fn(&str) = |why| eprintln!("proffer: waiting for the batch framework: {why}");
        let client = BatchClient::of(self.servers()?.on_wait(on_wait), &self.addresses);
        Ok(BatchClient { on_wait: Some(on_wait), ..client })
    }

    /// The masters of the framework's cluster.
    pub fn masters(&self) -> Result<Vec<MasterAddress>, Refusal> {
        let wrong = |error| Refusal::new(RefusalCode::Invalid, format!("--master or PROFFER_MASTER: {error}"));
        MasterAddress::configured(self.master.as_deref()).map_err(wrong)
    }

    fn servers(&self) -> Result<Servers, Refusal> {
        let masters = match self.masters() {
            Err(_) if !self.addresses.is_empty() => None,
            masters => Some(Operator::of(masters?).discovery().clone()),
        };
        let wanted = Wanted::usual("batch", self.addresses.clone(), DEFAULT_ADDRESS).with_login(self.master.as_deref());
        Ok(Servers::of(Instances::new(wanted, masters)))
    }
}

/// Asks for something below `/v1`.
async fn send(
    servers: &Servers,
    method: &Method,
    path: &[&str],
    query: &[(&str, String)],
    body: Option<&Value>,
) -> Result<Answer, Unanswered> {
    let url = |server: &ApiAddress| {
        let mut url = server.url().clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().push("v1").extend(path);
        }
        if !query.is_empty() {
            url.query_pairs_mut().extend_pairs(query);
        }
        url
    };
    let is_idempotent = match (method, path) {
        (&Method::POST, ["jobs"]) => query.iter().any(|(name, _)| *name == REQUEST_ID),
        (&Method::POST, [.., action]) => ["listing", "test", "hold", "release", "priority"].contains(action),
        _ => true,
    };
    if is_idempotent { servers.ask_idempotent(method, url, body).await } else { servers.ask(method, url, body).await }
}

async fn caller_identity(servers: &Servers) -> Result<CallerIdentity, Refusal> {
    let answer = send(servers, &Method::GET, &["caller"], &[], None).await?;
    match read(&answer) {
        // Earlier releases have neither this route nor credentials.
        Err(refusal) if refusal.lacks_route() => Ok(CallerIdentity::Unchecked),
        read => read,
    }
}

/// After an attempt without an answer, an outage leaves it unknown whether the job exists.
fn read_submitted(answer: &Answer) -> Result<Submitted, Refusal> {
    match read(answer) {
        Err(refusal) if refusal.is_passing() && answer.is_repeated => Err(Refusal::Broken(refusal.to_string())),
        submitted => submitted,
    }
}

impl BatchClient {
    /// A client of the framework that `PROFFER_BATCH` names, or that the masters list. Like Slurm, it waits silently.
    pub(crate) fn from_environment() -> Result<Self, crate::Failure> {
        let named = std::env::var("PROFFER_BATCH").ok().filter(|text| !text.is_empty());
        let addresses = named.map_or(Ok(Vec::new()), |list| list.split(',').map(str::parse).collect());
        let addresses = addresses.map_err(|why: String| crate::Failure::Other(format!("PROFFER_BATCH: {why}")))?;
        let option = BatchOption { addresses, master: std::env::var("PROFFER_MASTER").ok() };
        Ok(Self::of(option.servers()?, &option.addresses))
    }

    /// A client of the framework that these masters know.
    #[must_use]
    pub fn of_cluster(operator: &Operator) -> Self {
        let wanted = Wanted::usual("batch", Vec::new(), DEFAULT_ADDRESS);
        Self::of(Servers::of(Instances::new(wanted, Some(operator.discovery().clone()))), &[])
    }

    pub fn at(address: ApiAddress) -> Result<Self, Refusal> {
        Ok(Self::of(Servers::at(vec![address.clone()])?, &[address]))
    }

    fn of(remote: Servers, given: &[ApiAddress]) -> Self {
        // Every login may be shown to this machine.
        let has_credential = given.iter().any(|address| address.url().password().is_some())
            || AuthMethods::for_host("localhost").is_ok_and(|ways| !ways.credentials.is_empty());
        Self {
            local: remote.clone().with_local_sockets(),
            remote,
            has_credential,
            on_wait: None,
            caller_identity: Arc::default(),
        }
    }

    /// Waits as long for a cluster that does not answer at all as for a failover.
    pub(crate) fn waiting_for_restart(self) -> Self {
        Self { local: self.local.waiting_for_restart(), remote: self.remote.waiting_for_restart(), ..self }
    }

    /// Whom the framework takes this client for. Without a credential, that is not asked.
    pub async fn caller_identity(&self) -> Result<CallerIdentity, Refusal> {
        match self.local_identity().await? {
            CallerIdentity::Unauthenticated => caller_identity(&self.remote).await,
            known => Ok(known.clone()),
        }
    }

    async fn local_identity(&self) -> Result<&CallerIdentity, Refusal> {
        if !self.has_credential {
            return Ok(&CallerIdentity::Unchecked);
        }
        self.caller_identity.get_or_try_init(|| Box::pin(caller_identity(&self.local))).await
    }

    /// Asks for something below `/v1/jobs`.
    pub async fn ask<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &[&str],
        query: &[(&str, String)],
        body: Option<&Value>,
    ) -> Result<T, Refusal> {
        self.ask_below("jobs", method, path, query, body).await
    }

    pub(crate) async fn nodes(&self) -> Result<Vec<Node>, Refusal> {
        self.ask_below("nodes", Method::GET, &[], &[], None).await
    }

    /// Asks for something below `/v1/COLLECTION`.
    pub(crate) async fn ask_below<T: DeserializeOwned>(
        &self,
        collection: &str,
        method: Method,
        path: &[&str],
        query: &[(&str, String)],
        body: Option<&Value>,
    ) -> Result<T, Refusal> {
        read(&self.send(&method, &[&[collection], path].concat(), query, body).await?)
    }

    /// Sends a request, and repeats it while the framework is busy. A busy framework has changed nothing.
    async fn send(
        &self,
        method: &Method,
        path: &[&str],
        query: &[(&str, String)],
        body: Option<&Value>,
    ) -> Result<Answer, Refusal> {
        let servers = self.servers().await?;
        let mut retry = Retry::new(self.on_wait);
        let mut is_repeated = false;
        loop {
            let answer = send(servers, method, path, query, body).await?;
            is_repeated |= answer.is_repeated;
            if answer.refusal_code() == Some(RefusalCode::Busy)
                && let Ok(busy) = serde_json::from_slice::<RefusalBody>(&answer.body)
                && retry.pause(FAILOVER_TIME, &busy.message).await
            {
                continue;
            }
            return Ok(Answer { is_repeated, ..answer });
        }
    }

    async fn servers(&self) -> Result<&Servers, Refusal> {
        // A request without a credential would count as a failed login.
        Ok(if *self.local_identity().await? == CallerIdentity::Unauthenticated { &self.remote } else { &self.local })
    }

    /// Submits a job. However often the request has to be sent, it creates one job.
    pub(crate) async fn submit(&self, user: String, spec: &Value) -> Result<Submitted, Refusal> {
        let query =
            [("user", user), (REQUEST_ID, proffer_client::secrets::hash(proffer_client::secrets::random::<16>()))];
        let answer = self.send(&Method::POST, &["jobs"], &query, Some(spec)).await?;
        let is_earlier_release = earlier_releases::lacks_parameter(&answer, REQUEST_ID);
        match (is_earlier_release, answer.is_repeated) {
            (false, _) => read_submitted(&answer),
            (true, false) => read(&self.send(&Method::POST, &["jobs"], &query[..1], Some(spec)).await?),
            (true, true) => Err(Refusal::Broken("an instance of an earlier release has taken over".to_owned())),
        }
    }

    pub async fn hold(&self, job: JobId, elements: Option<&Array>, is_held: bool) -> Result<Changed, Refusal> {
        let job = job.to_string();
        let action = if is_held { "hold" } else { "release" };
        let Some(elements) = elements else { return self.ask(Method::POST, &[&job, action], &[], None).await };
        // Earlier releases would ignore the elements in those routes, and change the whole array.
        let body = serde_json::to_value(Update::of_hold(elements.clone(), is_held)).unwrap_or_default();
        self.ask(Method::POST, &[&job, "update"], &[], Some(&body)).await
    }

    /// Holds a job so that its owner can release it.
    pub(crate) async fn hold_for_owner(&self, job: JobId, elements: Option<&Array>) -> Result<(), Refusal> {
        if !self.try_update(job, &Update { user_hold: true, elements: elements.cloned(), ..Update::default() }).await? {
            self.hold(job, elements, true).await?;
        }
        Ok(())
    }

    /// Sends an update. Returns false if the framework is too old for one of its fields.
    pub(crate) async fn try_update(&self, job: JobId, update: &Update) -> Result<bool, Refusal> {
        let body = serde_json::to_value(update).unwrap_or_default();
        match self.ask::<Changed>(Method::POST, &[&job.to_string(), "update"], &[], Some(&body)).await {
            Err(Refusal::Refused { code: RefusalCode::UnknownField, .. }) => Ok(false),
            answer => answer.map(|_| true),
        }
    }

    /// The job's progress as soon as it is `running` or `over`, or after about 20 seconds. `now` does not wait.
    pub async fn progress(&self, job: JobId, until: &str) -> Result<Progress, Refusal> {
        self.get(&[&job.to_string(), "progress"], &[("until", until.to_owned())]).await
    }

    /// Waits until a job is `running` or `over`, also across restarts of the framework.
    pub(crate) async fn wait(&self, job: JobId, until: &str) -> Result<Progress, Refusal> {
        loop {
            match self.progress(job, until).await {
                Ok(progress @ Progress::Over { .. }) => return Ok(progress),
                Ok(progress @ Progress::Running { .. }) if until == "running" => return Ok(progress),
                Ok(_) => {}
                Err(refusal) if refusal.is_passing() => tokio::time::sleep(RETRY).await,
                Err(refusal) => return Err(refusal),
            }
        }
    }

    pub async fn get<T: DeserializeOwned>(&self, path: &[&str], query: &[(&str, String)]) -> Result<T, Refusal> {
        self.ask(Method::GET, path, query, None).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use reqwest::{StatusCode, header::HeaderMap};

    #[test]
    fn a_submission_that_may_have_arrived_is_not_reported_as_refused() {
        let refusal = |is_repeated| {
            let body = r#"{"message": "no leader"}"#.into();
            let answer =
                Answer { status: StatusCode::SERVICE_UNAVAILABLE, headers: HeaderMap::new(), body, is_repeated };
            read_submitted(&answer).err()
        };
        assert_eq!(refusal(false), Some(Refusal::new(RefusalCode::OutcomeUnknown, "no leader")));
        assert_eq!(refusal(true), Some(Refusal::Broken("no leader".to_owned())));
    }
}
