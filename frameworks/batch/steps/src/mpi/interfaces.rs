//! Keeps MPI libraries off the network interfaces of containers.
//!
//! The libraries try every interface. Docker's bridge has the same address on each machine, so a rank that calls
//! another one there reaches its own machine, and hangs or fails.

use batch_api::slurm::Variables;
use nix::{
    ifaddrs::{InterfaceAddress, getifaddrs},
    net::if_::InterfaceFlags,
};
use std::{cmp::Reverse, collections::BTreeSet, fs, path::Path};

/// The devices of UCX, which MPICH uses.
const UCX_DEVICES: &str = "UCX_NET_DEVICES";

/// The interface of each of libfabric's providers for IP networks. Intel MPI and MPICH with `ch4:ofi` use them.
const LIBFABRIC_INTERFACES: [&str; 3] = ["FI_SOCKETS_IFACE", "FI_TCP_IFACE", "FI_UDP_IFACE"];

/// Repeats the `NAME=VALUE` pairs that an agent has chosen, so that the next agent can tell them from the user's own.
const CHOSEN_INTERFACES: &str = "PROFFER_LIBFABRIC_INTERFACES";

/// The same for the value of [`UCX_DEVICES`].
const CHOSEN_DEVICES: &str = "PROFFER_UCX_NET_DEVICES";

/// Open MPI has a setting that ends in `include`, and one that ends in `exclude`. It rejects both together.
const OPEN_MPI_INTERFACES: &str = "btl_tcp_if_";

/// Tells the agent of an Open MPI daemon whether to exclude interfaces: `true` or `false`.
const EXCLUDES: &str = "PROFFER_OPEN_MPI_EXCLUDES";

/// The working interfaces of this machine, without loopback.
#[derive(Debug, Default)]
struct Interfaces {
    /// Those that lead only to this machine's containers or virtual machines.
    internal: BTreeSet<String>,
    external: BTreeSet<String>,
    has_rdma: bool,
}

impl Interfaces {
    fn read() -> Self {
        let has_rdma = fs::read_dir("/sys/class/infiniband").is_ok_and(|mut devices| devices.next().is_some());
        let mut found = Self { has_rdma, ..Self::default() };
        for interface in getifaddrs().into_iter().flatten() {
            if is_internal(&interface.interface_name) {
                found.internal.insert(interface.interface_name);
            } else if leads_out(&interface) {
                found.external.insert(interface.interface_name);
            }
        }
        found
    }

    /// Names this agent's devices for UCX, unless the user or the machine has that setting.
    fn choose_for_ucx(&self, variables: &mut Variables) {
        if variables.remove(CHOSEN_DEVICES).is_some_and(|chosen| variables.get(UCX_DEVICES) == Some(&chosen)) {
            variables.remove(UCX_DEVICES);
        }
        // UCX prefers RDMA by itself, and a list of interfaces would hide those devices.
        if self.has_rdma || self.internal.is_empty() || self.external.is_empty() || variables.contains_key(UCX_DEVICES)
        {
            return;
        }
        let own = ["HOME", "UCX_CONFIG_DIR"].into_iter().filter_map(|name| variables.get(name)).map(String::as_str);
        if !own.chain(["/etc/ucx"]).any(|directory| sets(&Path::new(directory).join("ucx.conf"), UCX_DEVICES)) {
            variables.extend([UCX_DEVICES, CHOSEN_DEVICES].map(|name| (name.to_owned(), list(&self.external))));
        }
    }

    /// Names this agent's interface for libfabric, unless the user or the machine has that setting.
    ///
    /// Libfabric takes no list. It would choose the fastest of all interfaces, so it gets the fastest external one.
    fn choose_for_libfabric(&self, variables: &mut Variables, speed: impl Fn(&str) -> u32) {
        let earlier = variables.remove(CHOSEN_INTERFACES).unwrap_or_default();
        for (name, value) in earlier.split(' ').filter_map(|pair| pair.split_once('=')) {
            if variables.get(name).is_some_and(|present| present == value) {
                variables.remove(name);
            }
        }
        if self.internal.is_empty() {
            return;
        }
        let Some(fastest) = self.external.iter().min_by_key(|name| Reverse(speed(name))) else { return };
        let mut chosen = Vec::new();
        for name in LIBFABRIC_INTERFACES {
            if !variables.contains_key(name) && !sets(Path::new("/etc/libfabric.conf"), name) {
                variables.insert(name.to_owned(), fastest.clone());
                chosen.push(format!("{name}={fastest}"));
            }
        }
        variables.insert(CHOSEN_INTERFACES.to_owned(), chosen.join(" "));
    }

    /// Excludes the internal interfaces for a daemon of Open MPI and its ranks, if [`for_daemon`] has asked for that.
    ///
    /// The ranks that `mpirun` starts itself keep all interfaces, but find no peer on the internal ones.
    fn exclude_for_open_mpi(&self, variables: &mut Variables) {
        if variables.get(EXCLUDES).is_some_and(|value| value == "true") && !self.internal.is_empty() {
            // Open MPI compares the beginnings of names, so this covers the many links of single containers.
            let bridges = self.internal.iter().map(|name| if name.starts_with("veth") { "veth" } else { name });
            let excluded = list(&bridges.map(str::to_owned).collect());
            variables.insert(format!("OMPI_MCA_{OPEN_MPI_INTERFACES}exclude"), format!("127.0.0.1/8,{excluded}"));
        }
    }
}

/// Chooses this agent's devices for any process of a job. A job on one agent needs none.
pub(crate) fn localise(variables: &mut Variables) {
    let is_alone = variables.get("SLURM_JOB_NUM_NODES").is_none_or(|count| count == "1");
    let interfaces = if is_alone { Interfaces::default() } else { Interfaces::read() };
    interfaces.choose_for_ucx(variables);
    interfaces.choose_for_libfabric(variables, speed);
    interfaces.exclude_for_open_mpi(variables);
}

/// The variable that the remote shell adds if this line starts a daemon of Open MPI.
///
/// The job's script cannot get the exclusion, because it may still give `mpirun` a list of included interfaces.
pub(crate) fn for_daemon(line: &str, variables: &Variables) -> Option<(String, String)> {
    let decide = || {
        let mpirun = fs::read(format!("/proc/{}/cmdline", nix::unistd::getppid())).unwrap_or_default();
        (!has_chosen(&format!("{line} {}", String::from_utf8_lossy(&mpirun)), variables)).to_string()
    };
    // In a large job, daemons start further daemons, and pass the decision on.
    line.contains("ess_base_vpid")
        .then(|| (EXCLUDES.to_owned(), variables.get(EXCLUDES).cloned().unwrap_or_else(decide)))
}

/// Whether the user or the machine may have chosen Open MPI's interfaces, also in a file that an option names.
fn has_chosen(options: &str, variables: &Variables) -> bool {
    let chooses = |text: &str| [OPEN_MPI_INTERFACES, "-tune", "param_files"].iter().any(|word| text.contains(word));
    chooses(options)
        || variables.keys().any(|name| chooses(name))
        || open_mpi_files(variables).any(|file| sets(Path::new(&file), OPEN_MPI_INTERFACES))
}

fn is_internal(name: &str) -> bool {
    let is_docker_network = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_hexdigit());
    ["docker", "podman", "veth", "virbr", "lxcbr", "lxdbr"].iter().any(|prefix| name.starts_with(prefix))
        || name.strip_prefix("br-").is_some_and(is_docker_network)
}

/// The speed of an interface in Mbit/s, or 0 if its driver does not know it.
fn speed(name: &str) -> u32 {
    fs::read_to_string(format!("/sys/class/net/{name}/speed"))
        .ok()
        .and_then(|text| text.trim().parse().ok())
        .unwrap_or(0)
}

fn leads_out(InterfaceAddress { interface_name, flags, address, .. }: &InterfaceAddress) -> bool {
    let is_routed = address.is_some_and(|address| {
        address.as_sockaddr_in().is_some()
            || address.as_sockaddr_in6().is_some_and(|six| !six.ip().is_unicast_link_local())
    });
    // A name with a colon is a further address of another interface.
    is_routed
        && !interface_name.contains(':')
        && flags.contains(InterfaceFlags::IFF_RUNNING)
        && !flags.contains(InterfaceFlags::IFF_LOOPBACK)
}

/// The files with settings of the user, of the distribution's Open MPI, and of one in `PATH`.
fn open_mpi_files(variables: &Variables) -> impl Iterator<Item = String> {
    let installed =
        variables.get("PATH").into_iter().flat_map(|path| path.split(':')).map(|bin| format!("{bin}/../etc"));
    let directories = installed.chain(variables.get("MPI_SYSCONFIG").cloned()).chain(["/etc/openmpi".to_owned()]);
    let own = variables.get("HOME").map(|home| format!("{home}/.openmpi/mca-params.conf"));
    directories.map(|directory| format!("{directory}/openmpi-mca-params.conf")).chain(own)
}

fn sets(file: &Path, setting: &str) -> bool {
    fs::read_to_string(file).is_ok_and(|text| text.lines().any(|line| line.trim_start().starts_with(setting)))
}

fn list(names: &BTreeSet<String>) -> String {
    names.iter().map(String::as_str).collect::<Vec<_>>().join(",")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine(names: &str) -> Interfaces {
        let (internal, external) = names.split(' ').map(str::to_owned).partition(|name| is_internal(name));
        Interfaces { internal, external, has_rdma: false }
    }

    #[test]
    fn each_agent_names_its_own_devices_unless_the_user_has() {
        let mut variables = Variables::new();
        machine("eth0 br-lan docker0 br-0123456789ab").choose_for_ucx(&mut variables);
        assert_eq!(variables[UCX_DEVICES], "br-lan,eth0");
        machine("eno1 veth-proffer").choose_for_ucx(&mut variables);
        assert_eq!(variables[UCX_DEVICES], "eno1");

        let mut changed = variables.clone();
        changed.insert(UCX_DEVICES.to_owned(), "all".to_owned());
        machine("eth0 docker0").choose_for_ucx(&mut changed);
        assert_eq!(changed[UCX_DEVICES], "all");

        Interfaces { has_rdma: true, ..machine("ib0 docker0") }.choose_for_ucx(&mut variables);
        assert_eq!(variables, Variables::new());
    }

    #[test]
    fn libfabric_gets_the_fastest_external_interface_unless_the_user_has_named_one() {
        let speed = |name: &str| if name.starts_with("eth") { 1000 } else { 10_000 };
        let mut variables = Variables::new();
        machine("eth0 ib0 docker0").choose_for_libfabric(&mut variables, speed);
        assert_eq!(variables["FI_TCP_IFACE"], "ib0");

        variables.insert("FI_SOCKETS_IFACE".to_owned(), "own".to_owned());
        machine("eth1 eth2 docker0").choose_for_libfabric(&mut variables, speed);
        assert_eq!(variables["FI_TCP_IFACE"], "eth1");

        machine("eth0").choose_for_libfabric(&mut variables, speed);
        assert_eq!(variables, Variables::from([("FI_SOCKETS_IFACE".to_owned(), "own".to_owned())]));
    }

    #[test]
    fn a_daemon_excludes_bridges_unless_interfaces_are_chosen_in_any_way() {
        let excluded = |line: &str, name: &str, value: &str| {
            let mut variables = Variables::from([(name.to_owned(), value.to_owned())]);
            variables.extend(for_daemon(&format!("{line} -mca ess_base_vpid 1"), &variables));
            machine("eth0 docker0 veth1 veth2").exclude_for_open_mpi(&mut variables);
            variables.remove("OMPI_MCA_btl_tcp_if_exclude")
        };
        let directory = tempfile::tempdir().unwrap();
        let home = directory.path().to_str().unwrap();
        assert_eq!(excluded("orted", "HOME", home).unwrap(), "127.0.0.1/8,docker0,veth");
        assert_eq!(excluded("orted -mca btl_tcp_if_include eth0", "HOME", home), None);
        assert_eq!(excluded("orted", "OMPI_MCA_btl_tcp_if_include", "eth0"), None);
        fs::create_dir(format!("{home}/.openmpi")).unwrap();
        fs::write(format!("{home}/.openmpi/mca-params.conf"), "# Fast.\r\n btl_tcp_if_include = eth0\r\n").unwrap();
        assert_eq!(excluded("orted", "HOME", home), None);
    }
}
