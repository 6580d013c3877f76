//! The OpenAPI description of the routes that every durable framework has.

use crate::{
    backup::{self, Released},
    dry_run::{self, DryRunRequest, DryRunResponse},
};
use proffer_server::openapi::Description;
use serde_json::json;

pub fn describe(api: &mut Description) {
    let dry_runs = [
        (dry_run::PATH, "Says where tasks would go if some agents were taken away. It changes nothing."),
        (dry_run::OLD_PATH, "The name of `/v2/dry-run` in version 0.2."),
    ];
    for (path, summary) in dry_runs {
        let mut route = api.route(&format!("POST {path}"), summary);
        route.body::<DryRunRequest>().answer::<DryRunResponse>(200, "A decision for each affected task.");
    }
    api.route(&format!("GET {}", backup::PATH), "Reads everything that the framework has stored, for a backup.")
        .answer_as(200, "The protobuf message `FrameworkBackup`.", "application/octet-stream", json!({}));
    api.route(&format!("POST {}", backup::RELEASE_PATH), "Lets the framework go on after a restore.")
        .answer::<Released>(200, "The framework goes on.");
}
