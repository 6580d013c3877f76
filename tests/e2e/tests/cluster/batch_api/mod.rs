//! The batch API answers as its OpenAPI description says. schemathesis, from PyPI, makes the requests.

use anyhow::{Context, Result, ensure};
use e2e::{
    cluster::{Plan, Security},
    external::python::interpreter,
    roles::batch::Batch,
};
use serde_json::json;
use std::{path::Path, process::Stdio};
use tokio::process::Command;

const CHECKS: &str = "not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance";

#[harness::test]
async fn the_batch_api_matches_its_description() -> Result<()> {
    let files = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cluster/batch_api");
    let python = interpreter(&files.join("requirements.txt"))?;
    // There must be no agent, because it would run the random commands.
    let cluster = Plan { security: Security::Open, ..Plan::agents(0, "") }.start().await?;
    let batch = Batch::start(&cluster).await?;
    batch.api.post("/v1/jobs", &json!({ "command": ["true"], "array": "0-3", "slurm": {} })).await?;
    let mut command = Command::new(python.with_file_name("schemathesis"));
    command
        .arg("--config-file")
        .arg(files.join("schemathesis.toml"))
        .args(["run", &format!("http://{}/openapi.json", batch.api.address), "--checks", CHECKS])
        .args(["--seed=1", "--phases=examples,fuzzing", "--max-examples=10", "--suppress-health-check=all"])
        .args(["--no-shrink", "--max-redirects=0", "--generation-database=none", "--no-color"])
        // Without variables, it uses no proxy and no hooks.
        .env_clear()
        .current_dir(cluster.directory.path());
    let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await.context("start schemathesis")?;
    let printed = [output.stdout, output.stderr].concat();
    ensure!(output.status.success(), "{}\n{}", output.status, String::from_utf8_lossy(&printed));
    Ok(())
}
