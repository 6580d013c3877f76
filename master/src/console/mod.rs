//! The master's web pages. They read the read model, the list of problems, the usage and the history.

mod actions;
mod agents;
mod apps_and_jobs;
mod context;
mod drain;
mod files;
mod find;
mod frameworks;
mod history;
mod offers;
mod overview;
mod relay;
mod roles;
mod sections;
mod standby;
mod task;
mod tasks;
mod terminal;
mod volumes;

use crate::shared::Shared;
use axum::{
    Extension, Router,
    extract::State,
    middleware::from_fn_with_state,
    response::Response,
    routing::{get, post},
};
use proffer_server::gate::{
    Need::{Caller, Operate, View},
    Route,
};
use web_console::{Failure, ticks};

/// Who may ask for which page. Pages for every caller show only what that caller may see.
pub(crate) const ROUTES: [Route; 30] = [
    Route::new("GET", "/", Caller),
    Route::new("GET", "/ui/agents", View),
    Route::new("GET", "/ui/agents/{id}", View),
    Route::new("GET", "/ui/agents/{id}/drain", Operate),
    Route::new("GET", "/ui/tasks", Caller),
    Route::new("GET", "/ui/tasks/{framework}/{id}", Caller),
    Route::new("GET", "/ui/output", Caller).stream(),
    Route::new("GET", "/ui/frameworks", Caller),
    Route::new("GET", "/ui/frameworks/{id}", Caller),
    Route::new("GET", "/ui/offers", Caller),
    Route::new("GET", "/ui/volumes", View),
    Route::new("GET", "/ui/roles", Caller),
    Route::new("GET", "/ui/roles/**", Caller),
    Route::new("GET", "/ui/history", Caller),
    Route::new("GET", "/ui/find", Caller),
    Route::new("POST", actions::DRAIN, Operate).changes("drain agent"),
    Route::new("POST", actions::DEACTIVATE, Operate).changes("deactivate agent"),
    Route::new("POST", actions::REACTIVATE, Operate).changes("reactivate agent"),
    Route::new("POST", actions::GONE, Operate).changes("mark agent gone"),
    Route::new("POST", actions::KILL, Caller).changes("kill task"),
    Route::new("POST", actions::TEARDOWN, Caller).changes("remove framework"),
    Route::new("GET", files::PAGE, Caller),
    Route::new("GET", files::DOWNLOAD, Caller).stream(),
    Route::new("GET", terminal::PAGE, Caller),
    Route::new("POST", terminal::OPEN, Caller).changes("run command in task").stream(),
    Route::new("POST", terminal::INPUT, Caller),
    // The other server checks the object, and records changes.
    Route::new("GET", "/ui/via/{server}/ui/changes", Caller).stream(),
    Route::new("GET", "/ui/via/{server}/ui/output", Caller).stream(),
    Route::new("GET", "/ui/via/{server}/**", Caller),
    Route::new("POST", "/ui/via/{server}/ui/actions/**", Caller),
];

/// The pages. A standby fetches them from the leader.
pub(crate) fn router(shared: &Shared) -> Router {
    Router::new()
        .route("/", get(overview::page))
        .route("/ui/agents", get(agents::list_page))
        .route("/ui/agents/{id}", get(agents::page))
        .route("/ui/agents/{id}/drain", get(drain::page))
        .route("/ui/tasks", get(tasks::list_page))
        .route("/ui/tasks/{framework}/{id}", get(task::page))
        .route("/ui/frameworks", get(frameworks::list_page))
        .route("/ui/frameworks/{id}", get(frameworks::page))
        .route("/ui/offers", get(offers::list_page))
        .route("/ui/volumes", get(volumes::list_page))
        .route("/ui/roles", get(roles::list_page))
        .route("/ui/roles/{*role}", get(roles::page))
        .route("/ui/history", get(history::page))
        .route("/ui/find", get(find::page))
        .route(files::PAGE, get(files::page))
        .route(files::DOWNLOAD, get(files::download))
        .route(terminal::PAGE, get(terminal::page))
        .route("/ui/via/{*page}", get(relay::page))
        .route("/ui/changes", get(changes))
        .route("/ui/output", get(task::follow))
        .route(actions::DRAIN, post(actions::start_drain))
        .route(actions::DEACTIVATE, post(actions::deactivate))
        .route(actions::REACTIVATE, post(actions::reactivate))
        .route(actions::GONE, post(actions::mark_gone))
        .route(actions::KILL, post(actions::kill))
        .route(actions::TEARDOWN, post(actions::teardown))
        .route("/ui/via/{*page}", post(relay::page))
        .route(terminal::OPEN, post(terminal::open))
        .route(terminal::INPUT, post(terminal::input))
        .route_layer(from_fn_with_state(shared.clone(), standby::pass_on))
        .layer(Extension(terminal::Terminals::default()))
        .merge(web_console::router())
        .with_state(shared.clone())
}

/// The stream ends with the term, because the read model does.
async fn changes(State(shared): State<Shared>) -> Result<Response, Failure> {
    let versions = shared.handle.model()?.versions();
    Ok(web_console::changes([ticks(versions), ticks(shared.monitor.changes()), ticks(shared.events.changes())]))
}
