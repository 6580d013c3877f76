//! Values of labels, each with the letters it may consist of.

use super::fault::InvalidValue;
use std::fmt;

/// The longest value of any label. marathon-lb has no limit, but nothing that is not a template comes near it.
pub(super) const LONGEST: usize = 4_096;

/// Writes a foreign text so that it can be shown in one line: escaped and cut.
#[must_use]
pub fn shown(text: &str) -> String {
    const MOST: usize = 160;
    let mut line: String = text.chars().take(MOST).flat_map(char::escape_debug).collect();
    if text.chars().nth(MOST).is_some() {
        line.push_str("...");
    }
    line
}

pub(super) fn flag(text: &str) -> Result<bool, InvalidValue> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "y" | "1" | "on" | "enable" | "enabled" => Ok(true),
        "false" | "f" | "no" | "n" | "0" | "off" | "disable" | "disabled" => Ok(false),
        _ => Err(InvalidValue::new(format!("\"{}\" is neither true nor false", shown(text)), "write true or false")),
    }
}

pub(super) fn number(text: &str, least: i64, most: i64) -> Result<i64, InvalidValue> {
    let digits = text.strip_prefix('-').unwrap_or(text);
    let plain = !digits.is_empty() && digits.len() <= 18 && digits.bytes().all(|byte| byte.is_ascii_digit());
    match text.parse::<i64>() {
        Ok(number) if plain && (least..=most).contains(&number) => Ok(number),
        _ => Err(InvalidValue::new(
            format!("\"{}\" is not a whole number from {least} to {most}", shown(text)),
            format!("write a whole number from {least} to {most}"),
        )),
    }
}

pub(super) fn port(text: &str) -> Result<u16, InvalidValue> {
    let number = number(text, 1, i64::from(u16::MAX))?;
    u16::try_from(number).map_err(|_| InvalidValue::new("is not a port", "write a number from 1 to 65535"))
}

/// The parts of a list divided by commas; empty ones do not count.
pub(super) fn items(text: &str) -> impl Iterator<Item = &str> {
    text.split(',').map(str::trim).filter(|item| !item.is_empty())
}

/// The parts of a list divided by commas or spaces.
pub(super) fn words(text: &str) -> impl Iterator<Item = &str> {
    items(text).flat_map(spaced)
}

pub(super) fn spaced(text: &str) -> impl Iterator<Item = &str> {
    text.split(' ').filter(|word| !word.is_empty())
}

/// A name as deployment groups have them. It may be part of a backend's name.
pub(super) fn name(text: &str) -> Result<String, InvalidValue> {
    made_of(text, "-_./:")
}

/// The name of a group of load balancers. It is only compared.
pub(super) fn group(text: &str) -> Result<String, InvalidValue> {
    made_of(text, "-_./:*+@=~")
}

fn made_of(text: &str, signs: &str) -> Result<String, InvalidValue> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || signs.as_bytes().contains(&byte);
    if text.is_empty() || text.len() > 255 || !text.bytes().all(allowed) {
        let signs: Vec<String> = signs.chars().map(String::from).collect();
        return Err(InvalidValue::new(
            format!("\"{}\" is not a name", shown(text)),
            format!("use at most 255 letters, digits and {}", signs.join(" ")),
        ));
    }
    Ok(text.to_owned())
}

/// The name of a virtual host, in lower case: `www.example.com`, or `*.example.com` for any one label before it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Host(String);

impl Host {
    /// Takes a name as clients write it: also with a port, which says nothing about where the name leads, and with a dot at
    /// its end.
    pub(super) fn parse(text: &str) -> Result<Self, InvalidValue> {
        let port = |port: &str| !port.is_empty() && port.len() <= 5 && port.bytes().all(|byte| byte.is_ascii_digit());
        let name = text.rsplit_once(':').filter(|(_, after)| port(after)).map_or(text, |(name, _)| name);
        let host = name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase();
        let labels = host.strip_prefix("*.").unwrap_or(&host);
        let letters = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-' || byte == b'_';
        let label = |label: &str| !label.is_empty() && label.len() <= 63 && label.bytes().all(letters);
        if host.len() > 253 || !labels.split('.').all(label) {
            return Err(InvalidValue::new(
                format!("\"{}\" is not a host name", shown(text)),
                "write names such as www.example.com or *.example.com, without scheme, port or path",
            ));
        }
        Ok(Self(host))
    }

    /// The name of one host, so no wildcard.
    #[must_use]
    pub fn exact(text: &str) -> Option<Self> {
        Self::parse(text).ok().filter(|host| !host.is_wildcard())
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A name that one client may ask for.
    #[must_use]
    pub fn example(&self) -> Self {
        Self(self.0.replace('*', "www"))
    }

    #[must_use]
    pub fn is_wildcard(&self) -> bool {
        self.0.starts_with('*')
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The path of a URL, made of letters that mean nothing to HAProxy: neither in a pattern or a format, nor to its command
/// line, where a semicolon begins another command.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct UrlPath(String);

#[derive(Debug, thiserror::Error)]
pub enum PathError {
    #[error("\"{}\" is not a path: it must start with \"/\" and contain only letters, digits and \
             - . _ ~ / @ : + , = &", shown(.0))]
    Path(String),
    #[error("\"{}\" has a query with characters that are special to HAProxy", shown(.0))]
    Query(String),
}

impl UrlPath {
    pub(crate) fn parse(text: &str) -> Result<Self, PathError> {
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~/@:+,=&".contains(&byte);
        if !text.starts_with('/') || text.len() > 1_024 || !text.bytes().all(allowed) {
            return Err(PathError::Path(text.to_owned()));
        }
        Ok(Self(text.to_owned()))
    }

    pub(super) fn of_label(text: &str) -> Result<Self, InvalidValue> {
        Self::parse(text).map_err(|why| {
            InvalidValue::new(why.to_string(), "write a path such as /books, without a query or escapes")
        })
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// A path and, maybe, a query, as health checks have.
    pub fn parse_with_query(text: &str) -> Result<Self, PathError> {
        let (path, query) = text.split_once('?').unwrap_or((text, ""));
        let path = Self::parse(path)?;
        if query.is_empty() {
            return Ok(path);
        }
        Self::parse(&format!("/{}", query.replace('?', "/"))).map_err(|_| PathError::Query(text.to_owned()))?;
        Ok(Self(text.to_owned()))
    }

    /// The path as a regular expression that matches just it, without a slash at its end.
    #[must_use]
    pub fn pattern(&self) -> String {
        let mut pattern = String::new();
        for letter in self.0.trim_end_matches('/').chars() {
            match letter {
                '.' | '+' => pattern.extend(['[', letter, ']']),
                _ => pattern.push(letter),
            }
        }
        pattern
    }
}

impl fmt::Display for UrlPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Where a redirect leads: a path, or a whole URL.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RedirectTarget(String);

impl RedirectTarget {
    pub(super) fn parse(text: &str) -> Result<Self, InvalidValue> {
        let bad =
            |why| InvalidValue::new(why, "write a path such as /start, or a URL such as https://www.example.com/start");
        let url = ["https://", "http://"].iter().find_map(|scheme| text.strip_prefix(scheme));
        let path = match url {
            None => text,
            Some(place) => {
                let (host, path) = place.split_at(place.find('/').unwrap_or(place.len()));
                if Host::parse(host)?.is_wildcard() {
                    return Err(bad(format!("\"{}\" is a wildcard, not a single host", shown(host))));
                }
                if path.is_empty() { "/" } else { path }
            }
        };
        UrlPath::parse_with_query(path).map_err(|why| bad(why.to_string()))?;
        Ok(Self(text.to_owned()))
    }
}

impl fmt::Display for RedirectTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// The absolute path of a certificate on the load balancer's machine.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CertificatePath(String);

impl CertificatePath {
    /// Takes a path below one of the directories from which labels may name certificates.
    pub(super) fn parse(text: &str, roots: &[String]) -> Result<Self, InvalidValue> {
        let remedy = format!("put the certificate below {} and write its absolute path", roots.join(" or "));
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._/@+".contains(&byte);
        let plain = text.starts_with('/') && text.len() <= 255 && text.bytes().all(allowed);
        if !plain || text.split('/').any(|part| part == "..") {
            return Err(InvalidValue::new(
                format!("\"{}\" is not an absolute path of letters, digits and - . _ @ +", shown(text)),
                remedy,
            ));
        }
        let below =
            |root: &String| text.strip_prefix(root.trim_end_matches('/')).is_some_and(|rest| rest.starts_with('/'));
        if !roots.iter().any(below) {
            return Err(InvalidValue::new(
                format!("\"{text}\" is outside the directories allowed for certificates"),
                remedy,
            ));
        }
        Ok(Self(text.to_owned()))
    }

    /// The path of haproxy-gen's own copy of a file. It does not come from a label.
    #[must_use]
    pub fn of_copy(path: &str) -> Self {
        Self(path.to_owned())
    }

    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for CertificatePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}
