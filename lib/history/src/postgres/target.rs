//! What the parameters of a connection mean: which servers are tried, and how they are checked.

use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use external_tls::{Settings, Trust};
use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, SslMode, SslNegotiation, TargetSessionAttrs};

use super::{STATEMENT_TIMEOUT, password_file};
use super::{connection::ConnectError, parameters::Values};
use crate::InvalidUrl;

const PORT: u16 = 5432;
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The values of `sslmode`, from the weakest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mode {
    Disable,
    Allow,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

const MODES: [(&str, Mode); 6] = [
    ("disable", Mode::Disable),
    ("allow", Mode::Allow),
    ("prefer", Mode::Prefer),
    ("require", Mode::Require),
    ("verify-ca", Mode::VerifyCa),
    ("verify-full", Mode::VerifyFull),
];
const SWITCH: [(&str, bool); 2] = [("0", false), ("1", true)];

#[derive(Clone)]
pub(super) struct Server {
    /// A name, an address, or the directory of a Unix socket.
    pub(super) host: String,
    /// Where to connect, in place of the host's own addresses.
    pub(super) address: Option<IpAddr>,
    pub(super) port: u16,
}

impl Server {
    pub(super) fn is_socket(&self) -> bool {
        self.host.starts_with('/') && self.address.is_none()
    }
}

/// A valid URL.
pub(super) struct Target {
    pub(super) servers: Vec<Server>,
    pub(super) is_shuffled: bool,
    /// For each address, including the login.
    pub(super) connect_timeout: Duration,
    /// What is the same for all servers.
    common: Config,
    mode: Mode,
    needs_tls13: bool,
    sends_name: bool,
    values: Values,
}

impl Target {
    pub(super) fn new(values: Values) -> Result<Self, InvalidUrl> {
        let servers = servers(&values)?;
        let is_system = values.get("sslrootcert").is_some_and(|root| root == "system");
        let mode =
            choice(&values, "sslmode", &MODES)?.unwrap_or(if is_system { Mode::VerifyFull } else { Mode::Prefer });
        if is_system && mode != Mode::VerifyFull {
            return Err(InvalidUrl::Needs("sslrootcert=system", "sslmode=verify-full"));
        }
        let common = common(&values, servers.len())?;
        if common.get_ssl_negotiation() == SslNegotiation::Direct && mode < Mode::Require {
            return Err(InvalidUrl::Needs("sslnegotiation=direct", "sslmode=require or stronger"));
        }
        let versions = [("TLSv1", false), ("TLSv1.1", false), ("TLSv1.2", false), ("TLSv1.3", true)];
        let connect_timeout = match number::<i32>(&values, "connect_timeout")? {
            None => CONNECT_TIMEOUT,
            // libpq would wait forever, and so hide the outage.
            Some(..=0) => STATEMENT_TIMEOUT,
            Some(seconds) => Duration::from_secs(seconds.unsigned_abs().into()),
        };
        Ok(Self {
            is_shuffled: choice(&values, "load_balance_hosts", &[("disable", false), ("random", true)])?
                .unwrap_or(false),
            needs_tls13: choice(&values, "ssl_min_protocol_version", &versions)?.unwrap_or(false),
            sends_name: choice(&values, "sslsni", &SWITCH)?.unwrap_or(true),
            servers,
            connect_timeout,
            common,
            mode,
            values,
        })
    }

    /// The settings for one server, without its address.
    pub(super) fn config(&self, server: &Server) -> Config {
        let mut config = self.common.clone();
        config.host(&server.host).port(server.port);
        if let Some(password) = self.values.get("password").cloned().or_else(|| self.stored_password(server)) {
            config.password(password);
        }
        config
    }

    fn stored_password(&self, server: &Server) -> Option<String> {
        let text = std::fs::read_to_string(self.file("passfile", ".pgpass")?).ok()?;
        let user = self.values.get("user").cloned().or_else(|| std::env::var("USER").ok()).unwrap_or_default();
        let port = server.port.to_string();
        let database = self.values.get("dbname").unwrap_or(&user);
        let find = |host: &str| password_file::find(&text, [host, port.as_str(), database.as_str(), user.as_str()]);
        find(&server.host).or_else(|| find("localhost").filter(|_| server.is_socket()))
    }

    /// The ways to connect, in the order in which they are tried.
    pub(super) fn attempts(&self, server: &Server) -> &'static [SslMode] {
        match self.mode {
            _ if server.is_socket() => &[SslMode::Disable],
            Mode::Disable => &[SslMode::Disable],
            Mode::Allow => &[SslMode::Disable, SslMode::Require],
            Mode::Prefer => &[SslMode::Prefer, SslMode::Disable],
            Mode::Require | Mode::VerifyCa | Mode::VerifyFull => &[SslMode::Require],
        }
    }

    /// Reads the certificates, unless this attempt needs none.
    pub(super) fn tls(&self, attempt: SslMode) -> Result<rustls::ClientConfig, ConnectError> {
        let plain = Settings { trust: Trust::Anybody, checks_host: false, identity: None, needs_tls13: false };
        let settings = if attempt == SslMode::Disable { plain } else { self.tls_settings()? };
        let mut configuration = settings.configuration()?;
        configuration.enable_sni = self.sends_name;
        configuration.alpn_protocols = vec![b"postgresql".to_vec()];
        Ok(configuration)
    }

    fn tls_settings(&self) -> Result<Settings, ConnectError> {
        let trust = match (self.file("sslrootcert", ".postgresql/root.crt"), self.mode) {
            (Some(root), _) if root == Path::new("system") => Trust::System,
            (Some(root), _) => Trust::File(root),
            (None, Mode::VerifyFull) => Trust::System,
            // Public CAs sign certificates for everybody.
            (None, Mode::VerifyCa) => return Err(ConnectError::NoCa),
            (None, _) => Trust::Anybody,
        };
        let key = self.file("sslkey", ".postgresql/postgresql.key");
        let identity = match (self.file("sslcert", ".postgresql/postgresql.crt"), key) {
            (Some(certificate), Some(key)) => Some((certificate, key)),
            (None, _) if !self.values.contains_key("sslkey") => None,
            _ => return Err(ConnectError::IncompleteIdentity),
        };
        Ok(Settings { trust, checks_host: self.mode == Mode::VerifyFull, identity, needs_tls13: self.needs_tls13 })
    }

    /// The file that a parameter names, or else this one in the home directory if it exists.
    fn file(&self, name: &str, default: &str) -> Option<PathBuf> {
        let default = || std::env::home_dir().map(|home| home.join(default)).filter(|path| path.exists());
        self.values.get(name).map(PathBuf::from).or_else(default)
    }
}

fn servers(values: &Values) -> Result<Vec<Server>, InvalidUrl> {
    let list = |name: &str| -> Vec<&str> { values.get(name).map(|list| list.split(',').collect()).unwrap_or_default() };
    let hosts = list("host");
    let addresses = list("hostaddr");
    let ports = list("port");
    let count = hosts.len().max(addresses.len()).max(1);
    if [&hosts, &addresses].iter().any(|list| ![0, count].contains(&list.len()))
        || ![0, 1, count].contains(&ports.len())
    {
        return Err(InvalidUrl::ListLengths);
    }
    let server = |index: usize| -> Result<Server, InvalidUrl> {
        let [host, address, port] = [hosts.get(index), addresses.get(index), ports.get(index).or(ports.first())]
            .map(|text| text.map(|text| text.trim()).filter(|text| !text.is_empty()));
        let port = port.map_or(Some(PORT), |port| port.parse::<u16>().ok().filter(|port| *port > 0));
        let port = port.ok_or(InvalidUrl::Port)?;
        let host = host.or(address).map_or_else(|| default_host(port), str::to_owned);
        let address = address.map(str::parse::<IpAddr>).transpose().map_err(|_| InvalidUrl::HostAddress)?;
        Ok(Server { host, address, port })
    };
    (0..count).map(server).collect()
}

fn default_host(port: u16) -> String {
    let has_socket = |directory: &&str| Path::new(directory).join(format!(".s.PGSQL.{port}")).exists();
    ["/var/run/postgresql", "/tmp"].into_iter().find(has_socket).unwrap_or("localhost").to_owned()
}

fn common(values: &Values, servers: usize) -> Result<Config, InvalidUrl> {
    let mut config = Config::new();
    if let Some(user) = values.get("user") {
        config.user(user);
    }
    if let Some(database) = values.get("dbname") {
        config.dbname(database);
    }
    if let Some(options) = values.get("options") {
        config.options(options);
    }
    let name = values.get("application_name").or(values.get("fallback_application_name"));
    config.application_name(name.map_or("proffer", String::as_str));
    let bindings = [
        ("disable", ChannelBinding::Disable),
        ("prefer", ChannelBinding::Prefer),
        ("require", ChannelBinding::Require),
    ];
    config.channel_binding(choice(values, "channel_binding", &bindings)?.unwrap_or(ChannelBinding::Prefer));
    let negotiations = [("postgres", SslNegotiation::Postgres), ("direct", SslNegotiation::Direct)];
    config.ssl_negotiation(choice(values, "sslnegotiation", &negotiations)?.unwrap_or_default());
    // Proffer writes, so among several servers only the primary is of use.
    let writable = choice(values, "target_session_attrs", &[("any", false), ("read-write", true), ("primary", true)])?;
    if writable == Some(true) || servers > 1 {
        config.target_session_attrs(TargetSessionAttrs::ReadWrite);
    }
    // These values ask for nothing but what happens anyway.
    choice(values, "client_encoding", &[("UTF8", ()), ("UTF-8", ()), ("auto", ())])?;
    choice(values, "gssencmode", &[("disable", ()), ("prefer", ())])?;
    choice(values, "sslcompression", &[("0", ())])?;
    keepalives(values, &mut config)?;
    Ok(config)
}

fn keepalives(values: &Values, config: &mut Config) -> Result<(), InvalidUrl> {
    let positive = |name: &str| number::<u32>(values, name).map(|number| number.filter(|number| *number > 0));
    config.keepalives(choice(values, "keepalives", &SWITCH)?.unwrap_or(true));
    if let Some(seconds) = positive("keepalives_idle")? {
        config.keepalives_idle(Duration::from_secs(seconds.into()));
    }
    if let Some(seconds) = positive("keepalives_interval")? {
        config.keepalives_interval(Duration::from_secs(seconds.into()));
    }
    if let Some(count) = positive("keepalives_count")? {
        config.keepalives_retries(count);
    }
    if let Some(milliseconds) = positive("tcp_user_timeout")? {
        config.tcp_user_timeout(Duration::from_millis(milliseconds.into()));
    }
    Ok(())
}

fn choice<T: Copy>(values: &Values, name: &str, choices: &[(&str, T)]) -> Result<Option<T>, InvalidUrl> {
    let Some(value) = values.get(name) else { return Ok(None) };
    let found = choices.iter().find(|(word, _)| word.eq_ignore_ascii_case(value));
    found.map(|(_, chosen)| Some(*chosen)).ok_or_else(|| {
        let words: Vec<&str> = choices.iter().map(|(word, _)| *word).collect();
        InvalidUrl::Choice { name: name.to_owned(), supported: words.join(", ") }
    })
}

fn number<T: FromStr>(values: &Values, name: &str) -> Result<Option<T>, InvalidUrl> {
    let number = values.get(name).map(|text| text.trim().parse::<T>()).transpose();
    number.map_err(|_| InvalidUrl::Number(name.to_owned()))
}
