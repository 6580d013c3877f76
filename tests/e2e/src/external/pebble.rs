//! Pebble, a real ACME server for tests, with a DNS server that resolves every name to one address.

use crate::{cluster::free_port, process::Process, wait::until};
use anyhow::{Context, Result, ensure};
use nix::sys::signal::Signal;
use serde_json::json;
use std::{
    fs,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{net::TcpStream, process::Command};

/// A Pebble that runs. It ends when this is dropped.
#[derive(Debug)]
pub struct Pebble {
    /// The URL of its directory.
    pub server: String,
    /// The certificate of the CA that signed its own HTTPS certificate.
    pub authority: PathBuf,
    process: Process,
    _names: Process,
    management: u16,
    directory: PathBuf,
    arguments: Vec<String>,
}

/// How a [`Pebble`] runs.
#[derive(Debug, Clone, Copy)]
pub struct Setup<'a> {
    /// Its address: 127.0.0.1, or the test's in a private network.
    pub host: &'a str,
    /// The address and the port at which it validates every name.
    pub sites: (&'a str, u16),
    pub validity: Duration,
    /// The id and the key of the external account that it requires.
    pub binding: Option<(&'a str, &'a str)>,
}

impl Setup<'_> {
    /// On loopback, with certificates for 90 days.
    #[must_use]
    pub const fn local(http_port: u16) -> Self {
        Self {
            host: "127.0.0.1",
            sites: ("127.0.0.1", http_port),
            validity: Duration::from_secs(90 * 86_400),
            binding: None,
        }
    }
}

impl Pebble {
    pub async fn start(directory: &Path, setup: Setup<'_>) -> Result<Self> {
        let Setup { host, sites: (sites, http_port), validity, binding } = setup;
        harness::require!(Program("pebble"), Program("curl"));
        let directory = directory.join("pebble");
        fs::create_dir_all(&directory)?;
        let authority = super::https::certify(&directory)?;
        let port = free_port()?;
        let management = free_port()?;
        let dns = free_port()?;
        let dns_management = free_port()?;
        let config = json!({"pebble": {
            "listenAddress": format!("{host}:{port}"),
            "managementListenAddress": format!("127.0.0.1:{management}"),
            "certificate": "server.pem",
            "privateKey": "server.key",
            "httpPort": http_port,
            "tlsPort": http_port,
            "certificateValidityPeriod": validity.as_secs(),
            "externalAccountBindingRequired": binding.is_some(),
            "externalAccountMACKeys": std::collections::BTreeMap::from_iter(binding),
        }});
        fs::write(directory.join("config.json"), config.to_string())?;
        let mut flags = ["-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6="].map(str::to_owned).to_vec();
        flags.extend([format!("-dns01=127.0.0.1:{dns}"), format!("-management=127.0.0.1:{dns_management}")]);
        flags.push(format!("-defaultIPv4={sites}"));
        let names = Process::start("names", &directory, Path::new("pebble-challtestsrv"), &flags)?.watched();
        listens(dns_management).await?;
        let arguments = vec!["-config=config.json".to_owned(), format!("-dnsserver=127.0.0.1:{dns}")];
        let process = run(&directory, &arguments)?;
        let server = format!("https://{host}:{port}/dir");
        let pebble = Self { server, authority, process, _names: names, management, directory, arguments };
        until("Pebble listens", || async { TcpStream::connect((host, port)).await.ok().map(drop) }).await?;
        pebble.fetch_root().await?;
        Ok(pebble)
    }

    /// The flags with which marathon-lite uses it.
    #[must_use]
    pub fn flags(&self) -> Vec<String> {
        let authority = format!("--acme-ca={}", self.authority.display());
        vec![format!("--acme-server={}", self.server), "--acme-accept-terms".to_owned(), authority]
    }

    /// The file with the root of the certificates that it issues.
    #[must_use]
    pub fn root(&self) -> PathBuf {
        self.directory.join("roots.pem")
    }

    /// Asks a site at this port of 127.0.0.1, and trusts only Pebble. Returns the body and the certificate's serial number.
    pub async fn get(&self, host: &str, port: u16) -> Result<(String, String)> {
        self.ask(host, port, "--no-insecure").await
    }

    /// The serial number of a site's certificate, also if that has expired.
    pub async fn serial(&self, host: &str, port: u16) -> Result<String> {
        Ok(self.ask(host, port, "--insecure").await?.1)
    }

    async fn ask(&self, host: &str, port: u16, flag: &str) -> Result<(String, String)> {
        let resolve = format!("{host}:{port}:127.0.0.1");
        let url = format!("https://{host}:{port}/");
        let arguments = [flag, "--resolve", &resolve, "--write-out", "\u{1}%{certs}", &url];
        let printed = curl(&self.root(), &arguments).await?;
        let (body, certificates) = printed.split_once('\u{1}').context("curl printed no certificates")?;
        let serial = certificates.lines().find_map(|line| line.strip_prefix("Serial Number:"));
        Ok((body.to_owned(), serial.context("curl printed no serial number")?.to_owned()))
    }

    pub async fn kill(&mut self) -> Result<()> {
        self.process.signal(Signal::SIGKILL)?;
        self.process.ended().await.map(drop)
    }

    /// Starts it again where it was. It has forgotten all accounts, and has a new root, which is trusted too.
    pub async fn start_again(&mut self) -> Result<()> {
        self.process = run(&self.directory, &self.arguments)?;
        self.fetch_root().await
    }

    async fn fetch_root(&self) -> Result<()> {
        listens(self.management).await?;
        let root = curl(&self.authority, &[&format!("https://127.0.0.1:{}/roots/0", self.management)]).await?;
        let path = self.root();
        Ok(fs::write(&path, fs::read_to_string(&path).unwrap_or_default() + &root)?)
    }
}

/// By default, Pebble pauses, rejects nonces and skips validations at random.
fn run(directory: &Path, arguments: &[String]) -> Result<Process> {
    let settings = [("PEBBLE_VA_NOSLEEP", "1"), ("PEBBLE_WFE_NONCEREJECT", "0"), ("PEBBLE_AUTHZREUSE", "0")];
    let environment = settings.map(|(name, value)| (name.to_owned(), value.to_owned()));
    Process::start_with("pebble", directory, Path::new("pebble"), arguments, &environment).map(Process::watched)
}

async fn listens(port: u16) -> Result<()> {
    until("Pebble listens", || async { TcpStream::connect(("127.0.0.1", port)).await.ok().map(drop) }).await
}

async fn curl(authority: &Path, arguments: &[&str]) -> Result<String> {
    let mut command = Command::new("curl");
    command.args(["--silent", "--show-error", "--fail", "--noproxy", "*", "--max-time", "30", "--cacert"]);
    let output = command.arg(authority).args(arguments).output().await.context("start curl")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(String::from_utf8(output.stdout)?)
}
