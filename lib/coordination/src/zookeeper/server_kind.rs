//! The node that says which kind of server uses a path. Without it, a server with another's path would stand by for
//! that server, and later take its place.

use super::client::{Client, NoSession, with_timeout};
use coordination_core::{Answer, Mode, Paths, Request};

/// A kind of server, named like its subcommand: `master` or `batch`.
#[derive(Debug, Clone, Copy)]
pub(super) struct ServerKind(pub(super) &'static str);

impl ServerKind {
    /// Refuses the path of another kind. If `may_begin_log`, it claims a path that has no log yet.
    pub(super) async fn check(self, client: &Client, paths: &Paths, may_begin_log: bool) -> Result<(), NoSession> {
        let path = || paths.root().to_owned();
        let read = || with_timeout(client.ask(Request::Get { path: node(paths), watch: false }));
        let mut found = read().await;
        if may_begin_log && matches!(found, Answer::Missing) {
            let entries = with_timeout(client.ask(Request::List { path: paths.log() })).await;
            if matches!(entries, Answer::Names(names) if names.is_empty()) {
                with_timeout(client.ask(self.claim(paths))).await;
            }
            found = read().await;
        }
        match found {
            Answer::Data(kind) if kind != self.0.as_bytes() => {
                Err(NoSession::Taken { path: path(), kind: String::from_utf8_lossy(&kind).into_owned() })
            }
            Answer::Lost => Err(NoSession::Delayed { path: path(), why: "the connection broke".to_owned() }),
            Answer::Delayed(why) => Err(NoSession::Delayed { path: path(), why }),
            // The election reports missing permissions.
            _ => Ok(()),
        }
    }

    /// The request has no effect if the path is claimed already.
    pub(super) fn claim(self, paths: &Paths) -> Request {
        Request::Create { path: node(paths), data: self.0.into(), mode: Mode::Persistent }
    }
}

fn node(paths: &Paths) -> String {
    format!("{}/kind", paths.root())
}
