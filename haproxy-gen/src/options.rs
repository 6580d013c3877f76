//! The flags of `proffer haproxy-gen`.

use crate::{
    config::is_taken_only_for_ipv6,
    join::JoinOptions,
    source::{BalancerIdentity, SourceOptions},
};
use clap::Args;
use haproxy_gen_core::{
    labels::{BindAddress, OverrideLabels, Policy},
    model,
    render::Params,
};
use ipnet::Ipv4Net;
use proffer_server::origin_check::HostOptions;
use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    ops::RangeInclusive,
    path::PathBuf,
    time::Duration,
};

/// Where packages put HAProxy.
pub const PROGRAM: &str = "/usr/sbin/haproxy";

/// Where HAProxy's statistics page listens outside of secured clusters, if nobody says otherwise.
const STATS: SocketAddr = SocketAddr::new(IpAddr::V4(Ipv4Addr::LOCALHOST), 9090);

/// How haproxy-gen runs.
#[derive(Debug, Clone, Args)]
// --certificate is taken: it names the certificates of virtual hosts.
#[command(mut_arg("certificate", |flag| flag.long("own-certificate")))]
#[command(mut_arg("key", |flag| flag.help("Private key of --own-certificate, as PEM")))]
#[command(mut_arg("ca", |flag| flag.help(
    "Certificate of your own CA, as PEM. If it is set and --own-certificate has OU=proffer-service, \
     haproxy-gen uses --own-certificate instead of the token and the cluster's certificate"
)))]
pub struct Options {
    #[command(flatten)]
    pub(crate) source: SourceOptions,
    #[command(flatten)]
    pub(crate) identity: BalancerIdentity,
    /// Directory for HAProxy's files: haproxy.cfg, maps, sockets and earlier configurations. Credentials and the
    /// audit log are kept there too.
    #[arg(long, env = "PROFFER_HAPROXY_DIR", default_value = "proffer-haproxy", value_name = "DIRECTORY")]
    pub(crate) dir: PathBuf,
    /// HAProxy executable, version 2.6 or later.
    #[arg(long, env = "PROFFER_HAPROXY", default_value = PROGRAM, value_name = "PROGRAM")]
    pub(crate) haproxy: PathBuf,
    /// Master socket of a HAProxy that you run yourself with: haproxy -W -S SOCKET -f DIRECTORY/haproxy.cfg.
    /// Default: haproxy-gen runs HAProxy itself.
    #[arg(long, env = "PROFFER_HAPROXY_MASTER_SOCKET", value_name = "SOCKET")]
    pub(crate) master_socket: Option<PathBuf>,
    /// Stop HAProxy when haproxy-gen stops. By default HAProxy keeps serving, and the next haproxy-gen takes it over.
    /// To stop it later, run: kill -USR1 $(cat DIRECTORY/haproxy.pid)
    #[arg(long, env = "PROFFER_HAPROXY_STOP")]
    pub(crate) stop_haproxy: bool,
    /// Serve only the stable addresses in this range, to processes and containers of this machine. Run one such proxy
    /// on each agent, with the range of marathon-lite. It needs CAP_NET_ADMIN to add a route. Default: be a load
    /// balancer.
    #[arg(long, env = "PROFFER_HAPROXY_STABLE_ADDRESSES", value_name = "RANGE", value_parser = proffer_server::listen::stable_range)]
    pub(crate) stable_addresses: Option<Ipv4Net>,
    /// Ports that --stable-addresses leaves to other servers of this machine, even while those do not run, separated by
    /// commas. Default: none.
    #[arg(long, env = "PROFFER_HAPROXY_EXCLUDED_STABLE_PORTS", value_name = "PORTS", value_delimiter = ',')]
    pub(crate) excluded_stable_ports: Vec<u16>,
    /// The --dir of the other HAProxy on a machine with both a load balancer and a proxy for stable addresses. The ports
    /// that it had first stay free, even while it does not run. An agent's is network/proxy in its --dir. Default: none.
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) other_haproxy_dir: Option<PathBuf>,
    /// Write the files once and exit.
    #[arg(long, conflicts_with = "dry_run")]
    pub(crate) once: bool,
    /// Print the changes to haproxy.cfg without making them, and exit.
    #[arg(long)]
    pub(crate) dry_run: bool,
    /// Listening address for status and metrics. Port 0 picks a free port.
    #[arg(long, env = "PROFFER_HAPROXY_LISTEN", default_value = "127.0.0.1:9092", value_name = "ADDRESS")]
    pub(crate) listen: SocketAddr,
    /// Listening address of HAProxy's statistics page, which also answers /_haproxy_... requests. It has no
    /// authentication. Default: 127.0.0.1:9090, or none in a secured cluster.
    #[arg(long, env = "PROFFER_HAPROXY_STATS", value_name = "ADDRESS")]
    pub(crate) stats: Option<SocketAddr>,
    /// Allow unauthenticated access to --listen and --stats from other machines.
    #[arg(long)]
    pub(crate) insecure: bool,
    /// Master addresses, separated by commas, or a zk:// address. Used to find marathon-lite, to report problems and
    /// to join a secured cluster. One address is enough. Default: 127.0.0.1:5050 in a secured cluster, otherwise none.
    #[arg(long, env = "PROFFER_MASTER", hide_env_values = true, value_name = "HOST:PORT")]
    pub(crate) master: Option<String>,
    #[command(flatten)]
    membership: membership::Options,
    #[command(flatten)]
    pub(crate) host_options: HostOptions,
    #[command(flatten)]
    services: ServiceOptions,
    #[command(flatten)]
    traffic: TrafficOptions,
    /// The user and group ids of HAProxy's workers.
    #[arg(skip)]
    pub(crate) account: Option<(u32, u32)>,
    /// TOML file that sets these options by name. Flags and environment variables take precedence.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
}

/// Which services get traffic.
#[derive(Debug, Clone, Args)]
struct ServiceOptions {
    /// Serve apps whose label HAPROXY_GROUP has one of these values; * for all apps.
    #[arg(long, env = "PROFFER_HAPROXY_GROUP", default_value = "*", value_name = "NAME", value_delimiter = ',')]
    group: Vec<String>,
    /// Serve only ports that are enabled by a label such as HAPROXY_0_ENABLED=true.
    #[arg(long)]
    strict_mode: bool,
    /// Also send traffic to instances that fail their health checks.
    #[arg(long)]
    ignore_health: bool,
    /// Ignore labels that contain pieces of HAProxy configuration, instead of rejecting the port.
    #[arg(long)]
    ignore_template_labels: bool,
    /// Directories from which labels may load certificates.
    #[arg(long, default_value = "/etc/ssl", value_name = "DIRECTORY", value_delimiter = ',')]
    certificate_root: Vec<String>,
    /// Range of ports to assign to services that have no service port.
    #[arg(long, default_value = "10050-10999", value_name = "FIRST-LAST", value_parser = ports)]
    service_ports: RangeInclusive<u16>,
    /// Ports that the load balancer leaves to other servers of this machine, even while those do not run, separated by
    /// commas. Write ADDRESS:PORT for a server on one address. Default: none.
    #[arg(long, env = "PROFFER_HAPROXY_EXCLUDED_PORTS", value_name = "PORTS", value_delimiter = ',', value_parser = model::parse_listener)]
    excluded_ports: Vec<model::Listener>,
    /// An agent runs on this machine. HAProxy then does not listen on a service port that the app's own instances
    /// need as a fixed host port.
    #[arg(long)]
    beside_agent: bool,
}

/// How HAProxy serves them.
#[derive(Debug, Clone, Args)]
struct TrafficOptions {
    /// Address at which HAProxy listens, unless a label names another one; * for all addresses, and 0.0.0.0 for
    /// those of IPv4.
    #[arg(long, env = "PROFFER_HAPROXY_BIND", default_value = "*", value_name = "ADDRESS", value_parser = bind)]
    bind: BindAddress,
    /// HTTP port for virtual hosts; 0 for none.
    #[arg(long, env = "PROFFER_HAPROXY_HTTP_PORT", default_value_t = 80, value_name = "PORT")]
    http_port: u16,
    /// HTTPS port for virtual hosts; 0 for none. It opens as soon as there is a certificate.
    #[arg(long, env = "PROFFER_HAPROXY_HTTPS_PORT", default_value_t = 443, value_name = "PORT")]
    https_port: u16,
    /// Port for requests with the header X-Marathon-App-Id; 0 for none.
    #[arg(long, env = "PROFFER_HAPROXY_APPID_PORT", default_value_t = 9091, value_name = "PORT")]
    appid_port: u16,
    /// File with a certificate and its key, or a directory of such files, for virtual hosts without their own
    /// certificate.
    #[arg(long = "certificate", value_name = "FILE", value_delimiter = ',')]
    host_certificates: Vec<PathBuf>,
    /// How long before its expiry a site's certificate is reported as a problem.
    #[arg(long, default_value = "14days", value_name = "TIME", value_parser = humantime::parse_duration)]
    certificate_warning: Duration,
    /// Directory with templates that replace the built-in ones of the same names.
    #[arg(long, env = "PROFFER_HAPROXY_TEMPLATES", value_name = "DIRECTORY")]
    templates: Option<PathBuf>,
    /// Syslog server for HAProxy's messages and its access log, such as "127.0.0.1:514 local0".
    #[arg(long, value_name = "ADDRESS")]
    syslog: Option<String>,
    /// Maximum number of connections. Default: derived from the limit of open files.
    #[arg(long, value_name = "COUNT", value_parser = clap::value_parser!(u32).range(1..))]
    maxconn: Option<u32>,
    /// Time limit for open requests on a server that is being removed.
    #[arg(long, default_value = "1m", value_name = "TIME", value_parser = humantime::parse_duration)]
    drain_timeout: Duration,
    /// Time after a reload at which the old HAProxy process closes its open connections. Default: no limit.
    #[arg(long, value_name = "TIME", value_parser = humantime::parse_duration)]
    hard_stop_after: Option<Duration>,
    /// Minimum time between reloads. Adding and removing servers needs no reload.
    #[arg(long, default_value = "1s", value_name = "TIME", value_parser = humantime::parse_duration)]
    reload_interval: Duration,
}

fn ports(text: &str) -> Result<RangeInclusive<u16>, String> {
    let range = text.split_once('-').and_then(|(first, last)| Some(first.parse().ok()?..=last.parse().ok()?));
    range.filter(|range| !range.is_empty() && *range.start() > 0).ok_or_else(|| "write it as 10050-10999".to_owned())
}

fn bind(text: &str) -> Result<BindAddress, String> {
    if text == "*" {
        return Ok(BindAddress::Any);
    }
    let address = text.parse::<IpAddr>().map(BindAddress::from);
    address.map_err(|_| "write an IP address of this machine, or *".to_owned())
}

fn chosen(port: u16) -> Option<u16> {
    (port != 0).then_some(port)
}

impl Options {
    /// Whether it keeps running, and reloads on SIGHUP.
    #[must_use]
    pub const fn is_daemon(&self) -> bool {
        !self.once && !self.dry_run
    }

    pub(crate) fn join_options(&self) -> JoinOptions<'_> {
        JoinOptions {
            options: &self.membership,
            directory: &self.dir,
            master: self.master.as_deref(),
            listen: self.listen,
            host_options: &self.host_options,
            is_insecure: self.insecure,
        }
    }

    /// Fills in the default of --stats. Every user of the machine can read that page, so a secured cluster has none.
    pub(crate) fn default_stats(&mut self, has_joined: bool) {
        let is_balancer = self.stable_addresses.is_none();
        self.stats = self.stats.or((is_balancer && (self.insecure || !has_joined)).then_some(STATS));
    }

    /// A proxy for stable addresses has no virtual hosts, and belongs to no group of load balancers.
    pub(crate) fn restrict_to_stable_addresses(&mut self) {
        if self.stable_addresses.is_some() {
            self.traffic.http_port = 0;
            self.traffic.https_port = 0;
            self.traffic.appid_port = 0;
            self.services.group = vec!["*".to_owned()];
        }
    }

    /// The source of apps. marathon-lite must not take a proxy for stable addresses for a load balancer.
    pub(crate) fn locate_source(&self, masters: Option<proffer_client::discovery::Discovery>) -> crate::source::Source {
        let source = self.source.locate(masters, crate::source::MARATHON);
        if self.stable_addresses.is_some() { source.for_vip_proxy() } else { source }
    }

    /// A port that HAProxy cannot do without and that another program has, with its flag.
    pub(crate) fn taken_port(&self) -> Option<(&'static str, u16)> {
        let traffic = &self.traffic;
        let needed = [("--http-port", traffic.http_port), ("--appid-port", traffic.appid_port)];
        needed.into_iter().find(|(_, port)| *port != 0 && crate::config::is_taken(traffic.bind, *port))
    }

    fn stats_port(&self) -> u16 {
        self.stats.map_or(0, |stats| stats.port())
    }

    /// What shapes the model. `own` is where haproxy-gen itself listens.
    pub(crate) fn model(&self, own: SocketAddr) -> model::Options {
        let services = &self.services;
        let traffic = &self.traffic;
        let overrides = match services.ignore_template_labels {
            true => OverrideLabels::Ignore,
            false => OverrideLabels::Refuse,
        };
        let ports = [traffic.http_port, traffic.https_port, traffic.appid_port, self.stats_port(), own.port()];
        let excluded_ports = match self.stable_addresses {
            Some(_) => self.excluded_stable_ports.iter().map(|port| (*port, BindAddress::Any)).collect(),
            None => services.excluded_ports.iter().copied().collect(),
        };
        model::Options {
            groups: services.group.iter().cloned().collect(),
            strict: services.strict_mode,
            healthy_only: !services.ignore_health,
            policy: Policy { certificate_roots: services.certificate_root.clone(), overrides },
            address: traffic.bind,
            reserved_ports: ports.into_iter().filter(|_| self.stable_addresses.is_none()).filter_map(chosen).collect(),
            stable: self.stable_addresses.map(model::StableOptions::new),
            excluded_ports,
            service_ports: services.service_ports.clone(),
            beside_agent: services.beside_agent,
            ..model::Options::default()
        }
    }

    /// Whether `*` can include IPv6. If HAProxy cannot get one of its ports, it serves nothing at all.
    fn can_use_ipv6(&self) -> bool {
        let traffic = &self.traffic;
        let ports = [traffic.http_port, traffic.https_port, traffic.appid_port].into_iter().filter_map(chosen);
        let taken = ports.filter(|_| traffic.bind == BindAddress::Any).find(|port| is_taken_only_for_ipv6(*port));
        if let Some(port) = taken {
            tracing::warn!("HAProxy listens only on IPv4, because another program has port {port} for IPv6");
        }
        taken.is_none() && proffer_client::own_address::is_here(Ipv6Addr::UNSPECIFIED.into())
    }

    /// What the templates are told. `directory` is where HAProxy's files are.
    pub(crate) fn params(&self, own: SocketAddr, directory: &str, runtime_socket: &str) -> Params {
        let traffic = &self.traffic;
        // Who listens at all addresses is reached at this machine's own.
        let own = match own {
            SocketAddr::V4(own) if own.ip().is_unspecified() => (Ipv4Addr::LOCALHOST, own.port()).into(),
            SocketAddr::V6(own) if own.ip().is_unspecified() => (Ipv6Addr::LOCALHOST, own.port()).into(),
            own => own,
        };
        let seconds = traffic.hard_stop_after.and_then(|limit| u32::try_from(limit.as_secs()).ok()).unwrap_or(u32::MAX);
        Params {
            address: traffic.bind.to_string(),
            ipv6: self.can_use_ipv6(),
            http_port: chosen(traffic.http_port),
            https_port: chosen(traffic.https_port),
            appid_port: chosen(traffic.appid_port),
            stats_address: self.stats.unwrap_or(STATS).ip().to_string(),
            stats_port: chosen(self.stats_port()),
            // HAProxy divides address and port at the last colon and knows no brackets here.
            own_address: Some(format!("{}:{}", own.ip(), own.port())),
            stats_socket: Some(format!("{directory}/{runtime_socket}")),
            certificates: traffic.host_certificates.iter().map(|path| path.display().to_string()).collect(),
            directory: directory.to_owned(),
            log: traffic.syslog.clone(),
            account: self.account,
            maxconn: traffic.maxconn,
            // Two files for each connection, and more for pipes, listeners and health checks.
            fd_hard_limit: Some(traffic.maxconn.map_or(0, |most| most.saturating_mul(3)).max(Params::OPEN_FILES_MAX)),
            hard_stop: traffic.hard_stop_after.is_some(),
            hard_stop_after_s: seconds.clamp(1, Params::SECONDS_MAX),
            ..Params::default()
        }
    }

    pub(crate) fn templates(&self) -> Option<PathBuf> {
        self.traffic.templates.clone()
    }

    pub(crate) fn certificate_warning(&self) -> Duration {
        self.traffic.certificate_warning
    }

    pub(crate) fn drain_timeout(&self) -> Duration {
        self.traffic.drain_timeout
    }

    pub(crate) fn reload_interval(&self) -> Duration {
        self.traffic.reload_interval
    }
}
