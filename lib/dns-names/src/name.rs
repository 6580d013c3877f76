//! Domain names.

use std::{fmt, sync::Arc};

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    #[error("the name \"{}\" is longer than 253 characters", .0.escape_debug())]
    TooLong(String),
    #[error("the label \"{}\" must have 1 to 63 letters, digits, hyphens and underscores", .0.escape_debug())]
    Label(String),
}

/// A full name in lower case. It is stored with its last label first, so that the names of a domain sort together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Name(Arc<str>);

impl Name {
    /// Parses a name in upper or lower case, with or without the final dot.
    pub fn new(text: &str) -> Result<Self, NameError> {
        let text = text.strip_suffix('.').unwrap_or(text);
        if text.len() > 253 {
            return Err(NameError::TooLong(text.to_owned()));
        }
        let allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
        let fits = |label: &str| (1..=63).contains(&label.len()) && label.bytes().all(allowed);
        if let Some(label) = text.split('.').find(|label| !fits(label)) {
            return Err(NameError::Label(label.to_owned()));
        }
        Ok(Self(reversed(&text.to_ascii_lowercase()).into()))
    }

    #[must_use]
    pub fn is_within(&self, domain: &Self) -> bool {
        self.0.strip_prefix(&*domain.0).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    }

    /// Returns a key that sorts just before all names below this one. It is not a valid name itself.
    #[must_use]
    pub fn below(&self) -> Self {
        Self(format!("{}.", self.0).into())
    }

    /// Whether `other` is one of the names for which this key from [`Self::below`] stands.
    #[must_use]
    pub fn begins(&self, other: &Self) -> bool {
        other.0.starts_with(&*self.0)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&reversed(&self.0))
    }
}

fn reversed(text: &str) -> String {
    text.rsplit('.').collect::<Vec<_>>().join(".")
}
