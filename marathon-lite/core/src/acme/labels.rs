//! The label `HAPROXY_{n}_ACME`, which asks for certificates for the names in `HAPROXY_{n}_VHOST`.

use crate::{app::AppDefinition, capabilities::Capabilities, json::Report};

/// The host names for which an app asks for certificates.
pub(super) fn hosts(app: &AppDefinition) -> impl Iterator<Item = String> {
    let asking = labelled_ports(app).filter(|(_, value)| flag(value) == Some(true));
    asking.flat_map(|(port, _)| hosts_of(app, port)).filter(|host| fault(host).is_none())
}

/// Refuses labels for which no certificate could ever be issued.
pub(crate) fn check(app: &AppDefinition, at: &str, capabilities: &Capabilities, report: &Report) {
    for (port, value) in labelled_ports(app) {
        let refuse = |why: String| report.refuse(&format!("{at}/labels/HAPROXY_{port}_ACME"), why);
        let hosts = hosts_of(app, port);
        match flag(value) {
            None => refuse("must be true or false".to_owned()),
            Some(false) => {}
            Some(true) if !capabilities.acme => {
                refuse("needs an ACME server; ask the operator to start marathon-lite with --acme-server".to_owned());
            }
            Some(true) if hosts.is_empty() => refuse(format!("needs a host name in the label HAPROXY_{port}_VHOST")),
            Some(true) => {
                for (host, why) in hosts.iter().filter_map(|host| Some((host, fault(host)?))) {
                    refuse(format!("cannot get a certificate for '{}', because {why}", host.escape_debug()));
                }
            }
        }
    }
}

/// The index of each port that has the label, with the label's value.
fn labelled_ports(app: &AppDefinition) -> impl Iterator<Item = (&str, &str)> {
    app.labels.iter().filter_map(|(key, value)| {
        let port = key.strip_prefix("HAPROXY_")?.strip_suffix("_ACME")?;
        port.parse::<u32>().is_ok().then_some((port, value.trim()))
    })
}

/// Takes the same words as haproxy-gen.
fn flag(value: &str) -> Option<bool> {
    match value.to_ascii_lowercase().as_str() {
        "true" | "t" | "yes" | "y" | "1" | "on" | "enable" | "enabled" => Some(true),
        "" | "false" | "f" | "no" | "n" | "0" | "off" | "disable" | "disabled" => Some(false),
        _ => None,
    }
}

/// The names as haproxy-gen routes them: in lower case, and without a port or a final dot.
fn hosts_of(app: &AppDefinition, port: &str) -> Vec<String> {
    let plain = |word: &str| {
        let name = word.rsplit_once(':').filter(|(_, port)| port.parse::<u16>().is_ok()).map_or(word, |(name, _)| name);
        name.strip_suffix('.').unwrap_or(name).to_ascii_lowercase()
    };
    let label = app.labels.get(&format!("HAPROXY_{port}_VHOST"));
    let words = label.into_iter().flat_map(|label| label.split([',', ' '])).map(str::trim);
    words.filter(|word| !word.is_empty()).map(plain).collect()
}

fn fault(host: &str) -> Option<&'static str> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-';
    let is_part = |part: &str| (1..=63).contains(&part.len()) && part.bytes().all(is_allowed);
    if host.starts_with('*') {
        Some("wildcards cannot be validated over HTTP; list each name")
    } else if host.parse::<std::net::IpAddr>().is_ok() {
        Some("it is an address; use a host name")
    } else if host.len() > 253 || !host.contains('.') || !host.split('.').all(is_part) {
        Some("it is not a full host name; write one such as www.example.com")
    } else {
        None
    }
}
