//! Who may call which route, and what the audit log calls it.

use super::console;
use framework_durable::{backup, dry_run};
use proffer_server::gate::{Need, Route, Table};

/// All routes of the batch framework. The core decides which jobs a caller may see and change.
#[must_use]
pub fn routes() -> Table {
    let api = [
        // It only repeats what the client has shown.
        Route::new("GET", "/v1/caller", Need::Nothing),
        Route::new("GET", "/v1/jobs", Need::Caller),
        Route::new("POST", "/v1/jobs", Need::Caller).changes("submit job"),
        Route::new("POST", "/v1/jobs/listing", Need::Caller),
        Route::new("POST", "/v1/jobs/pilots", Need::Caller),
        Route::new("POST", "/v1/jobs/test", Need::Caller),
        Route::new("GET", "/v1/jobs/{id}", Need::Caller),
        Route::new("DELETE", "/v1/jobs/{id}", Need::Caller).changes("cancel job"),
        Route::new("GET", "/v1/jobs/{id}/progress", Need::Caller).stream(),
        Route::new("POST", "/v1/jobs/{id}/hold", Need::Caller).changes("hold job"),
        Route::new("POST", "/v1/jobs/{id}/release", Need::Caller).changes("release job"),
        Route::new("POST", "/v1/jobs/{id}/requeue", Need::Caller).changes("requeue job"),
        Route::new("POST", "/v1/jobs/{id}/priority", Need::Caller).changes("change priority of job"),
        Route::new("POST", "/v1/jobs/{id}/update", Need::Caller).changes("update job"),
        // A report has the job's key, and a job that started before the cluster was secured has nothing else.
        Route::new("POST", "/v1/jobs/{id}/steps", Need::Nothing),
        Route::new("GET", "/v1/nodes", Need::Caller),
        Route::new("POST", "/v1/nodes/update", Need::Caller).changes("update node"),
        Route::new("GET", "/v1/policy", Need::Caller),
        Route::new("PUT", "/v1/policy", Need::Caller).changes("apply job policy"),
        Route::new("GET", "/v1/shares", Need::Caller),
        Route::new("GET", "/v1/priorities", Need::Caller),
        Route::new("GET", "/v1/statistics", Need::View),
        Route::new("POST", dry_run::PATH, Need::View),
        Route::new("POST", dry_run::OLD_PATH, Need::View),
        proffer_server::openapi::ROUTE,
    ];
    Table {
        split,
        ..Table::new(
            &[
                &api[..],
                &super::accounting::ROUTES,
                &super::archive::ROUTES,
                &backup::ROUTES,
                &console::ROUTES,
                &web_console::ROUTES,
            ]
            .concat(),
        )
    }
}

/// The parts of a path. `/ui/` is the same page as `/ui`.
fn split(path: &str) -> Vec<String> {
    let path = if path == "/ui/" { "/ui" } else { path };
    path.split('/').skip(1).map(str::to_owned).collect()
}
