//! The names of containers, networks and volumes.

use crate::Refusal;

const NAME_BYTES_MAX: usize = 255;

/// The networks that every engine has.
pub(crate) const BUILT_IN_NETWORKS: [&str; 4] = ["default", "bridge", "host", "none"];

const ADJECTIVES: [&str; 16] = [
    "brave", "bright", "calm", "clever", "eager", "fair", "gentle", "happy", "keen", "kind", "lively", "merry",
    "proud", "quick", "quiet", "steady",
];
const ANIMALS: [&str; 16] = [
    "badger", "beaver", "crane", "falcon", "finch", "fox", "hare", "heron", "lynx", "marten", "otter", "owl", "raven",
    "seal", "swan", "wren",
];

/// Checks a name by Docker's rule. `kind` is `container`, `network` or `volume`.
pub(crate) fn check(kind: &str, name: &str) -> Result<(), Refusal> {
    if name.len() > NAME_BYTES_MAX {
        let bytes = name.len();
        return Err(Refusal::Invalid(format!("a {kind} name has at most {NAME_BYTES_MAX} bytes, not {bytes}")));
    }
    let is_allowed =
        |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte) || byte == b' ' && kind == "network";
    if name.starts_with(|first: char| first.is_ascii_alphanumeric()) && name.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(Refusal::Invalid(format!("Invalid {kind} name ({name}), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed")))
}

/// A checked container name, without the slash that clients may put before it.
pub(crate) fn container_name(name: &str) -> Result<&str, Refusal> {
    let name = name.strip_prefix('/').unwrap_or(name);
    check("container", name).map(|()| name)
}

/// A name such as `calm_otter_417`.
pub(crate) fn generate(random: u64) -> String {
    let [adjective, animal, ..] = random.to_le_bytes().map(|byte| usize::from(byte % 16));
    format!("{}_{}_{}", ADJECTIVES[adjective], ANIMALS[animal], (random >> 16) % 10_000)
}

/// The name for a container that has lost its own, such as `web-renamed-1a2b3c4d`.
pub(crate) fn substitute(name: &str, digits: &str) -> String {
    let suffix = format!("-renamed-{digits}");
    let kept = &name[..name.floor_char_boundary(NAME_BYTES_MAX - suffix.len())];
    format!("{kept}{suffix}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_follow_the_rule_of_the_engine() {
        assert_eq!(container_name("/web_1.a-b"), Ok("web_1.a-b"));
        for name in ["", "/", "-a", "a b", "a/b", "ä", &"a".repeat(256)] {
            assert!(container_name(name).is_err(), "{name}");
        }
        assert!(container_name(&generate(u64::MAX)).is_ok());
        assert!(container_name(&substitute(&"a".repeat(255), "1a2b3c4d")).is_ok());
    }
}
