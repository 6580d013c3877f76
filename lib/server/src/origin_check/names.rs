//! The host names under which browsers may reach this machine.

use proffer_client::hosts::host_of;
use std::{fmt, net::IpAddr, str::FromStr};

/// Domains below which nobody can register a name, so that no stranger can point one at this machine. The last two are
/// those of `proffer dns` and Mesos-DNS.
const PRIVATE_DOMAINS: [&str; 6] = ["localhost", "local", "internal", "home.arpa", "proffer", "mesos"];

/// A host name, or all names below a domain: `*.example.com`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostPattern {
    /// In lower case, without a dot at the end.
    name: String,
    is_domain: bool,
}

impl HostPattern {
    /// The name, unless the pattern stands for a whole domain.
    #[must_use]
    pub fn name(&self) -> Option<&str> {
        (!self.is_domain).then_some(self.name.as_str())
    }

    fn matches(&self, host: &str) -> bool {
        if self.is_domain { is_below(host, &self.name) } else { host == self.name }
    }
}

impl FromStr for HostPattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let (is_domain, name) = match text.strip_prefix("*.").or_else(|| text.strip_prefix('.')) {
            Some(domain) => (true, domain),
            None => (false, text),
        };
        let is_name = |name: &str| {
            !name.is_empty() && name.chars().all(|letter| letter.is_alphanumeric() || "-_.:".contains(letter))
        };
        let name = plain(host_of(name));
        if !is_name(&name) {
            return Err("a host name looks like marathon.example.com, or *.example.com for all names below it".into());
        }
        Ok(Self { name, is_domain })
    }
}

impl fmt::Display for HostPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_domain { "*." } else { "" }, self.name)
    }
}

/// All names that are accepted.
#[derive(Debug, Clone, Default)]
pub(super) struct Names {
    own: Vec<String>,
    added: Vec<HostPattern>,
}

impl Names {
    /// This machine's names and those that an operator adds.
    pub(super) fn new(added: Vec<HostPattern>) -> Self {
        Self { own: own_names(), added }
    }

    /// Adds a name of this machine.
    pub(super) fn add_own(&mut self, host: &str) {
        self.own.push(plain(host));
    }

    /// Whether browsers may use this name.
    pub(super) fn knows(&self, host: &str) -> bool {
        let host = plain(host);
        is_address(&host)
            || !host.contains('.')
            || PRIVATE_DOMAINS.iter().any(|domain| is_below(&host, domain))
            || self.own.contains(&host)
            || self.is_added(&host)
            || is_in_hosts_file(&host)
    }

    /// Whether an operator added this name.
    pub(super) fn is_added(&self, host: &str) -> bool {
        let host = plain(host);
        self.added.iter().any(|pattern| pattern.matches(&host))
    }
}

fn plain(host: &str) -> String {
    host.trim_end_matches('.').to_lowercase()
}

fn is_below(host: &str, domain: &str) -> bool {
    host.strip_suffix(domain).is_some_and(|rest| rest.ends_with('.'))
}

/// Also short forms such as 127.1: no domain ends with a number.
fn is_address(host: &str) -> bool {
    let last = host.rsplit('.').next().unwrap_or_default();
    host.parse::<IpAddr>().is_ok() || !last.is_empty() && last.bytes().all(|digit| digit.is_ascii_digit())
}

/// The host name, and its short form in the domains in which this machine looks names up.
#[must_use]
pub fn own_names() -> Vec<String> {
    let Some(name) = nix::unistd::gethostname().ok().and_then(|name| name.into_string().ok()) else {
        return Vec::new();
    };
    let name = plain(&name);
    let short = name.split('.').next().unwrap_or_default().to_owned();
    let resolver = std::fs::read_to_string("/etc/resolv.conf").unwrap_or_default();
    let domains = resolver
        .lines()
        .filter_map(|line| line.trim().strip_prefix("search").or_else(|| line.trim().strip_prefix("domain")))
        .flat_map(str::split_whitespace);
    let mut names: Vec<String> = domains.map(|domain| format!("{short}.{}", plain(domain))).collect();
    names.push(name);
    names
}

/// Browsers believe this file too, so nobody else can lead them here by such a name. It is read anew since it may change,
/// and only for names that nothing else explains.
fn is_in_hosts_file(host: &str) -> bool {
    let hosts = std::fs::read_to_string("/etc/hosts").unwrap_or_default();
    hosts
        .lines()
        .map(|line| line.split('#').next().unwrap_or_default())
        .flat_map(|line| line.split_whitespace().skip(1))
        .any(|name| plain(name) == host)
}
