//! Reads Marathon's `VIP_n` labels.

use crate::{app::Protocol, run_spec::RunSpec};
use proto_types::Labels;

/// Leaves room for `.vip.` and the domain in a DNS name.
const NAME_MAX: usize = 180;

/// A port of an app or pod that asks for a stable address.
pub(super) struct Request {
    /// The name below `vip`, such as `db.shop` for `/shop/db`.
    pub(super) name: String,
    pub(super) port: u16,
    /// Which of the app's ports gets the connections.
    pub(super) index: usize,
    /// The path of the label.
    pub(super) field: String,
}

#[derive(PartialEq)]
pub(super) struct Fault {
    pub(super) field: String,
    pub(super) why: String,
}

struct Port<'a> {
    path: String,
    labels: &'a Labels,
    protocol: Protocol,
}

/// The labels of the ports, and those of the app or pod itself, whose number is the index of a port.
pub(super) fn read(spec: &RunSpec) -> (Vec<Request>, Vec<Fault>) {
    let ports = ports(spec);
    let of_ports = ports
        .iter()
        .enumerate()
        .flat_map(|(index, port)| numbered(port.labels).map(move |(_, label)| (port.path.as_str(), index, label)));
    let own = numbered(spec.labels()).map(|(index, label)| ("", index, label));
    let mut requests = Vec::<Request>::new();
    let mut faults = Vec::new();
    for (path, index, (key, value)) in of_ports.chain(own) {
        let field = format!("{path}/labels/{key}");
        let why = match (parse(value), ports.get(index)) {
            (None, _) => format!(
                "must be a name and a port, such as /db:5432, but is '{value}'. Names have letters, digits and \
                 hyphens, and marathon-lite chooses the address"
            ),
            (_, None) => format!("{} has no port with the index {index}; the first port has the index 0", spec.id()),
            (_, Some(port)) if port.protocol == Protocol::Udp => {
                "stable addresses only carry TCP, but the port's protocol is udp".to_owned()
            }
            (Some((name, port)), Some(_)) => match requests.iter().find(|one| one.name == name && one.port == port) {
                Some(other) if other.index == index => continue,
                Some(other) => format!("{value} already leads to another port of {}, in {}", spec.id(), other.field),
                None => {
                    requests.push(Request { name, port, index, field });
                    continue;
                }
            },
        };
        faults.push(Fault { field, why });
    }
    (requests, faults)
}

fn numbered(labels: &Labels) -> impl Iterator<Item = (usize, (&String, &String))> {
    labels.iter().filter_map(|label| Some((label.0.strip_prefix("VIP_")?.parse().ok()?, label)))
}

fn ports(spec: &RunSpec) -> Vec<Port<'_>> {
    let mut ports = Vec::new();
    match spec {
        RunSpec::App(app) if app.uses_host_network() => {
            for (index, port) in app.port_definitions.iter().enumerate() {
                let path = format!("/portDefinitions({index})");
                ports.push(Port { path, labels: &port.labels, protocol: port.protocol });
            }
        }
        RunSpec::App(app) => {
            for (index, port) in app.port_mappings().iter().enumerate() {
                let path = format!("/container/portMappings({index})");
                ports.push(Port { path, labels: &port.labels, protocol: port.protocol });
            }
        }
        RunSpec::Pod(pod) => {
            for (number, container) in pod.containers.iter().enumerate() {
                for (index, endpoint) in container.endpoints.iter().enumerate() {
                    let path = format!("/containers({number})/endpoints({index})");
                    ports.push(Port { path, labels: &endpoint.labels, protocol: endpoint.transport() });
                }
            }
        }
    }
    ports
}

/// `/shop/db:5432` as `db.shop` and 5432. The first slash is optional.
pub(super) fn parse(value: &str) -> Option<(String, u16)> {
    let (path, port) = value.trim().rsplit_once(':')?;
    let port = port.parse().ok().filter(|port| *port != 0)?;
    let path = path.strip_prefix('/').unwrap_or(path).to_ascii_lowercase();
    let name = path.rsplit('/').collect::<Vec<_>>().join(".");
    let is_label = |label: &str| {
        let is_plain = label.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
        is_plain && (1..=63).contains(&label.len()) && !label.starts_with('-') && !label.ends_with('-')
    };
    let is_address = name.parse::<std::net::Ipv4Addr>().is_ok();
    (name.len() <= NAME_MAX && name.split('.').all(is_label) && !is_address).then_some((name, port))
}
