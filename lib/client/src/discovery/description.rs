//! What an instance of a framework says about itself in its answer to `GET /health`.

use crate::{
    api_address::ApiAddress,
    requests::{Failure, Sender, last_cause},
};
use reqwest::{Client, Method, redirect::Policy};
use std::{sync::LazyLock, time::Duration};
use url::{Url, form_urlencoded};

/// How long an instance may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// Each question has a connection of its own, so that it shows whether the instance accepts one.
static SENDER: LazyLock<Sender> = LazyLock::new(|| {
    Sender::new(|| {
        let builder = Client::builder().no_proxy().redirect(Policy::none()).pool_max_idle_per_host(0);
        builder.connect_timeout(CONNECT_TIMEOUT)
    })
});

/// What an instance of a framework says about itself.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Description {
    /// The id of its cluster. Empty: it has not reached a master yet.
    pub cluster: String,
    /// `marathon`, `batch` or `docker`.
    pub role: String,
    pub name: String,
    pub is_leader: bool,
}

/// Why a server accepts no connection.
#[derive(Debug, thiserror::Error)]
pub enum Unreachable {
    #[error(transparent)]
    Address(#[from] url::ParseError),
    #[error(transparent)]
    Client(#[from] Failure),
    #[error("{}", last_cause(.0))]
    Connect(reqwest::Error),
}

impl Description {
    pub const HEADER: &str = "proffer-instance";

    #[must_use]
    pub fn encode(&self) -> String {
        let leads = self.is_leader.to_string();
        let pairs = [("cluster", &self.cluster), ("role", &self.role), ("name", &self.name), ("leads", &leads)];
        form_urlencoded::Serializer::new(String::new()).extend_pairs(pairs).finish()
    }

    fn decode(value: &[u8]) -> Self {
        let field = |name: &str| {
            form_urlencoded::parse(value).find(|(key, _)| key == name).map(|(_, text)| text.into()).unwrap_or_default()
        };
        Self {
            cluster: field("cluster"),
            role: field("role"),
            name: field("name"),
            is_leader: field("leads") == "true",
        }
    }

    /// Asks a server, without TLS and without a credential. None: it is alive, but does not describe itself, as with a
    /// real Marathon, a proxy or an earlier release.
    pub async fn ask(server: &ApiAddress) -> Result<Option<Self>, Unreachable> {
        let path = server.url().path().trim_end_matches('/');
        let url = Url::parse(&format!("http://{}{path}/health", server.authority()))?;
        match SENDER.request(None, &Method::GET, &url)?.send().await {
            Ok(answer) => Ok(answer.headers().get(Self::HEADER).map(|value| Self::decode(value.as_bytes()))),
            Err(error) if error.is_connect() => Err(Unreachable::Connect(error)),
            // A server that only speaks TLS closes the connection.
            Err(_) => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_fits_into_the_header() {
        let description = Description { name: "a&leads=true é\n".to_owned(), ..Description::default() };
        let value = http::HeaderValue::from_str(&description.encode()).unwrap();
        assert_eq!(Description::decode(value.as_bytes()), description);
    }
}
