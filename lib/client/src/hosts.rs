//! Host names in addresses and certificates.

/// The default domains of `proffer dns` and of Mesos-DNS.
pub const DOMAINS: [&str; 2] = ["proffer", "mesos"];

/// The host of `HOST:PORT`, without the brackets of an IPv6 address.
#[must_use]
pub fn host_of(authority: &str) -> &str {
    if let Some((address, _)) = authority.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        return address;
    }
    match authority.rsplit_once(':') {
        Some((host, port)) if !host.contains(':') && port.bytes().all(|digit| digit.is_ascii_digit()) => host,
        _ => authority,
    }
}

/// Whether many machines have this name in their certificates, so that it does not tell them apart.
#[must_use]
pub fn is_shared_host(host: &str) -> bool {
    crate::credentials::is_loopback(host) || host.rsplit_once('.').is_some_and(|(_, domain)| DOMAINS.contains(&domain))
}
