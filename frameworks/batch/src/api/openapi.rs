//! The OpenAPI description of the REST API. The comments of the types in `batch_core` describe the fields.

use super::{
    jobs::{Detail, Filter, Part, Priority, Submitter},
    progress::ProgressQuery,
};
use batch_api::{
    CallerIdentity, JobDetail, JobSummary, Progress, Spec, StartEstimate, Submitted, Update,
    listing::{Listing, Node, PriorityRow, Selection, ShareRow},
    pilots::{PilotPlan, PilotRequest},
    slurm::StepReport,
};
use proffer_server::openapi::{Description, Operation, list_of, reference};
use serde_json::json;

/// Describes every route of [`super::routes`], except the console's.
#[must_use]
pub fn openapi() -> Description {
    let error = json!({ "type": "object", "required": ["message"], "properties": {
        "message": { "type": "string", "description": "What is wrong, for people." },
        "field": { "type": "string", "description": "The field of the request that is wrong, if it is known." },
        "unavailable": { "type": "string", "description": "`database` if the accounting's database cannot be used." },
    }});
    let mut description = Description::new("Batch API", "The REST API of `proffer batch`.", error);
    let api = &mut description;
    let count =
        json!({ "type": "integer", "description": "The affected elements, or 1 for a setting of the whole job." });
    api.define("Changed", json!({ "type": "object", "required": ["elements"], "properties": { "elements": count } }));
    let jobs = list_of(&api.schema::<JobSummary>());
    let nodes = list_of(&api.schema::<Node>());

    route(api, "GET /v1/caller", "Shows how the framework identifies the client.")
        .answer::<CallerIdentity>(200, "The caller.");
    route(api, "GET /v1/nodes", "Lists the agents and their resources.").answer_with(200, "The agents.", nodes);
    change(api, "POST /v1/nodes/update", "Takes agents out of service, or returns them. `elements` counts the agents.")
        .body::<batch_api::NodeUpdate>();
    route(api, "GET /v1/jobs", "Lists jobs.").query::<Filter>().answer_with(200, "The jobs that match.", jobs);
    route(api, "POST /v1/jobs", "Submits a job.")
        .query::<Submitter>()
        .body::<Spec>()
        .answer::<Submitted>(201, "The job is stored.");
    route(api, "POST /v1/jobs/test", "Checks a job and estimates its start, without submitting it.")
        .query::<Submitter>()
        .body::<Spec>()
        .answer::<StartEstimate>(200, "The job is valid.");
    route(api, "POST /v1/jobs/listing", "Lists jobs and elements as Slurm's commands do. It changes nothing.")
        .body::<Selection>()
        .answer::<Listing>(200, "The rows. A selection of more than 1,000,000 fails with status 400.");
    route(api, "POST /v1/jobs/pilots", "Tells which pilots the waiting jobs need. It changes nothing.")
        .body::<PilotRequest>()
        .answer::<PilotPlan>(200, "The plan.");
    route(api, "GET /v1/jobs/{id}", "Shows a job.").query::<Detail>().answer::<JobDetail>(200, "The job.");
    route(api, "GET /v1/jobs/{id}/progress", "Waits until a job runs or has ended.")
        .query::<ProgressQuery>()
        .answer::<Progress>(200, "The job's state when the wait ends.");
    change(api, "DELETE /v1/jobs/{id}", "Cancels a job.").query::<Part>();
    change(api, "POST /v1/jobs/{id}/hold", "Keeps a job from starting.").query::<Part>();
    change(api, "POST /v1/jobs/{id}/release", "Lets a held job start.").query::<Part>();
    change(api, "POST /v1/jobs/{id}/requeue", "Runs a job again.").query::<Part>();
    change(api, "POST /v1/jobs/{id}/priority", "Changes a job's priority.").query::<Priority>();
    change(api, "POST /v1/jobs/{id}/update", "Changes all given settings of a job, or none.").body::<Update>();
    change(api, "POST /v1/jobs/{id}/steps", "Records a job's steps. Only its supervisor calls it.")
        .body::<StepReport>();
    let shares = list_of(&api.schema::<ShareRow>());
    let priorities = list_of(&api.schema::<PriorityRow>());
    route(api, "GET /v1/shares", "Lists the fair shares of accounts and users.").answer_with(
        200,
        "The shares.",
        shares,
    );
    route(api, "GET /v1/priorities", "Lists what decides the order of waiting jobs.").answer_with(
        200,
        "The waiting jobs.",
        priorities,
    );
    let statistics = api.schema::<batch_api::Statistics>();
    route(api, "GET /v1/statistics", "Counts the leader's jobs and rounds.").answer_with(
        200,
        "The counts.",
        statistics,
    );
    super::policy::describe(api);
    super::accounting::describe(api);
    super::archive::describe(api);
    framework_durable::openapi::describe(api);
    description
}

pub(super) fn route<'a>(api: &'a mut Description, route: &str, summary: &str) -> Operation<'a> {
    let mut operation = api.route(route, summary);
    // axum answers in plain text if it cannot read the path or the query.
    operation.value()["responses"]["4XX"]["content"]["text/plain"] = json!({});
    if route.contains("{id}") {
        operation.parameter("id", "The job's number.", json!({ "type": "integer", "minimum": 1 }));
    }
    operation
}

fn change<'a>(api: &'a mut Description, path: &str, summary: &str) -> Operation<'a> {
    let mut operation = route(api, path, summary);
    operation.answer_with(200, "It is done.", reference("Changed"));
    operation
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_route_is_described() {
        assert_eq!(openapi().missing(&crate::routes()), Vec::<String>::new());
    }

    #[test]
    fn every_field_of_a_job_is_described() {
        let api = openapi().into_json();
        let shown = ["JobSummary", "JobDetail/allOf/1", "ElementCounts", "RunDetail", "TaskDetail", "End", "Slurm"];
        for (name, wanted) in shown.map(|name| (name, "\"description\"")).into_iter().chain([("Spec", "Default:")]) {
            let fields = api.pointer(&format!("/components/schemas/{name}/properties")).unwrap();
            for (field, schema) in fields.as_object().unwrap() {
                assert!(schema.to_string().contains(wanted), "{name}.{field} lacks {wanted}");
            }
        }
    }
}
