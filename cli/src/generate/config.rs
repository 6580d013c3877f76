//! Example configuration files.

use super::page::{Page, Parameter};
use std::fmt::Write;

/// The width of comments.
const COLUMNS: usize = 100;

/// Values for settings without a default. Settings that are missing here show the placeholder of their value.
const EXAMPLES: [(&str, &str); 56] = [
    ("access-control-allow-origin", "https://dashboard.example.com"),
    ("acme-ca", "/etc/proffer/acme-ca.pem"),
    ("acme-eab-key", "c2VjcmV0"),
    ("acme-eab-kid", "kid-1"),
    ("acme-email", "admin@example.com"),
    ("acme-server", "https://acme.example.com/directory"),
    ("address", "10.0.0.5"),
    ("allowed-hosts", "*.example.com"),
    ("attributes", "rack:r1;zone:a"),
    ("audit-keep", "400days"),
    ("balancer", "lb1"),
    ("ca", "/etc/proffer/ca.pem"),
    ("certificate", "/etc/proffer/certificate.pem"),
    ("config-dir", "/etc/proffer"),
    ("console-url", "https://proffer.example.com/proffer/"),
    ("cores", "0-3"),
    ("default-network-name", "apps"),
    ("docker-config", "/etc/proffer/docker.json"),
    ("drain", "30s"),
    ("ensemble", "10.0.0.5,10.0.0.6,10.0.0.7"),
    ("env-vars-prefix", "APP_"),
    ("epilog", "/etc/proffer/epilog"),
    ("events-keep", "30days"),
    ("events-size", "512MiB"),
    ("excluded-ports", "22,5432"),
    ("excluded-stable-ports", "80,443"),
    ("gpu-devices", "0,1"),
    ("hard-stop-after", "30m"),
    ("history", "postgres://proffer@db.example.com/proffer"),
    ("hostname", "node1.example.com"),
    ("key", "/etc/proffer/key.pem"),
    ("mail-from", "proffer@example.com"),
    ("mail-program", "/usr/bin/mail"),
    ("mail-server", "smtp.example.com:25"),
    ("marathon", "marathon1.example.com:8080"),
    ("master", "master1.example.com:5050"),
    ("master-socket", "/run/haproxy.sock"),
    ("max-age", "1day"),
    ("maxconn", "10000"),
    ("other-haproxy-dir", "/var/lib/proffer/other-haproxy"),
    ("own-certificate", "/etc/proffer/own-certificate.pem"),
    ("prolog", "/etc/proffer/prolog"),
    ("region", "europe"),
    ("reset-setting", "failover-timeout"),
    ("resolver", "10.0.0.2"),
    ("resources", "cpus:4;mem:8192"),
    ("seccomp-config-dir", "/etc/proffer/seccomp"),
    ("secrets-dir", "/etc/proffer/secrets"),
    ("secrets-env", "SECRET_"),
    ("stable-addresses", "198.18.0.0/16"),
    ("stats", "127.0.0.1:9090"),
    ("store-mib", "256"),
    ("syslog", "127.0.0.1:514 local0"),
    ("templates", "/etc/proffer/templates"),
    ("user", "nobody"),
    ("zone", "a"),
];

/// A TOML file for a role that changes nothing until the reader uncomments a setting.
pub(super) fn render(role: &Page) -> String {
    let mut toml = comment(&format!("Settings of `{} --config FILE`.", role.name));
    toml += &comment(
        "To change a setting, remove the # before its name. The values are the defaults, unless they are marked as \
         examples. Flags and variables override this file.",
    );
    for parameter in &role.parameters {
        // Flags without a variable, such as --dry-run, ask for a one-time action and are no settings.
        let (Some(name), Some(variable)) = (&parameter.long, &parameter.variable) else { continue };
        if name != "config" {
            let _ = write!(toml, "\n{}# Variable: {variable}\n", comment(&parameter.help));
            toml += &setting(role, name, parameter);
        }
    }
    toml
}

fn setting(role: &Page, name: &str, parameter: &Parameter) -> String {
    match (&parameter.placeholder, &parameter.default) {
        (None, _) => format!("#{name} = false\n"),
        (Some(_), Some(default)) => format!("#{name} = {}\n", literal(default)),
        (Some(placeholder), None) => {
            let value = example(role, name).unwrap_or_else(|| placeholder.clone());
            format!("# Example:\n#{name} = {}\n", literal(&value))
        }
    }
}

fn example(role: &Page, name: &str) -> Option<String> {
    match name {
        "advertise" => {
            let listen = role.parameters.iter().find(|other| other.long.as_deref() == Some("listen"))?;
            Some(listen.default.as_ref()?.replace("127.0.0.1", "10.0.0.5"))
        }
        "zk" => {
            let path = role.name.trim_end_matches(" master").trim_end_matches(" control").replace(' ', "-");
            Some(format!("zk://zk1:2181,zk2:2181,zk3:2181/{path}"))
        }
        _ => EXAMPLES.iter().find(|(setting, _)| *setting == name).map(|(_, value)| (*value).to_owned()),
    }
}

/// A value in TOML, whose numbers and strings are written like JSON's.
fn literal(value: &str) -> String {
    match value.parse::<serde_json::Number>() {
        Ok(_) => value.to_owned(),
        Err(_) => serde_json::Value::from(value).to_string(),
    }
}

fn comment(text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut().filter(|line| line.len() + word.len() < COLUMNS) {
            Some(line) => line.extend([" ", word]),
            None => lines.push(format!("# {word}")),
        }
    }
    lines.join("\n") + "\n"
}
