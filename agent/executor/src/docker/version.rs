//! Negotiates the API version with an engine, and tells Docker from Podman.

use bollard::{API_DEFAULT_VERSION, BollardRequest, Docker, errors::Error as Api, models::SystemVersion};
use http::{HeaderValue, Uri};
use std::{
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// Engines that speak Docker's interface and differ in what they accept.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum EngineKind {
    /// Docker's own, and everything that is not known to differ.
    #[default]
    Docker,
    Podman,
}

impl EngineKind {
    pub(crate) fn of(version: &SystemVersion) -> Self {
        let mut components = version.components.iter().flatten();
        let is_podman = components.any(|component| component.name.to_ascii_lowercase().contains("podman"));
        if is_podman { Self::Podman } else { Self::Docker }
    }
}

/// An engine can be upgraded while an executor runs, and may then refuse the version. So it is agreed again after this time.
const AGREED_FOR: Duration = Duration::from_secs(2);

/// The version that all clones of a client name.
#[derive(Debug)]
pub(super) struct Agreed {
    /// A client that names none.
    plain: Docker,
    /// The beginning of each path, and when it was last asked for.
    prefix: Mutex<(String, Instant)>,
}

impl Agreed {
    fn prefix(&self) -> MutexGuard<'_, (String, Instant)> {
        self.prefix.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn is_old(&self) -> bool {
        self.prefix().1.elapsed() >= AGREED_FOR
    }

    /// If the engine does not answer, the next request reports that.
    pub(super) async fn renew(&self) {
        self.prefix().1 = Instant::now();
        let answer = self.plain.version().await.ok().and_then(|version| version.api_version);
        if let Some(minor) = answer.and_then(|version| version.strip_prefix("1.")?.parse::<usize>().ok()) {
            self.prefix().0 = format!("/v1.{}", minor.min(API_DEFAULT_VERSION.minor_version));
        }
    }
}

/// Lets a client name no version, so that each engine uses its own. An older engine would refuse the library's.
#[must_use]
pub fn without_version(docker: Docker) -> Docker {
    docker.with_request_modifier(|request| with_version(request, ""))
}

/// Agrees with an engine on a version of the interface. The client names this version in the path of every request, because
/// engines will stop to answer requests without one.
pub async fn negotiate(docker: Docker) -> Result<Docker, Api> {
    Ok(agree(docker).await?.0)
}

pub(super) async fn agree(docker: Docker) -> Result<(Docker, Arc<Agreed>), Api> {
    let plain = without_version(docker.negotiate_version().await?);
    let version = plain.client_version();
    let prefix = Mutex::new((format!("/v{}.{}", version.major_version, version.minor_version), Instant::now()));
    let agreed = Arc::new(Agreed { plain: plain.clone(), prefix });
    let shared = Arc::clone(&agreed);
    let docker = plain.with_request_modifier(move |request| {
        // This serves the loops that keep their client, such as the wait for a container's end.
        if shared.is_old() {
            let shared = Arc::clone(&shared);
            tokio::spawn(async move { shared.renew().await });
        }
        with_version(request, &shared.prefix().0)
    });
    Ok((docker, agreed))
}

fn with_version(request: BollardRequest, prefix: &str) -> BollardRequest {
    let (mut parts, body) = request.into_parts();
    if let Some(uri) = versioned(&parts.uri, prefix) {
        parts.uri = uri;
    }
    if let Some(login) = parts.headers.get_mut("x-registry-auth") {
        make_url_safe(login);
    }
    BollardRequest::from_parts(parts, body)
}

/// The client writes credentials in standard base64. The engine reads the URL-safe form, and ignores anything else.
fn make_url_safe(login: &mut HeaderValue) {
    let text = login.to_str().unwrap_or_default().replace('+', "-").replace('/', "_");
    if let Ok(safe) = HeaderValue::from_str(&text) {
        *login = safe;
    }
}

/// The same address with this prefix in place of the version that the library has put there.
fn versioned(uri: &Uri, prefix: &str) -> Option<Uri> {
    let path = uri.path_and_query()?.as_str();
    let path = match path.strip_prefix("/v1.") {
        Some(rest) => &rest[rest.find('/')?..],
        None => path,
    };
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = Some(format!("{prefix}{path}").parse().ok()?);
    Uri::from_parts(parts).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_name_the_version_once() {
        let uri: Uri = "unix://2f746d70/containers/create?name=x".parse().unwrap();
        let once = versioned(&uri, "/v1.41").unwrap();
        assert_eq!(once.to_string(), "unix://2f746d70/v1.41/containers/create?name=x");
        assert_eq!(versioned(&once, "/v1.44").unwrap().path(), "/v1.44/containers/create");
        assert_eq!(versioned(&once, ""), Some(uri));
    }

    #[test]
    fn engines_are_told_apart() {
        // As Podman 4.3.1 and Docker 20.10.24 answer.
        let podman = r#"{"Platform": {"Name": "linux/amd64/debian-12"}, "ApiVersion": "1.41",
            "Components": [{"Name": "Podman Engine", "Version": "4.3.1"}, {"Name": "Conmon", "Version": "2.1.6"}]}"#;
        let docker = r#"{"Platform": {"Name": ""}, "ApiVersion": "1.41",
            "Components": [{"Name": "Engine", "Version": "20.10.24"}, {"Name": "runc", "Version": "1.1.5"}]}"#;
        let engine_kind = |text| EngineKind::of(&serde_json::from_str(text).unwrap());
        assert_eq!(
            [podman, docker, "{}"].map(engine_kind),
            [EngineKind::Podman, EngineKind::Docker, EngineKind::Docker]
        );
    }
}
