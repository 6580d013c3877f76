//! The numbers of events.

use std::{fmt, str::FromStr};

/// The number of an event: counted from 1 in each term of a leader. Numbers of another term say nothing here.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct EventId {
    /// Whose term.
    pub term: u64,
    /// Which event of it.
    pub number: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is not an event id; send back the last `id:` that was received, such as 3-17")]
pub struct InvalidEventId(pub String);

impl fmt::Display for EventId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}", self.term, self.number)
    }
}

impl FromStr for EventId {
    type Err = InvalidEventId;

    fn from_str(text: &str) -> Result<Self, InvalidEventId> {
        let number = |part: &str| part.bytes().all(|byte| byte.is_ascii_digit()).then(|| part.parse().ok())?;
        let (term, rest) = text.trim().split_once('-').ok_or_else(|| InvalidEventId(text.to_owned()))?;
        match (number(term), number(rest)) {
            (Some(term), Some(number)) => Ok(Self { term, number }),
            _ => Err(InvalidEventId(text.to_owned())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_read_as_they_are_written() {
        let id = EventId { term: 7, number: 12 };
        assert_eq!(id.to_string().parse(), Ok(id));
        for wrong in ["", "7", "7-", "-7", "a-1", "7--1", "7-1-2", "+7-1", "99999999999999999999-1"] {
            assert!(wrong.parse::<EventId>().is_err(), "{wrong}");
        }
    }
}
