//! Emulates a terminal, and describes the lines that have changed for the page's script.

use serde::Serialize;
use std::num::NonZeroU16;
use vt100::{Cell, Color, Parser};

const SIDE_MIN: u16 = 4;
const ROWS_MAX: u16 = 150;
const COLUMNS_MAX: u16 = 400;

/// The lines above the screen that the viewer can scroll back to.
const SCROLLBACK_LINES: usize = 500;

/// The sixteen basic colours, readable on the terminal's dark background.
const BASIC_COLORS: [u32; 16] = [
    0x1b1e24, 0xf2707a, 0x5fcf9a, 0xe5b567, 0x6d93ff, 0xc792ea, 0x56c2d0, 0xc9cdd5, 0x7d8695, 0xff9aa0, 0x8ae6b8,
    0xffd68a, 0x9db8ff, 0xdfb5f7, 0x8adfe9, 0xffffff,
];

/// The size of a terminal, within limits that bound its memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Size {
    pub(super) rows: NonZeroU16,
    pub(super) columns: NonZeroU16,
}

impl Size {
    pub(super) fn new(rows: u16, columns: u16) -> Self {
        let within = |side: u16, max| NonZeroU16::new(side.clamp(SIDE_MIN, max)).unwrap_or(NonZeroU16::MIN);
        Self { rows: within(rows, ROWS_MAX), columns: within(columns, COLUMNS_MAX) }
    }
}

pub(super) struct Screen {
    parser: Parser,
    /// The lines that the page shows.
    shown: Vec<Vec<Span>>,
}

/// What the page must change, and the modes that decide what its keys send.
#[derive(Debug, Serialize)]
pub(super) struct Update {
    rows: u16,
    lines: Vec<(u16, Vec<Span>)>,
    application_cursor: bool,
    bracketed_paste: bool,
}

/// Neighbouring characters that look alike.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
struct Span {
    text: String,
    classes: String,
    /// As in CSS. Empty: the terminal's own.
    color: String,
    background: String,
}

impl Screen {
    pub(super) fn new(size: Size) -> Self {
        Self { parser: Parser::new(size.rows, size.columns, SCROLLBACK_LINES), shown: Vec::new() }
    }

    pub(super) fn resize(&mut self, size: Size) {
        self.parser.set_size(size.rows, size.columns);
    }

    /// Moves the view up by so many lines, or down if the number is negative.
    pub(super) fn scroll(&mut self, lines: isize) {
        let screen = self.parser.screen_mut();
        screen.set_scrollback(screen.scrollback().saturating_add_signed(lines));
    }

    /// Takes the program's next output.
    pub(super) fn update(&mut self, output: &[u8]) -> Update {
        self.parser.process(output);
        let screen = self.parser.screen();
        let rows = screen.size().0.get();
        let current: Vec<Vec<Span>> = (0..rows).map(|row| line(screen, row)).collect();
        let changed = (0..rows).zip(&current).filter(|(row, line)| self.shown.get(usize::from(*row)) != Some(*line));
        let lines = changed.map(|(row, line)| (row, line.clone())).collect();
        self.shown = current;
        Update {
            rows,
            lines,
            application_cursor: screen.application_cursor(),
            bracketed_paste: screen.bracketed_paste(),
        }
    }
}

fn line(screen: &vt100::Screen, row: u16) -> Vec<Span> {
    let cursor = (!screen.hide_cursor() && screen.scrollback() == 0).then(|| screen.cursor_position());
    let mut spans: Vec<Span> = Vec::new();
    for column in 0..screen.size().1.get() {
        let Some(cell) = screen.cell(row, column).filter(|cell| !cell.is_wide_continuation()) else { continue };
        let next = span(cell, cursor == Some((row, column)));
        match spans.last_mut() {
            Some(last) if !cell.is_wide() && last.looks() == next.looks() => last.text.push_str(&next.text),
            _ => spans.push(next),
        }
    }
    // Copied lines should not end in spaces.
    if let Some(last) = spans.last_mut().filter(|last| last.looks() == [""; 3]) {
        last.text.truncate(last.text.trim_end().len());
    }
    spans.retain(|span| !span.text.is_empty());
    spans
}

impl Span {
    fn looks(&self) -> [&str; 3] {
        [&self.classes, &self.color, &self.background]
    }
}

fn span(cell: &Cell, is_cursor: bool) -> Span {
    let classes = [
        ("bold", cell.bold()),
        ("dim", cell.dim()),
        ("italic", cell.italic()),
        ("underline", cell.underline()),
        ("wide", cell.is_wide()),
        ("cursor", is_cursor),
    ];
    let classes: Vec<&str> = classes.into_iter().filter_map(|(name, is_set)| is_set.then_some(name)).collect();
    let (color, background) = match cell.inverse() {
        true => (css(cell.bgcolor(), "var(--screen)"), css(cell.fgcolor(), "var(--letters)")),
        false => (css(cell.fgcolor(), ""), css(cell.bgcolor(), "")),
    };
    let text = if cell.has_contents() { cell.contents() } else { " " };
    Span { text: text.to_owned(), classes: classes.join(" "), color, background }
}

/// Above the basic colours, the 256 have a cube of six levels per channel, and then 24 greys.
fn css(color: Color, default: &str) -> String {
    let level = |step: u8| if step == 0 { 0 } else { 55 + 40 * step };
    let [red, green, blue] = match color {
        Color::Default => return default.to_owned(),
        Color::Idx(index @ ..16) => return format!("#{:06x}", BASIC_COLORS[usize::from(index)]),
        Color::Idx(index @ 16..232) => [36, 6, 1].map(|weight| level((index - 16) / weight % 6)),
        Color::Idx(index) => [8 + 10 * (index - 232); 3],
        Color::Rgb(red, green, blue) => [red, green, blue],
    };
    format!("#{red:02x}{green:02x}{blue:02x}")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(update: &Update) -> Vec<String> {
        let text = |spans: &[Span]| spans.iter().map(|span| span.text.as_str()).collect::<Vec<_>>().join("|");
        update.lines.iter().map(|(row, spans)| format!("{row} {}", text(spans))).collect()
    }

    #[test]
    fn only_changed_lines_are_sent() {
        let mut screen = Screen::new(Size::new(4, 20));
        let first = screen.update("\x1b[?25lone\r\n\x1b[1;38;5;196m<b>\x1b[m 日本".as_bytes());
        assert_eq!(texts(&first), ["0 one", "1 <b>| |日|本", "2 ", "3 "]);
        assert_eq!(first.lines[1].1[0].looks(), ["bold", "#ff0000", ""]);
        assert_eq!(texts(&screen.update(b"\x1b[1;2H\x1b[K")), ["0 o"]);
        assert_eq!(texts(&screen.update(b"")), [""; 0]);
    }

    #[test]
    fn earlier_lines_can_be_scrolled_to() {
        let mut screen = Screen::new(Size::new(4, 20));
        screen.update(b"a\r\nb\r\nc\r\nd\r\ne");
        screen.scroll(isize::MAX);
        assert_eq!(texts(&screen.update(b"")), ["0 a", "1 b", "2 c", "3 d"]);
        screen.scroll(isize::MIN);
        assert_eq!(texts(&screen.update(b"")), ["0 b", "1 c", "2 d", "3 e| "]);
    }

    #[test]
    fn every_size_and_colour_works() {
        let mut screen = Screen::new(Size::new(u16::MAX, u16::MAX));
        let colours: Vec<String> = (0..=255).map(|index| format!("\x1b[7;38;5;{index}m日")).collect();
        assert_eq!(screen.update(colours.concat().as_bytes()).rows, ROWS_MAX);
        screen.resize(Size::new(0, 0));
        assert_eq!(screen.update("日本語\x1b[65535@\x1b[65535L".as_bytes()).rows, SIDE_MIN);
    }
}
