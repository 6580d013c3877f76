//! A string type for ids, which are usually short and are often used as keys in lookups.

use std::{
    cmp::Ordering,
    hash::{Hash, Hasher},
    ops::Deref,
    sync::Arc,
};

/// The longest text that is stored inline, in bytes.
const INLINE_MAX: usize = 15;

/// A string that sorts and hashes like `str`, and is fast to compare if it is short.
///
/// Most of the time of a lookup in a table is spent on comparing ids. This type compares short strings as two integers.
/// The usual libraries for small strings call `memcmp` instead, which is slower.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum ShortText {
    /// The text's bytes, padded with zeroes. A text that contains a zero byte is never stored inline.
    Inline([u8; INLINE_MAX]),
    /// A text on the heap. `Arc<String>` is a thin pointer, unlike `Arc<str>`, so the whole enum takes 16 bytes.
    Long(Arc<String>),
}

/// Converts the bytes into a pair of integers. Comparing two such pairs gives the same result as comparing the texts.
///
/// The integers hold the first 8 and the last 8 of the 15 bytes, so the middle byte is in both.
#[inline]
fn numbers(bytes: &[u8; INLINE_MAX]) -> (u64, u64) {
    let number = |chunk: Option<&[u8; 8]>| chunk.map_or(0, |chunk| u64::from_be_bytes(*chunk));
    (number(bytes.first_chunk()), number(bytes.last_chunk()))
}

impl ShortText {
    #[inline]
    fn bytes(&self) -> &[u8] {
        match self {
            Self::Inline(bytes) => {
                let (first, last) = numbers(bytes);
                let padding = if last == 0 { 7 + first.trailing_zeros() / 8 } else { last.trailing_zeros() / 8 };
                &bytes[..INLINE_MAX - padding as usize]
            }
            Self::Long(text) => text.as_bytes(),
        }
    }
}

impl From<&str> for ShortText {
    #[inline]
    fn from(text: &str) -> Self {
        if text.len() > INLINE_MAX || text.as_bytes().contains(&0) {
            return Self::Long(Arc::new(text.to_owned()));
        }
        let mut bytes = [0; INLINE_MAX];
        bytes[..text.len()].copy_from_slice(text.as_bytes());
        Self::Inline(bytes)
    }
}

impl Deref for ShortText {
    type Target = str;

    #[inline]
    fn deref(&self) -> &str {
        match self {
            Self::Inline(_) => str::from_utf8(self.bytes()).unwrap_or_else(|_| unreachable!("copied from a whole str")),
            Self::Long(text) => text,
        }
    }
}

impl Ord for ShortText {
    #[inline]
    fn cmp(&self, other: &Self) -> Ordering {
        match (self, other) {
            (Self::Inline(mine), Self::Inline(theirs)) => numbers(mine).cmp(&numbers(theirs)),
            _ => self.bytes().cmp(other.bytes()),
        }
    }
}

impl PartialOrd for ShortText {
    #[inline]
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl Hash for ShortText {
    #[inline]
    fn hash<H: Hasher>(&self, state: &mut H) {
        // This hashes like `str`, but skips the UTF-8 check that a conversion to `str` would need.
        state.write(self.bytes());
        state.write_u8(0xff);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};

    #[test]
    fn texts_of_every_length_read_hash_and_order_like_str() {
        let ends = ["", "a", "b", "é", "\0", "-z"];
        let texts: Vec<String> = (0..18).flat_map(|length| ends.map(|end| "a".repeat(length) + end)).collect();
        for text in &texts {
            let short = ShortText::from(text.as_str());
            assert_eq!(&*short, text);
            let hasher = BuildHasherDefault::<DefaultHasher>::default();
            assert_eq!(hasher.hash_one(&short), hasher.hash_one(text));
            for other in &texts {
                let theirs = ShortText::from(other.as_str());
                assert_eq!((short.cmp(&theirs), short == theirs), (text.cmp(other), text == other));
            }
        }
    }
}
