//! The names of secrets and configuration files, and the sources that refer to them.

use crate::app::{InvalidPathId, PathId};
use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    Secret,
    Config,
}

/// Its text is the source without a version, such as `secret:/shop/password`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Name {
    pub kind: Kind,
    pub path: PathId,
}

/// The source of an app's secret, if that is stored here.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Source {
    pub(crate) name: Name,
    /// None: the current one.
    pub(crate) version: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidName {
    #[error("the path is missing; write one such as /shop/db-password")]
    NoPath,
    #[error("a path may only have small letters, digits, and single dots or dashes between them, but has '{0}'")]
    Segment(String),
    #[error("the path {0}")]
    Path(InvalidPathId),
    #[error("the version after '@' must be a number, but is '{0}'")]
    Version(String),
}

impl Kind {
    #[must_use]
    pub const fn noun(self) -> &'static str {
        match self {
            Self::Secret => "secret",
            Self::Config => "configuration file",
        }
    }

    /// How sources begin, and the name of the command.
    #[must_use]
    pub const fn word(self) -> &'static str {
        match self {
            Self::Secret => "secret",
            Self::Config => "config",
        }
    }

    /// The largest value. It has to fit into a task.
    #[must_use]
    pub const fn bytes_max(self) -> usize {
        match self {
            Self::Secret => 64 << 10,
            Self::Config => 128 << 10,
        }
    }
}

impl Name {
    pub fn new(kind: Kind, path: &str) -> Result<Self, InvalidName> {
        match PathId::parse(path) {
            Ok(path) if !path.is_root() => Ok(Self { kind, path }),
            Ok(_) | Err(InvalidPathId::Empty) => Err(InvalidName::NoPath),
            Err(InvalidPathId::Segment(part)) => Err(InvalidName::Segment(part)),
            Err(other) => Err(InvalidName::Path(other)),
        }
    }

    /// The name in a source, such as `secret:/shop/password@3`. None: it is another text.
    #[must_use]
    pub fn in_source(text: &str) -> Option<Self> {
        Source::valid(text).map(|source| source.name)
    }

    /// The name in a sentence.
    #[must_use]
    pub fn in_words(&self) -> String {
        format!("the {} {}", self.kind.noun(), self.path)
    }

    pub(crate) fn at(&self, version: u32) -> String {
        format!("{self}@{version}")
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind.word(), self.path)
    }
}

impl Source {
    /// None: it is another kind of source, such as a file.
    pub(crate) fn parse(text: &str) -> Option<Result<Self, InvalidName>> {
        let (word, rest) = text.split_once(':')?;
        let kind = [Kind::Secret, Kind::Config].into_iter().find(|kind| kind.word() == word)?;
        let (path, version) = rest.split_once('@').map_or((rest, None), |(path, version)| (path, Some(version)));
        let version = version.map(|text| text.parse().map_err(|_| InvalidName::Version(text.to_owned())));
        Some(version.transpose().and_then(|version| Ok(Self { name: Name::new(kind, path)?, version })))
    }

    /// None also if it is malformed.
    pub(crate) fn valid(text: &str) -> Option<Self> {
        Self::parse(text)?.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};

    #[test]
    fn sources_are_read_or_refused_with_the_cause() {
        let read = |text| Source::parse(text).map(|source| source.map(|one| (one.name.to_string(), one.version)));
        assert_eq!(read("secret:shop//x/../pw"), Some(Ok(("secret:/shop/pw".to_owned(), None))));
        assert_eq!(read("config:/nginx.conf@12"), Some(Ok(("config:/nginx.conf".to_owned(), Some(12)))));
        assert_eq!(read("secret:/@1"), Some(Err(InvalidName::NoPath)));
        assert_eq!(read("secret:/DB_PW"), Some(Err(InvalidName::Segment("DB_PW".to_owned()))));
        assert_eq!(read("secret:/pw@new"), Some(Err(InvalidName::Version("new".to_owned()))));
        for other in ["file:secret:/pw", "/shop/pw", "env:PW"] {
            assert_eq!(read(other), None);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_pinned_source_names_the_same(text in "(secret|config):[a-c/.@1\\-ä]{0,8}") {
            if let Some(source) = Source::valid(&text) {
                prop_assert_eq!(Source::valid(&source.name.at(7)), Some(Source { version: Some(7), ..source }));
            }
        }
    }
}
