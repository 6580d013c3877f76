//! The gate's table of routes. The handlers check the permissions that depend on an app's path.

use crate::api::request::path;
use proffer_server::gate::{
    Need::{Caller, Machine, Nothing, Operate, View},
    Route, Table,
};

/// The first that fits counts, so what is asked of an app stands before the app itself.
const ROUTES: &[Route] = &[
    Route::new("OPTIONS", "/**", Nothing),
    Route::new("GET", "/ping", Nothing),
    Route::new("GET", "/", Caller),
    Route::new("GET", "/ui", Caller),
    Route::new("GET", "/ui/apps/**", Caller),
    Route::new("GET", "/ui/deployments", Caller),
    Route::new("GET", "/ui/deployments/{id}", Caller),
    Route::new("GET", "/ui/secrets", Caller),
    Route::new("GET", "/ui/certificates", Caller),
    Route::new("GET", "/ui/editor", Caller),
    Route::new("GET", "/ui/output", Caller).stream(),
    Route::new("POST", "/ui/actions/apply", Caller).changes("apply"),
    Route::new("POST", "/ui/actions/scale", Caller).changes("change app"),
    Route::new("POST", "/ui/actions/restart", Caller).changes("restart app"),
    Route::new("POST", "/ui/actions/delete", Caller).changes("delete app"),
    Route::new("POST", "/ui/actions/rollback", Caller).changes("change app"),
    Route::new("POST", "/ui/actions/rollback-deployment", Caller).changes("roll back deployment"),
    Route::new("POST", "/ui/actions/promote", Caller).changes("promote deployment"),
    Route::new("GET", "/metrics/prometheus", View),
    Route::new("GET", "/v2/apps", Caller),
    Route::new("POST", "/v2/apps", Caller).changes("create app"),
    Route::new("PUT", "/v2/apps", Caller).changes("change apps"),
    Route::new("PATCH", "/v2/apps", Caller).changes("change apps"),
    Route::new("GET", "/v2/apps/**/tasks", Caller),
    Route::new("DELETE", "/v2/apps/**/tasks", Caller).changes("kill tasks"),
    Route::new("DELETE", "/v2/apps/**/tasks/{task}", Caller).changes("kill tasks"),
    Route::new("POST", "/v2/apps/**/restart", Caller).changes("restart app"),
    Route::new("GET", "/v2/apps/**/versions", Caller),
    Route::new("GET", "/v2/apps/**/versions/{version}", Caller),
    Route::new("GET", "/v2/apps/**", Caller),
    Route::new("PUT", "/v2/apps/**", Caller).changes("change app"),
    Route::new("PATCH", "/v2/apps/**", Caller).changes("change app"),
    Route::new("DELETE", "/v2/apps/**", Caller).changes("delete app"),
    Route::new("PUT", "/v2/apply", Caller).changes("apply"),
    Route::new("GET", "/v2/deployments", Caller),
    Route::new("GET", "/v2/deployments/{id}", Caller),
    Route::new("DELETE", "/v2/deployments/{id}", Caller).changes("roll back deployment"),
    Route::new("POST", "/v2/deployments/{id}/promote", Caller).changes("promote deployment"),
    Route::new("GET", "/v2/events", Caller).stream(),
    Route::new("GET", "/v2/eventSubscriptions", Operate),
    Route::new("POST", "/v2/eventSubscriptions", Operate).changes("add callback"),
    Route::new("DELETE", "/v2/eventSubscriptions", Operate).changes("remove callback"),
    Route::new("GET", "/v2/explain/**", Caller),
    Route::new("GET", "/v2/groups/**/apps", Caller),
    Route::new("GET", "/v2/groups/**/versions", Caller),
    Route::new("GET", "/v2/groups/**/versions/{version}", Caller),
    Route::new("PUT", "/v2/groups/**/versions/{version}", Caller).changes("roll back group"),
    Route::new("GET", "/v2/groups/**", Caller),
    Route::new("POST", "/v2/groups/**", Caller).changes("create group"),
    Route::new("PUT", "/v2/groups/**", Caller).changes("change group"),
    Route::new("PATCH", "/v2/groups/**", Caller).changes("change group"),
    Route::new("DELETE", "/v2/groups/**", Caller).changes("delete group"),
    Route::new("GET", "/v2/info", Caller),
    Route::new("GET", "/v2/leader", Caller),
    Route::new("DELETE", "/v2/leader", Operate).changes("give up leadership"),
    Route::new("GET", "/v2/network/apps", Machine),
    Route::new("GET", "/v2/network/apps/**", Machine),
    Route::new("GET", "/v2/network/events", Machine).stream(),
    Route::new("GET", "/v2/plugins", Caller),
    Route::new("POST", "/v2/pods", Caller).changes("create pod"),
    Route::new("GET", "/v2/pods/**/::status", Caller),
    Route::new("GET", "/v2/pods/**/::versions", Caller),
    Route::new("GET", "/v2/pods/**/::versions/{version}", Caller),
    Route::new("DELETE", "/v2/pods/**/::instances", Caller).changes("kill tasks"),
    Route::new("DELETE", "/v2/pods/**/::instances/{instance}", Caller).changes("kill tasks"),
    Route::new("GET", "/v2/pods/**", Caller),
    Route::new("PUT", "/v2/pods/**", Caller).changes("change pod"),
    Route::new("DELETE", "/v2/pods/**", Caller).changes("delete pod"),
    Route::new("GET", "/v2/queue", Caller),
    Route::new("DELETE", "/v2/queue/**/delay", Caller).changes("reset delay"),
    Route::new("POST", "/v2/dry-run", View),
    Route::new("POST", "/v2/rehearsal", View),
    Route::new("GET", "/v2/configs", Caller),
    Route::new("GET", "/v2/configs/**", Caller),
    Route::new("PUT", "/v2/configs/**", Caller).changes("set config"),
    Route::new("POST", "/v2/configs/**/rollback", Caller).changes("roll back config"),
    Route::new("DELETE", "/v2/configs/**", Caller).changes("delete config"),
    Route::new("GET", "/v2/config-values/**", Caller),
    Route::new("GET", "/v2/secrets", Caller),
    Route::new("GET", "/v2/secrets/**", Caller),
    Route::new("PUT", "/v2/secrets/**", Caller).changes("set secret"),
    Route::new("POST", "/v2/secrets/**/rollback", Caller).changes("roll back secret"),
    Route::new("DELETE", "/v2/secrets/**", Caller).changes("delete secret"),
    Route::new("GET", "/v2/secret-values/**", Caller),
    Route::new("PUT", "/v2/secret-holds", Caller),
    Route::new("POST", "/v2/rollback/**", Caller).changes("roll back release"),
    Route::new("POST", "/v2/acme", Caller),
    Route::new("GET", "/v2/certificates", Caller),
    Route::new("POST", "/v2/certificates/{host}/renew", Caller).changes("renew certificate"),
    Route::new("POST", "/v2/load", Caller),
    Route::new("GET", "/v2/rebalance", Caller),
    Route::new("POST", "/v2/rebalance/**", Caller).changes("rebalance"),
    Route::new("DELETE", "/v2/rebalance/**", Caller).changes("cancel rebalancing"),
    Route::new("GET", "/v2/tasks", Caller),
    Route::new("POST", "/v2/tasks/delete", Caller).changes("kill tasks"),
    Route::new("POST", "/v2/tasks/{task}/drained", Caller).changes("report task drained"),
    Route::new("GET", "/v2/volumes", Caller),
    Route::new("POST", "/v2/volumes", Caller).changes("create volume"),
    Route::new("POST", "/v2/volumes/{volume}/attach", Caller).changes("attach volume"),
    Route::new("POST", "/v2/volumes/{volume}/detach", Caller).changes("detach volume"),
    Route::new("POST", "/v2/volumes/{volume}/keep", Caller).changes("keep volume"),
    Route::new("DELETE", "/v2/volumes/{volume}", Caller).changes("remove volume"),
    proffer_server::openapi::ROUTE,
];

#[must_use]
pub fn routes() -> Table {
    Table { split, ..Table::new(&[ROUTES, &framework_durable::backup::ROUTES, &web_console::ROUTES].concat()) }
}

/// The parts that the server sees. What is asked of a pod is a part of its own, with its colons.
fn split(path: &str) -> Vec<String> {
    let mut parts = path::of_request(path);
    if parts.get(1).is_some_and(|name| name == "pods")
        && let Some((id, asked)) = parts[2..].join("/").split_once("::")
    {
        parts.truncate(2);
        parts.push(id.to_owned());
        parts.extend(format!("::{asked}").splitn(2, '/').map(str::to_owned));
    }
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_split_as_the_server_splits_them() {
        assert_eq!(split("//v2//%6Ceader/"), ["v2", "leader"]);
        assert_eq!(split("/v2/apps/%2Fshop%2Fweb/tasks"), ["v2", "apps", "/shop/web", "tasks"]);
        assert_eq!(split("/v2/pods::status"), ["v2", "pods", "", "::status"]);
        assert_eq!(split("/v2/pods/a/b%3A%3Ainstances%2Fx"), ["v2", "pods", "a/b", "::instances", "x"]);
    }
}
