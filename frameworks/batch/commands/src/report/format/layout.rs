//! The `--format`, `--Format` and `--sort` options of `squeue` and `sinfo`.

use proffer_client::printable;
use std::{borrow::Cow, iter::repeat_n};

/// The letter of a column that only `--Format` has.
pub(crate) const NO_LETTER: char = '\0';

/// The width in `--Format` unless a column has its own.
const DEFAULT_WIDTH: &str = "20";

/// The columns whose numbers are not cut if they are aligned to the right, as in Slurm.
const DURATIONS: [&str; 3] = ["TimeLeft", "TimeLimit", "TimeUsed"];

/// A column: its letter for `--format`, its name for `--Format`, its heading and its value.
pub(crate) type Column<T> = (char, &'static str, &'static str, fn(&T) -> String);

/// The columns of a line, with the texts between them.
pub(crate) struct Layout<T: 'static> {
    pieces: Vec<Piece<T>>,
    /// Unknown letters or names. As in Slurm, they are reported and the rest is printed.
    pub(crate) invalid: Vec<String>,
}

enum Piece<T: 'static> {
    Text(String),
    Cell(&'static Column<T>, Width),
}

/// The width and alignment of a cell.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Width {
    /// 0 means as wide as the value.
    pub(crate) characters: usize,
    pub(crate) is_right: bool,
}

/// A text without line breaks and other control characters.
pub(crate) fn one_line(text: &str) -> Cow<'_, str> {
    printable::line(text, usize::MAX)
}

/// A value for a line whose fields are separated by `|`.
pub(super) fn without_bars(value: String) -> String {
    if value.contains('|') { value.replace('|', "¦") } else { value }
}

impl Width {
    /// Reads `[.][DIGITS]`, and returns the text after it.
    fn read(text: &str) -> (Self, &str) {
        let digits = text.strip_prefix('.').unwrap_or(text);
        let rest = digits.trim_start_matches(|c: char| c.is_ascii_digit());
        let characters = digits[..digits.len() - rest.len()].parse::<u16>().unwrap_or(0).into();
        (Self { characters, is_right: text.starts_with('.') }, rest)
    }

    /// Appends the value, cut or padded, and without control characters.
    pub(crate) fn write(self, output: &mut String, value: &str) {
        let value = &*one_line(value);
        let cut = value.char_indices().nth(self.characters).filter(|_| self.characters > 0);
        let value = cut.map_or(value, |(end, _)| &value[..end]);
        let padding = self.characters.saturating_sub(value.chars().count());
        output.extend(repeat_n(' ', if self.is_right { padding } else { 0 }));
        output.push_str(value);
        output.extend(repeat_n(' ', if self.is_right { 0 } else { padding }));
    }
}

impl<T> Layout<T> {
    /// Reads a format such as `%.18i %j`.
    pub(crate) fn of_letters(format: &str, columns: &'static [Column<T>]) -> Self {
        if format == "%all" {
            let all =
                columns.iter().filter(|(letter, ..)| *letter != NO_LETTER).map(|(letter, ..)| format!("%{letter}"));
            return Self::of_letters(&all.collect::<Vec<_>>().join("|"), columns);
        }
        let mut parts = format.split('%');
        let mut layout =
            Self { pieces: vec![Piece::Text(parts.next().unwrap_or_default().to_owned())], invalid: Vec::new() };
        for part in parts.filter(|part| !part.is_empty()) {
            let (width, rest) = Width::read(part.trim_start_matches('#'));
            if let Some(column) = columns.iter().find(|(letter, ..)| rest.starts_with(*letter)) {
                layout.pieces.extend([Piece::Cell(column, width), Piece::Text(rest[1..].to_owned())]);
            } else {
                layout.pieces.push(Piece::Text(format!("%{part}")));
                layout.invalid.push(rest.chars().take(1).collect());
            }
        }
        layout
    }

    /// Reads a format such as `JobID:.10|,Name`.
    pub(crate) fn of_names(format: &str, columns: &'static [Column<T>]) -> Self {
        if format.eq_ignore_ascii_case("all") {
            return Self::of_letters("%all", columns);
        }
        let mut layout = Self { pieces: Vec::new(), invalid: Vec::new() };
        for part in format.split(',').filter(|part| !part.is_empty()) {
            let (wanted, size) = part.split_once(':').unwrap_or((part, DEFAULT_WIDTH));
            let (width, suffix) = Width::read(size);
            match columns.iter().find(|(_, name, ..)| name.eq_ignore_ascii_case(wanted.trim())) {
                Some(column) => layout.pieces.extend([Piece::Cell(column, width), Piece::Text(suffix.to_owned())]),
                None => layout.invalid.push(wanted.to_owned()),
            }
        }
        layout
    }

    pub(crate) fn columns(&self) -> impl Iterator<Item = &'static Column<T>> {
        self.pieces.iter().filter_map(|piece| if let Piece::Cell(column, _) = piece { Some(*column) } else { None })
    }

    /// The lines for these rows.
    pub(crate) fn render<'a>(&self, rows: impl IntoIterator<Item = &'a T>, has_header: bool) -> String {
        let mut output = String::new();
        let has_bars = self.pieces.iter().any(|piece| matches!(piece, Piece::Text(text) if text.contains('|')));
        for row in has_header.then_some(None).into_iter().chain(rows.into_iter().map(Some)) {
            for piece in &self.pieces {
                match (piece, row) {
                    (Piece::Text(text), _) => output.push_str(text),
                    (Piece::Cell((_, _, heading, _), width), None) => width.write(&mut output, heading),
                    (Piece::Cell((_, name, _, value), width), Some(row)) => {
                        let text = if has_bars { without_bars(value(row)) } else { value(row) };
                        let least = if width.is_right && DURATIONS.contains(name) && text.contains(':') {
                            text.len()
                        } else {
                            0
                        };
                        Width { characters: width.characters.max(least), ..*width }.write(&mut output, &text);
                    }
                }
            }
            output.push('\n');
        }
        output
    }
}

/// Sorts by an order such as `P,-t`. `number` gives the value of columns whose text would sort wrongly.
pub(crate) fn sorted<'a, T>(
    rows: &'a [T],
    order: &str,
    columns: &[Column<T>],
    number: fn(char, &T) -> Option<i128>,
) -> Vec<&'a T> {
    let mut rows: Vec<&T> = rows.iter().collect();
    for (position, wanted) in order.char_indices().rev() {
        let Some((.., value)) = columns.iter().find(|(letter, ..)| *letter == wanted) else { continue };
        let key = |row: &T| number(wanted, row).map_or_else(|| natural(value(row)), |number| (String::new(), number));
        if order[..position].ends_with('-') {
            rows.sort_by_cached_key(|row| std::cmp::Reverse(key(row)));
        } else {
            rows.sort_by_cached_key(|row| key(row));
        }
    }
    rows
}

/// A sort key that puts `n2` before `n10`.
pub(crate) fn natural(mut text: String) -> (String, i128) {
    let length = text.trim_end_matches(|c: char| c.is_ascii_digit()).len();
    let number = text[length..].parse().unwrap_or(-1);
    text.truncate(length);
    (text, number)
}

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: &[Column<&str>] = &[('j', "Name", "NAME", |name| (*name).to_owned())];

    #[test]
    fn cells_are_cut_and_padded_as_in_slurm() {
        let layout = Layout::of_letters("a%2j %%%.5j %-5j|%.j", COLUMNS);
        assert_eq!(layout.render(&["rép"], true), "aNA  NAME %-5j|NAME\naré   rép %-5j|rép\n");
        assert_eq!(layout.invalid, ["-"]);
        let layout = Layout::of_names("name:.3|,NAME:|,other,Name", COLUMNS);
        assert_eq!(layout.render(&["x"], false), format!("  x|x|{:20}\n", "x"));
    }

    #[test]
    fn a_name_adds_no_line_and_no_column() {
        let render = |format| Layout::of_letters(format, COLUMNS).render(&["a|b\n\x1b[2J"], false);
        assert_eq!([render("%j|"), render("%j")], ["a¦b␊␛[2J|\n", "a|b␊␛[2J\n"]);
    }

    #[test]
    fn durations_are_not_cut() {
        const LIMIT: &[Column<&str>] = &[('l', "TimeLimit", "TIME_LIMIT", |limit| (*limit).to_owned())];
        let lines = Layout::of_letters("%.5l", LIMIT).render(&["1-02:00:00", "5:00", "UNLIMITED"], false);
        assert_eq!(lines, "1-02:00:00\n 5:00\nUNLIM\n");
    }

    #[test]
    fn numbers_in_names_sort_by_value() {
        assert_eq!(sorted(&["n2", "a", "n10"], "-j", COLUMNS, |_, _| None), [&"n10", &"n2", &"a"]);
    }
}
