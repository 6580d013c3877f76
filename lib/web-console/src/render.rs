//! From a page to HTML.

use crate::{Failure, Page, assets, clock, components::text::Text, frame::Navigation};
use axum::{
    http::{StatusCode, header},
    response::{IntoResponse, Response},
};
use minijinja::{Environment, UndefinedBehavior, syntax::SyntaxConfig, value::Serde};
use serde::Serialize;
use std::sync::LazyLock;

/// The parts are macros, which must come first.
const TEMPLATE: &str = concat!(
    include_str!("../templates/parts.html"),
    include_str!("../templates/bodies.html"),
    include_str!("../templates/page.html")
);

/// Its ending makes the engine escape every value.
const NAME: &str = "page.html";

/// Even markup that escaped could load and run nothing.
pub const POLICY: &str = "default-src 'none'; style-src 'self'; script-src 'self'; connect-src 'self'; img-src 'self'; \
                      base-uri 'none'; frame-ancestors 'none'";

static ENGINE: LazyLock<Result<Environment<'static>, minijinja::Error>> = LazyLock::new(|| {
    let mut engine = Environment::new();
    engine.set_syntax(SyntaxConfig::builder().trim_blocks(true).lstrip_blocks(true).build()?);
    engine.set_undefined_behavior(UndefinedBehavior::Strict);
    engine.add_template(NAME, TEMPLATE)?;
    Ok(engine)
});

/// Whether and how a page stays current.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Refresh {
    Live,
    /// The browser loads it again after a few seconds.
    Retried,
    Still,
}

#[derive(Serialize)]
struct Context<'a> {
    page: &'a Page,
    frame: Navigation,
    refresh: Refresh,
    viewer: Text,
    now: String,
    zone: String,
    /// Stands before the paths of this server.
    root: &'a str,
    assets: &'a str,
    version: &'static str,
}

/// The page as an answer with the status 200.
pub(crate) fn answer(page: &Page, frame: Navigation, refresh: Refresh, viewer: Text, root: &str) -> Response {
    let now = clock::second(proffer_client::datetime::now());
    let zone = clock::zone();
    let version = env!("CARGO_PKG_VERSION");
    let headers = [
        (header::CONTENT_TYPE, "text/html; charset=utf-8"),
        (header::CONTENT_SECURITY_POLICY, POLICY),
        (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (header::REFERRER_POLICY, "same-origin"),
        (header::CACHE_CONTROL, "no-store"),
    ];
    match html(&Context { page, frame, refresh, viewer, now, zone, root, assets: &assets::STAMP, version }) {
        Ok(html) => (headers, html).into_response(),
        Err(why) => {
            Failure::new(StatusCode::INTERNAL_SERVER_ERROR, format!("cannot render the page: {why}")).into_response()
        }
    }
}

fn html(context: &Context<'_>) -> Result<String, Box<dyn std::error::Error>> {
    Ok(ENGINE.as_ref()?.get_template(NAME)?.render(Serde(context))?)
}

#[cfg(test)]
mod tests;
