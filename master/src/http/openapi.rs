//! The OpenAPI description of `/api/v1`.

use proffer_proto::json_schema::Schemas;
use proffer_server::openapi::{Description, Operation, list_of, reference};
use serde_json::{Value, json};

/// Each list with the name of its records.
const LISTS: [(&str, &str); 5] = [
    ("agents", "AgentRecord"),
    ("frameworks", "FrameworkRecord"),
    ("tasks", "TaskRecord"),
    ("offers", "Offer"),
    ("roles", "RoleRecord"),
];

/// Describes every HTTP route of a master, except the console's.
#[must_use]
pub fn openapi() -> Description {
    let error = json!({ "type": "object", "required": ["error"], "properties": {
        "error": { "type": "string", "description": "What is wrong, for people." },
        "field": { "type": "string", "description": "The parameter that is wrong, if it is known." },
    }});
    let about = "The state of the cluster as JSON, from `proffer master`. Times are in milliseconds since 1970, and \
        durations in milliseconds.";
    let mut api = Description::new("Master API", about, error);
    let schemas = Schemas::read();
    for (name, schema) in schemas.records() {
        api.define(name, schema);
    }
    let version = json!({ "type": "integer", "description": "It grows when the state changes." });
    let mut state = json!({ "type": "object", "properties": { "version": version, "cluster": reference("Cluster") } });
    for (list, record) in LISTS {
        let records = list_of(&reference(record));
        state["properties"][list] = records.clone();
        let next =
            json!({ "type": ["string", "null"], "description": "The next `page_token`. Null on the last page." });
        let page = json!({ "type": "object", "properties": { list: records, "next_page_token": next } });
        let page = api.define(&format!("{record}Page"), page);
        let mut route = get(&mut api, list, &format!("Lists {list}. All pages of a list show the same moment."), page);
        let mut parameters = vec![("page_size", "page.size"), ("page_token", "page.token")];
        if list == "tasks" {
            parameters.extend(["framework_id", "agent_id", "task_id", "active_only"].map(|name| (name, name)));
        }
        for (name, field) in parameters {
            let schema = schemas.field("ListTasksRequest", field).unwrap_or_default();
            route.parameter(
                name,
                schema["description"].as_str().unwrap_or_default(),
                json!({ "type": schema["type"] }),
            );
        }
    }
    let state = api.define("State", state);
    get(&mut api, "state", "Shows everything at one moment.", state);
    get(&mut api, "cluster", "Shows the leader and the totals.", reference("Cluster"));
    api
}

fn get<'a>(api: &'a mut Description, name: &str, summary: &str, answer: Value) -> Operation<'a> {
    let mut route = api.route(&format!("GET /api/v1/{name}"), summary);
    route.answer_with(200, "What the caller may see.", answer);
    route.answer_with(307, "A standby redirects to the leader.", Value::Null);
    route
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_route_is_described() {
        assert_eq!(super::openapi().missing(&crate::routes()), Vec::<String>::new());
    }
}
