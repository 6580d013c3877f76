//! What every role serves besides its own: health, metrics, gRPC health and reflection.

use crate::metrics;
use axum::{
    Json, Router,
    extract::Request,
    http::{HeaderMap, StatusCode, Version},
    middleware::{self, Next},
    response::{IntoResponse, Response},
    routing::get,
};
use prometheus_client::registry::Registry;
use std::sync::Arc;
use tonic::service::Routes;
use tonic_health::{ServingStatus, server::HealthReporter};

pub use tonic_reflection::server::Error as ReflectionError;

#[derive(Debug, Clone)]
pub struct Health {
    reporter: HealthReporter,
    services: Vec<&'static str>,
}

impl Health {
    pub async fn set(&self, serving: bool) {
        let status = if serving { ServingStatus::Serving } else { ServingStatus::NotServing };
        for service in &self.services {
            self.reporter.set_service_status(service, status).await;
        }
    }
}

#[derive(Debug)]
pub struct Problem {
    pub status: StatusCode,
    pub field: Option<String>,
    pub message: String,
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let body = match self.field {
            Some(field) => serde_json::json!({ "error": self.message, "field": field }),
            None => serde_json::json!({ "error": self.message }),
        };
        (self.status, Json(body)).into_response()
    }
}

pub fn router(metrics: Arc<Registry>) -> Router {
    let show_metrics = move |headers: HeaderMap| {
        let metrics = Arc::clone(&metrics);
        async move { metrics::answer(&metrics, &headers) }
    };
    Router::new()
        .route("/health", get(|| async { Json(serde_json::json!({ "healthy": true })) }))
        .route("/metrics", get(show_metrics))
        .fallback(not_found)
}

async fn not_found(uri: axum::http::Uri) -> Problem {
    Problem { status: StatusCode::NOT_FOUND, field: None, message: format!("there is no {}", uri.path()) }
}

/// Puts gRPC services, with health and reflection, and HTTP routes on one router. The services of these names do not
/// serve until their health says so; the process as a whole, which has no name, does.
///
/// # Errors
/// If the descriptors of the services do not read, which is a fault of the build.
pub fn with_grpc(
    services: Routes,
    names: &[&'static str],
    routes: Router,
) -> Result<(Router, Health), ReflectionError> {
    let reflection = tonic_reflection::server::Builder::configure()
        .register_encoded_file_descriptor_set(proffer_proto::DESCRIPTORS)
        .register_encoded_file_descriptor_set(tonic_health::pb::FILE_DESCRIPTOR_SET)
        .build_v1()?;
    let (reporter, health) = tonic_health::server::health_reporter();
    let services = services.add_service(reflection).add_service(health);
    let services = services.prepare().into_axum_router().layer(middleware::from_fn(only_over_http2)).reset_fallback();
    let router = routes.merge(services);
    Ok((router.method_not_allowed_fallback(not_allowed), Health { reporter, services: names.to_vec() }))
}

/// Browsers can send HTTP/1 requests anywhere, gRPC clients always use HTTP/2.
async fn only_over_http2(request: Request, next: Next) -> Response {
    if request.version() >= Version::HTTP_2 {
        return next.run(request).await;
    }
    let message = format!("{} is a gRPC call, which needs HTTP/2", request.uri().path());
    Problem { status: StatusCode::UPGRADE_REQUIRED, field: None, message }.into_response()
}

async fn not_allowed(method: axum::http::Method, uri: axum::http::Uri) -> Problem {
    let message = format!("{} does not support {method}", uri.path());
    Problem { status: StatusCode::METHOD_NOT_ALLOWED, field: None, message }
}
