//! The text of tokens: `proffer.KIND.FINGERPRINT[_FINGERPRINT…].SECRET`.
//!
//! The fingerprints name the certificate authorities of the cluster, so a client can check a server before it shows the
//! token. A task's secret also says which task it is, and one from a login node names its user.

use crate::Kind;
use std::{fmt, str::FromStr};

pub const PREFIX: &str = "proffer.";

pub const FINGERPRINT_DIGITS: usize = 32;

pub const SECRET_DIGITS: usize = 48;

pub const BYTES_MAX: usize = 2048;

/// Stands among the fingerprints of a task's token while its cluster is not secured. Some servers may have no
/// certificate then, so the task may also talk to them without TLS and without its token.
pub const UNSECURED: &str = "00000000000000000000000000000000";

pub const TASK_VARIABLE: &str = "PROFFER_TASK_TOKEN";

pub const VARIABLE: &str = "PROFFER_TOKEN";

/// A token. `Debug` and `Display` hide its secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    pub kind: Kind,
    /// Of the public keys of the cluster's certificate authorities.
    pub fingerprints: Vec<String>,
    /// Hexadecimal digits.
    pub secret: String,
}

/// Why a text is no token. It never repeats the text.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum InvalidToken {
    #[error("this is not a Proffer token; tokens begin with \"proffer.\"")]
    Foreign,
    #[error("the token is cut off or damaged; copy all of it again")]
    Damaged,
}

impl Token {
    /// The whole text, with the secret.
    #[must_use]
    pub fn reveal(&self) -> String {
        format!("{PREFIX}{}.{}.{}", self.kind, self.fingerprints.join("_"), self.secret)
    }
}

/// Takes a token as it is copied and saved: with quotes, line breaks, a byte order mark, or in upper case.
impl FromStr for Token {
    type Err = InvalidToken;

    fn from_str(text: &str) -> Result<Self, InvalidToken> {
        if text.len() > 2 * BYTES_MAX {
            return Err(InvalidToken::Foreign);
        }
        let text =
            text.replace(|one: char| one.is_whitespace() || "\"'\u{feff}".contains(one), "").to_ascii_lowercase();
        let parts: Vec<&str> = text.strip_prefix(PREFIX).ok_or(InvalidToken::Foreign)?.split('.').collect();
        let [kind, fingerprints, secret] = parts[..] else { return Err(InvalidToken::Damaged) };
        let kind = Kind::named(kind).filter(|kind| *kind != Kind::Anonymous).ok_or(InvalidToken::Damaged)?;
        let is_hexadecimal = |text: &str| text.bytes().all(|digit| digit.is_ascii_hexdigit());
        let is_whole = fingerprints.split('_').all(|one| one.len() == FINGERPRINT_DIGITS && is_hexadecimal(one))
            && is_hexadecimal(secret)
            && (secret.len() == SECRET_DIGITS
                || matches!(kind, Kind::Task | Kind::User) && secret.len() > SECRET_DIGITS);
        let fingerprints = fingerprints.split('_').map(str::to_owned).collect();
        is_whole.then(|| Self { kind, fingerprints, secret: secret.to_owned() }).ok_or(InvalidToken::Damaged)
    }
}

impl fmt::Display for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}.***", self.kind)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn token() -> Token {
        Token { kind: Kind::Agent, fingerprints: vec!["a".repeat(32), "b".repeat(32)], secret: "c".repeat(48) }
    }

    #[test]
    fn a_token_is_read_however_it_was_saved() {
        let text = token().reveal();
        let wrapped = format!("{}\n  {}", &text[..40], &text[40..]);
        for saved in [format!("\u{feff}{text}\r\n"), format!("'{text}'"), text.to_uppercase(), wrapped] {
            assert_eq!(saved.parse(), Ok(token()));
        }
        assert!(!format!("{0} {0:?}", token()).contains("ccc"));
    }

    #[test]
    fn a_token_that_is_cut_anywhere_is_refused() {
        let text = token().reveal();
        for length in PREFIX.len()..text.len() {
            assert_eq!(text[..length].parse::<Token>(), Err(InvalidToken::Damaged));
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn a_changed_token_is_refused_or_written_the_same(at in 0..120_usize, inserted in ".{0,3}") {
            let mut text = token().reveal();
            text.replace_range(at..=at, &inserted);
            if let Ok(read) = text.parse::<Token>() {
                prop_assert_eq!(read.reveal().parse(), Ok(read));
            }
        }
    }
}
