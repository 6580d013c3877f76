//! A proxy for stable addresses beside a cluster.

use crate::{
    cluster::auth::{Auth, Role},
    process::{Process, descendants::KillOnDrop},
};
use anyhow::Result;
use std::path::Path;

/// A `proffer haproxy-gen --stable-addresses` that runs. It ends with its HAProxy when this is dropped.
#[derive(Debug)]
pub struct VipProxy {
    pub process: Process,
    _haproxy: KillOnDrop,
}

impl VipProxy {
    /// Starts one that follows the marathon-lite at this address. A range outside of 127.0.0.0/8 gets a route, so the
    /// caller must have entered a [`crate::process::machine::Network`].
    pub fn start(directory: &Path, binary: &Path, marathon: &str, range: &str) -> Result<Self> {
        harness::require!(Program("haproxy"));
        let home = directory.join("vip-proxy");
        let auth = Auth::at(marathon);
        let own = format!("haproxy-gen --stable-addresses {range} --marathon {marathon} --listen 127.0.0.1:0");
        let mut arguments: Vec<String> = own.split(' ').map(str::to_owned).collect();
        arguments.extend(["--stop-haproxy".to_owned(), format!("--dir={}", home.display())]);
        arguments.extend(auth.flags(Role::Observer));
        arguments.extend(auth.tokens().map(|tokens| format!("--master={}", tokens.master)));
        Ok(Self {
            process: Process::start("vip-proxy", directory, binary, &arguments)?.watched(),
            _haproxy: KillOnDrop(home),
        })
    }
}
