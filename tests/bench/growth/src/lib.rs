//! How the cost of the cores' operations grows with their work. Each [`Operation`] runs at a usual size and at ten times
//! that size. It drives the cores directly, so no cluster is needed.
//!
//! `cargo run --release -p growth [-- WORDS]` prints the operations that [`select`] chooses.
//!
//! `growth --once OPERATION SIZE` runs one operation a single time, for a profiler. This counts its instructions without
//! the preparations: `valgrind --tool=callgrind --toggle-collect='*Cost::time*' growth --once drain-an-agent 500`.

mod agent;
mod batch;
mod haproxy;
mod marathon;
mod master;
mod measure;

pub use measure::{Cost, Growth, Operation};

use anyhow::{Result, ensure};

/// Every operation that is measured.
pub fn operations() -> Vec<Operation> {
    [master::operations(), agent::operations(), batch::operations(), marathon::operations(), haproxy::operations()]
        .concat()
}

/// The operations that the words name, or all if there are no words. A word that is not a whole name chooses all
/// operations whose names contain it.
pub fn select(words: &[String]) -> Result<Vec<Operation>> {
    let all = operations();
    let chooses = |word: &str, operation: &Operation| {
        operation.name == word || operation.name.contains(word) && all.iter().all(|other| other.name != word)
    };
    for word in words {
        ensure!(all.iter().any(|operation| chooses(word, operation)), "no operation has {word:?} in its name");
    }
    let is_chosen = |operation: &&Operation| words.is_empty() || words.iter().any(|word| chooses(word, operation));
    Ok(all.iter().filter(is_chosen).copied().collect())
}
