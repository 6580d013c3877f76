//! Shows warnings to the user of `docker exec`. Docker's API has no field for them, so they precede the command's output.

use super::front::{self, Front};
use anyhow::Result;
use axum::{
    Json,
    body::Body,
    http::{Request, Response, StatusCode},
    response::IntoResponse,
};
use docker_relay::error_output;
use serde_json::Value;
use std::collections::BTreeMap;
use tokio::sync::Mutex;

/// The body that starts a command only has a few flags.
const BODY_BYTES_MAX: usize = 1 << 20;

/// The warnings of the commands that have been created and not started, by id.
#[derive(Debug, Default)]
pub(super) struct ExecWarnings(Mutex<BTreeMap<String, Vec<String>>>);

impl ExecWarnings {
    /// Passes on the request that creates a command.
    pub(super) async fn create(
        &self,
        front: &mut Front,
        request: Request<Body>,
        warnings: Vec<String>,
    ) -> Result<Response<Body>> {
        let response = front.send(request).await?;
        if warnings.is_empty() || response.status() != StatusCode::CREATED {
            return Ok(response);
        }
        let created: Value = front::json(response.into_body()).await?;
        self.0.lock().await.insert(created["Id"].as_str().unwrap_or_default().to_owned(), warnings);
        Ok((StatusCode::CREATED, Json(created)).into_response())
    }

    /// The bytes that the client gets first on the stream that this request starts.
    pub(super) async fn take(&self, id: &str, request: &mut Request<Body>) -> Result<Vec<u8>> {
        let Some(warnings) = self.0.lock().await.remove(id) else { return Ok(Vec::new()) };
        let body = axum::body::to_bytes(std::mem::take(request.body_mut()), BODY_BYTES_MAX).await?;
        let has_terminal = serde_json::from_slice::<Value>(&body).is_ok_and(|body| body["Tty"] == true);
        *request.body_mut() = body.into();
        let lines: Vec<String> = warnings.iter().map(|warning| format!("proffer: warning: {warning}\n")).collect();
        let text = lines.concat();
        Ok(if has_terminal { text.replace('\n', "\r\n").into_bytes() } else { error_output(&text) })
    }
}
