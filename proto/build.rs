//! Compiles the protos without a system `protoc`. Users of the SDK get a copy of the result instead, because the
//! compiler needs about thirty crates.

use std::{env, error::Error, path::PathBuf};

#[cfg(feature = "compile")]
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

#[cfg(feature = "compile")]
fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=v1");
    println!("cargo::rerun-if-changed=storage");
    let descriptors = protox::compile(PROTOS, ["."])?;
    let out = PathBuf::from(env::var("OUT_DIR")?);
    std::fs::write(out.join("descriptors.bin"), prost::Message::encode_to_vec(&descriptors))?;
    tonic_prost_build::configure().bytes(".proffer.v1.FileChunk.bytes").btree_map(".").compile_fds(descriptors)?;
    Ok(())
}

#[cfg(not(feature = "compile"))]
fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo::rerun-if-changed=generated");
    let out = PathBuf::from(env::var("OUT_DIR")?);
    for name in ["proffer.v1.rs", "proffer.storage.v1.rs"] {
        // A copy would keep the permissions, which may forbid the next run to replace it.
        std::fs::write(out.join(name), std::fs::read(format!("generated/{name}.in"))?)?;
    }
    Ok(())
}
