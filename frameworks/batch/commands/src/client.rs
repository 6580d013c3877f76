//! Speaks HTTP to the batch framework.

use batch_core::{JobId, Progress, Recognition, listing::Node};
use clap::Args;
use kit::{
    api_address::ApiAddress,
    credentials::{Ways, logins},
    servers::{Answer, Servers, Unanswered},
};
use reqwest::Method;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::{sync::Arc, time::Duration};
use tokio::sync::OnceCell;

/// The framework's address unless `PROFFER_BATCH` or the user's login names another.
const USUAL_ADDRESS: &str = "127.0.0.1:8081";

/// Pause between attempts to reach a framework that has gone away.
const RETRY: Duration = Duration::from_millis(300);

/// Which batch framework a command speaks to.
#[derive(Debug, Clone, Args)]
pub struct BatchOption {
    /// Address of any instance of the batch framework, or several separated by commas. Default: the address from your
    /// login, or 127.0.0.1:8081.
    #[arg(
        long = "batch",
        value_name = "HOST:PORT",
        env = "PROFFER_BATCH",
        hide_env_values = true,
        value_delimiter = ','
    )]
    addresses: Vec<ApiAddress>,
}

/// A client of the batch framework.
#[derive(Debug, Clone)]
pub struct BatchClient {
    /// Prefers the Unix socket of an instance on this machine.
    local: Servers,
    /// Only uses TCP.
    remote: Servers,
    has_credential: bool,
    /// The answer of `local`, which shows no login through a socket.
    recognition: Arc<OnceCell<Recognition>>,
}

/// Why something was not done.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// Nobody accepts a connection.
    #[error(
        "no batch framework answers at {addresses} ({why}). Start one with `proffer up` or `proffer batch`, or set \
         another address with --batch or PROFFER_BATCH"
    )]
    Unreachable {
        /// Where it was looked for.
        addresses: String,
        /// Why.
        why: String,
    },
    /// The connection broke in the middle.
    #[error("the connection to the batch framework broke ({0}); check whether the request took effect")]
    Broken(String),
    /// It says why.
    #[error("{message}")]
    Refused {
        /// The status of the answer.
        status: u16,
        /// What it says.
        message: String,
    },
}

impl From<Unanswered> for Refusal {
    fn from(unanswered: Unanswered) -> Self {
        match unanswered {
            Unanswered::Unreachable { addresses, why } => Self::Unreachable { addresses, why },
            Unanswered::Broken(why) => Self::Broken(why),
        }
    }
}

impl Refusal {
    /// Whether it was asked for wrongly.
    pub const fn is_misuse(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::Refused { status: 400, .. })
    }

    /// Whether it may be otherwise in a moment.
    pub const fn is_passing(&self) -> bool {
        matches!(self, Self::Unreachable { .. } | Self::Broken(_) | Self::Refused { status: 429 | 502..=504, .. })
    }
}

impl BatchOption {
    /// A client of whichever instance answers.
    pub fn client(&self) -> Result<BatchClient, Refusal> {
        BatchClient::of(if self.addresses.is_empty() { usual_addresses() } else { self.addresses.clone() })
    }
}

fn parse(list: &str) -> Result<Vec<ApiAddress>, <ApiAddress as std::str::FromStr>::Err> {
    list.split(',').map(str::parse).collect()
}

fn usual_addresses() -> Vec<ApiAddress> {
    let of_login = Some(logins::addresses().batch).filter(|list| !list.is_empty());
    of_login.and_then(|list| parse(&list).ok()).or_else(|| parse(USUAL_ADDRESS).ok()).unwrap_or_default()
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
    servers.ask(method, url, body).await
}

async fn recognition(servers: &Servers) -> Result<Recognition, Refusal> {
    let answer = send(servers, &Method::GET, &["caller"], &[], None).await?;
    match read(&answer) {
        // Earlier releases have neither this route nor credentials.
        Err(Refusal::Refused { status: 404, .. }) => Ok(Recognition::Unchecked),
        read => read,
    }
}

fn read<T: DeserializeOwned>(answer: &Answer) -> Result<T, Refusal> {
    let status = answer.status.as_u16();
    if !answer.status.is_success() {
        // A missing job is named; marathon-lite and other servers only say that they know no such address.
        let said = answer.json()["message"].as_str().filter(|said| *said != "URI not found").map(str::to_owned);
        let message = said.unwrap_or_else(|| {
            format!("the server at this address is not a batch framework (status {status}); name another with --batch")
        });
        return Err(Refusal::Refused { status, message });
    }
    let unknown = |error| Refusal::Refused {
        status: 500,
        message: format!("unexpected answer from the batch framework: {error}"),
    };
    serde_json::from_slice(&answer.body).map_err(unknown)
}

impl BatchClient {
    /// A client of the framework that `PROFFER_BATCH` names.
    pub(crate) fn from_environment() -> Result<Self, crate::Failure> {
        let named = std::env::var("PROFFER_BATCH").ok().filter(|text| !text.is_empty());
        let addresses = named.as_deref().map_or(Ok(Vec::new()), parse);
        Ok(BatchOption { addresses: addresses.map_err(|why| crate::Failure::Other(format!("PROFFER_BATCH: {why}")))? }
            .client()?)
    }

    /// A client of the one at this address.
    pub fn at(address: ApiAddress) -> Result<Self, Refusal> {
        Self::of(vec![address])
    }

    fn of(addresses: Vec<ApiAddress>) -> Result<Self, Refusal> {
        let has_credential = addresses.iter().map(ApiAddress::url).any(|url| {
            let ways = Ways::to(url.host_str().unwrap_or_default());
            url.password().is_some() || ways.is_ok_and(|ways| !ways.credentials.is_empty())
        });
        let remote = Servers::at(addresses)?;
        Ok(Self { local: remote.clone().with_local_sockets(), remote, has_credential, recognition: Arc::default() })
    }

    /// Whom the framework takes this client for. Without a credential, that is not asked.
    pub(crate) async fn recognition(&self) -> Result<Recognition, Refusal> {
        match self.local_recognition().await? {
            Recognition::Stranger => recognition(&self.remote).await,
            known => Ok(known.clone()),
        }
    }

    async fn local_recognition(&self) -> Result<&Recognition, Refusal> {
        if !self.has_credential {
            return Ok(&Recognition::Unchecked);
        }
        self.recognition.get_or_try_init(|| Box::pin(recognition(&self.local))).await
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

    /// The cluster's agents.
    pub(crate) async fn nodes(&self) -> Result<Vec<Node>, Refusal> {
        self.ask_below("nodes", Method::GET, &[], &[], None).await
    }

    async fn ask_below<T: DeserializeOwned>(
        &self,
        collection: &str,
        method: Method,
        path: &[&str],
        query: &[(&str, String)],
        body: Option<&Value>,
    ) -> Result<T, Refusal> {
        // A request without a credential would count as a failed login.
        let servers =
            if *self.local_recognition().await? == Recognition::Stranger { &self.remote } else { &self.local };
        read(&send(servers, &method, &[&[collection], path].concat(), query, body).await?)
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

    /// Asks for something that is there.
    pub async fn get<T: DeserializeOwned>(&self, path: &[&str], query: &[(&str, String)]) -> Result<T, Refusal> {
        self.ask(Method::GET, path, query, None).await
    }
}
