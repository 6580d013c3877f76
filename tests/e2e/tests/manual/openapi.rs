//! The reference of the HTTP APIs is made from their OpenAPI descriptions.

use crate::manual::markdown::check_generated;
use anyhow::Result;
use serde_json::Value;

/// A page with the routes and types of a description. The types named `first` come before the others.
pub(crate) fn markdown(api: &Value, first: &[&str]) -> String {
    let title = text(&api["info"]["title"]);
    let about = text(&api["info"]["description"]);
    let mut page = format!("# {title}\n\n{about} A test generates this page from `/openapi.json`.\n\n## Routes\n");
    for (path, operations) in entries(&api["paths"]) {
        for (method, operation) in entries(operations) {
            page += &format!("\n### `{} {path}`\n\n{}\n\n", method.to_uppercase(), text(&operation["summary"]));
            for parameter in items(&operation["parameters"]) {
                let name = text(&parameter["name"]);
                let kind = type_of(&parameter["schema"]);
                let required = if parameter["required"] == true { ", required" } else { "" };
                page += &format!("- `{name}` ({kind}{required}): {}\n", meaning(parameter));
            }
            for (_, body) in entries(&operation["requestBody"]["content"]) {
                page += &format!("- Body: {}\n", type_of(&body["schema"]));
            }
            // All routes have these two.
            let answers = entries(&operation["responses"]).filter(|(status, _)| !["4XX", "503"].contains(status));
            for (status, answer) in answers {
                let schema = &answer["content"]["application/json"]["schema"];
                let kind = if schema.is_null() { String::new() } else { format!(" ({})", type_of(schema)) };
                page += &format!("- Status {status}{kind}: {}\n", meaning(answer));
            }
        }
    }
    page += "\n## Types\n";
    let mut schemas: Vec<_> = entries(&api["components"]["schemas"]).collect();
    schemas.sort_by_key(|(name, _)| first.iter().position(|one| one == name).unwrap_or(first.len()));
    for (name, schema) in schemas {
        let is_choice = schema["oneOf"].is_array();
        let parts = items(&schema["oneOf"]).iter().chain(items(&schema["allOf"]));
        page += &format!("\n### {name}\n");
        for (index, part) in [schema].into_iter().chain(parts).enumerate() {
            let lead = match (index, is_choice) {
                (0, _) if is_choice || part["allOf"].is_array() || part["properties"].is_object() => String::new(),
                (0, _) => format!("Type: {}.", type_of(part)),
                (_, true) => format!("Form {index}: {}.", type_of(part)),
                _ if part["$ref"].is_string() => format!("It has all fields of {}.", type_of(part)),
                _ => String::new(),
            };
            let about = if part["$ref"].is_string() { String::new() } else { meaning(part) };
            let paragraph = format!("{lead} {about}");
            if !paragraph.trim().is_empty() {
                page += &format!("\n{}\n", paragraph.trim());
            }
            page += &table(part);
        }
    }
    page
}

fn table(object: &Value) -> String {
    let row = |(name, field): (&str, &Value)| {
        format!("| `{name}` | {} | {} |\n", type_of(field), meaning(field).replace('|', "\\|"))
    };
    let rows: String = entries(&object["properties"]).map(row).collect();
    if rows.is_empty() { rows } else { format!("\n| Field | Type | Meaning |\n|---|---|---|\n{rows}") }
}

fn type_of(schema: &Value) -> String {
    let join =
        |list: &[Value], write: fn(&Value) -> String, with: &str| list.iter().map(write).collect::<Vec<_>>().join(with);
    let choices = [items(&schema["oneOf"]), items(&schema["anyOf"])].concat();
    match schema["$ref"].as_str().and_then(|path| path.rsplit('/').next()) {
        Some(name) => format!("[{name}](#{})", name.to_lowercase().replace('.', "")),
        None if !choices.is_empty() => join(&choices, type_of, " or "),
        None if schema["allOf"].is_array() => type_of(&schema["allOf"][0]),
        None if schema["enum"].is_array() => join(items(&schema["enum"]), |value| format!("`{value}`"), ", "),
        None if schema["prefixItems"].is_array() => format!("[{}]", join(items(&schema["prefixItems"]), type_of, ", ")),
        None if schema["items"].is_object() => format!("list of {}", type_of(&schema["items"])),
        None if schema["additionalProperties"].is_object() => {
            format!("map of {}", type_of(&schema["additionalProperties"]))
        }
        None if schema["type"].is_array() => join(items(&schema["type"]), text, " or "),
        None => schema["type"].as_str().unwrap_or("any").to_owned(),
    }
}

/// The description in one line, with the default unless the description names it.
fn meaning(schema: &Value) -> String {
    // utoipa describes an optional reference inside of its choice.
    let inner = schema["oneOf"].get(0).filter(|one| one["$ref"].is_string() && schema["description"].is_null());
    let about = text(&inner.unwrap_or(schema)["description"]);
    match &schema["default"] {
        default if default.is_null() || about.contains("Default") => about,
        default => format!("{about} Default: `{default}`.").trim_start().to_owned(),
    }
}

fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().split_whitespace().collect::<Vec<_>>().join(" ")
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map(Vec::as_slice).unwrap_or_default()
}

fn entries(object: &Value) -> impl Iterator<Item = (&str, &Value)> {
    object.as_object().into_iter().flatten().map(|(name, value)| (name.as_str(), value))
}

#[harness::test]
fn the_reference_of_the_batch_api_is_up_to_date() -> Result<()> {
    let page = markdown(&batch::openapi().into_json(), &["Spec", "JobSummary", "JobDetail"]);
    check_generated("docs/reference/batch-api.md", &page)
}

#[harness::test]
fn the_reference_of_the_master_api_is_up_to_date() -> Result<()> {
    check_generated("docs/reference/master-api.md", &markdown(&master::openapi().into_json(), &[]))
}

#[harness::test]
fn the_reference_of_the_services_api_is_up_to_date() -> Result<()> {
    let page = markdown(&marathon_lite::openapi().into_json(), &["App", "Pod", "Group"]);
    check_generated("docs/reference/services-api.md", &page)
}
