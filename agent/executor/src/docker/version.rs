//! Negotiates the API version with an engine, and tells Docker from Podman.

use bollard::{BollardRequest, Docker, errors::Error as Api, models::SystemVersion};
use http::{HeaderValue, Uri};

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

/// Agrees with an engine on a version of the interface. The client names this version in the path of every request, because
/// engines will stop to answer requests without one.
pub async fn negotiate(docker: Docker) -> Result<Docker, Api> {
    let docker = docker.negotiate_version().await?;
    let version = docker.client_version();
    let prefix = format!("/v{}.{}", version.major_version, version.minor_version);
    Ok(docker.with_request_modifier(move |request| with_version(request, &prefix)))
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

/// The same address below the prefix; none: it is there already.
fn versioned(uri: &Uri, prefix: &str) -> Option<Uri> {
    let path = uri.path_and_query()?.as_str();
    if path.starts_with(&format!("{prefix}/")) {
        return None;
    }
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
        assert_eq!(versioned(&once, "/v1.41"), None);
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
