//! The private names of images, which keep the tags of users apart.
//!
//! All users and frameworks share an engine's images. So a tag that a user without `privileged` makes is stored as
//! `proffer.invalid/OWNER/NAME`. No registry has that domain, so no pull can set such a tag.

pub(super) use access::docker::is_private;
pub(super) use docker_front_api::image_name::{InvalidName, Name};

/// Stands for the colon before a registry's port, which only the first part of a name may contain.
const PORT_SEPARATOR: &str = "__";

/// The private names of one user.
#[derive(Clone, Debug)]
pub(super) struct Namespace {
    prefix: String,
}

impl Namespace {
    pub(super) fn of(owner: &str) -> Self {
        Self { prefix: access::docker::private_prefix(owner) }
    }

    pub(super) fn prefix(&self) -> &str {
        &self.prefix
    }

    /// The name under which the engines store this name of the user's.
    pub(super) fn stored(&self, name: &Name) -> Name {
        let repository = name.repository.to_ascii_lowercase().replace(':', PORT_SEPARATOR);
        Name { repository: format!("{}{repository}", self.prefix), ..name.clone() }
    }

    /// The same for a pattern of the filter `reference`.
    pub(super) fn pattern(&self, pattern: &str) -> String {
        let (path, last) = pattern.split_at(pattern.rfind('/').unwrap_or(0));
        format!("{}{}{last}", self.prefix, path.replace(':', PORT_SEPARATOR))
    }

    /// What the user calls a stored name. None if it is not the user's.
    pub(super) fn own(&self, stored: &str) -> Option<String> {
        let name = stored.strip_prefix(&self.prefix)?;
        let with_port = name.split_once('/').and_then(|(first, path)| {
            let (host, port) = first.split_once(PORT_SEPARATOR)?;
            port.parse::<u16>().is_ok().then(|| format!("{host}:{port}/{path}"))
        });
        Some(with_port.unwrap_or_else(|| name.to_owned()))
    }

    /// What the user calls a private or shared name. None if it is another user's.
    pub(super) fn shown(&self, stored: &str) -> Option<String> {
        self.own(stored).or_else(|| (!is_private(stored)).then(|| stored.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn users_get_their_own_names_back_and_not_those_of_others() {
        let alice = Namespace::of("alice");
        let other = Namespace::of("Alice");
        for text in ["app", "app:1", "team/app:V1", "registry.example:5000/team/app:1", "a__b/c"] {
            let stored = alice.stored(&Name::parse(text).unwrap()).to_string();
            assert_eq!(Name::parse(&stored).unwrap().to_string(), stored);
            assert_eq!(alice.shown(&stored).as_deref(), Some(text));
            assert_eq!(other.shown(&stored), None);
        }
        assert_eq!(other.shown("redis:7").as_deref(), Some("redis:7"));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn no_name_leads_into_another_namespace(text in "[ab/:.@_é]{0,12}", one in "[aA/é]{0,3}", other in "[aA/é]{0,3}") {
            if let Ok(name) = Name::parse(&text) {
                let stored = Namespace::of(&one).stored(&name).to_string();
                prop_assert_eq!(Namespace::of(&other).shown(&stored).is_some(), one == other);
            }
        }
    }
}
