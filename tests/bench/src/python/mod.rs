//! Python's `Pool` with TLS, against Dask, Ray and `ProcessPoolExecutor`. `measure.py` does the work.

use crate::harness::{clusters, figures::Figures};
use anyhow::{Context, Result, bail, ensure};
use std::{
    path::Path,
    process::{Command, Stdio},
};

const SCRIPTS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/python");

pub(crate) fn run(figures: &Figures, runs: usize) -> Result<()> {
    let scripts = Path::new(SCRIPTS);
    let python = e2e::external::python::download(&scripts.join("requirements.txt"))?;
    let mut command = Command::new(python);
    command.arg(scripts.join("measure.py")).arg(clusters::binary()?).arg(format!("--runs={runs}"));
    command.env("TMPDIR", tempfile::env::temp_dir()).stderr(Stdio::inherit());
    let output = command.output().context("start measure.py")?;
    ensure!(output.status.success(), "measure.py failed: {}", output.status);
    for line in String::from_utf8(output.stdout)?.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        let [figure, value, unit] = words[..] else { bail!("measure.py printed no figure: {line}") };
        figures.print(figure, value.parse().with_context(|| format!("read {line}"))?, unit);
    }
    Ok(())
}
