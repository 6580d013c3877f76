//! Services on one machine, against Nomad. `measure.py` does the work.

use crate::harness::{clusters, figures::Figures};
use anyhow::Result;
use std::process::Command;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/nomad/measure.py");

const NOMAD: &str = "nomad=1.11";

/// The shell stays as process 1, to collect orphans.
const PREPARE: &str = r#"PATH=$PATH:/usr/sbin ip link set lo up && "$@"; exit $?"#;

pub(crate) fn run(figures: &Figures, runs: usize) -> Result<()> {
    let nomad = e2e::external::conda::download(NOMAD)?.join("bin/nomad");
    // Nomad would look for clouds and updates, so it gets a network with only loopback.
    let mut command = Command::new("unshare");
    command.args([
        "--net",
        "--pid",
        "--mount-proc",
        "--fork",
        "--kill-child",
        "sh",
        "-c",
        PREPARE,
        "sh",
        "python3",
        SCRIPT,
    ]);
    figures.print_output_of(command.arg(clusters::binary()?).arg(nomad).arg(runs.to_string()))
}
