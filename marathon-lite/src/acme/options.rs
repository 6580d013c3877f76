//! The flags that name the ACME server.

use super::server::Server;
use clap::Args;
use reqwest::{Certificate, Client, Url};
use std::{net::IpAddr, path::PathBuf, time::Duration};

/// How long the server may take for one request.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// Where certificates come from.
#[derive(Debug, Clone, Args)]
pub struct AcmeOptions {
    /// Directory URL of the ACME server that issues certificates for apps with the label HAPROXY_0_ACME. Default: none.
    #[arg(long, env = "PROFFER_MARATHON_ACME_SERVER", value_name = "URL", value_parser = https_url)]
    pub acme_server: Option<Url>,
    /// Accept the terms of service of --acme-server.
    #[arg(long, env = "PROFFER_MARATHON_ACME_ACCEPT_TERMS")]
    pub acme_accept_terms: bool,
    /// Certificate of the CA that signed the HTTPS certificate of --acme-server, as PEM. Default: the system's CAs.
    #[arg(long, env = "PROFFER_MARATHON_ACME_CA", value_name = "FILE")]
    pub acme_ca: Option<PathBuf>,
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
    #[error("--acme-server: cannot load the trusted CAs; install ca-certificates, or pass --acme-ca")]
    Client(#[source] reqwest::Error),
}

impl AcmeOptions {
    /// None: the operator has named no server.
    pub(crate) fn server(&self) -> Result<Option<Server>, AcmeError> {
        let Some(url) = &self.acme_server else { return Ok(None) };
        let host = url.host_str().unwrap_or_default();
        if !self.acme_accept_terms {
            return Err(AcmeError::Terms(host.to_owned()));
        }
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut client = Client::builder().https_only(true).timeout(REQUEST_TIMEOUT);
        if host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback()) {
            client = client.no_proxy();
        }
        if let Some(path) = &self.acme_ca {
            let text = std::fs::read_to_string(path).map_err(|error| AcmeError::Read(path.clone(), error))?;
            let unusable = || AcmeError::NoCertificate(path.clone());
            let read = proffer_client::tls::certificate::read(&text).map_err(|_| unusable())?;
            let roots: Result<Vec<_>, _> = read.iter().map(|root| Certificate::from_der(root)).collect();
            client = client.tls_certs_only(roots.map_err(|_| unusable())?);
        }
        Ok(Some(Server { url: url.to_string(), client: client.build().map_err(AcmeError::Client)? }))
    }
}

fn https_url(text: &str) -> Result<Url, String> {
    let url = Url::parse(text).ok().filter(|url| url.scheme() == "https");
    url.ok_or_else(|| "write the server's directory URL, such as https://acme.example.com/directory".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_server_needs_https_accepted_terms_and_a_readable_ca() {
        assert!(https_url("http://127.0.0.1:1/dir").is_err() && https_url("letsencrypt").is_err());
        let empty = tempfile::NamedTempFile::new().unwrap();
        let error = |acme_accept_terms, ca: PathBuf| {
            let acme_server = https_url("https://127.0.0.1:1/dir").ok();
            AcmeOptions { acme_server, acme_accept_terms, acme_ca: Some(ca) }.server().err().unwrap().to_string()
        };
        assert!(error(false, empty.path().into()).contains("--acme-accept-terms"));
        assert!(error(true, empty.path().into()).contains("has no complete certificate"));
        assert!(error(true, empty.path().join("missing")).starts_with("--acme-ca: cannot read"));
    }
}
