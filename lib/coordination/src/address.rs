//! `zk://user:password@host:port,host:port/path?ca=file`: where a cluster's ZooKeeper is.

mod security;

pub(crate) use security::Login;

use security::Security;
use std::{fmt, str::FromStr};

/// What an address begins with.
const SCHEME: &str = "zk://";

/// ZooKeeper's port if none is named.
const PORT: u16 = 2181;

#[derive(Clone, PartialEq, Eq)]
pub struct Address {
    servers: Vec<String>,
    path: String,
    /// `user:password`.
    credentials: Option<String>,
    security: Box<Security>,
}

/// The text is no address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{problem}; write zk://[USER:PASSWORD@]HOST:PORT[,HOST:PORT ...]/PATH")]
pub struct InvalidAddress {
    problem: Problem,
}

/// What is wrong with an address.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum Problem {
    #[error("it does not begin with zk://")]
    Scheme,
    #[error("before the @ there must be USER:PASSWORD")]
    Credentials,
    #[error("SASL needs USER:PASSWORD before an @")]
    SaslWithoutCredentials,
    #[error("it has no path; each cluster needs its own path, such as /proffer")]
    NoPath,
    #[error("{0:?} is not a valid ZooKeeper path")]
    Path(String),
    #[error("the path /zookeeper is reserved for ZooKeeper")]
    ReservedPath,
    #[error("{0:?} names no host")]
    NoHost(String),
    #[error("{0:?} is not a host; put an IPv6 address in brackets")]
    Host(String),
    #[error("{0:?}: the port must be a number from 1 to 65535")]
    Port(String),
    #[error("the parameters behind the ? are ca=FILE, cert=FILE, key=FILE and auth=sasl")]
    UnknownParameter,
    #[error("the parameter {0} is given twice")]
    RepeatedParameter(String),
    #[error("auth must be digest, sasl or sasl+digest; Kerberos is not supported")]
    Auth,
    #[error("{path}: {why}")]
    File { path: String, why: String },
    #[error("key=FILE needs cert=FILE")]
    KeyWithoutCertificate,
    #[error("cert=FILE needs ca=FILE or ca=system")]
    CertificateWithoutCa,
}

impl Address {
    #[must_use]
    pub fn has_scheme(text: &str) -> bool {
        text.starts_with(SCHEME)
    }

    /// The servers, `host:port`.
    #[must_use]
    pub fn servers(&self) -> &[String] {
        &self.servers
    }

    /// The path; it begins with a slash and does not end with one.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }

    /// As whom to ask, `user:password`.
    #[must_use]
    pub fn credentials(&self) -> Option<&str> {
        self.credentials.as_deref()
    }

    /// How the servers are checked. None: connections are not encrypted.
    pub(crate) fn tls(&self) -> Option<&external_tls::Settings> {
        self.security.tls.as_ref()
    }

    pub(crate) fn login(&self) -> Login {
        self.security.login
    }

    /// Another path in the same ZooKeeper. It must begin with a slash.
    #[must_use]
    pub fn with_path(&self, path: &str) -> Self {
        Self { path: path.to_owned(), ..self.clone() }
    }

    /// The same path and login at other servers, each `host:port`.
    #[must_use]
    pub fn with_servers(&self, servers: Vec<String>) -> Self {
        Self { servers, ..self.clone() }
    }

    /// The same password for another user.
    #[must_use]
    pub fn with_user(&self, user: &str) -> Self {
        let password = self.credentials().and_then(|credentials| Some(credentials.split_once(':')?.1));
        Self { credentials: password.map(|password| format!("{user}:{password}")), ..self.clone() }
    }

    /// The usual place of a framework of these masters: their path, a hyphen and its role.
    #[must_use]
    pub fn of_framework(&self, role: &str) -> Self {
        self.with_path(&format!("{}-{role}", self.path))
    }

    #[must_use]
    pub fn below(&self, name: &str) -> Self {
        self.with_path(&format!("{}/{name}", self.path))
    }

    /// The address in full, with the password: for another process, not for people.
    #[must_use]
    pub fn reveal(&self) -> String {
        let credentials = self.credentials.as_ref().map(|credentials| format!("{credentials}@")).unwrap_or_default();
        format!("{SCHEME}{credentials}{}{}{}", self.servers.join(","), self.path, self.security.parameters)
    }
}

impl FromStr for Address {
    type Err = InvalidAddress;

    fn from_str(text: &str) -> Result<Self, InvalidAddress> {
        let wrong = |problem: Problem| InvalidAddress { problem };
        let rest = text.strip_prefix(SCHEME).ok_or(wrong(Problem::Scheme))?;
        // A password may hold slashes and at-signs; neither servers nor paths hold the latter.
        let (credentials, rest) = match rest.rsplit_once('@') {
            Some((credentials, rest)) => (Some(credentials), rest),
            None => (None, rest),
        };
        if credentials.is_some_and(|credentials| !credentials.contains(':') || credentials.starts_with(':')) {
            return Err(wrong(Problem::Credentials));
        }
        let (rest, security) = Security::split(rest).map_err(wrong)?;
        if security.login != Login::Digest && credentials.is_none() {
            return Err(wrong(Problem::SaslWithoutCredentials));
        }
        let (servers, path) = match rest.find('/') {
            Some(at) => rest.split_at(at),
            None => (rest, ""),
        };
        let path = path.trim_end_matches('/');
        if path.is_empty() {
            return Err(wrong(Problem::NoPath));
        }
        if path.split('/').skip(1).any(|part| matches!(part, "" | "." | "..")) || path.contains(char::is_control) {
            return Err(wrong(Problem::Path(path.to_owned())));
        }
        if path == "/zookeeper" || path.starts_with("/zookeeper/") {
            return Err(wrong(Problem::ReservedPath));
        }
        let servers = servers.split(',').map(server).collect::<Result<_, _>>().map_err(wrong)?;
        Ok(Self {
            servers,
            path: path.to_owned(),
            credentials: credentials.map(str::to_owned),
            security: Box::new(security),
        })
    }
}

fn server(text: &str) -> Result<String, Problem> {
    let text = text.trim();
    let (host, port) = match text.rsplit_once(':') {
        // The colons of an IPv6 address stand in brackets.
        Some((host, port)) if !port.ends_with(']') => (host, Some(port)),
        _ => (text, None),
    };
    if host.is_empty() {
        return Err(Problem::NoHost(text.to_owned()));
    }
    if host.contains(':') && !(host.starts_with('[') && host.ends_with(']')) {
        return Err(Problem::Host(host.to_owned()));
    }
    match port.map(str::parse::<u16>) {
        None => Ok(format!("{host}:{PORT}")),
        Some(Ok(port)) if port > 0 => Ok(format!("{host}:{port}")),
        Some(_) => Err(Problem::Port(text.to_owned())),
    }
}

impl fmt::Display for Address {
    /// For people: without the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(SCHEME)?;
        if let Some((user, _)) = self.credentials.as_deref().and_then(|credentials| credentials.split_once(':')) {
            write!(f, "{user}:***@")?;
        }
        write!(f, "{}{}{}", self.servers.join(","), self.path, self.security.parameters)
    }
}

impl fmt::Debug for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_path_and_credentials_are_read() {
        let address: Address = "zk://ann:s/e@c,r@a:1,b,[::1]:3/proffer/east/".parse().unwrap();
        assert_eq!(address.servers(), ["a:1", "b:2181", "[::1]:3"]);
        assert_eq!(address.path(), "/proffer/east");
        assert_eq!(address.credentials(), Some("ann:s/e@c,r"));
        assert_eq!(address.to_string(), "zk://ann:***@a:1,b:2181,[::1]:3/proffer/east");
        assert_eq!(format!("{address:?}"), address.to_string());
        assert_eq!(address.reveal().parse::<Address>().as_ref(), Ok(&address));
        assert_eq!(address.below("x").path(), "/proffer/east/x");
    }

    #[test]
    fn parameters_stay_with_every_path() {
        let address: Address = "zk://ann:a?b=c@a/p/?key=/k&ca=system&cert=/c&auth=sasl\r\n".parse().unwrap();
        assert_eq!((address.path(), address.credentials(), address.login()), ("/p", Some("ann:a?b=c"), Login::Sasl));
        assert_eq!(address.tls().unwrap().identity, Some(("/c".into(), "/k".into())));
        let parameters = "?auth=sasl&ca=system&cert=/c&key=/k";
        assert_eq!(address.of_framework("batch").to_string(), format!("zk://ann:***@a:2181/p-batch{parameters}"));
        assert_eq!(address.below("id").reveal(), format!("zk://ann:a?b=c@a:2181/p/id{parameters}"));
        assert_eq!("zk://a/why?".parse::<Address>().unwrap().path(), "/why?");
    }

    #[test]
    fn whatever_is_accepted_is_passed_on_unchanged() {
        use rand::{RngExt, SeedableRng, rngs::StdRng};
        let pieces = ["?", "&", "=", "/", "ca=", "cert=", "key=", "auth=", "sasl", "system", "x", "?ca=/y"];
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..5000 {
            let length = random.random_range(0..7);
            let rest: String = (0..length).map(|_| pieces[random.random_range(0..pieces.len())]).collect();
            if let Ok(address) = format!("zk://ann:secret@a/p?ca=/z&{rest}").parse::<Address>() {
                assert!(address.tls().is_some(), "{rest}");
                assert_eq!(address.reveal().parse::<Address>(), Ok(address), "{rest}");
            }
        }
    }

    #[test]
    fn what_is_wrong_is_said() {
        for (text, problem) in [
            ("a:1/p", "does not begin"),
            ("zk://a:1", "has no path"),
            ("zk://a:1/", "has no path"),
            ("zk://a:1//p", "not a valid ZooKeeper path"),
            ("zk://a:1/../p", "not a valid ZooKeeper path"),
            ("zk://a:1/zookeeper/x", "reserved for ZooKeeper"),
            ("zk://ann@a:1/p", "USER:PASSWORD"),
            ("zk://a/p?tls", "ca=FILE"),
            ("zk://a/p?ssl=true", "ca=FILE"),
            ("zk://a/p?ca=a&ca=b", "twice"),
            ("zk://a/p?cert=a", "needs ca"),
            ("zk://a/p?ca=a&key=b", "needs cert"),
            ("zk://a/p?auth=sasl", "USER:PASSWORD before"),
            ("zk://u:p@a/p?auth=gssapi", "Kerberos"),
            ("zk://a:x/p", "port"),
            ("zk://a:0/p", "port"),
            ("zk://a,,b/p", "no host"),
            ("zk://::1:2181/p", "brackets"),
        ] {
            let error = text.parse::<Address>().unwrap_err().to_string();
            assert!(error.contains(problem) && error.contains("zk://["), "{text}: {error}");
        }
    }
}
