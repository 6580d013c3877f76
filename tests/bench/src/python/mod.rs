//! Python's `Pool` with TLS, against Dask, Ray and `ProcessPoolExecutor`. `measure.py` does the work.

use crate::harness::{clusters, figures::Figures};
use anyhow::Result;
use std::{path::Path, process::Command};

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/python");

pub(crate) fn run(figures: &Figures, runs: usize) -> Result<()> {
    let scripts = Path::new(SCRIPTS);
    let python = e2e::external::python::download(&scripts.join("requirements.txt"))?;
    let mut command = Command::new(python);
    command.arg(scripts.join("measure.py")).arg(clusters::binary()?).arg(format!("--runs={runs}"));
    figures.print_output_of(&mut command)
}
