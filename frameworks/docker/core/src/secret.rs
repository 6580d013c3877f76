//! Random ids and signatures, derived from secret text.

use sha2::{Digest, Sha256};
use std::fmt::{self, Write};

#[derive(Clone, PartialEq, Eq)]
pub(crate) struct Secret(pub(crate) String);

impl Secret {
    /// 64 hexadecimal digits. The inner hash has a fixed length, so nobody can extend a signed text.
    pub(crate) fn sign(&self, text: &str) -> String {
        let digest = Sha256::new().chain_update(&self.0).chain_update(Sha256::digest(text)).finalize();
        digest.iter().fold(String::with_capacity(64), |mut digits, byte| {
            // Writing to a string cannot fail.
            let _ = write!(digits, "{byte:02x}");
            digits
        })
    }
}

impl fmt::Debug for Secret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Secret")
    }
}

/// A sequence of values that cannot be guessed without the seed.
#[derive(Debug)]
pub(crate) struct Ids {
    seed: Secret,
    drawn: u64,
}

impl Ids {
    pub(crate) const fn new(seed: String) -> Self {
        Self { seed: Secret(seed), drawn: 0 }
    }

    /// Up to 64 hexadecimal digits.
    pub(crate) fn digits(&mut self, count: usize) -> String {
        self.drawn += 1;
        let mut digits = self.seed.sign(&self.drawn.to_string());
        digits.truncate(count);
        digits
    }

    pub(crate) fn number(&mut self) -> u64 {
        u64::from_str_radix(&self.digits(16), 16).unwrap_or_default()
    }
}
