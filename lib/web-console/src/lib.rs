//! The design and the common parts of every role's web pages.
//!
//! A role describes a [`Page`] as values, and this crate renders it. Roles write no HTML, so users' text is escaped and
//! shortened in one place, and all pages look alike.
//!
//! ```
//! use web_console::{Action, Body, Cell, Page, Section, Tone};
//!
//! let scale = Action::post("Scale", "/ui/actions/scale", "Starts or stops instances until this many run.")
//!     .hidden("app", "/shop/web")
//!     .number("instances", "Instances", 4)
//!     .command("proffer app scale /shop/web N");
//! let page = Page::new("/shop/web")
//!     .state(Tone::Good, "running")
//!     .action(scale)
//!     .section(Section::new("Definition", Body::facts([("Image", Cell::code("web:2.14"))])));
//! ```
//!
//! A handler takes a [`PageRequest`], and answers with [`Page::render`] or a [`Failure`]. To serve pages, a role also
//! - adds [`ROUTES`] to its table of routes, and [`router`] to its router,
//! - gives [`error_pages`] to its origin check,
//! - answers `GET /ui/changes` with [`changes`], and `GET /ui/output` with [`output::follow`] if it shows output.
//!
//! Frameworks get the navigation, history, usage and output from the master through a [`Cluster`].

mod assets;
mod changes;
pub mod clock;
mod cluster;
mod components;
mod failure;
mod frame;
mod login;
pub mod output;
mod page;
pub mod places;
mod render;
mod request;

pub use assets::asset;
pub use changes::{Ticks, changes, ticks};
pub use cluster::{Cluster, MasterError};
pub use components::action::Action;
pub use components::body::Body;
pub use components::cell::{Cell, Tone};
pub use components::chart::{SharePoint, TimeSeries};
pub use components::figure::Figure;
pub use components::table::{Filter, List};
pub use failure::{Failure, error_pages};
pub use frame::{Area, Frame};
pub use page::{Page, Section};
pub use places::Places;
pub use render::POLICY;
pub use request::{FORM_BYTES_MAX, Fields, PageRequest, REFRESH, RELAYED, go_to, is_loopback};

use axum::{Router, routing::get};
use proffer_server::gate::{Need, Route};

/// The routes of [`router`], and that of [`changes`].
pub const ROUTES: [Route; 4] = [
    // The page that tells strangers how to log in needs them too.
    Route::new("GET", "/ui/assets/{file}", Need::Nothing),
    Route::new("GET", "/favicon.ico", Need::Nothing),
    Route::new("GET", login::PATH, Need::Caller),
    Route::new("GET", "/ui/changes", Need::Caller).stream(),
];

/// The style sheet, the script, the icon and the login, which are the same for all roles.
pub fn router<S: Clone + Send + Sync + 'static>() -> Router<S> {
    Router::new()
        .route("/ui/assets/{file}", get(assets::serve))
        .route("/favicon.ico", get(assets::icon))
        .route(login::PATH, get(login::enter))
}
