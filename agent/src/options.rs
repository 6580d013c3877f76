//! The options of `proffer agent`.

use agent_executor::{isolation::Choice, output::retention::KEEP_OUTPUT_DEFAULT};
use clap::{Args, ValueEnum};
use coordination::Masters;
use proffer_server::origin_check::HostOptions;
use std::{net::SocketAddr, path::PathBuf, time::Duration};

/// What isolates the processes of tasks from each other.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, ValueEnum)]
pub enum Isolation {
    /// Control groups if the agent may use them, otherwise plain processes.
    #[default]
    Auto,
    /// Sessions and process groups only.
    Posix,
    /// Control groups. Fail if the agent may not use them.
    Cgroups,
}

impl From<Isolation> for Choice {
    fn from(isolation: Isolation) -> Self {
        match isolation {
            Isolation::Auto => Self::Auto,
            Isolation::Posix => Self::Posix,
            Isolation::Cgroups => Self::Cgroups,
        }
    }
}

/// The options of an agent.
#[derive(Debug, Clone, Args)]
pub struct Options {
    /// Address of any master, or of several separated by commas. The agent finds the leader through them. You can also
    /// give the ZooKeeper address: zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH.
    #[arg(
        long = "master",
        value_name = "HOST:PORT",
        env = "PROFFER_MASTER",
        hide_env_values = true,
        default_value = "127.0.0.1:5050"
    )]
    pub masters: Masters,
    /// Work directory, with the agent's id, its journal and the sandboxes. Each agent needs its own.
    #[arg(long, value_name = "DIR", env = "PROFFER_AGENT_DIR", default_value = "/var/lib/proffer/agent")]
    pub dir: PathBuf,
    /// Resources to offer, such as `cpus:4;mem:8192;ports:[31000-32000];gpus(ml):2`. The agent detects omitted ones.
    #[arg(long, value_name = "RESOURCES", env = "PROFFER_AGENT_RESOURCES")]
    pub resources: Option<String>,
    /// GPUs to offer, by index or UUID, such as `0,1` or `GPU-5f1a…`; `none` offers no GPUs. Default: all GPUs of
    /// this machine, or the number given in --resources.
    #[arg(long, value_name = "LIST", env = "PROFFER_AGENT_GPU_DEVICES")]
    pub gpu_devices: Option<String>,
    /// Let process tasks open the device files of all GPUs. Default: with cgroups, only those of their own GPUs.
    #[arg(long)]
    pub unrestricted_gpus: bool,
    /// The directory with the proc, sys, dev, etc and var in which GPUs are looked for. Tests imitate GPUs with it.
    #[arg(long, hide = true, default_value = "/")]
    pub gpu_root: PathBuf,
    /// Cores for tasks that request exclusive cores, such as `0-3,8`; `none` turns pinning off. Default: the cores that
    /// the agent may run on.
    #[arg(long, value_name = "LIST", env = "PROFFER_AGENT_CORES")]
    pub cores: Option<String>,
    /// Attributes for constraints, such as `rack:r1;zone:a`.
    #[arg(long, value_name = "ATTRIBUTES", env = "PROFFER_AGENT_ATTRIBUTES", default_value = "")]
    pub attributes: String,
    /// Listening address for the agent's page, health, metrics and state. Port 0 picks a free port.
    #[arg(long, value_name = "ADDRESS", env = "PROFFER_AGENT_LISTEN", default_value = "127.0.0.1:5051")]
    pub listen: SocketAddr,
    /// Allow unauthenticated access from other machines.
    #[arg(long)]
    pub insecure: bool,
    /// How it joins a secured cluster.
    #[command(flatten)]
    pub membership: membership::Options,
    /// The host names that browsers may use.
    #[command(flatten)]
    pub host_options: HostOptions,
    /// Host name to report. Default: this machine's host name.
    #[arg(long, value_name = "NAME", env = "PROFFER_AGENT_HOSTNAME")]
    pub hostname: Option<String>,
    /// Run a resolver for the cluster's names and a proxy for stable addresses, and give them to the tasks. It needs
    /// root, and HAProxy for the proxy. Both keep running while the agent restarts.
    #[arg(long)]
    pub network: bool,
    /// Range of the stable addresses for --network, as marathon-lite has it. The resolver gets its first address.
    #[arg(long, value_name = "RANGE", default_value_t = crate::network::STABLE_ADDRESSES, value_parser = proffer_server::listen::stable_range)]
    pub stable_addresses: ipnet::Ipv4Net,
    /// Ports that the proxy of --network leaves to other servers of this machine, even while those do not run, separated
    /// by commas. `proffer setup` adds those of a control machine and of a load balancer. Default: none.
    #[arg(long, value_name = "PORTS", value_delimiter = ',')]
    pub excluded_stable_ports: Vec<u16>,
    /// The --dir of this machine's load balancer. The proxy of --network leaves it the service ports that it had first,
    /// even while it does not run. `proffer setup` sets this. Default: none.
    #[arg(long, value_name = "DIRECTORY")]
    pub other_haproxy_dir: Option<PathBuf>,
    /// Name servers to which the resolver of --network forwards other names: addresses separated by commas, `system` for
    /// those of /etc/resolv.conf, or `none`.
    #[arg(long, value_name = "SERVERS", default_value = "system", value_parser = crate::network::name_servers)]
    pub forward: String,
    /// Give the tasks this name server instead of the machine's, without running one.
    #[arg(long, value_name = "ADDRESS", conflicts_with = "network")]
    pub resolver: Option<std::net::Ipv4Addr>,
    /// Region, for constraints.
    #[arg(long, value_name = "NAME")]
    pub region: Option<String>,
    /// Zone, for constraints.
    #[arg(long, value_name = "NAME")]
    pub zone: Option<String>,
    /// How to isolate the processes of tasks.
    #[arg(long, value_enum, default_value_t)]
    pub isolation: Isolation,
    /// Give the tasks of real accounts their own /tmp, /var/tmp and /dev/shm. Default: only tasks with their owner's
    /// Unix id get them.
    #[arg(long, env = "PROFFER_AGENT_PRIVATE_TMP")]
    pub private_tmp: bool,
    /// Without root: run the tasks of different owners as the agent's user, so they can read each other's files.
    /// Default: serve only the first owner.
    #[arg(long, env = "PROFFER_AGENT_SHARED_USER")]
    pub shared_user: bool,
    /// Maximum number of processes and threads per task, unless the task sets its own limit. 0: unlimited.
    #[arg(long, value_name = "COUNT", env = "PROFFER_AGENT_TASK_PIDS_MAX", default_value_t = agent_executor::cgroup::PIDS_MAX_DEFAULT)]
    pub task_pids_max: u32,
    /// Socket of the Docker engine.
    #[arg(long, value_name = "PATH", env = "PROFFER_DOCKER_SOCKET", default_value = "/var/run/docker.sock")]
    pub docker_socket: PathBuf,
    /// File with registry credentials, as `docker login` writes it. Default: the file of the agent's user.
    #[arg(long, value_name = "PATH", env = "PROFFER_DOCKER_CONFIG")]
    pub docker_config: Option<PathBuf>,
    /// Directory with seccomp profiles in Docker's format. Containers choose one by file name. Default: none.
    #[arg(long, value_name = "DIR", env = "PROFFER_SECCOMP_CONFIG_DIR")]
    pub seccomp_config_dir: Option<PathBuf>,
    /// Absolute path of a program that runs as the agent's user before each task of a batch job. If it fails, the job is
    /// requeued and this agent takes no more jobs. Default: none.
    #[arg(long, value_name = "PATH", env = "PROFFER_AGENT_PROLOG")]
    pub prolog: Option<PathBuf>,
    /// Absolute path of a program that runs as the agent's user after each task of a batch job. If it fails, this agent
    /// takes no more jobs. Default: none.
    #[arg(long, value_name = "PATH", env = "PROFFER_AGENT_EPILOG")]
    pub epilog: Option<PathBuf>,
    /// Time after which a prolog or an epilog is killed and has failed.
    #[arg(long, value_name = "DURATION", env = "PROFFER_AGENT_PROLOG_TIMEOUT", default_value = "5min")]
    #[arg(value_parser = humantime::parse_duration)]
    pub prolog_timeout: Duration,
    /// Time between SIGTERM and SIGKILL for tasks without their own grace period.
    #[arg(long, value_name = "DURATION", default_value = "5s", value_parser = humantime::parse_duration)]
    pub kill_grace: Duration,
    /// Time limit for a new executor to connect.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = humantime::parse_duration)]
    pub executor_registration_timeout: Duration,
    /// Time limit for running executors to reconnect after the agent has restarted.
    #[arg(long, value_name = "DURATION", default_value = "15s", value_parser = humantime::parse_duration)]
    pub executor_reconnect_timeout: Duration,
    /// Time after which a built-in executor without tasks exits.
    #[arg(long, value_name = "DURATION", default_value = "60s", value_parser = humantime::parse_duration)]
    pub executor_idle_timeout: Duration,
    /// Time to keep the sandboxes of ended tasks. The agent removes them earlier if the disk is getting full.
    #[arg(long, value_name = "DURATION", default_value = "7days", value_parser = humantime::parse_duration)]
    pub gc_delay: Duration,
    /// Fraction of the disk's bytes and inodes to keep free. Below it, the agent warns, and removes caches and then old
    /// sandboxes. It removes unused images below twice this fraction of the engine's disk.
    #[arg(long, value_name = "PART", default_value_t = 0.1)]
    pub gc_disk_headroom: f64,
    /// Interval between removals of old sandboxes, and between measurements of volumes.
    #[arg(long, value_name = "DURATION", default_value = "1min", value_parser = humantime::parse_duration)]
    pub disk_watch_interval: Duration,
    /// Interval between measurements of the resources that tasks use, from 1s to 3min.
    #[arg(long, value_name = "DURATION", default_value = "10s", value_parser = humantime::parse_duration)]
    pub usage_interval: Duration,
    /// Output to keep per task, in MiB, for each of standard output and standard error. At the limit, the oldest
    /// quarter is removed. A task can set its own limit with the variable PROFFER_KEEP_OUTPUT.
    #[arg(long, value_name = "MIB", env = "PROFFER_AGENT_KEEP_OUTPUT", default_value_t = KEEP_OUTPUT_DEFAULT)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub keep_output: u32,
    /// Stop tasks and executors together with the agent. Default: they keep running.
    #[arg(long)]
    pub stop_tasks: bool,
    /// Join as a new agent if an operator marked this one as gone. Default: stop the tasks and exit.
    #[arg(long)]
    pub join_anew: bool,
    /// TOML file that sets these options by name. Flags and environment variables take precedence.
    #[arg(long, value_name = "FILE")]
    pub config: Option<PathBuf>,
    /// The program and arguments of the built-in executor. Default: this program, `executor`.
    #[arg(long, hide = true, value_delimiter = ' ')]
    pub executor_program: Vec<String>,
    /// The rules that it breaks on purpose.
    #[cfg(any(debug_assertions, feature = "sabotage"))]
    #[arg(long, hide = true, value_delimiter = ',')]
    pub sabotage: Vec<agent_core::Switch>,
}
