//! The OpenAPI description of a server's HTTP API, which it serves at `/openapi.json`.

use crate::gate::{GRPC, Need, Route, Table};
use axum::{Json, Router, routing::get};
use serde_json::{Value, json};
use utoipa::{IntoParams, ToSchema, openapi::path::ParameterIn};

pub const ROUTE: Route = Route::new("GET", "/openapi.json", Need::Caller);

/// An OpenAPI 3.1 document.
#[derive(Debug)]
pub struct Description(Value);

#[derive(Debug)]
pub struct Operation<'a> {
    description: &'a mut Description,
    path: String,
    method: String,
}

impl Description {
    /// Starts with the routes that every server has. `error` is the schema of all JSON answers that report an error.
    #[must_use]
    pub fn new(title: &str, about: &str, error: Value) -> Self {
        let mut api = Self(json!({
            "openapi": "3.1.0",
            "info": { "title": title, "description": about, "version": env!("CARGO_PKG_VERSION") },
            "components": { "securitySchemes": { "token": { "type": "http", "scheme": "bearer" } } },
            // An open cluster needs no token.
            "security": [{ "token": [] }, {}],
        }));
        api.define("Error", error);
        api.route("GET /health", "Says that the process runs.").answer_as(200, "It runs.", "*/*", json!({}));
        api.route("GET /metrics", "Shows the metrics.").answer_as(200, "Text for Prometheus.", "*/*", json!({}));
        api.route("GET /openapi.json", "Describes the API.").answer_with(200, "OpenAPI 3.1.", json!({}));
        api
    }

    pub fn define(&mut self, name: &str, schema: Value) -> Value {
        self.0["components"]["schemas"][name] = schema;
        reference(name)
    }

    /// Adds the schemas of a type that derives [`ToSchema`] and of its parts, and returns a reference to it.
    pub fn schema<T: ToSchema>(&mut self) -> Value {
        let mut parts = Vec::new();
        T::schemas(&mut parts);
        for (name, schema) in parts {
            self.define(&name, json!(schema));
        }
        self.define(&T::name(), json!(T::schema()))
    }

    /// Adds a route, such as `GET /v1/jobs/{id}`.
    pub fn route(&mut self, route: &str, summary: &str) -> Operation<'_> {
        let (method, path) = route.split_once(' ').unwrap_or(("GET", route));
        let method = method.to_lowercase();
        let path = path.to_owned();
        self.0["paths"][&path][&method] = json!({ "summary": summary });
        let mut operation = Operation { description: self, path, method };
        let content = json!({ "application/json": { "schema": reference("Error") } });
        for (status, why) in [("4XX", "The request is refused."), ("503", "It may work in a moment.")] {
            operation.value()["responses"][status] = json!({ "description": why, "content": content });
        }
        operation
    }

    /// The routes of the table that are not described, except gRPC calls and the pages of the console. A part in braces
    /// stands for any other such part, and for `**`.
    #[must_use]
    pub fn missing(&self, table: &Table) -> Vec<String> {
        let shape = |path: &str| -> Vec<String> {
            let path = path.replace("/::", "::").replace("**", "{}");
            path.split(['{', '}']).step_by(2).map(str::to_owned).collect()
        };
        let is_described = |route: &Route| {
            let mut paths = self.0["paths"].as_object().into_iter().flatten();
            paths.any(|(path, item)| shape(path) == shape(route.path) && item[route.method.to_lowercase()].is_object())
        };
        let is_page = |path: &str| ["/", "/ui", "/login", "/favicon.ico"].contains(&path) || path.starts_with("/ui/");
        let routes = table.routes.iter().filter(|route| ![GRPC, "OPTIONS"].contains(&route.method));
        let missing = routes.filter(|route| !is_page(route.path) && !is_described(route));
        missing.map(|route| format!("{} {}", route.method, route.path)).collect()
    }

    #[must_use]
    pub fn into_json(self) -> Value {
        self.0
    }
}

impl Operation<'_> {
    pub fn query<T: IntoParams>(&mut self) -> &mut Self {
        T::into_params(|| Some(ParameterIn::Query)).iter().fold(self, |operation, one| operation.push(json!(one)))
    }

    /// Adds a parameter: of the path if that has `{name}`, or else an optional one of the query.
    pub fn parameter(&mut self, name: &str, about: &str, schema: Value) -> &mut Self {
        let is_in_path = self.path.contains(&format!("{{{name}}}"));
        let place = if is_in_path { "path" } else { "query" };
        let mut parameter = json!({ "name": name, "in": place, "required": is_in_path, "description": about });
        parameter["schema"] = schema;
        self.push(parameter)
    }

    pub fn body<T: ToSchema>(&mut self) -> &mut Self {
        let schema = self.description.schema::<T>();
        self.body_with(schema)
    }

    pub fn body_with(&mut self, schema: Value) -> &mut Self {
        let body = &mut self.value()["requestBody"];
        body["required"] = true.into();
        body["content"]["application/json"]["schema"] = schema;
        self
    }

    pub fn answer<T: ToSchema>(&mut self, status: u16, about: &str) -> &mut Self {
        let schema = self.description.schema::<T>();
        self.answer_with(status, about, schema)
    }

    /// Adds an answer in JSON. With the schema `null`, it has no body.
    pub fn answer_with(&mut self, status: u16, about: &str, schema: Value) -> &mut Self {
        self.answer_as(status, about, "application/json", schema)
    }

    pub fn answer_as(&mut self, status: u16, about: &str, media_type: &str, schema: Value) -> &mut Self {
        let answer = &mut self.value()["responses"][status.to_string()];
        answer["description"] = about.into();
        if !schema.is_null() {
            answer["content"][media_type]["schema"] = schema;
        }
        self
    }

    /// The operation as JSON, for what has no method here.
    pub fn value(&mut self) -> &mut Value {
        &mut self.description.0["paths"][&self.path][&self.method]
    }

    fn push(&mut self, parameter: Value) -> &mut Self {
        match &mut self.value()["parameters"] {
            Value::Array(parameters) => parameters.push(parameter),
            none => *none = Value::Array(vec![parameter]),
        }
        self
    }
}

#[must_use]
pub fn reference(name: &str) -> Value {
    json!({ "$ref": format!("#/components/schemas/{name}") })
}

#[must_use]
pub fn list_of(item: &Value) -> Value {
    json!({ "type": "array", "items": item })
}

/// Serves [`ROUTE`]. Few ask for the description, so it is made for each request and takes no memory otherwise.
pub fn router<S: Clone + Send + Sync + 'static>(describe: fn() -> Description) -> Router<S> {
    Router::new().route(ROUTE.path, get(move || async move { Json(describe().into_json()) }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn routes_without_a_description_are_found() {
        let mut api = Description::new("Test", "", json!({}));
        api.route("GET /apps/{id}/tasks", "Lists tasks.");
        let routes = [("GET", "/apps/**/tasks"), ("DELETE", "/apps/**/tasks"), ("GET", "/apps/**"), ("GET", "/ui/a")];
        let table = Table::new(&routes.map(|(method, path)| Route::new(method, path, Need::View)));
        assert_eq!(api.missing(&table), ["DELETE /apps/**/tasks", "GET /apps/**"]);
    }
}
