//! The ports that a new container publishes. The core chooses the numbers that the client leaves open.

use super::text;
use crate::api::Failure;
use docker_front_core::{Port, PortRequest, Protocol};
use serde_json::{Map, Value, json};
use std::{collections::BTreeMap, net::IpAddr, ops::RangeInclusive};

/// Reads `PortBindings`. With `PublishAllPorts`, it adds the other exposed ports of the body and of the image.
pub(super) fn requested(body: &Value, image: &Value) -> Result<Vec<PortRequest>, Failure> {
    let host_config = &body["HostConfig"];
    let mode = text(&host_config["NetworkMode"]);
    if ["host", "none"].contains(&mode) || mode.starts_with("container:") {
        return Ok(Vec::new());
    }
    let mut bindings: BTreeMap<(u16, Protocol), Vec<&Value>> = BTreeMap::new();
    for (port, listed) in entries("HostConfig.PortBindings", &host_config["PortBindings"])? {
        if !listed.is_array() && !listed.is_null() {
            return Err(Failure::invalid(format!("HostConfig.PortBindings.{port} must be a list")));
        }
        bindings.entry(container_port("HostConfig.PortBindings", port)?).or_default().extend(super::items(listed));
    }
    if host_config["PublishAllPorts"] == true {
        for exposed in [&body["ExposedPorts"], &image["ExposedPorts"]] {
            for (port, _) in entries("ExposedPorts", exposed)? {
                bindings.entry(container_port("ExposedPorts", port)?).or_default();
            }
        }
    }
    let mut requests = Vec::new();
    for ((container_port, protocol), mut listed) in bindings {
        if listed.is_empty() {
            listed.push(&Value::Null);
        }
        for binding in listed {
            let host_ip = field(binding, "HostIp")?.to_owned();
            let host_ports = host_ports(field(binding, "HostPort")?)?;
            requests.push(PortRequest { container_port, protocol, host_ip, host_ports });
        }
    }
    Ok(requests)
}

/// Replaces `PortBindings` with the ports that the core has chosen.
pub(super) fn bind(host_config: &mut Value, ports: &[Port]) {
    let mut bindings: BTreeMap<String, Vec<Value>> = BTreeMap::new();
    for port in ports {
        let binding = json!({"HostIp": port.host_ip, "HostPort": port.host_port.to_string()});
        bindings.entry(format!("{}/{}", port.container_port, port.protocol.name())).or_default().push(binding);
    }
    if !bindings.is_empty() {
        host_config["PortBindings"] = json!(bindings);
    }
}

/// The warning for a client on another machine, which cannot reach a port on a loopback address.
pub(super) fn loopback_warning(ports: &[Port], client: &str) -> Option<String> {
    let is_loopback = |text: &str| text.parse().ok().map(|ip: IpAddr| ip.to_canonical().is_loopback());
    let port = ports.iter().find(|port| is_loopback(&port.host_ip) == Some(true))?;
    (is_loopback(client) == Some(false)).then(|| {
        format!(
            "port {} is published on {} of a machine of the cluster, so it does not answer on yours. Leave out the \
             address to open it to the network, or reach it with `ssh -L`",
            port.host_port, port.host_ip
        )
    })
}

fn entries<'a>(path: &str, object: &'a Value) -> Result<Vec<(&'a String, &'a Value)>, Failure> {
    match object {
        Value::Null => Ok(Vec::new()),
        Value::Object(object) => Ok(object.iter().collect()),
        _ => Err(Failure::invalid(format!("{path} must be an object"))),
    }
}

/// Engines read the keys in any letter case.
fn field<'a>(binding: &'a Value, name: &str) -> Result<&'a str, Failure> {
    let found = binding.as_object().into_iter().flat_map(Map::iter).find(|(key, _)| key.eq_ignore_ascii_case(name));
    match found.map(|(_, value)| value) {
        None | Some(Value::Null) => Ok(""),
        Some(Value::String(text)) => Ok(text),
        Some(other) => Err(Failure::invalid(format!("HostConfig.PortBindings: {name} must be a string, not {other}"))),
    }
}

fn container_port(path: &str, port: &str) -> Result<(u16, Protocol), Failure> {
    let (number, protocol) = port.split_once('/').unwrap_or((port, "tcp"));
    let read = number.parse().ok().zip(Protocol::of(protocol));
    read.ok_or_else(|| Failure::invalid(format!("{path}: {port:?} is not a port such as 80/tcp")))
}

fn host_ports(ports: &str) -> Result<Option<RangeInclusive<u16>>, Failure> {
    let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
    match (first.parse::<u16>(), last.parse::<u16>()) {
        _ if ["", "0"].contains(&ports) => Ok(None),
        (Ok(first), Ok(last)) if (1..=last).contains(&first) => Ok(Some(first..=last)),
        _ => Err(Failure::invalid(format!(
            "HostConfig.PortBindings: HostPort {ports:?} is neither a port from 1 to 65535 nor a range such as 8000-8010"
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn with(host_config: &Value) -> Result<Vec<PortRequest>, Failure> {
        let body = json!({"ExposedPorts": {"80/tcp": {}, "81/tcp": {}}, "HostConfig": host_config});
        requested(&body, &json!({"ExposedPorts": {"53/udp": {}, "81": {}}}))
    }

    #[test]
    fn publishing_all_ports_includes_those_of_the_image_once() {
        let bindings = json!({"80/tcp": [{"HostPort": "8080"}, {"hostport": "9000-9001"}]});
        let requests = with(&json!({"PortBindings": bindings, "PublishAllPorts": true})).unwrap();
        let read: Vec<_> = requests.into_iter().map(|one| (one.container_port, one.protocol, one.host_ports)).collect();
        let tcp = Protocol::Tcp;
        let udp = Protocol::Udp;
        assert_eq!(
            read,
            [(53, udp, None), (80, tcp, Some(8080..=8080)), (80, tcp, Some(9000..=9001)), (81, tcp, None)]
        );
        assert_eq!(with(&json!({"PortBindings": bindings})).unwrap().len(), 2);
        assert_eq!(with(&json!({"PortBindings": bindings, "NetworkMode": "host"})).unwrap(), []);
    }

    #[test]
    fn a_wrong_binding_is_named() {
        let wrong = [json!({"http": []}), json!({"80": 1}), json!([]), json!({"80": [{"HostPort": 80}]})];
        let numbers = ["65536", "9-8", "0-1", "a"].map(|port| json!({"80": [{"HostPort": port}]}));
        for bindings in wrong.into_iter().chain(numbers) {
            let why = with(&json!({"PortBindings": bindings})).unwrap_err().message;
            assert!(why.starts_with("HostConfig.PortBindings"), "{why}");
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn a_range_is_never_empty(ports in "[0-9é+-]{0,7}") {
            if let Ok(Some(range)) = host_ports(&ports) {
                prop_assert!(!range.is_empty() && *range.start() > 0);
            }
        }
    }

    #[test]
    fn only_a_client_on_another_machine_is_warned_of_a_loopback_port() {
        let is_warned = |(ip, client): (&str, &str)| {
            let port = Port { container_port: 80, protocol: Protocol::Tcp, host_ip: ip.to_owned(), host_port: 8000 };
            loopback_warning(&[port], client).is_some()
        };
        let cases = [("127.0.0.1", "10.0.0.9"), ("127.0.0.1", "127.0.0.1"), ("127.0.0.1", "uid 0"), ("", "10.0.0.9")];
        assert_eq!(cases.map(is_warned), [true, false, false, false]);
    }
}
