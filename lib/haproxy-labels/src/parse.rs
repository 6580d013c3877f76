//! All labels of an app.

use super::{
    AppLabels, Effect, Fault, Mode, PortLabels, Remedy,
    fault::InvalidValue,
    value::{LONGEST, shown},
};
use std::collections::BTreeMap;

/// What becomes of a port whose labels bring pieces of configuration of their own, as marathon-lb lets them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OverrideLabels {
    /// The port is left out: what the piece was to do (such as keeping people out) would not be done.
    #[default]
    Refuse,
    Ignore,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy {
    /// The directories below which labels may name certificates and other files.
    pub certificate_roots: Vec<String>,
    pub overrides: OverrideLabels,
}

impl Default for Policy {
    fn default() -> Self {
        Self { certificate_roots: vec!["/etc/ssl".to_owned()], overrides: OverrideLabels::default() }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Labels {
    pub app: AppLabels,
    /// About single ports, by index. A port without labels of its own is not here. Without the box, an app with one
    /// port would pay for a whole node of the map, which takes several kilobytes.
    pub ports: BTreeMap<u32, Box<PortLabels>>,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Parsed {
    /// What they say. Ports that are left out because of them are not here.
    pub labels: Labels,
    /// What is wrong. A fault of a whole app leaves it out.
    pub faults: Vec<Fault>,
}

impl Parsed {
    #[must_use]
    pub fn is_left_out(&self) -> bool {
        self.faults.iter().any(|fault| fault.effect == Effect::AppLeftOut)
    }

    #[must_use]
    pub fn leaves_out(&self, port: u32) -> bool {
        self.faults.iter().any(|fault| fault.effect == Effect::PortLeftOut && fault.port == Some(port))
    }
}

/// Endings of the labels by which marathon-lb lets an app bring pieces of configuration.
const OVERRIDES: [&str; 8] = ["_HEAD", "_ACL", "_OPTIONS", "_GLUE", "_WITH_PATH", "_WITH_AUTH", "_ONLY", "_HTTPS"];

#[must_use]
pub fn parse(labels: &BTreeMap<String, String>, ports: usize, policy: &Policy) -> Parsed {
    let mut parsed = Parsed::default();
    for (key, value) in labels {
        if let Some(rest) = key.strip_prefix("HAPROXY_") {
            let value = value.trim();
            match indexed(rest) {
                Some((index, label)) => parse_indexed(key, (index, label), value, ports, policy, &mut parsed),
                None => parse_whole(key, rest, value, &mut parsed),
            }
        }
    }
    let ports = parsed.labels.ports.iter();
    let overruled = ports.filter(|(_, labels)| labels.mode == Some(Mode::Tcp) && !labels.vhosts.is_empty());
    parsed.faults.extend(overruled.map(|(index, _)| Fault {
        label: format!("HAPROXY_{index}_MODE"),
        port: Some(*index),
        why: "a port with a host name only accepts HTTP".to_owned(),
        remedy: Remedy::RemoveLabel(format!(
            "remove this label, or HAPROXY_{index}_VHOST if the port speaks another protocol"
        )),
        effect: Effect::Ignored,
    }));
    parsed
}

/// `0_VHOST` as 0 and `VHOST`.
fn indexed(rest: &str) -> Option<(&str, &str)> {
    let (index, label) = rest.split_once('_')?;
    (!index.is_empty() && index.bytes().all(|byte| byte.is_ascii_digit())).then_some((index, label))
}

fn parse_whole(key: &str, label: &str, value: &str, parsed: &mut Parsed) {
    let fault =
        |bad: InvalidValue, effect| Fault { label: shown(key), port: None, why: bad.why, remedy: bad.remedy, effect };
    if value.is_empty() {
        return;
    }
    match sized(value).and_then(|()| parsed.labels.app.take(label, value)) {
        Ok(true) => {}
        Ok(false) => parsed.faults.push(fault(unknown(), Effect::Ignored)),
        Err(bad) => parsed.faults.push(fault(bad, Effect::AppLeftOut)),
    }
}

fn parse_indexed(
    key: &str,
    (index, label): (&str, &str),
    value: &str,
    ports: usize,
    policy: &Policy,
    parsed: &mut Parsed,
) {
    let number = index.parse::<u32>().ok().filter(|number| usize::try_from(*number).is_ok_and(|at| at < ports));
    let fault =
        |bad: InvalidValue, effect| Fault { label: shown(key), port: number, why: bad.why, remedy: bad.remedy, effect };
    let Some(index) = number else {
        let bad = InvalidValue::new(
            format!("the app has no port with index {}; its number of ports is {ports}", shown(index)),
            "port indices start at 0",
        );
        return parsed.faults.push(fault(bad, Effect::Ignored));
    };
    if value.is_empty() {
        return;
    }
    let port = parsed.labels.ports.entry(index).or_default();
    let known = sized(value).and_then(|()| port.take(label, value, policy));
    match known {
        Ok(true) => {}
        Ok(false) if OVERRIDES.iter().any(|ending| label.ends_with(ending)) => {
            let advice = "remove the label, or ask the operator to run haproxy-gen with --ignore-template-labels and \
                          put the configuration in --templates";
            let bad = InvalidValue::new(
                "labels must not contain HAProxy configuration",
                Remedy::RemoveLabel(advice.to_owned()),
            );
            let effect = match policy.overrides {
                OverrideLabels::Refuse => Effect::PortLeftOut,
                OverrideLabels::Ignore => Effect::Ignored,
            };
            parsed.faults.push(fault(bad, effect));
        }
        Ok(false) => parsed.faults.push(fault(unknown(), Effect::Ignored)),
        Err(bad) => parsed.faults.push(fault(bad, Effect::PortLeftOut)),
    }
}

fn sized(value: &str) -> Result<(), InvalidValue> {
    if value.len() > LONGEST {
        let why = format!("is {} bytes long, and the limit is {LONGEST}", value.len());
        return Err(InvalidValue::new(why, "shorten it"));
    }
    Ok(())
}

fn unknown() -> InvalidValue {
    InvalidValue::new("there is no such label", "see the list at the end of `proffer haproxy-gen --help`")
}
