//! Where a service listens, and how.

use super::{
    fault::InvalidValue,
    value::{CertificatePath, shown, spaced},
};
use std::{
    fmt,
    net::{IpAddr, Ipv4Addr},
};

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum BindAddress {
    /// All of them, of both families.
    #[default]
    Any,
    One(IpAddr),
}

impl BindAddress {
    pub(super) fn parse(text: &str) -> Result<Self, InvalidValue> {
        let bad = |_| {
            InvalidValue::new(
                format!("\"{}\" is not an address", shown(text)),
                "write an IP address of the load balancer, or *",
            )
        };
        // HAProxy also reads these forms.
        let address = ["ipv4@", "ipv6@"].iter().find_map(|family| text.strip_prefix(family)).unwrap_or(text);
        let address = address.strip_prefix('[').and_then(|inner| inner.strip_suffix(']')).unwrap_or(address);
        match address {
            "*" => Ok(Self::Any),
            "localhost" => Ok(Self::One(Ipv4Addr::LOCALHOST.into())),
            address => address.parse::<IpAddr>().map(Self::from).map_err(bad),
        }
    }

    /// Whether two services cannot both have one port because of their addresses.
    #[must_use]
    pub fn overlaps(self, other: Self) -> bool {
        match (self, other) {
            (Self::One(one), Self::One(other)) => one == other || one.is_unspecified() || other.is_unspecified(),
            _ => true,
        }
    }
}

impl From<IpAddr> for BindAddress {
    /// `::ffff:10.0.0.5` gets the connections to 10.0.0.5, so the two must count as one address.
    fn from(address: IpAddr) -> Self {
        Self::One(address.to_canonical())
    }
}

impl fmt::Display for BindAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Any => f.write_str("*"),
            // An address of version 6 is divided from its port by its last colon, as HAProxy reads it.
            Self::One(address) => address.fmt(f),
        }
    }
}

/// A word of a `bind` line, with its value.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct BindOption(String);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FileKind {
    /// A site's certificate and key.
    Certificate,
    /// The authorities for client certificates.
    Authorities,
    Revocations,
}

impl BindOption {
    #[must_use]
    pub fn file(&self) -> Option<(FileKind, &str)> {
        match self.0.split_once(' ')? {
            ("crt", path) => Some((FileKind::Certificate, path)),
            ("ca-file", path) => Some((FileKind::Authorities, path)),
            ("crl-file", path) => Some((FileKind::Revocations, path)),
            _ => None,
        }
    }

    #[must_use]
    pub fn with_file(&self, path: &str) -> Self {
        Self(format!("{} {path}", self.0.split(' ').next().unwrap_or_default()))
    }
}

impl fmt::Display for BindOption {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// What may follow a word.
#[derive(Clone, Copy)]
enum Value {
    None,
    Number(i64),
    OneOf(&'static [&'static str]),
    /// Cipher lists and the like.
    Listing,
    File,
    Interface,
}

/// The words of HAProxy 2.6 that a label may use. Those that touch files of the machine (`uid`, `namespace`, `process`)
/// are left to the operator.
const WORDS: [(&str, Value); 41] = [
    ("accept-proxy", Value::None),
    ("allow-0rtt", Value::None),
    ("alpn", Value::Listing),
    ("backlog", Value::Number(1_000_000)),
    ("ca-file", Value::File),
    ("ca-ignore-err", Value::Listing),
    ("ciphers", Value::Listing),
    ("ciphersuites", Value::Listing),
    ("crl-file", Value::File),
    ("crt", Value::File),
    ("crt-ignore-err", Value::Listing),
    ("curves", Value::Listing),
    ("defer-accept", Value::None),
    ("ecdhe", Value::Listing),
    ("force-sslv3", Value::None),
    ("force-tlsv10", Value::None),
    ("force-tlsv11", Value::None),
    ("force-tlsv12", Value::None),
    ("force-tlsv13", Value::None),
    ("interface", Value::Interface),
    ("maxconn", Value::Number(10_000_000)),
    ("mss", Value::Number(65_535)),
    ("nice", Value::Number(1_024)),
    ("no-ca-names", Value::None),
    ("no-sslv3", Value::None),
    ("no-tls-tickets", Value::None),
    ("no-tlsv10", Value::None),
    ("no-tlsv11", Value::None),
    ("no-tlsv12", Value::None),
    ("no-tlsv13", Value::None),
    ("prefer-client-ciphers", Value::None),
    ("ssl", Value::None),
    ("ssl-max-ver", Value::OneOf(&["TLSv1.0", "TLSv1.1", "TLSv1.2", "TLSv1.3"])),
    ("ssl-min-ver", Value::OneOf(&["TLSv1.0", "TLSv1.1", "TLSv1.2", "TLSv1.3"])),
    ("strict-sni", Value::None),
    ("tfo", Value::None),
    ("transparent", Value::None),
    ("tcp-ut", Value::Number(3_600_000)),
    ("v4v6", Value::None),
    ("v6only", Value::None),
    ("verify", Value::OneOf(&["none", "optional", "required"])),
];

/// Reads the words of a label, and the files that they name.
pub(super) fn parse_options(
    text: &str,
    roots: &[String],
) -> Result<(Vec<BindOption>, Vec<CertificatePath>), InvalidValue> {
    let mut words = spaced(text);
    let mut options = Vec::new();
    let mut files = Vec::new();
    while let Some(word) = words.next() {
        let Some((word, value)) = WORDS.into_iter().find(|(name, _)| *name == word) else {
            return Err(InvalidValue::new(
                format!("\"{}\" is not a bind option that labels may use", shown(word)),
                "remove it, or ask the operator to add it to the frontend template",
            ));
        };
        let option = match value {
            Value::None => word.to_owned(),
            _ => {
                let argument = words.next().unwrap_or_default();
                let missing = || {
                    InvalidValue::new(
                        format!("\"{word}\" has a missing or invalid value"),
                        format!("see {word} in HAProxy's manual"),
                    )
                };
                check(value, argument, roots, &mut files).map_err(|bad| bad.unwrap_or_else(missing))?;
                format!("{word} {argument}")
            }
        };
        options.push(BindOption(option));
    }
    Ok((options, files))
}

fn check(
    value: Value,
    text: &str,
    roots: &[String],
    files: &mut Vec<CertificatePath>,
) -> Result<(), Option<InvalidValue>> {
    let every = |allowed: &[u8], most: usize| {
        let letters = |byte: u8| byte.is_ascii_alphanumeric() || allowed.contains(&byte);
        (1..=most).contains(&text.len()) && text.bytes().all(letters)
    };
    let fits = match value {
        Value::None => true,
        Value::Number(most) => super::value::number(text, 0, most).is_ok(),
        Value::OneOf(choices) => choices.contains(&text),
        Value::Listing => every(b"-_.:+!,@=/", 1_024),
        Value::Interface => every(b"-_.", 15),
        Value::File => {
            files.push(CertificatePath::parse(text, roots).map_err(Some)?);
            true
        }
    };
    if fits { Ok(()) } else { Err(None) }
}
