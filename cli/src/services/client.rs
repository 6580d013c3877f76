//! Speaks HTTP to marathon-lite.

use super::refusal::Refusal;
use clap::Args;
use kit::api_address::ApiAddress;
use kit::servers::Servers;
use reqwest::{Method, Url};
use serde_json::Value;

/// Where answers name the deployment that a request began.
const DEPLOYMENT_ID: &str = "marathon-deployment-id";

/// Which marathon-lite a command speaks to.
#[derive(Debug, Clone, Args)]
pub(crate) struct MarathonOption {
    /// Address of any marathon-lite instance, or several separated by commas.
    #[arg(
        long = "marathon",
        value_name = "HOST:PORT",
        env = "PROFFER_MARATHON",
        hide_env_values = true,
        default_value = crate::security::login::or(&crate::security::login::LOGIN.marathon, "127.0.0.1:8080"),
        value_delimiter = ','
    )]
    addresses: Vec<ApiAddress>,
}

/// A client of marathon-lite.
#[derive(Debug, Clone)]
pub(crate) struct Marathon(Servers);

/// What a request came to.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Answer {
    /// The deployment that it began.
    pub(crate) deployment: Option<String>,
    /// The body; null if there is none.
    pub(crate) body: Value,
}

/// Something to ask.
#[derive(Debug, Clone)]
pub(crate) struct Request {
    method: Method,
    /// What stands behind `/v2`.
    path: String,
    query: Vec<(&'static str, String)>,
    body: Option<Value>,
}

impl MarathonOption {
    /// A client of whichever of them answers.
    pub(crate) fn client(&self) -> Result<Marathon, Refusal> {
        Marathon::of(self.addresses.clone())
    }
}

impl Request {
    /// `path` stands behind `/v2`, with ids as users write them.
    pub(crate) fn new(method: Method, path: impl Into<String>) -> Self {
        Self { method, path: path.into(), query: Vec::new(), body: None }
    }

    pub(crate) fn get(path: impl Into<String>) -> Self {
        Self::new(Method::GET, path)
    }

    pub(crate) fn with(mut self, name: &'static str, value: impl ToString) -> Self {
        self.query.push((name, value.to_string()));
        self
    }

    pub(crate) fn json(mut self, body: Value) -> Self {
        self.body = Some(body);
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

    /// A client of the one that listens here.
    pub(crate) fn at(address: &str) -> anyhow::Result<Self> {
        Ok(Self::of(vec![address.parse().map_err(anyhow::Error::msg)?])?)
    }

    /// What is there.
    pub(crate) async fn get(&self, path: impl Into<String>) -> Result<Value, Refusal> {
        Ok(self.ask(Request::get(path)).await?.body)
    }

    /// Asks the first instance that accepts a connection.
    pub(crate) async fn ask(&self, request: Request) -> Result<Answer, Refusal> {
        let answer = self.0.ask(&request.method, |server| request.url(server), request.body.as_ref()).await?;
        if !answer.status.is_success() {
            return Err(Refusal::of(answer.status.as_u16(), &answer.json()));
        }
        let deployment = answer.headers.get(DEPLOYMENT_ID).and_then(|id| id.to_str().ok()).map(str::to_owned);
        Ok(Answer { deployment, body: answer.json() })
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
