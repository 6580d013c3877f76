//! `proffer login-node`: gives each Unix user of this machine a token with their name.

mod masters;

use crate::usage;
use access::{
    Kind, NOBODY,
    directory::token_id,
    token::{self, Token},
};
use anyhow::{Context, Result, bail};
use clap::Args;
use nix::unistd::{Uid, User};
use proffer_client::{
    credentials::{
        login_node::{Claim, SOCKET, masters_file},
        logins::{Addresses, Login},
    },
    datetime,
    discovery::{Discovery, Store},
    secrets,
};
use proffer_framework::MasterAddress;
use proffer_process::{readiness, telemetry::LogOptions};
use std::{
    fs,
    io::{self, Read},
    os::unix::fs::{FileTypeExt, PermissionsExt},
    path::{Path, PathBuf},
    process::ExitCode,
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::AsyncWriteExt,
    net::{UnixListener, UnixStream},
    sync::Semaphore,
    task::spawn_blocking,
};

const HOUR_MS: u64 = 3_600_000;

/// A token is valid for at most so many hours. It stays the same for one, so that servers can remember it.
const VALID_HOURS: u64 = 24;

/// So many users are looked up at a time.
const LOOKUPS_MAX: usize = 64;

/// How long to wait after the socket has failed, such as for lack of file descriptors.
const PAUSE: Duration = Duration::from_millis(100);

/// What `login-node` takes.
#[derive(Debug, Args)]
pub struct Options {
    /// File with the token of `proffer token create login-node`. It must be closed to other users.
    #[arg(long, value_name = "FILE", default_value = "/etc/proffer/login-node.token")]
    token_file: PathBuf,
    /// Addresses of masters, separated by commas. They and the cluster's other masters become the default of the users' commands.
    #[arg(long, value_name = "ADDRESSES", default_value = "127.0.0.1:5050")]
    master: String,
    /// The socket at which commands ask. For another path, users have to set `PROFFER_LOGIN_NODE_SOCKET`.
    #[arg(long, value_name = "PATH", default_value = SOCKET)]
    socket: PathBuf,
    /// Directory in which it stores the addresses of the masters. Default: the `StateDirectory` of its unit, or else none.
    #[arg(long, value_name = "DIRECTORY")]
    dir: Option<PathBuf>,
    /// The lowest Unix id that is logged in. Root and `nobody` never are.
    #[arg(long, value_name = "UID", default_value_t = 1000, value_parser = clap::value_parser!(u32).range(1..))]
    min_uid: u32,
    /// TOML file that sets these options by name. Flags and environment variables take precedence.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    log: LogOptions,
}

struct Signer {
    fingerprints: Vec<String>,
    key: String,
    /// The masters of `--master`.
    given: Vec<String>,
    discovery: Discovery,
    min_uid: u32,
}

pub async fn run(options: Options) -> Result<ExitCode> {
    proffer_process::telemetry::begin(&options.log).map_err(|error| usage(proffer_client::exit::chain(&error)))?;
    let stop = proffer_process::shutdown::on_signal()?;
    let signer = Arc::new(Signer::new(&options)?);
    let socket = options.socket.display();
    let listener = listen(&options.socket).with_context(|| format!("--socket: cannot listen at {socket}"))?;
    let record = masters_file(&options.socket);
    masters::record(&record, &signer.masters()).with_context(|| format!("cannot write {}", record.display()))?;
    tracing::info!(%socket, "Unix users are logged in");
    readiness::set_started();
    let following = Box::pin(masters::follow(&signer, &record));
    stop.run_until_cancelled(async { tokio::join!(serve(&listener, &signer), following) }).await;
    fs::remove_file(&options.socket).with_context(|| format!("cannot remove {socket}"))?;
    Ok(ExitCode::SUCCESS)
}

pub fn check(options: &Options) -> Result<()> {
    Signer::new(options).map(drop)
}

fn read_token(path: &Path) -> Result<Token> {
    let file = fs::File::open(path)?;
    if file.metadata()?.permissions().mode() & 0o007 != 0 {
        bail!("other users can open it, and could act as anybody; run `chmod o= {}`", path.display());
    }
    let token: Token = io::read_to_string(file.take(4 * token::BYTES_MAX as u64))?.parse()?;
    if token.kind != Kind::User {
        bail!("this token is for a new {}; create one with `proffer token create login-node`", token.kind);
    }
    Ok(token)
}

/// Opens the socket for all users. One that a killed process has left is replaced.
fn listen(path: &Path) -> Result<UnixListener> {
    if std::os::unix::net::UnixStream::connect(path).is_ok() {
        bail!("another process listens there");
    }
    if fs::symlink_metadata(path).is_ok_and(|found| found.file_type().is_socket()) {
        fs::remove_file(path)?;
    }
    if let Some(directory) = path.parent().filter(|parent| !parent.as_os_str().is_empty() && !parent.exists()) {
        fs::create_dir_all(directory)?;
        fs::set_permissions(directory, fs::Permissions::from_mode(0o755))?;
    }
    let listener = UnixListener::bind(path)?;
    fs::set_permissions(path, fs::Permissions::from_mode(0o666))?;
    Ok(listener)
}

async fn serve(listener: &UnixListener, signer: &Arc<Signer>) {
    let lookups = Arc::new(Semaphore::new(LOOKUPS_MAX));
    while let Ok(permit) = Arc::clone(&lookups).acquire_owned().await {
        match listener.accept().await {
            Ok((stream, _)) => {
                let signer = Arc::clone(signer);
                tokio::spawn(async move {
                    if let Err(error) = answer(stream, signer).await {
                        tracing::debug!("no login: {error:#}");
                    }
                    drop(permit);
                });
            }
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(PAUSE).await;
            }
        }
    }
}

/// The caller sends nothing: the kernel says who it is.
async fn answer(mut stream: UnixStream, signer: Arc<Signer>) -> Result<()> {
    let uid = stream.peer_cred()?.uid();
    let user = spawn_blocking(move || User::from_uid(Uid::from_raw(uid))).await??;
    let name = user.with_context(|| format!("the Unix id {uid} has no name"))?.name;
    let login = signer.login(uid, &name, datetime::now()).with_context(|| format!("{name} is a system user"))?;
    Ok(stream.write_all(login.encode()?.as_bytes()).await?)
}

impl Signer {
    fn new(options: &Options) -> Result<Self> {
        let masters = MasterAddress::list(&options.master).map_err(|error| usage(format!("--master: {error}")))?;
        // The address of ZooKeeper may have its password, and every user is told these.
        if masters.is_empty() || masters.iter().any(MasterAddress::is_elected) {
            return Err(usage("--master: give the addresses of masters, such as 10.0.0.5:5050"));
        }
        let token = read_token(&options.token_file)
            .map_err(|error| usage(format!("--token-file: {}: {error:#}", options.token_file.display())))?;
        let given: Vec<String> = masters.iter().map(ToString::to_string).collect();
        let directory = options.dir.clone().or_else(|| std::env::var_os("STATE_DIRECTORY").map(PathBuf::from));
        let store = directory.map(|directory| Store::of_server(&directory)).unwrap_or_default();
        Ok(Self {
            key: secrets::hash(&token.secret),
            fingerprints: token.fingerprints,
            discovery: Discovery::new(given.clone(), store),
            given,
            min_uid: options.min_uid,
        })
    }

    fn login(&self, uid: u32, user: &str, now_ms: u64) -> Option<Login> {
        if uid < self.min_uid || user == NOBODY {
            return None;
        }
        let master = self.masters().join(",");
        Some(Login { token: self.token(user, now_ms), addresses: Addresses { master, ..Addresses::default() } })
    }

    /// A user's first command knows no other masters than these, and the given ones may be down.
    fn masters(&self) -> Vec<String> {
        let learned = self.discovery.masters().into_iter().filter(|master| !self.given.contains(master));
        self.given.iter().cloned().chain(learned).collect()
    }

    fn token(&self, user: &str, now_ms: u64) -> Token {
        let expires_ms = (now_ms / HOUR_MS + VALID_HOURS) * HOUR_MS;
        let claim = Claim { signer: token_id(&self.key).to_owned(), user: user.to_owned(), expires_ms };
        Token { kind: Kind::User, fingerprints: self.fingerprints.clone(), secret: claim.sign(&self.key) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_people_get_a_token_and_it_changes_every_hour() {
        let discovery = Discovery::new(Vec::new(), Store::default());
        let signer =
            Signer { fingerprints: Vec::new(), key: "key".to_owned(), given: Vec::new(), discovery, min_uid: 1000 };
        for (uid, name) in [(0, "toor"), (999, "www-data"), (65_534, NOBODY)] {
            assert_eq!(signer.login(uid, name, 0), None);
        }
        let claim = |now_ms| Claim::of(&signer.login(1000, "ann", now_ms).unwrap().token).unwrap();
        assert_eq!([0, HOUR_MS - 1, HOUR_MS].map(|now_ms| claim(now_ms).expires_ms / HOUR_MS), [24, 24, 25]);
    }
}
