//! The allowed fields of networks and their endpoints.

use super::check::{Fields, Rule};

pub(super) const CREATE: Fields = &[
    ("Name", Rule::If(|name| name.as_str().is_some_and(is_plain_name))),
    ("CheckDuplicate Internal Attachable EnableIPv4 EnableIPv6", Rule::Allowed),
    ("Labels", Rule::Labels),
    ("Driver", Rule::OneOf(&["bridge", "overlay"])),
    ("Scope", Rule::OneOf(&["local", "swarm"])),
    // A chosen subnet becomes a route of the machine, and could divert the machine's own traffic.
    ("IPAM", Rule::Object(&[("Driver", Rule::OneOf(&["default"])), ("Config Options", Rule::Privileged)])),
    ("ConfigFrom", Rule::Object(&[])),
    (
        "Options",
        Rule::Keys(&[
            "com.docker.network.bridge.enable_icc",
            "com.docker.network.bridge.enable_ip_masquerade",
            "com.docker.network.driver.mtu",
            "encrypted",
        ]),
    ),
];

pub(super) const CONNECT: Fields = &[("Container Force", Rule::Allowed), ("EndpointConfig", Rule::Object(ENDPOINT))];

pub(super) const ENDPOINT: Fields = &[
    ("Aliases DNSNames Links IPAMConfig MacAddress GwPriority", Rule::Allowed),
    // The engine prefers `NetworkID` to the name that the front checked. It fills in all of these itself.
    ("NetworkID EndpointID Gateway IPAddress IPPrefixLen", Rule::Removed),
    ("IPv6Gateway GlobalIPv6Address GlobalIPv6PrefixLen", Rule::Removed),
];

/// An engine would take other names for `container:ID`, or for the id of another network.
fn is_plain_name(name: &str) -> bool {
    let is_local_id = name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_overlay_id = name.len() == 25 && name.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit());
    !(name.contains(':') || is_local_id || is_overlay_id)
}
