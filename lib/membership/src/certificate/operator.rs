//! The certificate that an operator gives to a role: `--certificate`, `--key` and `--ca`.

use crate::{Error, Options};
use access::Kind;
use proffer_client::tls::{
    CertifiedKey,
    certificate::{self, Details},
};
use std::{fs::File, io::Read, path::Path, sync::Arc};

/// The longest file that is read, in bytes.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The most authorities in `--ca`. Each makes every token longer.
const AUTHORITIES_MAX: usize = 4;

/// The operator's certificate.
#[derive(Debug, Clone)]
pub(crate) struct OperatorCertificate {
    /// With the certificates of `--ca` at the end of its chain.
    pub(crate) certificate: Arc<CertifiedKey>,
    pub(crate) details: Details,
    /// Of the authorities in `--ca`. Empty: the certificate is only for browsers and other people's clients.
    pub(crate) fingerprints: Vec<String>,
}

impl OperatorCertificate {
    /// Reads the files that the options name, if any.
    pub(crate) fn read(options: &Options, kind: Kind) -> Result<Option<Self>, Error> {
        let (Some(path), Some(key)) = (&options.certificate, &options.key) else { return Ok(None) };
        let wrong = |why: String| error("--certificate", path, why);
        let mut chain = certificate::read(&text("--certificate", path)?).map_err(|why| wrong(why.to_string()))?;
        let details = certificate::details(&chain[0]).ok_or_else(|| wrong("it is damaged".to_owned()))?;
        certificate::check_supported(&chain[0]).map_err(|why| wrong(why.to_string()))?;
        let mut fingerprints = Vec::new();
        if let Some(ca) = &options.ca {
            let roots = certificate::read(&text("--ca", ca)?).map_err(|why| error("--ca", ca, why))?;
            if roots.len() > AUTHORITIES_MAX {
                return Err(error(
                    "--ca",
                    ca,
                    format!("it has {} certificates, at most {AUTHORITIES_MAX} are allowed", roots.len()),
                ));
            }
            let trusted: Vec<String> = roots.iter().filter_map(certificate::fingerprint).collect();
            chain.extend(roots.into_iter().filter(|root| !chain.contains(root)).collect::<Vec<_>>());
            proffer_client::tls::check(&chain, &trusted)
                .map_err(|flaw| wrong(format!("checked against --ca, the certificate {flaw}")))?;
            match details.unit.map(certificate::Unit::kind) {
                Some(named) if named != kind => {
                    return Err(wrong(format!("it names the role {named}, but this server needs OU=proffer-{kind}")));
                }
                Some(_) => fingerprints = trusted,
                None => {}
            }
        }
        let certificate = certificate::with_key(chain, &text("--key", key)?).map_err(|why| error("--key", key, why))?;
        Ok(Some(Self { certificate: Arc::new(certificate), details, fingerprints }))
    }

    /// Whether it identifies the role within the cluster.
    pub(crate) fn names_role(&self) -> bool {
        !self.fingerprints.is_empty()
    }
}

fn text(option: &'static str, path: &Path) -> Result<String, Error> {
    let mut bytes = Vec::new();
    let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
    if read.map_err(|why| error(option, path, why))? as u64 > FILE_BYTES_MAX {
        return Err(error(option, path, "it is larger than 1 MiB"));
    }
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

fn error(option: &'static str, path: &Path, why: impl ToString) -> Error {
    Error::File { option, path: path.to_owned(), why: why.to_string() }
}
