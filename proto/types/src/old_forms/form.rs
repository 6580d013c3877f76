//! Converts between one typed field and the label or environment variable that earlier releases used instead.

use crate::Labels;
use std::{
    fmt::{self, Display, Write},
    str::FromStr,
};

/// The label or environment variable in which earlier releases stored the value of a field. It is called the field's
/// old form.
#[derive(Debug, Clone, Copy)]
pub(super) struct Form {
    field: &'static str,
    kind: &'static str,
    name: &'static str,
}

/// The error for a value that is given twice, with different contents: once in a typed field, and once in the label or
/// variable that earlier releases used instead of that field.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("contradicts its old form, the {kind} {name}={text}; leave out the {kind}")]
pub struct Contradiction {
    /// The field's name in the protocol.
    pub field: &'static str,
    kind: &'static str,
    name: &'static str,
    text: String,
}

/// A value that can be written as the text of a label or variable.
pub(super) trait Value: Display {
    fn is_meant_by(&self, text: &str) -> bool;
}

impl<T: Display + FromStr + PartialEq> Value for T {
    fn is_meant_by(&self, text: &str) -> bool {
        text.parse::<T>().is_ok_and(|value| value == *self)
    }
}

impl Form {
    pub(super) const fn label(field: &'static str, name: &'static str) -> Self {
        Self { field, kind: "label", name }
    }

    pub(super) const fn variable(field: &'static str, name: &'static str) -> Self {
        Self { field, kind: "variable", name }
    }

    /// Returns the value of the typed `field`. If `field` is `None`, the value comes from this label or variable in
    /// `texts`. Fails if both are set and differ.
    ///
    /// This usually removes the label or variable from `texts`, because `write` can recreate it. A text that `write`
    /// would not recreate exactly stays, such as `064` for the number 64.
    pub(super) fn read<T: Display + FromStr + PartialEq>(
        self,
        field: Option<T>,
        texts: &mut Labels,
    ) -> Result<Option<T>, Contradiction> {
        let Some(text) = texts.get(self.name) else { return Ok(field) };
        let value = text.parse::<T>().ok();
        if field.is_some() && field != value {
            return Err(self.contradiction(text));
        }
        // An environment variable must not contain a NUL. Leave such a text in `texts`, so that the later check of the
        // task's variables finds it and rejects the task.
        if !text.is_empty() && !text.contains('\0') && value.as_ref().is_some_and(|value| is_spelled(value, text)) {
            texts.remove(self.name);
        }
        Ok(value)
    }

    /// Sets this label or variable in `texts` to `value`. An existing text stays if it only spells the same value
    /// differently, such as `064` for the number 64.
    pub(super) fn write(self, value: &dyn Value, texts: &mut Labels) {
        if !texts.get(self.name).is_some_and(|text| value.is_meant_by(text)) {
            texts.insert(self.name.to_owned(), value.to_string());
        }
    }

    /// Adds the label or variable to `texts`. Fails if `texts` already has it with a different value.
    pub(super) fn merge(self, value: &dyn Value, texts: &mut Labels) -> Result<(), Contradiction> {
        match texts.get(self.name) {
            Some(text) if !value.is_meant_by(text) => return Err(self.contradiction(text)),
            Some(_) => {}
            None => self.write(value, texts),
        }
        Ok(())
    }

    /// The number of bytes that this label or variable adds to the estimated size of a message.
    pub(super) fn weight(self, value: &dyn Value) -> usize {
        let mut bytes = self.name.len() + 4;
        for_each_piece(value, |piece| bytes += piece.len());
        bytes
    }

    fn contradiction(self, text: &str) -> Contradiction {
        Contradiction { field: self.field, kind: self.kind, name: self.name, text: text.to_owned() }
    }
}

fn is_spelled(value: &dyn Value, text: &str) -> bool {
    let mut rest = Some(text);
    for_each_piece(value, |piece| rest = rest.and_then(|rest| rest.strip_prefix(piece)));
    rest == Some("")
}

/// Formats a value, and passes the text to `visit` piece by piece. This avoids allocations, which matters because each
/// launch formats several values.
fn for_each_piece(value: &dyn Value, visit: impl FnMut(&str)) {
    struct Pieces<F>(F);

    impl<F: FnMut(&str)> Write for Pieces<F> {
        fn write_str(&mut self, piece: &str) -> fmt::Result {
            self.0(piece);
            Ok(())
        }
    }

    let _ = write!(Pieces(visit), "{value}");
}
