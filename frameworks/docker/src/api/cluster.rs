//! The routes for Proffer's own commands: the volumes that lie on agents, a user's own images, and what a drain would do.

use super::{Api, Failure, images, volumes};
use crate::{ports::standby, term::Term};
use access::Permission;
use axum::{
    Extension, Json, Router,
    extract::{Path, Query},
    http::{Extensions, StatusCode},
    routing::{delete, get, post},
};
use docker_front_api::{
    cluster::{ListedVolume, OWN_IMAGE_PATH, OwnImageQuery, VOLUME_PATH, VOLUMES_PATH, Volumes},
    labels,
};
use docker_front_core::Volume;
use framework_durable::dry_run::{self, Decision, DryRunRequest, DryRunResponse};
use proffer_server::gate::{Caller, Need, Route};
use std::sync::Arc;

/// The handlers for volumes check the permission: owners reach their own, and operators all.
pub(super) const ROUTES: [Route; 5] = [
    Route::new("GET", VOLUMES_PATH, Need::Caller),
    Route::new("DELETE", VOLUME_PATH, Need::Caller).changes("remove volume"),
    Route::new("GET", OWN_IMAGE_PATH, Need::Caller),
    Route::new("POST", dry_run::OLD_PATH, Need::View),
    Route::new("POST", standby::PATH, Need::Machine),
];

pub(super) fn router() -> Router<Api> {
    Router::new()
        .route(VOLUMES_PATH, get(list))
        .route(VOLUME_PATH, delete(remove))
        .route(OWN_IMAGE_PATH, get(has_own_image))
        .route(dry_run::OLD_PATH, post(drain))
        .route(standby::PATH, post(standby::list))
}

fn may_manage(caller: &Caller, volume: &Volume) -> bool {
    caller.may(&Permission::Operate) || caller.may(&Permission::Docker) && volume.owner == caller.principal.as_str()
}

async fn list(Extension(term): Extension<Arc<Term>>, extensions: Extensions) -> Json<Volumes> {
    let caller = Caller::of(&extensions);
    let view = term.view();
    let describe = |volume: &Arc<Volume>| {
        let agent = volume.agent.as_ref();
        let label = |name: &str| volume.body["Labels"][name].as_str();
        ListedVolume {
            name: volume.name.clone(),
            owner: volume.owner.clone(),
            agent_id: agent.map(ToString::to_string).unwrap_or_default(),
            hostname: agent.map_or("", |agent| view.hostname(agent)).to_owned(),
            is_used: view.volume_user(&volume.name).is_some(),
            is_reachable: agent.is_some_and(|agent| view.ready(agent).is_ok()),
            is_lost: agent.is_some_and(|agent| view.gone.contains(agent)),
            copy_of: label(labels::COPY_OF).unwrap_or_default().to_owned(),
            project: label(labels::COPY_FOR).or(label("com.docker.compose.project")).unwrap_or_default().to_owned(),
            created_ms: volume.created_ms,
        }
    };
    let volumes = view.volumes.values().filter(|volume| may_manage(&caller, volume)).map(describe).collect();
    Json(Volumes { caller: caller.principal.to_string(), pool: view.pool().to_owned(), volumes })
}

async fn remove(
    Extension(term): Extension<Arc<Term>>,
    Path(name): Path<String>,
    extensions: Extensions,
) -> Result<StatusCode, Failure> {
    let caller = Caller::of(&extensions);
    let view = term.view();
    let volume = view.volumes.get(&name).filter(|volume| may_manage(&caller, volume));
    let volume = Arc::clone(volume.ok_or_else(|| Failure::not_found("there is no such volume that you may remove"))?);
    caller.set_audit_object(format!("volume {name}"));
    // The engine and the record must agree, even if the client hangs up.
    let removal = tokio::spawn(async move { volumes::remove::delete(&term, &volume, false).await });
    removal.await.map_err(|error| Failure::internal(format!("the request failed: {error}")))??;
    Ok(StatusCode::NO_CONTENT)
}

async fn has_own_image(
    Extension(term): Extension<Arc<Term>>,
    Query(OwnImageQuery { name }): Query<OwnImageQuery>,
    extensions: Extensions,
) -> Json<bool> {
    Json(images::is_own_tag(&term.view(), Caller::of(&extensions).principal.as_str(), &name))
}

async fn drain(Extension(term): Extension<Arc<Term>>, Json(request): Json<DryRunRequest>) -> Json<DryRunResponse> {
    let view = term.view();
    let stopped =
        view.containers.values().filter(|container| request.without.iter().any(|id| id == container.agent.as_str()));
    let tasks = stopped.filter_map(|container| {
        let then = if container.has_restart_policy { "starts again when its agent is back" } else { "stays stopped" };
        let reason = format!("a container of the Docker front never moves, so it {then}");
        Some(Decision { task: container.claim.as_ref()?.task.to_string(), reason, ..Decision::default() })
    });
    Json(DryRunResponse { tasks: tasks.collect() })
}
