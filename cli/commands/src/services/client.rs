//! Speaks HTTP to marathon-lite.

use super::{ids::Id, refusal::Refusal};
use clap::Args;
use marathon_lite_api::deployments::DEPLOYMENT_ID_HEADER;
use proffer_client::{
    api_address::ApiAddress,
    discovery::{Instances, Wanted},
    framework_api::Servers,
};
use proffer_framework::{MasterAddress, operator::Operator};
use proto_types::refusal_code::RefusalCode;
use reqwest::{Method, Url};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

/// The address of marathon-lite if the masters list none.
const USUAL_ADDRESS: &str = "127.0.0.1:8080";

/// Which marathon-lite a command speaks to.
#[derive(Debug, Clone, Args)]
pub(crate) struct MarathonOption {
    /// Address of any marathon-lite instance, or several separated by commas. Default: ask the masters.
    #[arg(
        long = "marathon",
        value_name = "HOST:PORT",
        env = "PROFFER_MARATHON",
        hide_env_values = true,
        value_delimiter = ','
    )]
    addresses: Vec<ApiAddress>,
    /// Address of any master, or several separated by commas, or a zk:// address. The masters know where the framework
    /// is. Default: the address of your latest login, or 127.0.0.1:5050.
    #[arg(long, value_name = "HOST:PORT", env = "PROFFER_MASTER", hide_env_values = true)]
    master: Option<String>,
}

/// A client of marathon-lite.
#[derive(Debug, Clone)]
pub struct Marathon(Servers);

/// What a request came to.
#[derive(Debug, Clone, PartialEq)]
pub struct Answer {
    /// The deployment that it began.
    pub deployment: Option<String>,
    /// Whether the server keeps the result of every deployment. Before 0.6, it forgets those that have nothing to do.
    pub(crate) keeps_result: bool,
    /// The body; null if there is none.
    body: Value,
}

/// Something to ask.
#[derive(Debug, Clone)]
pub struct Request {
    method: Method,
    /// What stands behind `/v2`.
    path: String,
    query: Vec<(&'static str, String)>,
    body: Option<Value>,
    /// The only app or pod that it changes.
    subject: Option<String>,
}

impl MarathonOption {
    /// A client of the masters.
    pub(crate) fn operator(&self) -> anyhow::Result<Operator> {
        let masters = self.masters().map_err(|error| crate::usage(format!("--master: {error}")))?;
        Ok(crate::master_option::operator(masters))
    }

    /// Whether the user has given marathon-lite's own address.
    pub(crate) const fn is_named(&self) -> bool {
        !self.addresses.is_empty()
    }

    fn masters(&self) -> Result<Vec<MasterAddress>, proffer_framework::Error> {
        MasterAddress::configured(self.master.as_deref())
    }

    /// A client of whichever of them answers.
    pub(crate) fn client(&self) -> Result<Marathon, Refusal> {
        let masters = match self.masters() {
            Ok(masters) => Some(Operator::of(masters).discovery().clone()),
            // A real Marathon needs no master.
            Err(_) if !self.addresses.is_empty() => None,
            Err(error) => {
                return Err(Refusal::Other { code: RefusalCode::Invalid, message: format!("--master: {error}") });
            }
        };
        let wanted =
            Wanted::usual("marathon", self.addresses.clone(), USUAL_ADDRESS).with_login(self.master.as_deref());
        let servers = Servers::of(Instances::new(wanted, masters));
        Ok(Marathon(servers.on_wait(|why| eprintln!("proffer: waiting for marathon-lite: {why}"))))
    }
}

impl Request {
    /// `path` stands behind `/v2`, with ids as users write them.
    pub fn new(method: Method, path: impl Into<String>) -> Self {
        Self { method, path: path.into(), query: Vec::new(), body: None, subject: None }
    }

    pub fn get(path: impl Into<String>) -> Self {
        Self::new(Method::GET, path)
    }

    pub fn with(mut self, name: &'static str, value: impl ToString) -> Self {
        self.query.push((name, value.to_string()));
        self
    }

    pub fn json(mut self, body: impl Serialize) -> Self {
        self.body = Some(json!(body));
        self
    }

    /// Names the only app or pod that the request changes, for the text of a refusal.
    pub(super) fn about(mut self, id: &Id) -> Self {
        self.subject = Some(id.to_string());
        self
    }

    fn url(&self, server: &ApiAddress) -> Url {
        let mut url = server.url().clone();
        if let Ok(mut segments) = url.path_segments_mut() {
            segments.pop_if_empty().push("v2").extend(self.path.split('/').filter(|part| !part.is_empty()));
        }
        for (name, value) in &self.query {
            url.query_pairs_mut().append_pair(name, value);
        }
        url
    }
}

impl Marathon {
    /// A client of the instances at these addresses.
    pub(crate) fn of(addresses: Vec<ApiAddress>) -> Result<Self, Refusal> {
        Ok(Self(Servers::at(addresses)?))
    }

    /// A client of the one that these masters know.
    pub fn of_cluster(operator: &Operator) -> Self {
        let wanted =
            Wanted::usual("marathon", Vec::new(), USUAL_ADDRESS).with_login(Some(&operator.master().to_string()));
        Self(Servers::of(Instances::new(wanted, Some(operator.discovery().clone()))))
    }

    /// A client of the one that listens here.
    pub fn at(address: &str) -> anyhow::Result<Self> {
        Ok(Self::of(vec![address.parse().map_err(anyhow::Error::msg)?])?)
    }

    /// Reads the object at a path behind `/v2`.
    pub async fn get<T: DeserializeOwned>(&self, path: impl Into<String>) -> Result<T, Refusal> {
        self.fetch(Request::get(path)).await
    }

    /// Fails unless there is an object at this path.
    pub(crate) async fn require(&self, path: impl Into<String>) -> Result<(), Refusal> {
        self.ask(Request::get(path)).await.map(drop)
    }

    /// Sends a request, and reads the body of its answer.
    pub(crate) async fn fetch<T: DeserializeOwned>(&self, request: Request) -> Result<T, Refusal> {
        let route = request.path.clone();
        let body = self.ask(request).await?.body;
        serde_json::from_value(body).map_err(|error| Refusal::Unreadable { route, why: error.to_string() })
    }

    /// Asks an instance that answers.
    pub async fn ask(&self, request: Request) -> Result<Answer, Refusal> {
        let url = |server: &ApiAddress| request.url(server);
        let body = request.body.as_ref();
        let answer = match request.query.contains(&("dryRun", true.to_string())) {
            true => self.0.ask_idempotent(&request.method, url, body).await?,
            false => self.0.ask(&request.method, url, body).await?,
        };
        if let Some(refusal) = Refusal::in_answer(&answer) {
            return Err(refusal.about(request.subject));
        }
        let deployment = answer.headers.get(DEPLOYMENT_ID_HEADER).and_then(|id| id.to_str().ok()).map(str::to_owned);
        let keeps_result = answer.headers.contains_key(reqwest::header::LINK);
        Ok(Answer { deployment, keeps_result, body: answer.json() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_users_write_stays_in_the_path() {
        let server = "http://a:1/base/".parse().unwrap();
        let request = Request::get("apps//shop/web ?x=1/").with("force", true);
        assert_eq!(request.url(&server).as_str(), "http://a:1/base/v2/apps/shop/web%20%3Fx=1?force=true");
    }
}
