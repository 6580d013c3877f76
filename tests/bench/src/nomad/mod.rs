//! Services on one machine, against Nomad. `measure.py` does the work.

use crate::harness::{clusters, environment, figures::Figures};
use anyhow::Result;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/nomad/measure.py");

const NOMAD: &str = "nomad=1.11";

pub(crate) fn run(figures: &Figures, runs: usize) -> Result<()> {
    let nomad = e2e::external::conda::download(NOMAD)?.join("bin/nomad");
    // Nomad would look for clouds and updates, so it gets a network with only loopback.
    let mut command = environment::isolated_python(SCRIPT);
    figures.print_output_of(command.arg(clusters::binary()?).arg(nomad).arg(runs.to_string()))
}
