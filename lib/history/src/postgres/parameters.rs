//! Reads the parameters of a connection from a URL and from the environment, as libpq does.
//!
//! Errors never quote the URL, because any part of a malformed one may be the password.

use std::collections::BTreeMap;

use percent_encoding::percent_decode_str;

use crate::InvalidUrl;

/// The values by libpq's names. None is empty.
pub(super) type Values = BTreeMap<&'static str, String>;

/// The supported parameters, each with the variable that gives its default, if any.
const KNOWN: &[(&str, &str)] = &[
    ("application_name", "PGAPPNAME"),
    ("channel_binding", "PGCHANNELBINDING"),
    ("client_encoding", ""),
    ("connect_timeout", "PGCONNECT_TIMEOUT"),
    ("dbname", "PGDATABASE"),
    ("fallback_application_name", ""),
    ("gssencmode", ""),
    ("host", "PGHOST"),
    ("hostaddr", "PGHOSTADDR"),
    ("keepalives", ""),
    ("keepalives_count", ""),
    ("keepalives_idle", ""),
    ("keepalives_interval", ""),
    ("load_balance_hosts", "PGLOADBALANCEHOSTS"),
    ("options", "PGOPTIONS"),
    ("passfile", "PGPASSFILE"),
    ("password", "PGPASSWORD"),
    ("port", "PGPORT"),
    ("ssl_min_protocol_version", "PGSSLMINPROTOCOLVERSION"),
    ("sslcert", "PGSSLCERT"),
    ("sslcompression", ""),
    ("sslkey", "PGSSLKEY"),
    ("sslmode", "PGSSLMODE"),
    ("sslnegotiation", "PGSSLNEGOTIATION"),
    ("sslrootcert", "PGSSLROOTCERT"),
    ("sslsni", "PGSSLSNI"),
    ("target_session_attrs", ""),
    ("tcp_user_timeout", ""),
    ("user", "PGUSER"),
];

/// libpq's other parameters.
const UNSUPPORTED: &str = "gssdelegation gsslib krbsrvname replication require_auth requirepeer requiressl service \
    ssl_max_protocol_version sslcertmode sslcrl sslcrldir sslpassword";

const IGNORED_VARIABLES: [&str; 5] = ["PGREQUIREAUTH", "PGREQUIREPEER", "PGSERVICE", "PGSSLCRL", "PGSSLCRLDIR"];

/// The URL's parameters. `variable` reads the environment.
pub(super) fn read(url: &str, variable: impl Fn(&str) -> Option<String>) -> Result<Values, InvalidUrl> {
    let mut values = parse(url.trim_matches(|letter: char| letter.is_whitespace() || letter == '\u{feff}'))?;
    for (name, source) in KNOWN.iter().filter(|(_, source)| !source.is_empty()) {
        if let Some(value) = variable(source).filter(|value| !value.is_empty()) {
            values.entry(*name).or_insert(value);
        }
    }
    // They may be set for other programs, so they do not stop the server.
    for name in IGNORED_VARIABLES.into_iter().filter(|name| variable(name).is_some()) {
        tracing::warn!("{name} is set, but has no effect on connections to PostgreSQL");
    }
    Ok(values)
}

fn parse(url: &str) -> Result<Values, InvalidUrl> {
    let is_scheme = |scheme: &str| ["postgres", "postgresql"].iter().any(|known| known.eq_ignore_ascii_case(scheme));
    let (_, rest) = url.split_once("://").filter(|(scheme, _)| is_scheme(scheme)).ok_or(InvalidUrl::Scheme)?;
    let (login, rest) = split_login(rest);
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (servers, database) = rest.split_once('/').unwrap_or((rest, ""));
    // An unencoded `/` in the password moves the rest of it to places that messages show.
    if rest.contains('@') {
        return Err(InvalidUrl::SpecialCharacter);
    }
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    let (hosts, ports): (Vec<&str>, Vec<&str>) = servers.split(',').map(host_and_port).unzip();
    let hosts = hosts.join(",");
    let ports = ports.join(",");
    let mut values = Values::new();
    let parts = [
        ("user", user),
        ("password", password),
        ("host", hosts.as_str()),
        ("port", ports.as_str()),
        ("dbname", database),
    ];
    for (name, text) in parts {
        values.insert(name, decode(text)?);
    }
    for pair in query.split('&').filter(|pair| !pair.is_empty()) {
        let (name, text) = pair.split_once('=').ok_or(InvalidUrl::NoValue)?;
        set(&mut values, &decode(name)?, text)?;
    }
    values.retain(|_, value| !value.is_empty());
    Ok(values)
}

/// The password may contain `?`, unless a parameter follows it.
fn split_login(text: &str) -> (&str, &str) {
    let parameters = KNOWN.iter().filter_map(|(name, _)| text.find(&format!("?{name}=")));
    let end = parameters.chain(text.find('/')).min().unwrap_or(text.len());
    text[..end].rfind('@').map_or(("", text), |at| (&text[..at], &text[at + 1..]))
}

fn host_and_port(server: &str) -> (&str, &str) {
    match server.strip_prefix('[').and_then(|rest| rest.split_once(']')) {
        Some((address, port)) => (address, port.strip_prefix(':').unwrap_or(port)),
        None => server.split_once(':').unwrap_or((server, "")),
    }
}

/// Also takes the spellings that earlier releases accepted: with hyphens, and `options[NAME]`.
fn set(values: &mut Values, name: &str, text: &str) -> Result<(), InvalidUrl> {
    let setting = name.strip_prefix("options[").and_then(|rest| rest.strip_suffix(']'));
    if name == "options" || setting.is_some() {
        let value = decode(&text.replace('+', " "))?;
        let escaped = value.replace('\\', r"\\").replace(' ', r"\ ");
        let options = values.entry("options").or_default();
        let added = setting.map_or(value, |setting| format!("-c {setting}={escaped}"));
        *options = format!("{options} {added}").trim_start().to_owned();
        return Ok(());
    }
    let (name, text) = match name {
        "ssl" if text == "true" => ("sslmode", "require"),
        "ssl-mode" => ("sslmode", text),
        "ssl-root-cert" | "ssl-ca" => ("sslrootcert", text),
        "ssl-cert" => ("sslcert", text),
        "ssl-key" => ("sslkey", text),
        // No statement is cached.
        "statement-cache-capacity" => return Ok(()),
        name => (name, text),
    };
    match KNOWN.iter().find(|(known, _)| *known == name) {
        Some((known, _)) => drop(values.insert(*known, decode(text)?)),
        None if UNSUPPORTED.split(' ').any(|other| other == name) => {
            return Err(InvalidUrl::UnsupportedParameter(name.to_owned()));
        }
        None => return Err(InvalidUrl::UnknownParameter),
    }
    Ok(())
}

fn decode(text: &str) -> Result<String, InvalidUrl> {
    let decoded = percent_decode_str(text).decode_utf8().ok().filter(|decoded| !decoded.contains('\0'));
    decoded.map(String::from).ok_or(InvalidUrl::Encoding)
}

#[cfg(test)]
mod tests {
    use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::super::target::Target;
    use super::*;

    fn shown(url: &str) -> String {
        let values = read(url, |variable| (variable == "PGUSER").then(|| "bob".to_owned())).unwrap();
        values.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(";")
    }

    #[test]
    fn urls_are_read_as_libpq_reads_them() {
        for (url, expected) in [
            ("postgresql://", "user=bob"),
            ("postgres://ann:a?b=#c@h", "host=h;password=a?b=#c;user=ann"),
            ("postgres://h?user=ann@x", "host=h;user=ann@x"),
            (
                "\u{feff}postgres://ann:p%40s+s@a:1,[::1],b:3/d\r\n",
                "dbname=d;host=a,::1,b;password=p@s+s;port=1,,3;user=ann",
            ),
            ("postgres://%2Frun%2Fdb/d?dbname=e&ssl=true", "dbname=e;host=/run/db;sslmode=require;user=bob"),
            ("postgres://ann@/?host=a,b&port=1&ssl-ca=f", "host=a,b;port=1;sslrootcert=f;user=ann"),
            ("postgres://?options=-c+a%3D1&options[b]=x%20y", r"options=-c a=1 -c b=x\ y;user=bob"),
        ] {
            assert_eq!(shown(url), expected);
        }
        assert_eq!(
            read("postgres://a?sslcrl=f", |_| None).unwrap_err().to_string(),
            "the parameter sslcrl is not supported"
        );
    }

    #[test]
    fn any_encoded_password_arrives_and_no_error_quotes_an_unencoded_one() {
        let pieces = ["secret", "@", ":", "/", "?", "#", "&", "=", ",", "%", "[", "]", "+", " ", "ü", "12"];
        let mut random = StdRng::seed_from_u64(1);
        for _ in 0..2000 {
            let length = random.random_range(1..8);
            let password: String = (0..length).map(|_| pieces[random.random_range(0..pieces.len())]).collect();
            let encoded = format!("postgres://ann:{}@db/d", utf8_percent_encode(&password, NON_ALPHANUMERIC));
            assert_eq!(read(&encoded, |_| None).unwrap()["password"], password);
            let plain = read(&format!("postgres://ann:{password}@db/d"), |_| None).and_then(Target::new);
            assert!(plain.err().is_none_or(|error| !error.to_string().contains("secret")), "{password}");
        }
    }
}
