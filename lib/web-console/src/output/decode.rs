//! From the bytes that a task wrote to text for a page.

use super::TAIL_BYTES;
use proffer_proto::v1::FileChunk;

/// Decodes the chunks of one file, in order.
#[derive(Debug, Default)]
pub(super) struct Decoder {
    /// The first bytes of a character, or a carriage return, whose rest is in the next chunk.
    pending: Vec<u8>,
}

impl Decoder {
    /// The end of a text that is complete.
    pub(super) fn whole(text: &str) -> String {
        clean(&text[text.ceil_char_boundary(text.len().saturating_sub(TAIL_BYTES.into()))..])
    }

    /// The next text, and the position in the file behind it.
    pub(super) fn push(&mut self, chunk: &FileChunk) -> (String, i64) {
        let mut bytes = std::mem::take(&mut self.pending);
        bytes.extend_from_slice(&chunk.bytes);
        let unfinished = match bytes.utf8_chunks().last().map(|last| last.invalid()) {
            _ if bytes.ends_with(b"\r") => 1,
            Some(rest) if str::from_utf8(rest).is_err_and(|error| error.error_len().is_none()) => rest.len(),
            _ => 0,
        };
        self.pending = bytes.split_off(bytes.len() - unfinished);
        let offset = chunk.offset.saturating_sub(unfinished as u64);
        (clean(&String::from_utf8_lossy(&bytes)), i64::try_from(offset).unwrap_or(i64::MAX))
    }
}

/// Drops colours, ends a line at a carriage return, and makes other control characters visible.
fn clean(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace('\r', "\n");
    let mut parts = text.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.trim_start_matches(|letter: char| letter.is_ascii_digit() || letter == ';').strip_prefix('m') {
            Some(rest) => plain.push_str(rest),
            None => plain.extend(["\x1b[", part]),
        }
    }
    proffer_client::printable::lines(&plain).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn colours_are_dropped_and_other_controls_shown() {
        assert_eq!(clean("\x1b[1;31mred\x1b[m\r\n\x1b[2J\x07a\rb"), "red\n␛[2J␇a\nb");
    }

    #[test]
    fn the_text_is_the_same_wherever_the_chunks_end() {
        let bytes = [b"a\r\n".as_slice(), "ä€😀".as_bytes(), b"\xff\xe2z"].concat();
        for cut in 0..=bytes.len() {
            let chunk =
                |from, to| FileChunk { bytes: bytes[from..to].to_vec().into(), offset: to as u64, entries: vec![] };
            let mut decoder = Decoder::default();
            let (first, resume) = decoder.push(&chunk(0, cut));
            let (second, _) = decoder.push(&chunk(cut, bytes.len()));
            assert_eq!(format!("{first}{second}"), "a\nä€😀\u{fffd}\u{fffd}z");
            let resumed = Decoder::default().push(&chunk(usize::try_from(resume).unwrap(), bytes.len()));
            assert_eq!(resumed.0, second, "a new connection continues at the position");
        }
    }
}
