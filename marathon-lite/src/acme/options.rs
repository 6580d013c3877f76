//! The flags that name the ACME server.

use super::server::{Binding, Server};
use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use clap::Args;
use framework_durable::{Error, StoredSettings};
use proffer_client::tls::certificate;
use reqwest::{Certificate, Client, Url};
use serde::{Deserialize, Serialize};
use std::{
    net::IpAddr,
    path::{Path, PathBuf},
    time::Duration,
};

/// How long the server may take for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Where certificates come from.
#[derive(Debug, Clone, Default, Args)]
pub struct AcmeOptions {
    /// Accept the terms of service of --acme-server.
    #[arg(long, env = "PROFFER_MARATHON_ACME_ACCEPT_TERMS")]
    pub acme_accept_terms: bool,
    /// Certificate of the CA that signed the HTTPS certificate of --acme-server, as PEM. It is stored with that
    /// server. Default: the system's CAs.
    #[arg(long, env = "PROFFER_MARATHON_ACME_CA", value_name = "FILE")]
    pub acme_ca: Option<PathBuf>,
    /// Contact address of the account at --acme-server. Some CAs require one. Default: none.
    #[arg(long, env = "PROFFER_MARATHON_ACME_EMAIL", value_name = "ADDRESS", value_parser = acme_email)]
    pub acme_email: Option<String>,
    /// Key id for external account binding, if --acme-server requires that. It is only needed until the account exists.
    #[arg(long, env = "PROFFER_MARATHON_ACME_EAB_KID", value_name = "ID", requires = "acme_eab_key")]
    pub acme_eab_kid: Option<String>,
    /// HMAC key for external account binding, in Base64.
    #[arg(
        long,
        env = "PROFFER_MARATHON_ACME_EAB_KEY",
        hide_env_values = true,
        value_name = "KEY",
        requires = "acme_eab_kid"
    )]
    pub acme_eab_key: Option<String>,
}

/// Why the flags cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum AcmeError {
    #[error("--acme-server: read the terms of service of {0}, and accept them with --acme-accept-terms")]
    Terms(String),
    #[error("--acme-ca: cannot read {}", .0.display())]
    Read(PathBuf, #[source] std::io::Error),
    #[error("--acme-ca: {} has no complete certificate in PEM format", .0.display())]
    NoCertificate(PathBuf),
    #[error("--acme-eab-key: it is not in Base64")]
    BindingKey,
    #[error("--acme-server: cannot load the trusted CAs; install ca-certificates, or pass --acme-ca")]
    Client(#[source] reqwest::Error),
}

/// The stored contents of `--acme-ca`. They are only trusted for the server that they were given for.
#[derive(Serialize, Deserialize)]
struct StoredCa {
    server: String,
    pem: String,
}

impl AcmeOptions {
    /// Checks the flags, and returns the certificates of `--acme-ca`. `url` is the server that the flags name.
    pub(crate) fn check(&self, url: Option<&Url>) -> Result<Option<String>, AcmeError> {
        if let Some(url) = url.filter(|_| !self.acme_accept_terms) {
            return Err(AcmeError::Terms(url.host_str().unwrap_or_default().to_owned()));
        }
        self.binding()?;
        let ca = self.acme_ca.as_deref().map(read_acme_ca).transpose()?;
        url.map(|url| connect(url, ca.as_deref())).transpose()?;
        Ok(ca)
    }

    /// CAs hand the key out in both alphabets of Base64, with and without padding.
    fn binding(&self) -> Result<Option<Binding>, AcmeError> {
        let Some((id, key)) = self.acme_eab_kid.as_ref().zip(self.acme_eab_key.as_ref()) else { return Ok(None) };
        let key = BASE64_URL_SAFE_NO_PAD.decode(key.trim().trim_end_matches('=').replace('+', "-").replace('/', "_"));
        Ok(Some(Binding { id: id.trim().to_owned(), key: key.map_err(|_| AcmeError::BindingKey)? }))
    }
}

/// Checks that a text is one mail address that a `mailto:` URL can hold as it is.
pub fn acme_email(text: &str) -> Result<String, &'static str> {
    let is_plain =
        |part: &str| !part.is_empty() && part.chars().all(|one| one.is_ascii_alphanumeric() || "._+-'=".contains(one));
    let is_address = text.split_once('@').is_some_and(|(user, domain)| is_plain(user) && is_plain(domain));
    is_address.then(|| text.to_owned()).ok_or("write one mail address, such as admin@example.org")
}

/// Only the lines of certificates are kept, because the file may also contain a key.
pub fn read_acme_ca(path: &Path) -> Result<String, AcmeError> {
    const END: &str = "-----END CERTIFICATE-----";
    let text = std::fs::read_to_string(path).map_err(|error| AcmeError::Read(path.to_owned(), error))?;
    certificate::read(&text).map_err(|_| AcmeError::NoCertificate(path.to_owned()))?;
    let blocks = text.split_inclusive(END).filter_map(|part| part.get(part.rfind("-----BEGIN CERTIFICATE-----")?..));
    Ok(blocks.collect::<Vec<_>>().join("\n"))
}

/// The server of a term. `ca` replaces the stored certificates.
pub(crate) fn server_of_term(
    url: Option<&Url>,
    options: &AcmeOptions,
    ca: Option<String>,
    stored: &mut StoredSettings,
) -> Result<Option<Server>, Error> {
    let earlier = stored.get::<Option<StoredCa>>("acme-ca")?.flatten();
    let ca = url.and_then(|url| {
        let given = ca.map(|pem| StoredCa { server: url.to_string(), pem });
        given.or(earlier).filter(|ca| ca.server == url.as_str())
    });
    stored.set("acme-ca", &ca)?;
    // Apps keep running on a machine that cannot order certificates.
    let server = url.map(|url| connect(url, ca.as_ref().map(|ca| ca.pem.as_str())));
    let mut server = server.and_then(|server| server.inspect_err(|error| tracing::error!("{error}")).ok());
    if let Some(server) = &mut server {
        server.binding = options.binding().ok().flatten();
        server.contact = options.acme_email.as_ref().map(|address| format!("mailto:{address}"));
    }
    Ok(server)
}

fn connect(url: &Url, ca: Option<&str>) -> Result<Server, AcmeError> {
    proffer_client::tls::install_provider();
    let mut client = Client::builder().https_only(true).timeout(REQUEST_TIMEOUT);
    let host = url.host_str().unwrap_or_default();
    if host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback()) {
        client = client.no_proxy();
    }
    if let Some(pem) = ca {
        let read = certificate::read(pem).unwrap_or_default();
        let roots: Result<Vec<_>, _> = read.iter().map(|root| Certificate::from_der(root)).collect();
        client = client.tls_certs_only(roots.map_err(AcmeError::Client)?);
    }
    Ok(Server::new(url.to_string(), client.build().map_err(AcmeError::Client)?))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::settings::Settings;

    fn url(text: &str) -> Option<Url> {
        Settings::of(&["--acme-server", text]).ok()?.acme_server
    }

    #[test]
    fn a_server_needs_https_accepted_terms_and_a_readable_ca() {
        assert!(url("http://127.0.0.1:1/dir").is_none() && url("letsencrypt").is_none());
        let empty = tempfile::NamedTempFile::new().unwrap();
        let error = |acme_accept_terms, ca: PathBuf| {
            let options = AcmeOptions { acme_accept_terms, acme_ca: Some(ca), ..AcmeOptions::default() };
            options.check(url("https://127.0.0.1:1/dir").as_ref()).unwrap_err().to_string()
        };
        assert!(error(false, empty.path().into()).contains("--acme-accept-terms"));
        assert!(error(true, empty.path().into()).contains("has no complete certificate"));
        assert!(error(true, empty.path().join("missing")).starts_with("--acme-ca: cannot read"));
    }

    #[test]
    fn the_stored_ca_stays_until_the_server_changes() {
        let mut stored = StoredSettings::default();
        for (path, given, expected) in
            [("a", Some("first"), Some("first")), ("a", None, Some("first")), ("b", None, None)]
        {
            server_of_term(
                url(&format!("https://127.0.0.1:1/{path}")).as_ref(),
                &AcmeOptions::default(),
                given.map(str::to_owned),
                &mut stored,
            )
            .unwrap();
            let ca = stored.get::<Option<StoredCa>>("acme-ca").unwrap().flatten();
            assert_eq!(ca.map(|ca| ca.pem).as_deref(), expected);
        }
    }

    #[test]
    fn the_contact_is_one_plain_address() {
        assert!(acme_email("ann+acme@example.org").is_ok());
        for wrong in ["", "ann", "@example.org", "mailto:ann@example.org", "a@b.org,c@d.org", "a@b.org?subject=x"] {
            assert!(acme_email(wrong).is_err(), "{wrong}");
        }
    }
}
