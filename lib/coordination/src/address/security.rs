//! The parameters behind the `?` of an address: TLS, and the way to log in.

use super::Problem;
use external_tls::{Settings, Trust};
use std::{collections::BTreeMap, path::PathBuf};

const NAMES: [&str; 4] = ["ca", "cert", "key", "auth"];

/// How the user and the password are shown to ZooKeeper.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Login {
    /// ZooKeeper's scheme `digest`, which needs no settings on the servers.
    #[default]
    Digest,
    Sasl,
    /// For nodes that were created before the servers demanded SASL.
    Both,
}

/// How connections are protected.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct Security {
    pub(crate) tls: Option<Settings>,
    pub(crate) login: Login,
    /// As they are shown, with the `?`, or empty.
    pub(super) parameters: String,
}

impl Security {
    /// Splits off the parameters. Earlier releases took a `?` for a part of the path, and that stays so if no parameter
    /// can be meant.
    pub(super) fn split(text: &str) -> Result<(&str, Self), Problem> {
        match text.split_once('?') {
            Some((rest, query))
                if query.contains('=') || NAMES.iter().chain(&["tls", "ssl", "sasl"]).any(|name| *name == query) =>
            {
                Ok((rest, Self::parse(query)?))
            }
            _ => Ok((text, Self::default())),
        }
    }

    fn parse(query: &str) -> Result<Self, Problem> {
        let mut values = BTreeMap::new();
        for pair in query.trim().split('&').filter(|pair| !pair.is_empty()) {
            let known = pair.split_once('=').filter(|(name, value)| NAMES.contains(name) && !value.is_empty());
            let (name, value) = known.ok_or(Problem::UnknownParameter)?;
            let value =
                if name == "auth" || (name, value) == ("ca", "system") { value.to_owned() } else { absolute(value)? };
            if values.insert(name, value).is_some() {
                return Err(Problem::RepeatedParameter(name.to_owned()));
            }
        }
        let login = match values.get("auth").map(|auth| auth.to_ascii_lowercase()).as_deref() {
            None | Some("digest") => Login::Digest,
            Some("sasl") => Login::Sasl,
            Some("sasl+digest") => Login::Both,
            Some(_) => return Err(Problem::Auth),
        };
        let pairs: Vec<String> = values.iter().map(|(name, value)| format!("{name}={value}")).collect();
        Ok(Self { tls: tls(&values)?, login, parameters: format!("?{}", pairs.join("&")) })
    }
}

/// The address is passed on to processes with other working directories.
fn absolute(path: &str) -> Result<String, Problem> {
    let failed = |error: std::io::Error| Problem::File { path: path.to_owned(), why: error.to_string() };
    std::path::absolute(path).map(|path| path.display().to_string()).map_err(failed)
}

fn tls(values: &BTreeMap<&str, String>) -> Result<Option<Settings>, Problem> {
    let [certificate, key] = ["cert", "key"].map(|name| values.get(name).map(PathBuf::from));
    let identity = match (certificate, key) {
        (None, Some(_)) => return Err(Problem::KeyWithoutCertificate),
        (None, None) => None,
        (Some(certificate), key) => Some((certificate.clone(), key.unwrap_or(certificate))),
    };
    let trust = match values.get("ca").map(String::as_str) {
        None if identity.is_some() => return Err(Problem::CertificateWithoutCa),
        None => return Ok(None),
        Some("system") => Trust::System,
        Some(path) => Trust::File(path.into()),
    };
    Ok(Some(Settings { trust, checks_host: true, identity, needs_tls13: false }))
}
