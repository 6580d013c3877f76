//! The routes for `proffer backup`: one reads everything that the framework has stored, and one ends a restore.

pub(crate) mod restore;

use crate::{
    Defaults, Instance, Leadership, Options, Term,
    error::Cause,
    instance::ID_NAME,
    proxy::{Leader, Proxy, RequestError, find_leader},
};
use access::Permissions;
use axum::{
    Json, Router,
    extract::{Request, State},
    http::StatusCode,
    response::{IntoResponse, Response},
    routing::{get, post},
};
use coordination::{Address, Node, restore::encode};
use proffer_client::exit::chain;
use proffer_proto::storage::v1::FrameworkBackup;
use proffer_server::gate::{Caller, Need, Route};
use prost::Message;
use proto_types::{problem::Problem, release};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::{io::ErrorKind, ops::Deref, path::PathBuf, sync::Arc};
use utoipa::ToSchema;

/// Answers with an encoded `FrameworkBackup`.
pub const PATH: &str = "/v2/backup";

/// Answers with [`Released`].
pub const RELEASE_PATH: &str = "/v2/backup/release";

pub const ROUTES: [Route; 2] = [
    Route::new("GET", PATH, Need::Administrator).changes("create backup"),
    Route::new("POST", RELEASE_PATH, Need::Operate).changes("release after restore"),
];

/// A term whose framework waits for an operator after a restore.
pub trait Release: Send + Sync + 'static {
    /// Lets the framework go on. Returns the problem that this has ended, if there was one.
    fn release(&self) -> impl Future<Output = Result<Option<Problem>, RequestError>> + Send;

    /// The wait that a release has not ended, if there is one.
    fn remaining_wait(&self) -> Option<Problem> {
        None
    }
}

/// The answer to a release.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct Released {
    /// What the framework knew about the restore. None: there was nothing to release.
    pub report: Option<String>,
    /// Why the framework still waits after the release. Missing: it waits for nothing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<String>,
}

#[derive(Debug, Clone)]
pub enum StoreLocation {
    Directory(PathBuf),
    ZooKeeper(Address),
}

impl StoreLocation {
    /// The bytes with which the SDK remembers the framework's id. Empty: it has not subscribed yet.
    async fn read_identity(&self) -> Result<Vec<u8>, Cause> {
        match self {
            Self::Directory(directory) => match std::fs::read(directory.join(ID_NAME)) {
                Err(error) if error.kind() == ErrorKind::NotFound => Ok(Vec::new()),
                read => Ok(read?),
            },
            Self::ZooKeeper(address) => Ok(Node::new(address.below(ID_NAME)).read().await?.unwrap_or_default()),
        }
    }
}

struct Backups<T> {
    leadership: Arc<Leadership<T>>,
    proxy: Arc<Proxy>,
    location: StoreLocation,
    role: &'static str,
    name: String,
}

impl<V: 'static, M: 'static, T: Deref<Target = Term<V, M>> + Release> Instance<T> {
    /// Serves [`ROUTES`]. A standby passes the requests on to its leader.
    pub fn backup_router<D: Defaults>(&self, options: &Options<D>) -> Router {
        let backups = Backups {
            leadership: Arc::clone(&self.leadership),
            proxy: self.proxy(),
            location: options
                .zk
                .clone()
                .map_or_else(|| StoreLocation::Directory(options.dir.clone()), StoreLocation::ZooKeeper),
            role: self.role,
            name: options.framework_name.clone(),
        };
        Router::new()
            .route(PATH, get(read::<V, M, T>))
            .route(RELEASE_PATH, post(release::<T>))
            .with_state(Arc::new(backups))
    }
}

impl<T> Backups<T> {
    /// This instance's term, or else the answer to send.
    async fn term(&self, request: Request) -> Result<Arc<T>, Response> {
        match find_leader(&self.leadership).await.map_err(refusal)? {
            Leader::Here(term) => Ok(term),
            Leader::At(address) => {
                let (parts, body) = request.into_parts();
                Err(self.proxy.pass_on(&self.leadership, &address, false, parts, body).await.unwrap_or_else(refusal))
            }
        }
    }
}

async fn read<V: 'static, M: 'static, T: Deref<Target = Term<V, M>> + Release>(
    State(backups): State<Arc<Backups<T>>>,
    request: Request,
) -> Result<Vec<u8>, Response> {
    let caller = Caller::of(request.extensions());
    // The stored apps and jobs contain everybody's variables.
    if let Err(lack) = caller.require_all(&Permissions::all()) {
        return Err(refusal(RequestError {
            status: StatusCode::FORBIDDEN,
            message: caller.refused(lack).0,
            is_unsent: false,
        }));
    }
    let unavailable = |why: String| refusal(RequestError::unavailable(why));
    let exporter = backups.term(request).await?.exporter();
    let ended = || unavailable("this instance stopped leading; try again".to_owned());
    let export = exporter.ok_or_else(ended)?.export().await.ok_or_else(ended)?;
    let backup = FrameworkBackup {
        role: backups.role.to_owned(),
        name: backups.name.clone(),
        store_id: export.store.to_string(),
        epoch: export.epoch.0,
        identity: Box::pin(backups.location.read_identity()).await.map_err(|error| unavailable(chain(&*error)))?,
        objects: Vec::new(),
        version: release::VERSION.to_owned(),
    };
    let to_bytes = move || FrameworkBackup { objects: encode(&export.objects), ..backup }.encode_to_vec();
    tokio::task::spawn_blocking(to_bytes).await.map_err(|error| unavailable(error.to_string()))
}

async fn release<T: Release>(
    State(backups): State<Arc<Backups<T>>>,
    request: Request,
) -> Result<Json<Released>, Response> {
    let term = backups.term(request).await?;
    let ended = term.release().await.map_err(refusal)?;
    let reason = |problem: Problem| problem.reason;
    Ok(Json(Released { report: ended.map(reason), waiting: term.remaining_wait().map(reason) }))
}

fn refusal(RequestError { status, message, .. }: RequestError) -> Response {
    (status, Json(json!({ "message": message }))).into_response()
}
