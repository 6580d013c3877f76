//! The commands that start a server with a join token. They work as printed on a new machine.

use crate::{output, security::expiry};
use proffer_framework::operator::v1;
use std::{borrow::Cow, collections::BTreeSet, io};

/// How a printed command starts a whole machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Start {
    Unit,
    Foreground,
}

/// Prints the commands for control machines, agents and load balancers, each with its token.
pub fn print_as(tokens: &[v1::CreatedToken], start: Start) -> io::Result<()> {
    for created in tokens {
        let (machine, command) = match (created.record.as_ref().map(|record| record.kind.as_str()), start) {
            (Some("master"), Start::Unit) => ("further control machine", "setup control"),
            (Some("master"), Start::Foreground) => ("further control machine", "control"),
            (Some("agent"), Start::Unit) => ("agent", "setup agent"),
            (Some("agent"), Start::Foreground) => ("agent", "agent --network"),
            _ => ("load balancer", "setup load-balancer"),
        };
        explain(created, &format!("Run this on each {machine}:"));
        output::text(&format!(
            "proffer {command} --join {} --master {}",
            created.token,
            quoted(&created.masters.join(","))
        ))?;
    }
    Ok(())
}

fn explain(created: &v1::CreatedToken, advice: &str) {
    let record = created.record.clone().unwrap_or_default();
    let machines = match record.uses_left {
        Some(uses) => proto_types::wording::count(u64::from(uses), "machine"),
        None => "any number of machines".to_owned(),
    };
    eprintln!("# Token {} admits {machines} (expires: {}). {advice}", record.id, expiry(record.expires_ms));
}

/// Prints the commands on standard output, and their explanation on standard error. `known` are the cluster's servers.
/// Each role gets one command, with the first token that it may use.
pub(crate) fn print(tokens: &[v1::CreatedToken], known: &[v1::Announcement]) -> io::Result<()> {
    let mut roles = BTreeSet::new();
    for created in tokens {
        let (advice, mut commands) = commands(created, known);
        commands.retain(|command| roles.insert(command.split(' ').nth(1).map(str::to_owned)));
        explain(created, advice);
        output::text(&commands.join("\n"))?;
    }
    Ok(())
}

/// A sentence that says where to run the commands, and one command for each role that may use the token.
fn commands(created: &v1::CreatedToken, known: &[v1::Announcement]) -> (&'static str, Vec<String>) {
    let record = created.record.clone().unwrap_or_default();
    let token = &created.token;
    let zookeeper = created.zookeeper.as_str();
    let masters = created.masters.join(",");
    let join = |role: &str| format!("proffer {role} --join {token} --master {}", quoted(&masters));
    // The servers of a cluster on one machine stay closed to other machines.
    let is_local = created.masters.iter().all(|master| is_loopback(master));
    let server = |role: &str, directory: &str, port: u16| {
        let listen = if is_local { String::new() } else { format!(" --listen 0.0.0.0:{port}") };
        format!("{}{listen} --dir /var/lib/proffer/{directory}", join(role))
    };
    let framework = |role: &str, port: u16| match zookeeper {
        // Only administrators learn the address. Without it, a standby would start as a second, empty framework.
        "" if known.iter().any(|one| one.role == role && !one.zookeeper_path.is_empty()) => {
            format!("{} --zk {}", server(role, role, port), own_variable(role))
        }
        "" => server(role, role, port),
        _ => format!("{} --zk {}", server(role, role, port), framework_address(zookeeper, role, known)),
    };
    let frameworks =
        || vec![framework("marathon", 8080) + " --drain 30s", framework("batch", 8081), framework("docker", 8082)];
    let master = |zookeeper: &str| {
        vec![format!(
            "proffer master --join {token} --zk {zookeeper} --listen 0.0.0.0:5050 --dir /var/lib/proffer/master"
        )]
    };
    match (record.kind.as_str(), record.permissions.contains("framework:"), zookeeper) {
        ("master", _, "") => (
            "Further masters need ZooKeeper. Set PROFFER_ZK to the masters' --zk, and run:",
            master("\"${PROFFER_ZK:?set it to the --zk of the masters}\""),
        ),
        ("master", _, _) => ("Run this on each further master:", master(&quoted(zookeeper))),
        ("service", true, "") => ("Run each command on one machine:", frameworks()),
        ("service", true, _) => ("Run each command on one machine, and on more for standbys:", frameworks()),
        ("service", false, _) if record.permissions.contains("tls-keys") => {
            ("Run this on each load balancer:", vec![server("haproxy-gen", "haproxy", 9092)])
        }
        ("service", false, _) => (
            "It only reads, which is enough for DNS, stable addresses and load balancers without ACME:",
            vec![server("haproxy-gen", "haproxy", 9092), join("dns") + " --dir /var/lib/proffer/dns"],
        ),
        _ if is_local => ("Run this on each agent:", vec![join("agent")]),
        _ => ("Run this on each agent:", vec![join("agent") + " --network"]),
    }
}

/// A framework's ZooKeeper address as a word of a shell. With another path than its running instances have, the command
/// would start a second, empty framework instead of a standby.
fn framework_address(of_masters: &str, role: &str, known: &[v1::Announcement]) -> String {
    let is_instance = |one: &&v1::Announcement| one.role == role && ["", role].contains(&one.framework_name.as_str());
    let Ok(masters) = of_masters.parse::<coordination::Address>() else { return own_variable(role) };
    match known.iter().filter(is_instance).map(|one| one.zookeeper_path.as_str()).max() {
        None => quoted(&masters.of_framework(role).reveal()).into_owned(),
        Some("") => own_variable(role),
        Some(own) => quoted(&masters.with_path(own).reveal()).into_owned(),
    }
}

/// A word of a shell for an address that only the operator knows. If its variable is not set, the shell says so.
fn own_variable(role: &str) -> String {
    format!("\"${{PROFFER_{}_ZK:?set it to the --zk of the running {role}}}\"", role.to_uppercase())
}

fn is_loopback(address: &str) -> bool {
    address.rsplit_once(':').is_some_and(|(host, _)| proffer_client::credentials::is_loopback(host))
}

/// The text as one word of a shell. Plain addresses stay without quotes.
pub fn quoted(text: &str) -> Cow<'_, str> {
    match text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.,:/@".contains(letter)) {
        true => Cow::Borrowed(text),
        false => Cow::Owned(format!("'{}'", text.replace('\'', r"'\''"))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn words(kind: &str, permissions: &str, master: &str, zookeeper: &str) -> Vec<Vec<String>> {
        let record = v1::TokenRecord { kind: kind.into(), permissions: permissions.into(), ..Default::default() };
        let created = v1::CreatedToken {
            token: "TOKEN".to_owned(),
            record: Some(record),
            masters: vec![master.to_owned()],
            zookeeper: zookeeper.to_owned(),
            ..Default::default()
        };
        commands(&created, &[]).1.iter().map(|line| shlex::split(line).unwrap()).collect()
    }

    fn value<'a>(words: &'a [String], flag: &str) -> Option<&'a str> {
        words.iter().position(|word| word == flag).map(|index| words[index + 1].as_str())
    }

    #[test]
    fn a_password_reaches_the_server_unchanged_and_each_framework_gets_its_own_path() {
        let zookeeper = "zk://ann:it's $HOME; *@[::1]:2181/east";
        assert_eq!(value(&words("master", "", "m:5050", zookeeper)[0], "--zk"), Some(zookeeper));
        let frameworks = words("service", "framework:*", "m:5050", zookeeper);
        let paths: Vec<_> = frameworks.iter().map(|words| value(words, "--zk").unwrap()).collect();
        assert_eq!(paths, ["marathon", "batch", "docker"].map(|role| format!("{zookeeper}-{role}")));
    }

    #[test]
    fn a_standby_gets_the_path_of_the_running_framework_and_never_a_guess() {
        let address = |path: &str| {
            let running = v1::Announcement { role: "batch".into(), zookeeper_path: path.into(), ..Default::default() };
            framework_address("zk://ann:a/b@zk1:1,zk2:2/proffer/east?ca=/x", "batch", &[running])
        };
        assert_eq!(address("/batch"), "'zk://ann:a/b@zk1:1,zk2:2/batch?ca=/x'");
        assert!(address("").starts_with("\"${PROFFER_BATCH_ZK:?"));
    }

    #[test]
    fn frameworks_listen_on_the_network_only_if_the_masters_do() {
        let listen = |master| value(&words("service", "framework:*", master, "")[0], "--listen").map(str::to_owned);
        assert_eq!(listen("10.0.0.5:5050").as_deref(), Some("0.0.0.0:8080"));
        assert_eq!([listen("127.0.0.1:5050"), listen("[::1]:5050")], [None, None]);
    }

    #[test]
    fn an_unknown_zookeeper_address_stops_the_shell_instead_of_being_left_out() {
        assert!(value(&words("master", "", "m:5050", "")[0], "--zk").unwrap().starts_with("${PROFFER_ZK:?"));
        let record =
            v1::TokenRecord { kind: "service".into(), permissions: "framework:*".into(), ..Default::default() };
        let created = v1::CreatedToken { record: Some(record), ..Default::default() };
        let running = v1::Announcement { role: "batch".into(), zookeeper_path: "/batch".into(), ..Default::default() };
        let (_, lines) = commands(&created, &[running]);
        assert!(!lines[0].contains("--zk") && lines[1].contains("--zk \"${PROFFER_BATCH_ZK:?"), "{lines:?}");
    }
}
