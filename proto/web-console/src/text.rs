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
        Self(kit::printable::line(text.as_ref(), NAME_MAX).into_owned())
    }

    pub(crate) fn sentence(text: impl AsRef<str>) -> Self {
        let text = text.as_ref();
        let start = &text[..text.floor_char_boundary(4 * (SENTENCE_MAX + 1))];
        Self(kit::printable::line(&start.replace(['\n', '\t'], " "), SENTENCE_MAX).into_owned())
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
