//! Asks a registry directly whether it hides an image from strangers. Engines report a refusal only in words, which
//! differ between engines and registries.

use super::{engine::SHORT_TIMEOUT, image::repository, pull::credentials::registry_host};
use reqwest::{
    Client, RequestBuilder, Response, StatusCode, Url,
    header::{ACCEPT, WWW_AUTHENTICATE},
};

const DOCKER_HUB: &str = "registry-1.docker.io";

/// The most of a token server's answer that is read.
const TOKEN_BYTES_MAX: usize = 64 << 10;

/// Whether the registry answers, and wants a login for this digest of the image.
pub(super) async fn wants_login(image: &str, digest: &str) -> bool {
    proffer_client::tls::install_provider();
    // The engine has its own certificates for private registries. These requests carry no credentials.
    let builder = || Client::builder().timeout(SHORT_TIMEOUT).tls_danger_accept_invalid_certs(true);
    let Ok(client) = proffer_client::framework_api::client(builder) else { return false };
    let (host, path) = host_and_path(repository(image));
    for scheme in ["https", "http"] {
        let request = || client.head(format!("{scheme}://{host}/v2/{path}/manifests/{digest}")).header(ACCEPT, "*/*");
        if let Ok(answer) = request().send().await {
            return is_refused(&client, &answer, request(), &path).await.unwrap_or(false);
        }
    }
    false
}

fn host_and_path(repository: &str) -> (&str, String) {
    let (host, path) = registry_host(repository);
    match host {
        Some(host) => (host, path.to_owned()),
        None if path.contains('/') => (DOCKER_HUB, path.to_owned()),
        None => (DOCKER_HUB, format!("library/{path}")),
    }
}

/// Follows the challenge of a first answer, because most registries also want a token for public images. None: there
/// is no challenge, or no answer to it.
async fn is_refused(client: &Client, first: &Response, again: RequestBuilder, path: &str) -> Option<bool> {
    let challenge = first.headers().get(WWW_AUTHENTICATE).filter(|_| is_refusal(first))?.to_str().ok()?;
    let (scheme, parameters) = challenge.split_once(' ').unwrap_or((challenge, ""));
    if !scheme.eq_ignore_ascii_case("bearer") {
        return Some(true);
    }
    let mut server = Url::parse(parameter(parameters, "realm")?).ok()?;
    if let Some(service) = parameter(parameters, "service") {
        server.query_pairs_mut().append_pair("service", service);
    }
    server.query_pairs_mut().append_pair("scope", &format!("repository:{path}:pull"));
    let granted = client.get(server).send().await.ok()?;
    if is_refusal(&granted) {
        return Some(true);
    }
    Some(is_refusal(&again.bearer_auth(token(granted).await?).send().await.ok()?))
}

fn is_refusal(answer: &Response) -> bool {
    matches!(answer.status(), StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN)
}

/// A value in `realm="https://host/token",service="host"`. These two never contain a comma.
fn parameter<'a>(parameters: &'a str, name: &str) -> Option<&'a str> {
    let mut pairs = parameters.split(',').filter_map(|pair| pair.split_once('='));
    let (_, value) = pairs.find(|(key, _)| key.trim().eq_ignore_ascii_case(name))?;
    Some(value.trim().trim_matches('"'))
}

async fn token(mut granted: Response) -> Option<String> {
    let mut body = Vec::new();
    while body.len() < TOKEN_BYTES_MAX
        && let Some(chunk) = granted.chunk().await.ok()?
    {
        body.extend_from_slice(&chunk);
    }
    let body: serde_json::Value = serde_json::from_slice(&body).ok()?;
    Some(body.get("token").or_else(|| body.get("access_token"))?.as_str()?.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt},
        net::TcpListener,
    };

    /// Asks a registry with a token server. That answers with `token_status`, and the registry answers a request with
    /// the token with `manifest_status`.
    async fn wants_login_if(token_status: u16, manifest_status: u16) -> bool {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        tokio::spawn(async move {
            while let Ok((mut connection, _)) = listener.accept().await {
                let mut request = [0; 4096];
                let length = connection.read(&mut request).await.unwrap();
                let request = String::from_utf8_lossy(&request[..length]);
                let (status, body) =
                    if request.starts_with("GET /token?service=r&scope=repository%3Ashop%2Fweb%3Apull ") {
                        (token_status, if token_status == 200 { r#"{"token": "t"}"# } else { "" })
                    } else if request.starts_with("HEAD /v2/shop/web/manifests/sha256:1 ") {
                        (if request.contains("Bearer t") { manifest_status } else { 401 }, "")
                    } else {
                        (400, "")
                    };
                let challenge = format!(r#"Bearer scope="a:pull,push", realm="http://{address}/token",service="r""#);
                let head = format!("HTTP/1.1 {status} -\r\nConnection: close\r\nWWW-Authenticate: {challenge}");
                let _ = connection.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await;
            }
        });
        wants_login(&format!("{address}/shop/web:1"), "sha256:1").await
    }

    #[tokio::test]
    async fn only_a_refusal_counts_as_wanting_a_login() {
        assert!(wants_login_if(403, 200).await, "the token server refuses, as GitLab's does");
        assert!(wants_login_if(200, 401).await, "the token grants nothing, as on Docker Hub");
        assert!(!wants_login_if(200, 404).await, "a public image was deleted");
        assert!(!wants_login_if(200, 503).await);
        assert!(!wants_login_if(500, 401).await);
    }

    #[test]
    fn short_names_belong_to_docker_hub() {
        assert_eq!(host_and_path("redis"), (DOCKER_HUB, "library/redis".to_owned()));
        assert_eq!(host_and_path("docker.io/ann/web"), (DOCKER_HUB, "ann/web".to_owned()));
        assert_eq!(host_and_path("host:5000/web"), ("host:5000", "web".to_owned()));
    }
}
