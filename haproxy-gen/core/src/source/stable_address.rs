//! The stable addresses that marathon-lite gives to apps and pods with `VIP_n` labels.

use super::App;
use std::net::Ipv4Addr;

/// Its entries are `NAME:PORT ADDRESS INDEX`, separated by commas.
const LABEL: &str = "PROFFER_STABLE_ADDRESSES";

/// Marks a pod that marathon-lite shows as an app.
const POD_LABEL: &str = "PROFFER_POD";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StableAddress<'a> {
    /// Only letters, digits, hyphens and dots.
    pub name: &'a str,
    pub address: Ipv4Addr,
    pub port: u16,
    /// Which of the app's ports gets the connections.
    pub index: u32,
}

impl App {
    pub fn stable_addresses(&self) -> impl Iterator<Item = StableAddress<'_>> {
        self.labels.get(LABEL).into_iter().flat_map(|label| label.split(", ")).filter_map(parse)
    }

    /// Events tell of a pod's single containers, so only an answer tells whether an instance works.
    pub(super) fn is_pod(&self) -> bool {
        self.labels.contains_key(POD_LABEL)
    }
}

fn parse(entry: &str) -> Option<StableAddress<'_>> {
    let (name, rest) = entry.split_once(':')?;
    let mut words = rest.split(' ');
    let port = words.next()?.parse().ok().filter(|port| *port != 0)?;
    let address = words.next()?.parse().ok()?;
    let index = words.next()?.parse().ok()?;
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-.".contains(&byte));
    (is_plain && (1..=253).contains(&name.len())).then_some(StableAddress { name, address, port, index })
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn a_name_cannot_end_a_word_of_the_configuration(name in "[a-z. \n#\"é:-]{0,6}", rest in "80 1.2.3.4 0|.{0,12}") {
            let entry = format!("{name}:{rest}");
            if let Some(stable) = parse(&entry) {
                prop_assert!(!stable.name.is_empty() && !stable.name.contains([' ', '\n', '#', '"', ':']));
            }
        }
    }
}
