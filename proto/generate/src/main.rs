//! Compiles the protos into `proto/generated`. With `--check`, it only fails if those files are outdated.
//!
//! The result is committed, so that no build needs the compiler's thirty crates.

use anyhow::{Result, ensure};
use std::{env, fs, path::Path};

const PROTOS: [&str; 23] = [
    "v1/types.proto",
    "v1/scheduler.proto",
    "v1/executor.proto",
    "v1/agent.proto",
    "v1/operator.proto",
    "v1/access.proto",
    "v1/owners.proto",
    "v1/secrets.proto",
    "v1/status.proto",
    "v1/discovery.proto",
    "v1/usage.proto",
    "v1/history.proto",
    "v1/dry_run.proto",
    "v1/exec.proto",
    "v1/rehearsal.proto",
    "v1/terminal.proto",
    "v1/backup.proto",
    "storage/v1/registry.proto",
    "storage/v1/journal.proto",
    "storage/v1/launcher.proto",
    "storage/v1/framework.proto",
    "storage/v1/objects.proto",
    "storage/v1/backup.proto",
];

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).collect();
    ensure!(arguments.iter().all(|argument| argument == "--check"), "the only option is --check");
    env::set_current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."))?;
    for (name, content) in compile()? {
        let path = Path::new("generated").join(name);
        if fs::read(&path).ok().as_ref() != Some(&content) {
            ensure!(arguments.is_empty(), "proto/{} is outdated; run `cargo run -p proto-generate`", path.display());
            fs::write(path, content)?;
        }
    }
    Ok(())
}

/// The generated files by name.
fn compile() -> Result<[(&'static str, Vec<u8>); 3]> {
    let descriptors = protox::compile(PROTOS, ["."])?;
    let encoded = prost::Message::encode_to_vec(&descriptors);
    let scratch = tempfile::tempdir()?;
    let builder = tonic_prost_build::configure().out_dir(scratch.path());
    builder.bytes(".proffer.v1.FileChunk.bytes").btree_map(".").compile_fds(descriptors)?;
    let code = |name| fs::read(scratch.path().join(name));
    Ok([
        ("descriptors.bin", encoded),
        ("proffer.v1.rs.in", code("proffer.v1.rs")?),
        ("proffer.storage.v1.rs.in", code("proffer.storage.v1.rs")?),
    ])
}
