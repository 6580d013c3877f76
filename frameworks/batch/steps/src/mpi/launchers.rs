//! Makes `mpirun` of each family start exactly the job's ranks on the job's agents.

use super::host_files::{HostFile, write_once};
use crate::{
    Host,
    symlinks::{JOB_DIRECTORY, REMOTE_SHELL},
};
use batch_api::slurm::{INTEL_PROXIES, OPEN_MPI_DAEMONS, Variables};
use nix::{
    ifaddrs::{InterfaceAddress, getifaddrs},
    net::if_::InterfaceFlags,
};
use std::{
    io,
    net::{IpAddr, Ipv4Addr},
    path::Path,
};

/// The variables that name the replacement for `ssh`, for MPICH and Intel MPI.
const HYDRA_SHELLS: [&str; 2] = ["HYDRA_LAUNCHER_EXEC", "I_MPI_HYDRA_BOOTSTRAP_EXEC"];

/// The same for Open MPI 4 and 5. The value lists alternatives, and the daemons on the other agents must find one too.
const OPEN_MPI_SHELLS: [&str; 2] = ["OMPI_MCA_plm_rsh_agent", "PRTE_MCA_plm_ssh_agent"];

/// All launchers would otherwise take the job's variables for a real Slurm, and Open MPI would bind each job to core 0.
const ALWAYS: [(&str, &str); 10] = [
    ("HYDRA_LAUNCHER", "ssh"),
    ("HYDRA_RMK", "user"),
    ("I_MPI_HYDRA_BOOTSTRAP", "ssh"),
    ("I_MPI_HYDRA_RMK", "user"),
    ("OMPI_MCA_plm", "^slurm"),
    ("OMPI_MCA_ras", "^slurm"),
    ("OMPI_MCA_hwloc_base_binding_policy", "none"),
    ("PRTE_MCA_plm", "^slurm"),
    ("PRTE_MCA_ras", "^slurm"),
    ("PRTE_MCA_hwloc_default_binding_policy", "none"),
];

/// Hydra must go through the supervisors, and must not overwrite their variables, such as the GPUs, with those of the first
/// agent. The remote shell passes the script's environment on.
const SEVERAL_AGENTS: [(&str, &str); 2] = [("HYDRA_LAUNCHER_AUTOFORK", "0"), ("HYDRA_ENV", "none")];

/// Open MPI's shared memory crashes if agents with different names share a machine, and TCP ignores loopback unless told.
const ONE_MACHINE: [(&str, &str); 2] = [("OMPI_MCA_btl", "tcp,self"), ("OMPI_MCA_btl_tcp_if_include", "lo")];

/// The variables by which a job finds Slurm's commands and `mpirun` finds the job's agents.
#[derive(Debug)]
pub struct Launchers {
    tools: String,
    variables: Vec<(&'static str, String)>,
}

impl Launchers {
    /// Writes the host files that `commands` lacks into the job's directory `tools`. `commands` has the links, and may be
    /// the same directory.
    pub fn write(tools: &Path, commands: &Path, hosts: &[Host]) -> io::Result<Self> {
        let hydra = HostFile::Hydra.provide(tools, commands, hosts)?;
        let open_mpi = HostFile::OpenMpi.provide(tools, commands, hosts)?;
        // Scripts of earlier releases read this one.
        let lines: String = hosts.iter().map(|host| format!("{}\n", host.name).repeat(host.slots as usize)).collect();
        write_once(&tools.with_file_name("hostfile"), &lines)?;
        let mut fixed = ALWAYS.to_vec();
        let mut open_mpi_5 = open_mpi.clone();
        fixed.extend(OPEN_MPI_DAEMONS);
        if hosts.len() > 1 {
            fixed.extend(SEVERAL_AGENTS);
            fixed.extend(INTEL_PROXIES);
            fixed.extend(
                hosts.iter().all(|host| is_this_machine(&host.name)).then_some(ONE_MACHINE).into_iter().flatten(),
            );
        }
        if has_only_loopback() && hosts.iter().all(|host| is_this_machine(&host.name)) {
            // The daemons of Open MPI 5 never use loopback, so `mpirun` has to start all ranks itself.
            open_mpi_5 = HostFile::Local.provide(tools, commands, hosts)?;
        }
        let mut variables: Vec<_> = fixed.into_iter().map(|(name, value)| (name, value.to_owned())).collect();
        let shell = commands.join(REMOTE_SHELL).display().to_string();
        variables.extend(HYDRA_SHELLS.map(|name| (name, shell.clone())));
        variables.extend(OPEN_MPI_SHELLS.map(|name| (name, format!("{shell}:{REMOTE_SHELL}"))));
        variables.extend(["HYDRA_HOST_FILE", "I_MPI_HYDRA_HOST_FILE"].map(|name| (name, hydra.clone())));
        variables
            .extend([("OMPI_MCA_orte_default_hostfile", open_mpi), ("PRTE_MCA_prte_default_hostfile", open_mpi_5)]);
        Ok(Self { tools: commands.display().to_string(), variables })
    }

    /// Adds the variables. The user's own settings stay, and paths of other jobs or agents are replaced.
    pub fn apply(&self, environment: &mut Variables) {
        for (name, value) in &self.variables {
            // Open MPI rejects a list of included interfaces beside one of excluded interfaces.
            let is_opposed =
                name.strip_suffix("include").is_some_and(|stem| environment.contains_key(&format!("{stem}exclude")));
            if !is_opposed && environment.get(*name).is_none_or(|present| present.contains(JOB_DIRECTORY)) {
                environment.insert((*name).to_owned(), value.clone());
            }
        }
        let others = environment.get("PATH").into_iter().flat_map(|path| path.split(':'));
        let path: Vec<&str> =
            [self.tools.as_str()].into_iter().chain(others.filter(|one| !one.ends_with(JOB_DIRECTORY))).collect();
        environment.insert("PATH".to_owned(), path.join(":"));
    }
}

/// Whether this machine has no network but loopback. Asking for a route is cheap, and settles that for most machines.
fn has_only_loopback() -> bool {
    let leads_out = |interface: InterfaceAddress| {
        let has_address = interface.address.is_some_and(|address| address.as_sockaddr_in().is_some());
        has_address && !interface.flags.contains(InterfaceFlags::IFF_LOOPBACK)
    };
    proffer_client::own_address::outward_address(Ipv4Addr::UNSPECIFIED.into()).is_none()
        && getifaddrs().is_ok_and(|mut all| !all.any(leads_out))
}

/// Whether a hostname means this machine. A name that cannot be resolved does not.
#[must_use]
pub fn is_this_machine(host: &str) -> bool {
    use std::net::ToSocketAddrs;
    let is_own_name = || host.parse::<IpAddr>().is_err() && nix::unistd::gethostname().is_ok_and(|own| own == host);
    is_own_name()
        || (host, 0)
            .to_socket_addrs()
            .is_ok_and(|mut all| all.any(|one| proffer_client::own_address::is_here(one.ip())))
}
