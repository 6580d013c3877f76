//! Users' text without the characters that could control a terminal or reorder a page.

use std::borrow::Cow;

/// One line of at most `characters_max` characters, followed by `…` if it was longer. Control characters become
/// visible symbols, such as `␛`.
#[must_use]
pub fn line(text: &str, characters_max: usize) -> Cow<'_, str> {
    match text.char_indices().nth(characters_max) {
        Some((end, _)) => Cow::Owned(format!("{}…", replaced(&text[..end], &[]))),
        None => replaced(text, &[]),
    }
}

/// The same for text of any length, in which line feeds and tabs are kept.
#[must_use]
pub fn lines(text: &str) -> Cow<'_, str> {
    replaced(text, &['\n', '\t'])
}

fn replaced<'a>(text: &'a str, kept: &[char]) -> Cow<'a, str> {
    let symbol = |character: char| match character {
        _ if kept.contains(&character) => None,
        '\0'..='\x1f' => char::from_u32(0x2400 + u32::from(character)),
        '\x7f'..='\u{9f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => Some('\u{fffd}'),
        _ => None,
    };
    match text.chars().any(|character| symbol(character).is_some()) {
        true => Cow::Owned(text.chars().map(|character| symbol(character).unwrap_or(character)).collect()),
        false => Cow::Borrowed(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn control_characters_become_visible() {
        assert_eq!(line("a\x1b[2J\r\n\u{9b}\u{202e}ä", 20), "a␛[2J␍␊\u{fffd}\u{fffd}ä");
        assert_eq!(lines("a\tb\n\x07"), "a\tb\n␇");
    }

    #[test]
    fn a_long_line_is_cut() {
        assert_eq!((line("äöü", 2), line("äöü", 3)), ("äö…".into(), "äöü".into()));
    }
}
