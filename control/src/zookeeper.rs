//! The files of a control machine's ZooKeeper server.

use crate::{Error, Installation, State};
use base64::{Engine, engine::general_purpose::STANDARD};
use control_machines::{Machine, PORTS};
use proffer_client::secrets;
use ring::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use std::{
    fs,
    io::{self, Read},
    net::SocketAddr,
    path::{Path, PathBuf},
    process::Command,
};

/// The settings of every ensemble that Proffer configures. Each master, agent and command with a `zk://` address is a
/// client, so their number has no limit. The administration server would take marathon-lite's port.
pub const SETTINGS: &str = "tickTime=2000\ninitLimit=10\nsyncLimit=5\nmaxClientCnxns=0\n\
                            autopurge.purgeInterval=1\nadmin.enableServer=false\n";

/// The voters can change, and only a server with the password may follow them.
const OF_CONTROL_MACHINES: &str = "reconfigEnabled=true\nstandaloneEnabled=false\nquorumListenOnAllIPs=true\n\
                                   tcpKeepAlive=true\n\
                                   quorum.auth.enableSasl=true\nquorum.auth.learnerRequireSasl=true\n\
                                   quorum.auth.serverRequireSasl=true\n";

/// The user who may change the voters. The password is that of the masters' address.
pub(crate) const SUPER_USER: &str = "super";

/// Since 3.9.4, the default mode forbids DIGEST-MD5, with which the servers check each other's password.
const ALLOW_PASSWORDS: &str = "-Dzookeeper.fips-mode=false";

/// The line with which ZooKeeper replaces the list of servers in `zoo.cfg`.
const DYNAMIC: &str = "dynamicConfigFile=";

/// The directory with ZooKeeper's logs and snapshots.
const DATA: &str = "version-2";

/// A log begins with a header of this size.
const LOG_HEADER_BYTES: u64 = 16;

pub(crate) fn client_address(machine: &Machine) -> String {
    SocketAddr::new(machine.address, PORTS[0]).to_string()
}

pub(crate) fn server_line(machine: &Machine) -> String {
    let [clients, followers, election] = PORTS;
    format!("server.{}={}:{election}:participant;{clients}", machine.id, SocketAddr::new(machine.address, followers))
}

/// Writes the files of this machine's server, and returns the command that starts it.
pub(crate) fn command(state: &State) -> Result<Command, Error> {
    let home = state.directory.join("zookeeper");
    // An empty voter could form a majority with one that lags behind, and confirmed writes would be lost.
    if state.has_data && !has_data(state) && state.id.is_some_and(|id| state.voters.contains(&id)) {
        return Err(Error::Damaged(format!(
            "ZooKeeper's data in {} is gone. Stop this machine, remove it on another control machine, and add it again. If \
             there is none, move {} elsewhere, and restore one of its `backups` with `proffer setup control --paused`",
            home.display(),
            state.directory.join("control").display()
        )));
    }
    remove_empty_logs(&home.join(DATA)).map_err(Error::of_file(&home))?;
    let write = |name: &str, text: String| -> Result<PathBuf, Error> {
        let path = home.join(name);
        secrets::write(&path, text.as_bytes()).map_err(Error::of_file(&path))?;
        Ok(path)
    };
    write("myid", format!("{}\n", state.id.unwrap_or_default()))?;
    let logins = write("jaas.conf", logins(password(state)))?;
    let settings = write("zoo.cfg", configuration(state, &home))?;
    let installation = Installation::find().map_err(|why| Error::Usage(why.to_string()))?;
    let mut command = Command::new("java");
    command.arg(format!("-Djava.security.auth.login.config={}", logins.display()));
    command.arg(ALLOW_PASSWORDS).args(installation.prepare(&settings)?);
    Ok(command)
}

/// Whether the server has opened its ports for clients and for the election. They were free before it started.
pub(crate) fn listens() -> bool {
    let [clients, _, election] = PORTS;
    let listeners = proffer_os::listeners::all();
    [clients, election].iter().all(|port| listeners.iter().any(|listener| listener.address.port() == *port))
}

pub(crate) fn has_data(state: &State) -> bool {
    state.directory.join("zookeeper/version-2/currentEpoch").exists()
}

/// Sets aside the data of an earlier membership. ZooKeeper might take a different history for its own.
pub(crate) fn set_data_aside(directory: &Path) -> Result<(), Error> {
    let home = directory.join("zookeeper");
    let aside = directory.join("zookeeper/earlier");
    let moved = || {
        if home.join(DATA).exists() {
            fs::remove_dir_all(&aside).or_else(ignore_missing)?;
            fs::rename(home.join(DATA), &aside)?;
        }
        remove_configuration(&home)
    };
    moved().map_err(Error::of_file(&home))
}

/// Makes this machine's server the only voter. It must be stopped. Returns the version of the new voters.
pub(crate) fn vote_alone(state: &State) -> Result<i64, Error> {
    let home = state.directory.join("zookeeper");
    let replace = || {
        // A server adopts any higher version that another one names, and each version is below the next epoch.
        let epoch: i64 =
            fs::read_to_string(home.join(DATA).join("acceptedEpoch"))?.trim().parse().map_err(io::Error::other)?;
        let version = (epoch + 1) << 32;
        let voters = home.join(format!("zoo.cfg.dynamic.{version:x}"));
        remove_configuration(&home)?;
        secrets::write(&voters, state.machines.members.iter().map(server_line).collect::<String>().as_bytes())?;
        secrets::write(&home.join("zoo.cfg"), format!("{DYNAMIC}{}\n", voters.display()).as_bytes()).map(|()| version)
    };
    replace().map_err(Error::of_file(&home))
}

/// Removes `zoo.cfg` and the lists of voters beside it.
fn remove_configuration(home: &Path) -> io::Result<()> {
    let files = fs::read_dir(home).into_iter().flatten().flatten();
    files
        .filter(|file| file.file_name().to_string_lossy().starts_with("zoo.cfg"))
        .try_for_each(|file| fs::remove_file(file.path()))
}

/// A power cut or a full disk can leave a last log without its header, and ZooKeeper then never starts. It has confirmed
/// nothing in such a log.
fn remove_empty_logs(data: &Path) -> io::Result<()> {
    let first_id = |path: &Path| u64::from_str_radix(path.file_name()?.to_str()?.strip_prefix("log.")?, 16).ok();
    let files = fs::read_dir(data).into_iter().flatten().flatten().map(|file| file.path());
    let logs: std::collections::BTreeMap<u64, PathBuf> =
        files.filter_map(|path| Some((first_id(&path)?, path))).collect();
    for path in logs.values().rev() {
        let mut file = fs::File::open(path)?;
        let is_short = file.metadata()?.len() < LOG_HEADER_BYTES;
        let mut bytes = io::BufReader::new(&mut file).bytes();
        if !is_short && bytes.any(|byte| byte.is_err() || byte.is_ok_and(|byte| byte != 0)) {
            break;
        }
        tracing::warn!("removing ZooKeeper's empty log {}", path.display());
        fs::remove_file(path)?;
    }
    Ok(())
}

fn ignore_missing(error: io::Error) -> io::Result<()> {
    if error.kind() == io::ErrorKind::NotFound { Ok(()) } else { Err(error) }
}

fn password(state: &State) -> &str {
    state.zookeeper.credentials().and_then(|credentials| credentials.split_once(':')).unwrap_or_default().1
}

fn logins(password: &str) -> String {
    let module = "org.apache.zookeeper.server.auth.DigestLoginModule required";
    format!(
        "QuorumServer {{ {module} user_proffer=\"{password}\"; }};\n\
         QuorumLearner {{ {module} username=\"proffer\" password=\"{password}\"; }};\n"
    )
}

fn configuration(state: &State, home: &Path) -> String {
    let login = format!("{SUPER_USER}:{}", password(state));
    let hash = STANDARD.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, login.as_bytes()));
    format!(
        "{SETTINGS}{OF_CONTROL_MACHINES}DigestAuthenticationProvider.superDigest={SUPER_USER}:{hash}\ndataDir={}\n{}\n",
        home.display(),
        servers(state, home)
    )
}

/// A voter keeps the list that ZooKeeper has stored. Any other server must be in its own list, or it does not start.
fn servers(state: &State, home: &Path) -> String {
    let id = state.id.unwrap_or_default();
    let earlier = fs::read_to_string(home.join("zoo.cfg")).unwrap_or_default();
    let stored = earlier.lines().find_map(|line| line.strip_prefix(DYNAMIC));
    let has_own = |text: String| text.lines().any(|line| line.starts_with(&format!("server.{id}=")));
    if let Some(stored) = stored.filter(|path| fs::read_to_string(path).is_ok_and(has_own)) {
        return format!("{DYNAMIC}{stored}");
    }
    let ids = state.voters.iter().copied().chain([id]).collect();
    state.machines.with_ids(&ids).map(server_line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;
    use control_machines::Machines;

    #[test]
    fn only_empty_logs_at_the_end_are_removed() {
        let data = tempfile::tempdir().unwrap();
        let late: Vec<u8> = [0; 99].into_iter().chain([1]).collect();
        let logs: [(&str, &[u8]); 4] =
            [("log.1", b""), ("log.f", &late), ("log.10", &[0; 99]), ("log.100000fff", b"ZKLG")];
        logs.iter().for_each(|(name, bytes)| fs::write(data.path().join(name), bytes).unwrap());
        remove_empty_logs(data.path()).unwrap();
        assert_eq!(logs.map(|(name, _)| data.path().join(name).exists()), [true, true, false, false]);
    }

    #[test]
    fn a_server_keeps_the_stored_voters_only_if_it_is_one_of_them() {
        let home = tempfile::tempdir().unwrap();
        let mut machines = Machines::default();
        for address in ["10.0.0.5", "10.0.0.6", "fd00::7"] {
            machines.add(address, address.parse().unwrap()).unwrap();
        }
        let zookeeper = "zk://proffer:word@10.0.0.5/proffer".parse().unwrap();
        let new = State::new(home.path(), "fd00::7".parse().unwrap(), zookeeper).unwrap();
        let state = State { id: Some(3), machines, voters: [1].into(), ..new };
        let own = "server.1=10.0.0.5:2888:3888:participant;2181\nserver.3=[fd00::7]:2888:3888:participant;2181";
        assert_eq!(servers(&state, home.path()), own);

        let emptied = State { has_data: true, voters: [1, 2, 3].into(), ..state.clone() };
        assert!(command(&emptied).unwrap_err().to_string().contains("is gone"));

        let stored = home.path().join("zoo.cfg.dynamic.1");
        fs::write(home.path().join("zoo.cfg"), format!("tickTime=1\n{DYNAMIC}{}\n", stored.display())).unwrap();
        fs::write(&stored, "server.1=10.0.0.5\nserver.30=10.0.0.9").unwrap();
        assert_eq!(servers(&state, home.path()), own);
        fs::write(&stored, "server.1=10.0.0.5\nserver.3=[fd00::7]").unwrap();
        assert_eq!(servers(&state, home.path()), format!("{DYNAMIC}{}", stored.display()));
    }
}
