//! The OpenAPI description. The API reads and writes JSON by hand, so two tables describe it, and tests compare them
//! with the code.

use proffer_server::openapi::{Description, list_of, reference};
use serde_json::{Value, json};

/// Rows of `route | query parameters | body | status and answer | summary`. After an empty line, rows of
/// `parameter | type | meaning`. A suffix after a colon tells parameters of the same name apart.
const ROUTES: &str = include_str!("routes.txt");

/// A paragraph for each type: `name | meaning`, then rows of `field | type | default | meaning`. The default is JSON,
/// `required`, or `answer` for what only the server writes.
const TYPES: &str = include_str!("types.txt");

/// Describes the API of marathon-lite.
#[must_use]
pub fn openapi() -> Description {
    let about = "marathon-lite implements Marathon's v2 REST API. What Marathon lacks is marked as an addition.";
    let message = json!({"type": "string", "description": "What went wrong."});
    let details = json!({"description": "A text, or a list with the `path` and the `errors` of each wrong field."});
    let error = json!({"type": "object", "properties": {"message": message, "details": details}});
    let mut api = Description::new("Services API", about, error);
    TYPES.split("\n\n").for_each(|paragraph| add_type(&mut api, paragraph));
    let (routes, parameters) = ROUTES.split_once("\n\n").unwrap_or_default();
    routes.lines().for_each(|row| add_route(&mut api, row, parameters));
    framework_durable::openapi::describe(&mut api);
    api
}

fn add_type(api: &mut Description, paragraph: &str) {
    let (heading, rows) = paragraph.split_once('\n').unwrap_or_default();
    let [name, about] = cells::<2>(heading);
    let mut object = json!({"type": "object", "description": about});
    let mut required = Vec::new();
    for [field, kind, default, about] in rows.lines().map(cells::<4>) {
        let mut property = schema(kind);
        property["description"] = about.into();
        match default {
            "" => {}
            "required" => {
                required.push(field);
                property["description"] = format!("{about} Required.").into();
            }
            "answer" => {
                property["readOnly"] = true.into();
                property["description"] = format!("{about} Only in answers; see `embed`.").into();
            }
            _ => property["default"] = serde_json::from_str(default).unwrap_or_default(),
        }
        object["properties"][field] = property;
    }
    object["required"] = required.into();
    api.define(name, object);
}

fn add_route(api: &mut Description, row: &str, parameters: &str) {
    let [route, query, body, answer, summary] = cells::<5>(row);
    let mut operation = api.route(route, summary);
    for [name, kind, about] in parameters.lines().map(cells::<3>) {
        if route.contains(&format!("{{{name}}}")) || query.split(' ').any(|one| one == name) {
            operation.parameter(name.split(':').next().unwrap_or(name), about, schema(kind));
        }
    }
    if !body.is_empty() {
        operation.body_with(schema(body));
    }
    let (status, kind) = answer.split_once(' ').unwrap_or((answer, ""));
    let (media_type, content) = match kind {
        "" => ("", Value::Null),
        "text" => ("text/plain", schema("string")),
        "events" => ("text/event-stream", schema("string")),
        _ => ("application/json", schema(kind)),
    };
    operation.answer_as(status.parse().unwrap_or_default(), "Success.", media_type, content);
}

fn cells<const N: usize>(row: &str) -> [&str; N] {
    let mut cells = row.split('|').map(str::trim);
    std::array::from_fn(|_| cells.next().unwrap_or_default())
}

/// The schema for a type in the tables. A list in JSON names the allowed values.
fn schema(kind: &str) -> Value {
    if let Some(item) = kind.strip_prefix("list of ") {
        list_of(&schema(item))
    } else if let Some(item) = kind.strip_prefix("map of ") {
        json!({"type": "object", "additionalProperties": schema(item)})
    } else if let Some((one, other)) = kind.split_once(" or ") {
        json!({"anyOf": [schema(one), schema(other)]})
    } else if let Ok(values) = serde_json::from_str::<Value>(kind) {
        json!({"type": "string", "enum": values})
    } else if kind == "time" {
        json!({"type": "string", "format": "date-time"})
    } else if kind.starts_with(char::is_uppercase) {
        reference(kind)
    } else {
        json!({"type": kind})
    }
}
