//! A control machine after many jobs, against the same machine after a tenth of them. `measure.py` does the work.

use crate::harness::{
    clusters::{self, size},
    environment,
    figures::Figures,
};
use anyhow::Result;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/ageing/measure.py");

const JOBS: usize = size(200_000);

pub(crate) fn run(figures: &Figures, runs: usize) -> Result<()> {
    let mut command = environment::isolated_python(SCRIPT);
    figures.print_output_of(command.arg(clusters::binary()?).arg(JOBS.to_string()).arg(runs.to_string()))
}
