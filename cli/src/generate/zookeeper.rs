//! `proffer generate zookeeper`: configures this machine as one server of a ZooKeeper ensemble.

use super::zookeeper_tls::{self, Tls, TlsOptions};
use anyhow::{Context, Result, ensure};
use clap::Args;
use cli_commands::{output, security::token::join_commands::quoted, usage};
use control::zookeeper::SETTINGS;
use std::{
    fmt, fs, io,
    net::{IpAddr, SocketAddr, ToSocketAddrs},
    path::{Path, PathBuf},
    process::Command,
};

/// The most servers of an ensemble: ZooKeeper's ids end there.
const SERVERS_MAX: usize = 255;

/// What `generate zookeeper` takes.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Addresses or names of all servers, usually three or five. Give them in the same order on every machine.
    #[arg(required = true, value_name = "HOST", value_delimiter = ',')]
    hosts: Vec<String>,
    /// Position of this machine in the list, from 1. Default: found from this machine's addresses.
    #[arg(long, value_name = "NUMBER")]
    id: Option<usize>,
    /// Directory for zoo.cfg. A different earlier file is kept as zoo.cfg.old.
    #[arg(long, value_name = "DIRECTORY", default_value = "/etc/zookeeper/conf")]
    config_dir: PathBuf,
    /// Directory for ZooKeeper's data and the file myid.
    #[arg(long, value_name = "DIRECTORY", default_value = "/var/lib/zookeeper")]
    data_dir: PathBuf,
    /// Restart the system's service `zookeeper` afterwards.
    #[arg(long)]
    restart: bool,
    #[command(flatten)]
    tls: TlsOptions,
}

/// A server's address or name. It is shown as in `HOST:PORT`.
#[derive(Debug, PartialEq, Eq)]
enum Host {
    Address(IpAddr),
    Name(String),
}

impl Host {
    fn parse(text: &str) -> Result<Self> {
        if let Ok(address) = text.trim_matches(['[', ']']).parse() {
            return Ok(Self::Address(address));
        }
        if !text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.".contains(letter)) {
            return Err(usage(format!("{text:?} is not a host; write an address or a name, without a port")));
        }
        Ok(Self::Name(text.to_ascii_lowercase()))
    }

    /// The address of this machine that the host stands for, preferably one that other machines can reach.
    fn own_address(&self) -> Option<IpAddr> {
        let addresses = format!("{self}:0").to_socket_addrs().ok()?.map(|socket| socket.ip());
        addresses.filter(|address| proffer_client::own_address::is_here(*address)).min_by_key(IpAddr::is_loopback)
    }
}

impl fmt::Display for Host {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(IpAddr::V6(address)) => write!(formatter, "[{address}]"),
            Self::Address(address) => address.fmt(formatter),
            Self::Name(name) => name.fmt(formatter),
        }
    }
}

pub(super) fn run(options: &Options) -> Result<()> {
    let hosts = hosts(&options.hosts)?;
    let id = own_id(&hosts, options.id)?;
    let own = hosts[id - 1].own_address();
    let data = std::path::absolute(&options.data_dir).context("--data-dir")?;
    check_stored_id(&data, id)?;
    let directory = std::path::absolute(&options.config_dir).context("--config-dir")?;
    let tls = options.tls.read()?;
    if let Some(tls) = &tls {
        tls.install(&directory, &data)?;
    }
    let certificates = tls.as_ref().map(|_| directory.as_path());
    write_configuration(&directory, &configuration(&hosts, &data, own, certificates))?;
    // Debian makes myid a link into its configuration, so the file is written in place.
    write(&data.join("myid"), &format!("{id}\n"))?;
    eprintln!(
        "# This machine is ZooKeeper server {id} of {}, in {}/zoo.cfg.",
        hosts.len(),
        options.config_dir.display()
    );
    if hosts.len() % 2 == 0 {
        eprintln!("# {} servers survive no more failures than {}. Use an odd number.", hosts.len(), hosts.len() - 1);
    }
    if options.restart {
        restart()?;
    } else {
        eprintln!("# Restart ZooKeeper to use it: service zookeeper restart");
    }
    eprintln!("# When all servers run, start the first master. Run this command on one machine only:");
    Ok(output::text(&first_master(&hosts, own, tls.as_ref()))?)
}

fn hosts(texts: &[String]) -> Result<Vec<Host>> {
    let words = texts.iter().flat_map(|text| text.split_whitespace());
    let hosts = words.map(Host::parse).collect::<Result<Vec<_>>>()?;
    if !(1..=SERVERS_MAX).contains(&hosts.len()) {
        return Err(usage(format!("name between 1 and {SERVERS_MAX} hosts")));
    }
    match hosts.iter().enumerate().find(|(index, host)| hosts[..*index].contains(host)) {
        Some((_, host)) => Err(usage(format!("{host} is listed twice; each server needs its own machine"))),
        None => Ok(hosts),
    }
}

fn own_id(hosts: &[Host], given: Option<usize>) -> Result<usize> {
    if let Some(id) = given {
        let is_listed = (1..=hosts.len()).contains(&id);
        return is_listed.then_some(id).ok_or_else(|| usage(format!("--id: must be from 1 to {}", hosts.len())));
    }
    let own: Vec<usize> = (1..).zip(hosts).filter(|(_, host)| host.own_address().is_some()).map(|(id, _)| id).collect();
    match own[..] {
        [id] => Ok(id),
        [] => Err(usage("none of the hosts is this machine; run the command on each of them, or add --id")),
        _ => Err(usage("several of the hosts are this machine; say which one with --id")),
    }
}

/// A server that changes its id could vote twice in an election.
fn check_stored_id(data: &Path, id: usize) -> Result<()> {
    let stored = fs::read_to_string(data.join("myid")).ok().and_then(|text| text.trim().parse::<usize>().ok());
    match stored.filter(|stored| *stored != id && data.join("version-2").exists()) {
        Some(stored) => Err(usage(format!(
            "{} has the data of server {stored}, but this machine is number {id} in the list; keep the earlier order",
            data.display()
        ))),
        None => Ok(()),
    }
}

/// `certificates` is the directory of the files for TLS, if it is used.
fn configuration(hosts: &[Host], data: &Path, own: Option<IpAddr>, certificates: Option<&Path>) -> String {
    // The file has the format of Java's properties.
    let escaped = |path: &Path| path.display().to_string().replace('\\', r"\\").replace('\n', r"\n");
    let clients =
        certificates.map_or_else(|| "clientPort=2181\n".to_owned(), |path| zookeeper_tls::settings(&escaped(path)));
    let mut text = format!("{SETTINGS}dataDir={}\n{clients}", escaped(data));
    // Debian resolves a machine's own name to 127.0.1.1, where the other servers could not reach it.
    if own.is_none_or(|own| own.is_loopback()) {
        text.push_str("quorumListenOnAllIPs=true\n");
    }
    text.extend((1..).zip(hosts).map(|(id, host)| format!("server.{id}={host}:2888:3888\n")));
    text
}

fn write_configuration(directory: &Path, text: &str) -> Result<()> {
    let path = directory.join("zoo.cfg");
    match fs::read(&path) {
        Ok(earlier) if earlier != text.as_bytes() => {
            let kept = directory.join("zoo.cfg.old");
            fs::copy(&path, &kept).with_context(|| format!("cannot write {}", kept.display()))?;
        }
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            return Err(error).with_context(|| format!("cannot read {}", path.display()));
        }
        _ => {}
    }
    write(&path, text)
}

fn write(path: &Path, text: &str) -> Result<()> {
    let written = path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(path, text));
    written.with_context(|| format!("cannot write {}", path.display()))
}

fn restart() -> Result<()> {
    const FAILED: &str = "the configuration is written, but `service zookeeper restart` failed. Install ZooKeeper's \
                          service (Debian: apt-get install zookeeperd), or restart ZooKeeper yourself";
    let ended = Command::new("service").args(["zookeeper", "restart"]).stdout(io::stderr()).status();
    ensure!(ended.context(FAILED)?.success(), FAILED);
    Ok(())
}

/// The command that starts a new cluster, with a new password for its paths in ZooKeeper.
fn first_master(hosts: &[Host], own: Option<IpAddr>, tls: Option<&Tls>) -> String {
    let (port, parameters) = tls.map_or((2181, ""), |tls| (zookeeper_tls::PORT, tls.parameters.as_str()));
    let password = &proffer_client::secrets::hash(proffer_client::secrets::random::<32>())[..32];
    let servers: Vec<String> = hosts.iter().map(|host| format!("{host}:{port}")).collect();
    let zookeeper = format!("zk://proffer:{password}@{}/proffer{parameters}", servers.join(","));
    let listen = SocketAddr::new(own.filter(|own| !own.is_loopback()).unwrap_or([0, 0, 0, 0].into()), 5050).to_string();
    format!("proffer master --zk {} --listen {} --dir /var/lib/proffer/master", quoted(&zookeeper), quoted(&listen))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(texts: &[&str]) -> Result<Vec<Host>> {
        hosts(&texts.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn hosts_are_read_as_people_write_them() {
        let hosts = read(&["ZK1 10.0.0.6\r\n", "", "2001:db8::7"]).unwrap();
        let text = configuration(&hosts, Path::new("/data"), Some([10, 0, 0, 6].into()), None);
        let servers = "server.1=zk1:2888:3888\nserver.2=10.0.0.6:2888:3888\nserver.3=[2001:db8::7]:2888:3888\n";
        assert!(text.ends_with(&format!("dataDir=/data\nclientPort=2181\n{servers}")), "{text}");
    }

    #[test]
    fn a_wrong_list_is_refused_with_its_cause() {
        for (texts, cause) in [(&["a", "A"][..], "twice"), (&["a:2181"], "without a port"), (&[" "], "between 1")] {
            assert!(read(texts).unwrap_err().to_string().contains(cause), "{texts:?}");
        }
    }

    #[test]
    fn the_id_is_the_position_of_this_machine() {
        let hosts = read(&["192.0.2.1", "127.0.0.1", "192.0.2.3"]).unwrap();
        assert_eq!([None, Some(3)].map(|given| own_id(&hosts, given).unwrap()), [2, 3]);
        assert!(own_id(&hosts, Some(4)).is_err() && own_id(&hosts[..1], None).is_err());
    }

    #[test]
    fn a_second_run_keeps_the_earlier_file_and_the_id_of_a_server_with_data() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        for text in ["first", "second", "second"] {
            write_configuration(directory.path(), text).unwrap();
        }
        assert_eq!(["zoo.cfg.old", "zoo.cfg"].map(|name| fs::read_to_string(at(name)).unwrap()), ["first", "second"]);
        fs::write(at("myid"), "2\r\n").unwrap();
        assert!(check_stored_id(directory.path(), 1).is_ok());
        fs::create_dir(at("version-2")).unwrap();
        assert!(check_stored_id(directory.path(), 1).is_err() && check_stored_id(directory.path(), 2).is_ok());
    }
}
