//! Writes a task's bytes so that they cannot control a terminal.

use proffer_client::printable;
use std::io::{self, IsTerminal, Write};

/// The most bytes of numbers in one colour code.
const COLOUR_BYTES_MAX: usize = 64;

/// The code that switches all colours off.
const PLAIN: &str = "\x1b[0m";

/// Where a task's bytes go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sink {
    Stdout,
    Stderr,
}

/// An output for the bytes of a task. A terminal gets them as text with visible control characters. Files and pipes get
/// them unchanged.
#[derive(Debug)]
pub(crate) struct Screen {
    sink: Sink,
    /// None: it is no terminal.
    filter: Option<Filter>,
}

impl Screen {
    /// Standard output, for anybody's task.
    pub(crate) fn new() -> Self {
        Self::of(Sink::Stdout, false)
    }

    /// For the user's own command. It keeps colours, and the carriage returns of progress bars.
    pub(crate) fn with_colours(sink: Sink) -> Self {
        Self::of(sink, true)
    }

    fn of(sink: Sink, keeps_colours: bool) -> Self {
        let is_terminal = if sink == Sink::Stdout { io::stdout().is_terminal() } else { io::stderr().is_terminal() };
        Self { sink, filter: is_terminal.then(|| Filter { keeps_colours, ..Filter::default() }) }
    }

    /// Writes the next bytes at once.
    pub(crate) fn show(&mut self, bytes: &[u8]) -> io::Result<()> {
        let text = self.filter.as_mut().map(|filter| filter.text(bytes));
        self.emit(text.as_ref().map_or(bytes, String::as_bytes))
    }

    fn emit(&self, bytes: &[u8]) -> io::Result<()> {
        if self.sink == Sink::Stderr {
            return io::stderr().write_all(bytes);
        }
        let mut out = io::stdout().lock();
        out.write_all(bytes)?;
        out.flush()
    }
}

impl Write for Screen {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.show(bytes).map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        if let Some(filter) = self.filter.take() {
            self.emit(filter.end().as_bytes()).ok();
        }
    }
}

/// Turns the pieces of an output into text for a terminal.
#[derive(Debug, Default)]
struct Filter {
    keeps_colours: bool,
    has_coloured: bool,
    /// The beginning of a character, line end or colour code whose other bytes have not come yet.
    unfinished: Vec<u8>,
}

impl Filter {
    fn text(&mut self, bytes: &[u8]) -> String {
        let mut bytes = [&self.unfinished[..], bytes].concat();
        self.unfinished = bytes.split_off(bytes.len() - self.unfinished_length(&bytes));
        let text = String::from_utf8_lossy(&bytes).replace("\r\n", "\n");
        if self.keeps_colours { self.coloured(&text) } else { printable::lines(&text).into_owned() }
    }

    fn unfinished_length(&self, bytes: &[u8]) -> usize {
        let code = bytes.iter().rposition(|byte| *byte == 0x1b).map(|start| &bytes[start..]);
        match code {
            Some(code) if self.keeps_colours && colour_beginning(code) == code.len() => code.len(),
            _ if !self.keeps_colours && bytes.ends_with(b"\r") => 1,
            _ => bytes.utf8_chunks().last().map_or(0, |chunk| chunk.invalid().len()),
        }
    }

    fn coloured(&mut self, mut text: &str) -> String {
        let mut shown = String::with_capacity(text.len());
        while let Some(start) = text.find(['\x1b', '\r']) {
            let (before, rest) = text.split_at(start);
            let length = colour_beginning(rest.as_bytes());
            let is_colour = length >= 2 && rest.as_bytes().get(length) == Some(&b'm');
            let (control, after) = rest.split_at(if is_colour { length + 1 } else { 1 });
            shown.push_str(&printable::lines(before));
            shown.push_str(&if is_colour || control == "\r" { control.into() } else { printable::lines(control) });
            self.has_coloured |= is_colour;
            text = after;
        }
        shown.push_str(&printable::lines(text));
        shown
    }

    /// The bytes that were held back, and the end of all colours.
    fn end(self) -> String {
        let plain = if self.has_coloured { PLAIN } else { "" };
        format!("{}{plain}", printable::lines(&String::from_utf8_lossy(&self.unfinished)))
    }
}

/// How many of the first bytes can be a colour code without its final `m`.
fn colour_beginning(bytes: &[u8]) -> usize {
    let is_number = |byte: &&u8| matches!(byte, b'0'..=b'9' | b';' | b':');
    match bytes {
        [0x1b, b'[', rest @ ..] => 2 + rest.iter().take(COLOUR_BYTES_MAX).take_while(is_number).count(),
        [0x1b, ..] => 1,
        _ => 0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The text for these bytes. It must be the same wherever they are cut in two.
    fn shown(keeps_colours: bool, bytes: &[u8]) -> String {
        let cut_at = |place| {
            let mut filter = Filter { keeps_colours, ..Filter::default() };
            let (first, second) = bytes.split_at(place);
            [filter.text(first), filter.text(second), filter.end()].concat()
        };
        (1..bytes.len()).for_each(|place| assert_eq!(cut_at(place), cut_at(0), "cut at {place}"));
        cut_at(0)
    }

    #[test]
    fn a_terminal_gets_whole_characters_and_no_commands() {
        assert_eq!(shown(false, b"\x1b[2J\x1b[1m\xc3\xa4\xff.\r\n\r\xc3"), "␛[2J␛[1mä\u{fffd}.\n␍\u{fffd}");
    }

    #[test]
    fn an_own_command_keeps_only_colours_and_carriage_returns() {
        assert_eq!(shown(true, b"\x1b[1;31m1%\r2%\n"), "\x1b[1;31m1%\r2%\n\x1b[0m");
        assert_eq!(shown(true, b"\x1b]0;t\x07\x1b[2J\x1b[>4m\x1bm\rm\x1b[3"), "␛]0;t␇␛[2J␛[>4m␛m\rm␛[3");
    }
}
