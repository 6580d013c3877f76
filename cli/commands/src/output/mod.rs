//! What commands print: tables for people, JSON for programs.
//!
//! Tables and text may contain users' words, so their control characters are made visible and their length is limited.

pub mod destination;
pub(crate) mod outage;
pub(crate) mod polling;

use comfy_table::{Cell, CellAlignment, Table, presets};
use proffer_client::printable;
use serde_json::Value;
use std::io::{self, IsTerminal, Write};

/// The most characters of a cell. A long cell widens its column in every row, unless that column is the last.
const CELL_MAX: usize = 300;
const LAST_CELL_MAX: usize = 2000;

/// The most characters of a line of text.
const LINE_MAX: usize = 10_000;

/// How a command prints.
#[derive(Debug, Clone, Copy)]
pub struct Output {
    json: bool,
}

/// Something that lists show.
pub trait Listed {
    /// The heads of its columns; those of numbers begin with `#`.
    const COLUMNS: &'static [&'static str];

    /// What it shows to people.
    fn cells(&self) -> Vec<String>;

    /// What it says to programs.
    fn json(&self) -> Value;
}

impl Output {
    pub const fn new(json: bool) -> Self {
        Self { json }
    }

    /// Prints a list as a whole.
    pub fn list<T: Listed>(self, items: &[T]) -> io::Result<()> {
        if self.json {
            return self.value(&Value::Array(items.iter().map(Listed::json).collect()));
        }
        text(&table(T::COLUMNS, items.iter().map(Listed::cells)))
    }

    /// Prints a list again that changed: on a terminal in place of the one before.
    pub(crate) fn refresh<T: Listed>(self, items: &[T]) -> io::Result<()> {
        if self.json {
            let line = Value::Array(items.iter().map(Listed::json).collect()).to_string();
            return raw(&line);
        }
        redraw(&table(T::COLUMNS, items.iter().map(Listed::cells)))
    }

    /// Prints one value as JSON.
    pub fn value(self, value: &Value) -> io::Result<()> {
        raw(&format!("{value:#}"))
    }
}

/// Prints text for people, and the end of its line.
pub fn text(text: &str) -> io::Result<()> {
    raw(&sanitised(text))
}

/// Prints a new version of a text: on a terminal in place of the previous one, elsewhere after an empty line.
pub(crate) fn redraw(text: &str) -> io::Result<()> {
    let lead = if io::stdout().is_terminal() { "\x1b[H\x1b[2J" } else { "\n" };
    raw(&format!("{lead}{}", sanitised(text)))
}

fn sanitised(text: &str) -> String {
    let lines = text.split('\n').map(|line| match line.char_indices().nth(LINE_MAX) {
        Some(_) => printable::line(line, LINE_MAX),
        None => printable::lines(line),
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Prints text unchanged, and the end of its line. For JSON.
pub(crate) fn raw(text: &str) -> io::Result<()> {
    let mut out = io::stdout().lock();
    out.write_all(text.as_bytes())?;
    out.write_all(b"\n")?;
    out.flush()
}

/// A table without borders.
pub fn table(columns: &[&str], rows: impl Iterator<Item = Vec<String>>) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING);
    let is_number: Vec<bool> = columns.iter().map(|column| column.starts_with('#')).collect();
    let cell = |index: usize, text: String| {
        let right = is_number.get(index).copied().unwrap_or(false);
        let characters_max = if index + 1 == columns.len() { LAST_CELL_MAX } else { CELL_MAX };
        let text = printable::line(&text, characters_max);
        Cell::new(text).set_alignment(if right { CellAlignment::Right } else { CellAlignment::Left })
    };
    table.set_header(columns.iter().enumerate().map(|(index, head)| cell(index, head.replace('#', "").to_uppercase())));
    for row in rows {
        table.add_row(row.into_iter().enumerate().map(|(index, text)| cell(index, text)));
    }
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    let lines = table.lines().map(|line| line.trim_end().to_owned()).collect::<Vec<_>>();
    lines.join("\n")
}

/// Resources of the wire in their text form.
pub(crate) fn resources(wire: &[proffer_framework::operator::v1::Resource]) -> String {
    match proffer_proto::convert::resources_from_wire(wire.to_vec(), "resources") {
        Ok(resources) if resources.is_empty() => "-".to_owned(),
        Ok(resources) => resources.to_string(),
        Err(invalid) => invalid.to_string(),
    }
}

/// The same for tables: of what is reserved for a role together, since names of reservations are long.
pub(crate) fn amounts(wire: &[proffer_framework::operator::v1::Resource]) -> String {
    let mut wire = wire.to_vec();
    for resource in &mut wire {
        resource.volume_id = None;
        if let Some(reservation) = &mut resource.reservation {
            reservation.id.clear();
        }
    }
    resources(&wire)
}

/// How long ago this was, such as `5m`. It is one word, because scripts split a table's columns at spaces.
pub(crate) fn ago(since_ms: u64) -> String {
    let words = age(since_ms, proffer_client::datetime::now());
    words.split_once(' ').map(|(number, unit)| format!("{number}{unit:.1}")).unwrap_or(words)
}

/// The time between two moments, such as `5 minutes`.
pub(crate) fn age(since_ms: u64, now_ms: u64) -> String {
    proto_types::wording::span(std::time::Duration::from_millis(now_ms.saturating_sub(since_ms)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_age_is_one_word() {
        assert_eq!(ago(proffer_client::datetime::now() - 5 * 3_600_000), "5h");
    }

    #[test]
    fn tables_are_aligned_and_plain() {
        let rows = [vec!["a".to_owned(), "1".to_owned()], vec!["bcd".to_owned(), "100".to_owned()]];
        assert_eq!(table(&["name", "#count"], rows.into_iter()), "NAME  COUNT\na         1\nbcd     100");
    }

    #[test]
    fn users_text_cannot_control_the_terminal_or_fill_it() {
        let huge = "x".repeat(10 << 20);
        let shown = table(&["name", "note"], [vec![huge.clone(), "a\n\x1b[2J".to_owned()]].into_iter());
        assert_eq!(shown.lines().nth(1), Some(&*format!("{}…  a␊␛[2J", &huge[..CELL_MAX])));
        assert_eq!(sanitised(&format!("a\tb\x07\n{huge}\n")), format!("a\tb␇\n{}…\n", &huge[..LINE_MAX]));
    }

    #[test]
    fn what_is_reserved_for_a_role_is_shown_together() {
        let reservation = |id: &str, resources: &str, volume: &str| proto_types::ReservationInfo {
            id: id.parse().unwrap(),
            role: proto_types::Role::new("db").unwrap(),
            resources: resources.parse().unwrap(),
            volumes: [(volume.parse().unwrap(), proto_types::Scalar::from_units(10))].into(),
        };
        let mut own: proto_types::Resources = "cpus:1".parse().unwrap();
        own.add(&reservation("a", "cpus:2;disk:1", "v").makes());
        own.add(&reservation("b", "cpus:3", "w").makes());
        let wire = proffer_proto::convert::resources_to_wire(&own);
        assert_eq!(resources(&wire), own.to_string());
        assert_eq!(amounts(&wire), "cpus:1;cpus(db):5;disk(db):21");
    }
}
