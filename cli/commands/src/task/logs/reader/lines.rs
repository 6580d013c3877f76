//! Shows the outputs of several tasks together, with a prefix before each line.

use super::Screen;
use std::io;

/// An unfinished line is shown when it has this many bytes.
const LINE_BYTES_MAX: usize = 64 << 10;

/// One task's output. With a prefix only whole lines are shown, so that those of other tasks cannot land inside them.
/// Without a prefix the bytes pass at once.
#[derive(Debug)]
pub(crate) struct Lines {
    screen: Screen,
    prefix: String,
    unfinished: Vec<u8>,
}

impl Lines {
    pub(crate) const fn new(screen: Screen, prefix: String) -> Self {
        Self { screen, prefix, unfinished: Vec::new() }
    }

    pub(crate) fn write(&mut self, bytes: &[u8]) -> io::Result<()> {
        if self.prefix.is_empty() {
            return self.screen.show(bytes);
        }
        let text = self.finished(bytes);
        self.screen.show(&text)
    }

    /// Shows a last line that the task did not finish.
    pub(crate) fn end(&mut self) -> io::Result<()> {
        if self.unfinished.is_empty() { Ok(()) } else { self.write(b"\n") }
    }

    /// The lines that these bytes finish.
    fn finished(&mut self, bytes: &[u8]) -> Vec<u8> {
        let mut text = Vec::new();
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.unfinished.extend_from_slice(piece);
            if !piece.ends_with(b"\n") {
                if self.unfinished.len() < LINE_BYTES_MAX {
                    break;
                }
                self.unfinished.push(b'\n');
            }
            text.extend_from_slice(self.prefix.as_bytes());
            text.append(&mut self.unfinished);
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_lines_are_shown() {
        let mut lines = Lines::new(Screen::new(), "t | ".to_owned());
        assert_eq!(lines.finished(b"one\ntw"), b"t | one\n");
        assert_eq!(lines.finished(b"o"), b"");
        assert_eq!(lines.finished(b"\n\n"), b"t | two\nt | \n");
        assert_eq!(lines.finished(&vec![b'x'; LINE_BYTES_MAX]).len(), LINE_BYTES_MAX + 5);
    }
}
