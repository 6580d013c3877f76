//! Names of images, and the private names that keep the tags of users apart.
//!
//! All users and frameworks share an engine's images. So a tag that a user without `privileged` makes is stored as
//! `proffer.invalid/OWNER/NAME`. No registry has that domain, so no pull can set such a tag.

pub(super) use access::docker::is_private;
use std::fmt;

/// Stands for the colon before a registry's port, which only the first part of a name may contain.
const PORT_SEPARATOR: &str = "__";

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid reference format: {0:?} is not the name of an image")]
pub(crate) struct InvalidName(String);

/// A name in its short form: `redis:7` for `docker.io/library/redis:7`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Name {
    pub(super) repository: String,
    pub(super) tag: Option<String>,
    pub(super) digest: Option<String>,
}

impl Name {
    pub(super) fn parse(text: &str) -> Result<Self, InvalidName> {
        let (rest, digest) = text.split_once('@').map_or((text, None), |(rest, digest)| (rest, Some(digest)));
        let (repository, tag) = match rest.rsplit_once(':') {
            Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
            _ => (rest, None),
        };
        let (domain, path) = match repository.split_once('/') {
            Some((first, path)) if is_domain(first) => (Some(first), path),
            _ => (None, repository),
        };
        let is_valid = domain.is_none_or(|domain| is_word(domain, ".-:"))
            && path.split('/').all(|part| is_word(part, "._-") && part == part.to_ascii_lowercase())
            && tag.is_none_or(|tag| is_word(&tag.replace('_', "0"), ".-"))
            && digest.is_none_or(|digest| is_word(digest, ":"));
        if !is_valid {
            return Err(InvalidName(text.to_owned()));
        }
        let repository = match domain {
            None | Some("docker.io" | "index.docker.io") => {
                path.strip_prefix("library/").filter(|name| !name.contains('/')).unwrap_or(path)
            }
            Some(_) => repository,
        };
        Ok(Self { repository: repository.to_owned(), tag: tag.map(str::to_owned), digest: digest.map(str::to_owned) })
    }

    /// From the two parameters of `tag`, `commit` and `import`. The first may contain a tag, which the second replaces.
    pub(super) fn from_parameters(repository: &str, tag: &str) -> Result<Self, InvalidName> {
        let name = Self::parse(repository)?;
        match (tag, name.digest.is_some()) {
            (_, true) => Err(InvalidName(repository.to_owned())),
            ("", false) => Ok(name),
            (_, false) => Self::parse(&format!("{}:{tag}", name.repository)),
        }
    }

    pub(super) fn tag_or_latest(&self) -> &str {
        self.tag.as_deref().unwrap_or("latest")
    }

    /// As an engine lists it in `RepoTags`.
    pub(super) fn tagged(&self) -> String {
        format!("{}:{}", self.repository, self.tag_or_latest())
    }
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.repository)?;
        self.tag.iter().try_for_each(|tag| write!(out, ":{tag}"))?;
        self.digest.iter().try_for_each(|digest| write!(out, "@{digest}"))
    }
}

fn is_domain(first_part: &str) -> bool {
    first_part == "localhost" || first_part.contains(|c: char| c == '.' || c == ':' || c.is_ascii_uppercase())
}

fn is_word(text: &str, punctuation: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
}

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
    fn all_spellings_of_a_name_are_one_name() {
        for text in ["redis", "redis:latest", "library/redis", "docker.io/redis", "index.docker.io/library/redis"] {
            assert_eq!(Name::parse(text).unwrap().tagged(), "redis:latest", "{text}");
        }
        assert_eq!(Name::parse("localhost:5000/library/a").unwrap().tagged(), "localhost:5000/library/a:latest");
        assert_eq!(Name::from_parameters("a:1", "").unwrap().tagged(), "a:1");
        assert_eq!(Name::from_parameters("a:1", "_B").unwrap().tagged(), "a:_B");
    }

    #[test]
    fn names_that_could_leave_a_path_are_refused() {
        for text in ["", "../bob/app", "a/../b", "a//b", "/a", "a?b", "a%2fb", "a b", "App", "a:", "a@", "a:1:2"] {
            assert!(Name::parse(text).is_err(), "{text}");
        }
        assert!(Name::from_parameters("a@sha256:00", "1").is_err());
    }

    #[test]
    fn users_get_their_own_names_back_and_not_those_of_others() {
        let (alice, other) = (Namespace::of("alice"), Namespace::of("Alice"));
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
