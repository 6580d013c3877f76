//! Under which address leaders are found that listen on all addresses of their machine.

use anyhow::Result;
use e2e::{
    binary::{Profile, proffer},
    process::Process,
    wait::until,
};
use std::path::Path;

/// Makes a machine of its own, with an address in a network without a way out.
const MACHINE: &str = "ip link set lo up && ip link add d0 type veth peer name d1 && ip addr add 10.77.0.5/24 dev d0 \
                       && ip link set d0 up && ip link set d1 up && exec \"$@\"";

/// Starts a role on such a machine. Its ZooKeeper is on another one.
fn start(role: &str, listen: &str, home: &Path) -> Result<Process> {
    let binary = proffer(Profile::Dev)?.display().to_string();
    let machine = ["--net", "sh", "-c", MACHINE, "sh", &binary, role];
    let flags = ["--listen", listen, "--insecure", "--dir", role, "--zk", "zk://10.77.0.9:2181/proffer"];
    let arguments: Vec<String> = machine.into_iter().chain(flags).map(str::to_owned).collect();
    Process::start(&format!("{role}-{}", listen.len()), home, Path::new("unshare"), &arguments)
}

#[harness::test]
async fn every_role_that_is_elected_advertises_an_address_of_the_network() -> Result<()> {
    harness::require!(NetworkNamespaces);
    let home = harness::directory("files")?;
    let mut started = Vec::new();
    for role in ["master", "marathon", "batch"] {
        for listen in ["0.0.0.0:7000", "[::]:7000"] {
            started.push(start(role, listen, home.path())?);
        }
    }
    for process in &started {
        until("it says where others find it", || async { process.printed().contains("10.77.0.5:7000").then_some(()) })
            .await?;
    }
    Ok(())
}
