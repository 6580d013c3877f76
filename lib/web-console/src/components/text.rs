//! Text that is fit for a page: without control characters, and of limited length.

use serde::Serialize;

/// The most characters of a name or a table cell.
const NAME_MAX: usize = 300;

/// The most characters of a sentence or a command.
const SENTENCE_MAX: usize = 4000;

/// One line of text. The template escapes it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Text(String);

impl Text {
    pub(crate) fn name(text: impl AsRef<str>) -> Self {
        Self(proffer_client::printable::line(text.as_ref(), NAME_MAX).into_owned())
    }

    pub(crate) fn sentence(text: impl AsRef<str>) -> Self {
        let text = text.as_ref();
        let start = &text[..text.floor_char_boundary(4 * (SENTENCE_MAX + 1))];
        Self(proffer_client::printable::line(&start.replace(['\n', '\t'], " "), SENTENCE_MAX).into_owned())
    }

    pub(crate) fn as_str(&self) -> &str {
        &self.0
    }
}

/// A message as a sentence: with a capital letter unless it begins with a name such as `user:alice`, and a full stop.
pub(crate) fn as_sentence(message: &str) -> String {
    let mut sentence = message.trim().to_owned();
    let first_word = sentence.split(' ').next().unwrap_or_default();
    if first_word.bytes().all(|letter| letter.is_ascii_lowercase())
        && let Some(first) = sentence.get_mut(..1)
    {
        first.make_ascii_uppercase();
    }
    if !sentence.ends_with(['.', '?', '!']) {
        sentence.push('.');
    }
    sentence
}

/// A name without the last 28 characters of a UUID in it. The first eight tell instances apart well enough.
pub(crate) fn abridged(name: &str) -> String {
    let is_uuid = |part: &[u8]| {
        let fits = |(at, byte): (usize, &u8)| {
            if [8, 13, 18, 23].contains(&at) { *byte == b'-' } else { byte.is_ascii_hexdigit() }
        };
        part.iter().enumerate().all(fits)
    };
    match name.as_bytes().windows(36).take(NAME_MAX).position(is_uuid) {
        Some(start) => format!("{}…{}", &name[..start + 8], &name[start + 36..]),
        None => name.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_uuid_in_a_name_is_shortened() {
        assert_eq!(abridged("wäb.78b7dff6-0e03-4034-8959-9bd7e4e146c2.main"), "wäb.78b7dff6….main");
        assert_eq!(abridged("78b7dff6-0e03-4034-8959-9bd7e4e146c"), "78b7dff6-0e03-4034-8959-9bd7e4e146c");
    }

    #[test]
    fn names_keep_their_letter_case_in_a_sentence() {
        assert_eq!(
            ["it waits", "user:joe may not.", "n1 is full"].map(as_sentence),
            ["It waits.", "user:joe may not.", "n1 is full."]
        );
    }
}
