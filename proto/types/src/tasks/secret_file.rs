//! Secrets that a task gets as files.

use crate::task::{Command, Uri};

/// A [`Uri`] whose `value` starts with this prefix holds a secret. The secret follows the prefix as hexadecimal digits.
///
/// Protocol messages have a separate field for the secret, but `Uri` cannot get one. The SDK exports the struct, so a
/// new field would break the code of users.
const SCHEME: &str = "secret:";

impl Uri {
    /// Creates a secret file that the task sees at `path`, which is absolute or relative to the sandbox. The agent
    /// stores the content outside the sandbox, and removes the content when the task has ended.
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
    /// The command's secret files, each as a pair of the file's path and the file's `Uri`.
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
