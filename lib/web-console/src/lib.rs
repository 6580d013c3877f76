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
//! A handler takes a [`Visit`], and answers with [`Page::render`] or a [`Failure`]. To serve pages, a role also
//! - adds [`ROUTES`] to its table of routes, and [`router`] to its router,
//! - gives [`error_pages`] to its guard,
//! - answers `GET /ui/changes` with [`changes`], and `GET /ui/output` with [`output::follow`] if it shows output.
//!
//! Frameworks get the navigation, history, usage and output from the master through a [`Cluster`].

mod action;
mod assets;
mod body;
mod cell;
mod changes;
mod chart;
pub mod clock;
mod cluster;
mod failure;
mod figure;
mod frame;
mod login;
pub mod output;
mod page;
pub mod places;
mod render;
mod story;
mod table;
mod text;
mod visit;

pub use action::Action;
pub use body::Body;
pub use cell::{Cell, Tone};
pub use changes::{Ticks, changes, ticks};
pub use cluster::Cluster;
pub use failure::{Failure, error_pages};
pub use figure::Figure;
pub use frame::{Area, Frame};
pub use page::{Page, Section};
pub use places::Places;
pub use table::{Filter, List};
pub use visit::{Fields, Visit, go_to, is_loopback};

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
