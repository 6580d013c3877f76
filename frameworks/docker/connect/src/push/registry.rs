//! Uploads to one repository of a registry, with the user's login.

use super::image::Blob;
use anyhow::{Context, Result, bail};
use docker_front_api::image_name::Name;
use external_tls::{Settings, Trust};
use ipnet::IpNet;
use proffer_client::credentials::is_loopback;
use reqwest::{Client, Method, RequestBuilder, Response, StatusCode, Url, header};
use serde_json::Value;
use std::{net::IpAddr, path::Path, time::Duration};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);
const DOCKER_HUB: &str = "registry-1.docker.io";

pub(super) struct Registry {
    client: Client,
    /// It ends in `/v2/`.
    base: Url,
    repository: String,
    /// As Docker's clients send it.
    login: Value,
    /// The registry's `WWW-Authenticate`. Empty: it needs no login.
    challenge: String,
    token: Option<String>,
}

impl Registry {
    /// `engines` is the `RegistryConfig` of the pool, which says where TLS is not needed.
    pub(super) async fn open(name: &Name, login: Value, engines: &Value) -> Result<Self> {
        let (host, repository) = split(name);
        let is_insecure = is_insecure(host, engines);
        let authority = Path::new("/etc/docker/certs.d").join(host).join("ca.crt");
        let trust = match (is_insecure, authority.exists()) {
            (true, _) => Trust::Anybody,
            (false, true) => Trust::File(authority),
            (false, false) => Trust::System,
        };
        let tls = Settings { trust, checks_host: !is_insecure, identity: None, needs_tls13: false }.configuration()?;
        let client = Client::builder().tls_backend_preconfigured(tls).https_only(!is_insecure);
        let client = client.connect_timeout(CONNECT_TIMEOUT).build()?;
        let mut base = Url::parse(&format!("https://{host}/v2/"))?;
        let mut answer = client.get(base.clone()).send().await;
        if answer.is_err() && is_insecure {
            base = Url::parse(&format!("http://{host}/v2/"))?;
            answer = client.get(base.clone()).send().await;
        }
        let answer = answer.with_context(|| format!("this machine cannot reach the registry {host}"))?;
        let challenge = answer.headers().get(header::WWW_AUTHENTICATE).and_then(|value| value.to_str().ok());
        Ok(Self { client, base, repository, login, challenge: challenge.unwrap_or_default().to_owned(), token: None })
    }

    /// Returns whether the registry lacked the blob.
    pub(super) async fn upload(&mut self, blob: &Blob) -> Result<bool> {
        // A token may only last a minute.
        self.renew_token().await?;
        if self.request(Method::HEAD, self.url(&format!("blobs/{}", blob.digest))?).send().await?.status().is_success()
        {
            return Ok(false);
        }
        let start = self.request(Method::POST, self.url("blobs/uploads/")?).header(header::CONTENT_LENGTH, 0);
        let started = checked(start.send().await?).await?;
        let place = started.headers().get(header::LOCATION).context("the registry names no place for the upload")?;
        let mut place = started.url().join(place.to_str()?)?;
        place.query_pairs_mut().append_pair("digest", &blob.digest);
        let upload = self.request(Method::PUT, place).header(header::CONTENT_TYPE, "application/octet-stream");
        let upload = upload.header(header::CONTENT_LENGTH, blob.size).body(tokio::fs::File::open(&blob.path).await?);
        checked(upload.send().await?).await.map(|_| true)
    }

    pub(super) async fn set_tag(&mut self, tag: &str, kind: &str, manifest: String) -> Result<()> {
        self.renew_token().await?;
        let request = self.request(Method::PUT, self.url(&format!("manifests/{tag}"))?);
        checked(request.header(header::CONTENT_TYPE, kind).body(manifest).send().await?).await.map(drop)
    }

    fn url(&self, rest: &str) -> Result<Url> {
        Ok(self.base.join(&format!("{}/{rest}", self.repository))?)
    }

    fn field(&self, name: &str) -> Option<&str> {
        self.login[name].as_str().filter(|text| !text.is_empty())
    }

    /// An upload may go to another host, which does not get the login.
    fn request(&self, method: Method, url: Url) -> RequestBuilder {
        let is_own = url.origin() == self.base.origin() && !self.challenge.is_empty();
        let request = self.client.request(method, url);
        match self.token.as_deref().or_else(|| self.field("registrytoken")) {
            _ if !is_own => request,
            Some(token) => request.bearer_auth(token),
            None => self.with_password(request),
        }
    }

    fn with_password(&self, request: RequestBuilder) -> RequestBuilder {
        match self.field("username") {
            Some(user) => request.basic_auth(user, self.field("password")),
            None => request,
        }
    }

    async fn renew_token(&mut self) -> Result<()> {
        let is_bearer =
            self.challenge.to_ascii_lowercase().starts_with("bearer") && self.field("registrytoken").is_none();
        let Some(realm) = parameter(&self.challenge, "realm").filter(|_| is_bearer) else { return Ok(()) };
        let mut url = Url::parse(realm)?;
        let scope = format!("repository:{}:pull,push", self.repository);
        url.query_pairs_mut()
            .append_pair("scope", &scope)
            .extend_pairs(parameter(&self.challenge, "service").map(|one| ("service", one)));
        let request = match self.field("identitytoken") {
            Some(token) => {
                url.query_pairs_mut().extend_pairs([
                    ("grant_type", "refresh_token"),
                    ("client_id", "proffer"),
                    ("refresh_token", token),
                ]);
                let form = url.query().unwrap_or_default().to_owned();
                self.client.post(realm).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded").body(form)
            }
            None => self.with_password(self.client.get(url)),
        };
        let answer: Value = serde_json::from_slice(&checked(request.send().await?).await?.bytes().await?)?;
        self.token = answer["token"].as_str().or(answer["access_token"].as_str()).map(str::to_owned);
        Ok(())
    }
}

/// The registry's host, and the repository there.
fn split(name: &Name) -> (&str, String) {
    match name.host_and_path() {
        Some((host, path)) => (host, path.to_owned()),
        None if name.repository.contains('/') => (DOCKER_HUB, name.repository.clone()),
        None => (DOCKER_HUB, format!("library/{}", name.repository)),
    }
}

fn is_insecure(host: &str, engines: &Value) -> bool {
    let name = host.rsplit_once(':').map_or(host, |(name, _)| name);
    let ranges = engines["InsecureRegistryCIDRs"].as_array().into_iter().flatten();
    let mut ranges = ranges.filter_map(|range| range.as_str()?.parse::<IpNet>().ok());
    is_loopback(name)
        || engines["IndexConfigs"][host]["Secure"] == false
        || name.parse::<IpAddr>().is_ok_and(|ip| ranges.any(|range| range.contains(&ip)))
}

fn parameter<'a>(challenge: &'a str, name: &str) -> Option<&'a str> {
    challenge.split_once(&format!("{name}=\""))?.1.split('"').next()
}

async fn checked(answer: Response) -> Result<Response> {
    let status = answer.status();
    if status.is_success() {
        return Ok(answer);
    }
    let body: Value = serde_json::from_slice(&answer.bytes().await?).unwrap_or_default();
    let remedy = if status == StatusCode::UNAUTHORIZED { "; run `docker login`" } else { "" };
    bail!("the registry answers {status}: {}{remedy}", body["errors"][0]["message"].as_str().unwrap_or("no reason"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::{
        Json, Router,
        extract::Request,
        http::HeaderMap,
        routing::{get, put},
    };
    use serde_json::json;

    #[test]
    fn a_name_without_a_host_is_on_docker_hub() {
        for (name, host, repository) in [
            ("app", DOCKER_HUB, "library/app"),
            ("index.docker.io/ann/app", DOCKER_HUB, "ann/app"),
            ("hub:5000/a/b", "hub:5000", "a/b"),
        ] {
            assert_eq!(split(&Name::parse(name).unwrap()), (host, repository.to_owned()));
        }
    }

    #[test]
    fn tls_is_only_optional_where_the_engines_allow_that() {
        let engines =
            json!({"InsecureRegistryCIDRs": ["10.1.0.0/16"], "IndexConfigs": {"hub:5000": {"Secure": false}}});
        let hosts = ["localhost:5000", "10.1.2.3:80", "hub:5000", "hub", "10.2.0.1"];
        assert_eq!(hosts.map(|host| is_insecure(host, &engines)), [true, true, true, false, false]);
    }

    #[tokio::test]
    async fn the_password_is_exchanged_for_a_token() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let host = listener.local_addr().unwrap();
        let challenge = [(header::WWW_AUTHENTICATE, format!(r#"Bearer realm="http://{host}/token",service="hub""#))];
        let token = async |request: Request| {
            let is_right = request.headers()[header::AUTHORIZATION] == "Basic YW5uOnB3"
                && request.uri().query() == Some("scope=repository%3Aapp%3Apull%2Cpush&service=hub");
            Json(json!({"token": is_right.to_string()}))
        };
        let store = async |headers: HeaderMap| match headers[header::AUTHORIZATION] == "Bearer true" {
            true => StatusCode::CREATED,
            false => StatusCode::UNAUTHORIZED,
        };
        let routes =
            Router::new().route("/v2/", get(move || std::future::ready((StatusCode::UNAUTHORIZED, challenge.clone()))));
        tokio::spawn(
            axum::serve(listener, routes.route("/token", get(token)).route("/v2/app/manifests/1", put(store)))
                .into_future(),
        );
        for (password, is_accepted) in [("pw", true), ("wrong", false)] {
            let login = json!({"username": "ann", "password": password});
            let name = Name::parse(&format!("{host}/app")).unwrap();
            let mut registry = Registry::open(&name, login, &Value::Null).await.unwrap();
            assert_eq!(registry.set_tag("1", "a/b", String::new()).await.is_ok(), is_accepted);
        }
    }
}
