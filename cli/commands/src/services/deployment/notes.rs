//! Prints what marathon-lite says that a change leaves out, or does although the user may not expect it.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

/// A dry run and its deployment have the same notes, and a command asks for them many times.
static PRINTED: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// Prints the `notes` of a deployment or a dry run.
pub(crate) fn print(notes: &[String]) {
    for line in unprinted(notes) {
        eprintln!("{line}");
    }
}

/// The lines for the notes that this command has not printed yet.
pub(super) fn unprinted(notes: &[String]) -> Vec<String> {
    let mut printed = PRINTED.lock().unwrap_or_else(PoisonError::into_inner);
    let new_notes = notes.iter().filter(|note| printed.insert((*note).clone()));
    new_notes.map(|note| format!("proffer: warning: {note}")).collect()
}
