//! The smallest part of a page: a word, link, state or amount in a table, a fact or a sentence.

use super::text::Text;
use crate::{clock, places::is_safe};
use proffer_proto::v1;
use proto_types::wording;
use serde::Serialize;

/// The colour of a state. Only `Bad` and `Warn` mean that somebody should act. The worse one sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Tone {
    /// Failing now.
    Bad,
    /// Needs attention soon.
    Warn,
    /// On its way, such as starting or waiting.
    Busy,
    Good,
    /// Over, or switched off.
    Off,
}

/// Shares of a whole in percent: pale for what is requested, and blue for what is used.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(crate) struct Bar {
    asked: u64,
    used: u64,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[must_use]
pub struct Cell {
    indent: String,
    text: Text,
    href: Option<String>,
    tone: Option<Tone>,
    style: &'static str,
    note: Text,
    bar: Option<Bar>,
    pub(crate) is_number: bool,
}

impl Bar {
    pub(crate) fn new(asked: u64, used: u64, whole: u64) -> Self {
        Self { asked: percent(asked, whole).min(100), used: percent(used, whole).min(100) }
    }
}

/// A part in percent of a whole, rounded. 0 if the whole is 0.
pub(crate) fn percent(part: u64, whole: u64) -> u64 {
    let rounded = (u128::from(part) * 100 + u128::from(whole / 2)).checked_div(whole.into());
    u64::try_from(rounded.unwrap_or(0)).unwrap_or(u64::MAX)
}

impl Cell {
    /// A name or a few words. Empty text is shown as a dash.
    pub fn text(text: impl AsRef<str>) -> Self {
        match text.as_ref() {
            "" => Self::none(),
            text => Self { text: Text::name(text), ..Self::default() },
        }
    }

    /// Longer text, which wraps.
    pub fn sentence(text: impl AsRef<str>) -> Self {
        Self { text: Text::sentence(text), style: "prose", ..Self::default() }
    }

    /// An id, a command or a value, in a fixed-width font.
    pub fn code(text: impl AsRef<str>) -> Self {
        Self { text: Text::sentence(text), style: "mono", ..Self::default() }
    }

    /// A dash, for a value that does not exist or is not known.
    pub fn none() -> Self {
        Self { text: Text::name("—"), style: "faint", ..Self::default() }
    }

    pub fn link(text: impl AsRef<str>, href: impl Into<String>) -> Self {
        Self::text(text).to(Some(href.into()))
    }

    pub fn state(tone: Tone, text: impl AsRef<str>) -> Self {
        Self { tone: Some(tone), ..Self::text(text) }
    }

    /// A number or an amount. Its column is aligned to the right.
    pub fn number(number: impl ToString) -> Self {
        Self { is_number: true, ..Self::text(number.to_string()) }
    }

    /// A time in milliseconds since 1970.
    pub fn time(time_ms: u64) -> Self {
        Self { style: "soft", ..Self::text(clock::second(time_ms)) }
    }

    /// Used and requested processors, such as `0.3 of 1`.
    pub fn cpus(used: Option<&v1::Usage>, requested_milli: u64) -> Self {
        Self::used_of(used.and_then(|used| used.cpus_milli), requested_milli, wording::cpus)
    }

    /// Used and requested memory, such as `38 MiB of 256 MiB`.
    pub fn memory(used: Option<&v1::Usage>, requested_bytes: u64) -> Self {
        Self::used_of(used.and_then(|used| used.memory_bytes), requested_bytes, wording::bytes)
    }

    fn used_of(used: Option<u64>, requested: u64, show: fn(u64) -> String) -> Self {
        Self::number(used.map(show).unwrap_or_default()).note(format!("of {}", show(requested)))
    }

    /// The same as a link, if there is an address. Only paths, `http://` and `https://` count as addresses.
    pub fn to(self, href: Option<String>) -> Self {
        Self { href: href.filter(|href| is_safe(href)), ..self }
    }

    pub fn note(self, note: impl AsRef<str>) -> Self {
        Self { note: Text::name(note), ..self }
    }

    /// The same below a bar that shows a requested and a used part of a whole.
    pub fn bar(self, asked: u64, used: u64, whole: u64) -> Self {
        Self { bar: Some(Bar::new(asked, used, whole)), ..self }
    }

    pub fn indented(self, depth: usize) -> Self {
        Self { indent: "\u{2003}".repeat(depth.min(10)), ..self }
    }

    /// A part of a sentence, which may be empty.
    pub(crate) fn words(text: &str) -> Self {
        Self { text: Text::sentence(text), ..Self::default() }
    }
}
