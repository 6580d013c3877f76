//! Secrets that a task gets as files.

use crate::task::{Command, Uri};

/// The prefix of a [`Uri`] value that holds a secret as hexadecimal digits. On the wire, the secret has its own field,
/// but `Uri` belongs to the SDK and cannot gain one.
const SCHEME: &str = "secret:";

impl Uri {
    /// A secret file at a path in the sandbox, or at an absolute path. The agent keeps it outside the sandbox, and
    /// removes it when the task has ended.
    #[must_use]
    pub fn secret(path: impl Into<String>, content: &[u8]) -> Self {
        let digits = content.iter().flat_map(|byte| [byte >> 4, byte & 15]);
        let digits = digits.filter_map(|digit| char::from_digit(digit.into(), 16));
        let value = SCHEME.chars().chain(digits).collect();
        Self { value, extract: false, executable: false, cache: false, output_file: Some(path.into()), sha256: None }
    }

    /// Whether this is a secret file, whose value must never be shown.
    #[must_use]
    pub fn is_secret(&self) -> bool {
        self.value.starts_with(SCHEME)
    }

    /// The content of a secret file.
    #[must_use]
    pub fn secret_content(&self) -> Option<Vec<u8>> {
        let pairs = self.value.strip_prefix(SCHEME)?.as_bytes().chunks(2);
        pairs.map(|pair| u8::from_str_radix(str::from_utf8(pair).ok()?, 16).ok()).collect()
    }
}

impl Command {
    /// The secret files, as pairs of a path and its `Uri`.
    pub fn secret_files(&self) -> impl Iterator<Item = (&str, &Uri)> {
        self.uris.iter().filter(|uri| uri.is_secret()).filter_map(|uri| Some((uri.output_file.as_deref()?, uri)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_keeps_every_byte() {
        for content in [Vec::new(), (0..=u8::MAX).collect()] {
            assert_eq!(Uri::secret("key", &content).secret_content(), Some(content));
        }
    }
}
