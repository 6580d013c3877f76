//! The large numbers at the top of a page.

use super::{
    cell::{Bar, percent},
    text::Text,
};
use serde::Serialize;

#[derive(Debug, Clone, Default, Serialize)]
#[must_use]
pub struct Figure {
    label: Text,
    value: Text,
    whole: Text,
    note: Text,
    bar: Option<Bar>,
}

impl Figure {
    pub fn new(label: &str, value: impl ToString) -> Self {
        Self { label: Text::name(label), value: Text::name(value.to_string()), ..Self::default() }
    }

    /// The requested and the used part of a whole, with a bar. `show` formats an amount, such as `wording::bytes`.
    pub fn shares(label: &str, asked: u64, used: Option<u64>, whole: u64, show: fn(u64) -> String) -> Self {
        let measured = used.map(|used| format!(", {} used", show(used).replace(' ', "\u{a0}"))).unwrap_or_default();
        let figure = Self::new(label, show(asked)).of(show(whole));
        let figure = figure.note(format!("{}\u{a0}% requested{measured}", percent(asked, whole)));
        Self { bar: Some(Bar::new(asked, used.unwrap_or(0), whole)), ..figure }
    }

    pub fn of(self, whole: impl ToString) -> Self {
        Self { whole: Text::name(whole.to_string()), ..self }
    }

    pub fn note(self, note: impl AsRef<str>) -> Self {
        Self { note: Text::name(note), ..self }
    }
}
