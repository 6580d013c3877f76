//! Prints what marathon-lite says that a change leaves out, or does although the user may not expect it.

use serde_json::Value;
use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

/// A dry run and its deployment have the same notes, and a command asks for them many times.
static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Prints the `notes` of a deployment or a dry run.
pub(crate) fn print(answer: &Value) {
    for line in unprinted(answer) {
        eprintln!("{line}");
    }
}

/// The lines for the notes that this command has not printed yet.
pub(super) fn unprinted(answer: &Value) -> Vec<String> {
    let mut printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    let notes = answer["notes"].as_array().into_iter().flatten().filter_map(Value::as_str);
    notes.filter(|note| printed.insert((*note).to_owned())).map(|note| format!("proffer: warning: {note}")).collect()
}
