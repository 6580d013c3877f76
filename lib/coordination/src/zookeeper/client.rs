//! One session's client.

use super::{diagnosis, error_codes, tunnel::Tunnels, watches::Watches};
use crate::{Address, address::Login};
use coordination_core::{Answer, Mode, Paths, Request};
use futures::FutureExt;
use std::{sync::Arc, time::Duration};
use tokio::{sync::mpsc, time::timeout};
use tokio_util::sync::CancellationToken;
use zookeeper_client::{Acls, CreateMode, Error, OneshotWatcher, SaslOptions, SessionState, StateWatcher};

/// How long the first request of a session may take.
const BEGIN_TIMEOUT: Duration = Duration::from_secs(10);

/// How long the end of a session may take to be told.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);

/// A server that is silent for this part of a session is given up for another one. A lease lasts for two thirds of a
/// session. The library may choose the same server once more, so two attempts must end within less.
const READ_TIMEOUT_DIVISOR: u32 = 5;

/// The bounds of this, however long the session is: a server that is busy is silent for a moment too.
const READ_TIMEOUT_BOUNDS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(3));

/// What happens to a session without being asked for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Event {
    Connected,
    Disconnected,
    Expired,
    Changed(String),
}

/// Why there is no session, or nothing to lead there.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum NoSession {
    #[error("cannot open a session with any ZooKeeper server: {0}")]
    Unreachable(String),
    #[error("ZooKeeper does not serve {path} now: {why}")]
    Delayed { path: String, why: String },
    #[error("{path}: {why}")]
    Refused { path: String, why: String },
    #[error("{path} belongs to `proffer {kind}`")]
    Taken { path: String, kind: String },
}

/// A session of ZooKeeper. It ends when this is dropped.
pub(super) struct Client {
    pub(super) zookeeper: zookeeper_client::Client,
    state: StateWatcher,
    pub(super) acls: Acls<'static>,
    watches: Arc<Watches>,
    changes: mpsc::UnboundedReceiver<String>,
    /// Ends what is still asked: the session lives as long as anybody waits for an answer.
    ending: CancellationToken,
}

impl Client {
    /// Begins a session with one of the servers.
    ///
    /// A machine that was installed anew may run another ensemble at one of the addresses. That accepts the session, and
    /// then denies access. So if access is denied, each server is left out in turn.
    pub(super) async fn begin(address: &Address, session_timeout: Duration) -> Result<Self, NoSession> {
        let first = Box::pin(Self::connect(address, session_timeout)).await?;
        if address.servers().len() < 2 || address.credentials().is_none() || !first.is_denied(address.path()).await {
            return Ok(first);
        }
        for left_out in address.servers() {
            let others = address.servers().iter().filter(|server| *server != left_out).cloned().collect();
            if let Ok(client) = Box::pin(Self::connect(&address.with_servers(others), session_timeout)).await
                && !client.is_denied(address.path()).await
            {
                return Ok(client);
            }
        }
        Ok(first)
    }

    /// Whether the server says that this client may not read the node.
    pub(super) async fn is_denied(&self, path: &str) -> bool {
        matches!(timeout(BEGIN_TIMEOUT, self.zookeeper.get_data(path)).await, Ok(Err(Error::NoAuth)))
    }

    async fn connect(address: &Address, session_timeout: Duration) -> Result<Self, NoSession> {
        let silence = (session_timeout / READ_TIMEOUT_DIVISOR).clamp(READ_TIMEOUT_BOUNDS.0, READ_TIMEOUT_BOUNDS.1);
        let mut connector = zookeeper_client::Client::connector()
            .with_session_timeout(session_timeout)
            .with_connection_timeout(silence)
            // Only requests that servers of all versions know.
            .with_server_version(3, 4, 0)
            .with_fail_eagerly();
        let mut acls = Acls::anyone_all();
        if let Some(credentials) = address.credentials() {
            if address.login() != Login::Sasl {
                connector = connector.with_auth("digest", credentials.as_bytes());
            }
            if let Some((user, password)) = credentials.split_once(':').filter(|_| address.login() != Login::Digest) {
                connector = connector.with_sasl(SaslOptions::digest_md5(user.to_owned(), password.to_owned()));
            }
            acls = Acls::creator_all();
        }
        let tunnels = match address.tls() {
            Some(tls) => Some(Tunnels::open(address.servers(), tls, silence).await),
            None => None,
        };
        let tunnels = tunnels.transpose().map_err(|error| NoSession::Unreachable(error.to_string()))?;
        let servers = tunnels.as_ref().map_or(address.servers(), |tunnels| tunnels.addresses.as_slice()).join(",");
        let zookeeper = match timeout(BEGIN_TIMEOUT, connector.connect(&servers)).await {
            Ok(Ok(zookeeper)) => zookeeper,
            Ok(Err(Error::AuthFailed)) => {
                let path = address.path().to_owned();
                let why = error_codes::LOGIN_REJECTED.to_owned();
                return Err(NoSession::Refused { path, why });
            }
            Ok(Err(_)) | Err(_) => return Err(NoSession::Unreachable(diagnosis::why(address).await)),
        };
        if let Some(tunnels) = tunnels {
            // While the library may still connect to these ports, no other process must get them.
            let mut state = zookeeper.state_watcher();
            tokio::spawn(async move {
                while !state.state().is_terminated() {
                    state.changed().await;
                }
                drop(tunnels);
            });
        }
        let (watches, changes) = Watches::new();
        let state = zookeeper.state_watcher();
        let watches = Arc::new(watches);
        let ending = CancellationToken::new();
        Ok(Self { zookeeper, state, acls, watches, changes, ending })
    }

    /// How much silence ends the session: the servers may have granted less or more than was asked for.
    pub(super) fn session_timeout(&self) -> Duration {
        self.zookeeper.session_timeout()
    }

    /// Makes the nodes that everything is below, unless they exist.
    pub(super) async fn create_base_nodes(&self, paths: &Paths) -> Result<(), NoSession> {
        for path in paths.base_nodes() {
            // What is above the cluster's own node belongs to nobody.
            let own = path.len() >= paths.root().len();
            let acls = if own { self.acls } else { Acls::anyone_all() };
            match self.make(&path, Vec::new(), acls).await {
                Answer::Refused(why) => return Err(NoSession::Refused { path, why }),
                Answer::Delayed(why) => return Err(NoSession::Delayed { path, why }),
                Answer::Lost => return Err(NoSession::Delayed { path, why: "the connection broke".to_owned() }),
                _ => {}
            }
        }
        Ok(())
    }

    /// Makes a node unless it exists. ZooKeeper checks the permissions of the node above before it looks whether there is
    /// anything to make, so a path that was prepared below a read-only node must not be created again.
    async fn make(&self, path: &str, data: Vec<u8>, acls: Acls<'static>) -> Answer {
        let looked = self.zookeeper.check_stat(path);
        let looked = looked.map(|stat| stat.map_or_else(error_codes::from_error, |stat| found(stat.is_some())));
        match with_timeout(looked).await {
            Answer::Missing => {}
            other => return other,
        }
        let request = Request::Create { path: path.to_owned(), data, mode: Mode::Persistent };
        with_timeout(self.ask_as(request, acls)).await
    }

    /// Has a node keep this; it and what is above it are made if they are not there.
    pub(super) async fn keep(&self, path: &str, data: &[u8]) -> Answer {
        match self.set(path, data).await {
            Answer::Missing => {}
            other => return other,
        }
        for (at, _) in path.match_indices('/').skip(1) {
            match self.make(&path[..at], Vec::new(), self.acls).await {
                Answer::Created(_) | Answer::Taken | Answer::Found => {}
                other => return other,
            }
        }
        match self.make(path, data.to_vec(), self.acls).await {
            Answer::Created(_) => Answer::Found,
            // Another process was faster.
            Answer::Taken | Answer::Found => self.set(path, data).await,
            other => other,
        }
    }

    async fn set(&self, path: &str, data: &[u8]) -> Answer {
        let set = self.zookeeper.set_data(path, data, None);
        with_timeout(set.map(|set| set.map_or_else(error_codes::from_error, |_| Answer::Found))).await
    }

    /// The next thing that happens. Safe to cancel.
    pub(super) async fn next_event(&mut self) -> Event {
        tokio::select! {
            // That the connection broke is known before what came over it.
            biased;
            state = self.state.changed() => match state {
                SessionState::SyncConnected => Event::Connected,
                SessionState::Disconnected | SessionState::ConnectedReadOnly => Event::Disconnected,
                SessionState::AuthFailed | SessionState::Expired | SessionState::Closed => Event::Expired,
            },
            Some(path) = self.changes.recv() => Event::Changed(path),
        }
    }

    /// Asks; the answer may take as long as the connection lives. Requests leave in the order of the calls.
    pub(super) fn ask(&self, request: Request) -> impl Future<Output = Answer> + Send + 'static {
        self.ask_as(request, self.acls)
    }

    fn ask_as(&self, request: Request, acls: Acls<'static>) -> impl Future<Output = Answer> + Send + 'static {
        let mut asked = Box::pin(ask(self.zookeeper.clone(), Arc::clone(&self.watches), request, acls));
        // The request leaves when its future is looked at first: here, so that none overtakes another.
        let answered = asked.as_mut().now_or_never();
        let ending = self.ending.clone();
        async move {
            match answered {
                Some(answer) => answer,
                None => ending.run_until_cancelled(asked).await.unwrap_or(Answer::Lost),
            }
        }
    }

    /// Ends the session, so that what lives with it goes at once.
    pub(super) async fn close(self) {
        let mut state = self.zookeeper.state_watcher();
        drop(self);
        // A session that cannot be ended ends by itself, later.
        let _ = timeout(CLOSE_TIMEOUT, async { while !state.changed().await.is_terminated() {} }).await;
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.ending.cancel();
    }
}

/// Waits for an answer, but not for ever.
pub(super) async fn with_timeout(asked: impl Future<Output = Answer>) -> Answer {
    timeout(BEGIN_TIMEOUT, asked).await.unwrap_or(Answer::Lost)
}

async fn ask(
    zookeeper: zookeeper_client::Client,
    watches: Arc<Watches>,
    request: Request,
    acls: Acls<'static>,
) -> Answer {
    let answered = match request {
        Request::Create { path, data, mode } => {
            let options = match mode {
                Mode::Persistent => CreateMode::Persistent,
                Mode::Ephemeral => CreateMode::Ephemeral,
                Mode::EphemeralSequential => CreateMode::EphemeralSequential,
            }
            .with_acls(acls);
            let created = zookeeper.create(&path, &data, &options).await;
            created.map(|(_, sequence)| match mode {
                Mode::EphemeralSequential => Answer::Created(format!("{path}{sequence}")),
                Mode::Persistent | Mode::Ephemeral => Answer::Created(path),
            })
        }
        Request::Get { path, watch } if watch && watches.wants(&path) => {
            let got = zookeeper.get_and_watch_data(&path).await;
            follow(watches, path, got.map(|(data, _, watcher)| (Answer::Data(data), watcher)))
        }
        Request::Get { path, .. } => zookeeper.get_data(&path).await.map(|(data, _)| Answer::Data(data)),
        Request::Watch { path } if watches.wants(&path) => {
            let looked = zookeeper.check_and_watch_stat(&path).await;
            follow(watches, path, looked.map(|(stat, watcher)| (found(stat.is_some()), watcher)))
        }
        Request::Watch { path } => zookeeper.check_stat(&path).await.map(|stat| found(stat.is_some())),
        Request::List { path } => zookeeper.list_children(&path).await.map(Answer::Names),
        Request::Delete { path } => zookeeper.delete(&path, None).await.map(|()| Answer::Deleted),
    };
    answered.unwrap_or_else(error_codes::from_error)
}

const fn found(is_there: bool) -> Answer {
    if is_there { Answer::Found } else { Answer::Missing }
}

/// Follows the watch that was set with an answer.
fn follow(
    watches: Arc<Watches>,
    path: String,
    answered: Result<(Answer, OneshotWatcher), Error>,
) -> Result<Answer, Error> {
    match answered {
        Ok((answer, watcher)) => {
            tokio::spawn(async move { watches.follow(path, watcher).await });
            Ok(answer)
        }
        Err(error) => {
            watches.forget(&path);
            Err(error)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zookeeper::{SESSION_TIMEOUT, test_server::Server};
    use std::{pin::pin, task::Poll};

    /// Gives something up after it was looked at so often; none: it was not done.
    async fn give_up<T>(work: impl Future<Output = T>, looks: usize) -> Option<T> {
        let mut work = pin!(work);
        let mut looked = 0;
        std::future::poll_fn(|context| {
            looked += 1;
            match work.as_mut().poll(context) {
                Poll::Pending if looked < looks => Poll::Pending,
                Poll::Pending => Poll::Ready(None),
                Poll::Ready(done) => Poll::Ready(Some(done)),
            }
        })
        .await
    }

    #[tokio::test]
    async fn it_can_be_given_up_at_any_moment() {
        let server = Server::start().await;
        let address = server.address();
        for looks in 1.. {
            if let Some(client) = server.serve(give_up(Client::begin(&address, SESSION_TIMEOUT), looks)).await {
                assert!(give_up(client.unwrap().close(), 1).await.is_none());
                break;
            }
        }
    }

    #[tokio::test]
    async fn the_servers_decide_how_long_a_session_is() {
        let server = Server::start().await;
        let address = server.address();
        let client = server.serve(Client::begin(&address, Duration::from_secs(90))).await.unwrap();
        assert_eq!(client.session_timeout(), SESSION_TIMEOUT);
    }

    #[tokio::test]
    async fn a_server_that_falls_silent_is_left_and_the_session_goes_on() {
        let server = Server::start().await;
        let address = server.address();
        let mut client = server.serve(Client::begin(&address, SESSION_TIMEOUT)).await.unwrap();
        // The connection is gone with the end of the service.
        assert_eq!(client.next_event().await, Event::Disconnected);
        let silent = server.accept().await;
        // It answers nothing, not even who it is; the client comes again while that connection is still open.
        let connected = server.serve(client.next_event()).await;
        assert_eq!(connected, Event::Connected);
        drop(silent);
    }

    #[tokio::test]
    async fn a_server_without_room_is_named_with_its_limit() {
        let server = Server::start().await;
        let address = server.address();
        let refusing = async {
            loop {
                server.reject().await;
            }
        };
        let begun = tokio::select! {
            begun = Client::begin(&address, SESSION_TIMEOUT) => begun.err().map(|error| error.to_string()),
            () = refusing => None,
        };
        assert!(begun.as_ref().is_some_and(|why| why.contains("maxClientCnxns")), "{begun:?}");
    }
}
