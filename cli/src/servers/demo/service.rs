//! The little web server that the demonstration keeps running: `proffer demo-service`.

use anyhow::{Context, Result};
use axum::{
    Router,
    extract::State,
    http::StatusCode,
    routing::{get, post},
};
use std::{
    env,
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};
use tokio::net::TcpListener;

/// Whether an instance says that it is sick.
type Unhealthy = State<Arc<AtomicBool>>;

/// Serves where marathon-lite says: `/` tells the version, `/health` how it does, and who posts to `/break` makes it sick.
pub(crate) async fn serve() -> Result<ExitCode> {
    let variable = |name: &str| env::var(name).with_context(|| format!("{name} is not set; marathon-lite sets it"));
    let address = format!("{}:{}", variable("HOST")?, variable("PORT0")?);
    let version = variable("VERSION")?;
    let router = Router::new()
        .route("/", get(|| async { version }))
        .route("/health", get(health))
        .route("/break", post(|State(sick): Unhealthy| async move { sick.store(true, Ordering::Relaxed) }))
        .with_state(Arc::default());
    let listener = TcpListener::bind(&address).await.with_context(|| address.clone())?;
    axum::serve(listener, router).await?;
    Ok(ExitCode::SUCCESS)
}

async fn health(State(sick): Unhealthy) -> StatusCode {
    if sick.load(Ordering::Relaxed) { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::OK }
}
