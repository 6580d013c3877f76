//! The TLS settings of `proffer generate zookeeper`.

use anyhow::{Context, Result};
use clap::Args;
use cli_commands::usage;
use proffer_client::tls::certificate;
use std::{
    fs,
    os::unix::fs::{MetadataExt, chown},
    path::{Path, PathBuf},
};

/// The usual port for clients with TLS.
pub(super) const PORT: u16 = 2281;

/// Debian's ZooKeeper needs this library for TLS, but does not load it.
const CODEC: &str = "/usr/share/java/netty-codec.jar";

/// The files for TLS.
#[derive(Debug, Args)]
pub(super) struct TlsOptions {
    /// This machine's certificate, which names its host and is valid for servers and clients. With it, ZooKeeper uses
    /// TLS on all ports, and only accepts clients that have a certificate of the same CA.
    #[arg(long, value_name = "FILE", requires_all = ["key", "ca"])]
    certificate: Option<PathBuf>,
    /// The certificate's private key, in the format PKCS #8.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    key: Option<PathBuf>,
    /// The certificate of the CA that has signed the certificates of all servers and clients.
    #[arg(long, value_name = "FILE", requires = "certificate")]
    ca: Option<PathBuf>,
}

/// Checked files.
pub(super) struct Tls {
    /// The key and the certificate: ZooKeeper wants them in one file.
    own: String,
    authorities: String,
    /// For the masters' address.
    pub(super) parameters: String,
}

impl TlsOptions {
    pub(super) fn read(&self) -> Result<Option<Tls>> {
        let (Some(own), Some(key), Some(ca)) = (&self.certificate, &self.key, &self.ca) else { return Ok(None) };
        let [own, key, ca] =
            [("--certificate", own), ("--key", key), ("--ca", ca)].map(|(flag, path)| File::read(flag, path));
        let own = own?;
        let key = key?;
        let ca = ca?;
        certificate::read(&ca.text).map_err(|why| ca.wrong(why))?;
        let chain = certificate::read(&own.text).map_err(|why| own.wrong(why))?;
        certificate::check_supported(&chain[0]).map_err(|why| own.wrong(why))?;
        certificate::with_key(chain, &key.text).map_err(|why| key.wrong(why))?;
        if !key.text.contains("-----BEGIN PRIVATE KEY-----") {
            return Err(
                key.wrong("ZooKeeper needs the format PKCS #8; convert it with `openssl pkcs8 -topk8 -nocrypt`")
            );
        }
        let parameters = format!("?ca={}&cert={}&key={}", ca.path, own.path, key.path);
        let own = if own.path == key.path { own.text } else { format!("{}{}", key.text, own.text) };
        Ok(Some(Tls { own, authorities: ca.text, parameters }))
    }
}

struct File {
    flag: &'static str,
    path: String,
    text: String,
}

impl File {
    fn read(flag: &'static str, path: &Path) -> Result<Self> {
        let path = std::path::absolute(path).context(flag)?.display().to_string();
        let bytes = fs::read(&path).map_err(|error| usage(format!("{flag} {path}: {error}")))?;
        let file = Self { flag, path, text: external_tls::pem::normalise(&String::from_utf8_lossy(&bytes)) };
        if file.path.contains(['@', '&']) {
            return Err(file.wrong("a zk:// address cannot name a path with @ or &"));
        }
        Ok(file)
    }

    fn wrong(&self, why: impl std::fmt::Display) -> anyhow::Error {
        usage(format!("{} {}: {why}", self.flag, self.path))
    }
}

impl Tls {
    /// Copies the files to ZooKeeper's configuration. The key belongs to the owner of its data.
    pub(super) fn install(&self, directory: &Path, data: &Path) -> Result<()> {
        let own = directory.join("server.pem");
        let written = || -> std::io::Result<()> {
            fs::create_dir_all(directory)?;
            fs::write(directory.join("ca.pem"), &self.authorities)?;
            proffer_client::secrets::write(&own, self.own.as_bytes())?;
            fs::metadata(data).map_or(Ok(()), |owner| chown(&own, Some(owner.uid()), None))
        };
        written().with_context(|| format!("cannot write the certificates to {}", directory.display()))?;
        let environment = directory.join("environment");
        match fs::read_to_string(&environment) {
            Ok(text) if !text.contains(CODEC) && Path::new(CODEC).exists() => {
                fs::write(&environment, format!("{text}\nCLASSPATH=\"$CLASSPATH:{CODEC}\"\n"))
                    .with_context(|| format!("cannot write {}", environment.display()))
            }
            _ => Ok(()),
        }
    }
}

/// The lines of zoo.cfg, for the files in this directory.
pub(super) fn settings(directory: &str) -> String {
    let stores = ["ssl", "ssl.quorum"].map(|prefix| {
        format!("{prefix}.keyStore.location={directory}/server.pem\n{prefix}.trustStore.location={directory}/ca.pem\n")
    });
    format!(
        "secureClientPort={PORT}\nserverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory\nsslQuorum=true\n{}",
        stores.concat()
    )
}
