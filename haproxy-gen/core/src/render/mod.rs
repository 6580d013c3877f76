//! Writes the model as HAProxy's configuration and its maps.

mod acme;
mod blame;
mod lines;
mod maps;
mod params;
mod path_rules;
mod renderer;
mod sections;
mod templates;
mod topology;
mod view;

pub use blame::{blame, is_general};
pub use maps::{Map, Maps};
pub use params::Params;
pub use renderer::{Rendered, Renderer};
pub use sections::{service_of, with_distinct_names};
pub use templates::{Part, TemplateError};
pub use topology::{Change, Topology};

pub(crate) use lines::{add_server, redirect_variable, server_target};

#[cfg(test)]
mod tests;
