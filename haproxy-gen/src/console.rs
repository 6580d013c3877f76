//! The parts that the web pages of haproxy-gen and of the DNS server share.

use axum::response::Response;
use futures::StreamExt;
use proffer_framework::operator::v1;
use proffer_server::shutdown::CancellationToken;
use proto_types::{
    problem::{Problem, Severity},
    wording::count,
};
use web_console::{Body, Cell, Cluster, Frame, Page, PageRequest, Places, Section, Ticks, Tone};

/// The surroundings of a server's pages. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Console {
    /// `haproxy-gen` or `dns`.
    pub role: &'static str,
    /// None: it knows no master, as beside a real Marathon.
    pub cluster: Option<Cluster>,
    pub stop: CancellationToken,
}

impl Console {
    /// The navigation, which leads to the master's pages if there is a master.
    pub async fn frame(&self, request: &PageRequest) -> Frame {
        match &self.cluster {
            Some(cluster) => cluster.frame(self.role, request).await,
            None => Frame::new(self.role, Places::default()),
        }
    }

    /// The answer to `GET /ui/changes`.
    pub fn changes(&self, ticks: Ticks) -> Response {
        web_console::changes([ticks.take_until(self.stop.clone().cancelled_owned()).boxed()])
    }
}

/// A page that begins with the server's state and problems. `has_apps`: whether the source has ever answered.
pub fn page(title: &str, problems: &[Problem], has_apps: bool, places: &Places) -> Page {
    let counted = count(problems.len() as u64, "problem");
    let (tone, state) = match problems.first().map(|worst| worst.severity) {
        Some(Severity::Critical) => (Tone::Bad, counted.as_str()),
        Some(Severity::Warning) => (Tone::Warn, counted.as_str()),
        None if has_apps => (Tone::Good, "serving"),
        None => (Tone::Busy, "starting"),
    };
    let problems: Vec<v1::Problem> = problems.iter().cloned().map(Into::into).collect();
    Page::new(title).state(tone, state).section(Section::new("Problems", Body::problems(&problems, places)))
}

/// The state of the connection to Marathon.
pub fn source(away: Option<&str>, apps: Option<usize>) -> Cell {
    match (away, apps) {
        (Some(why), _) => Cell::state(Tone::Warn, "unreachable").note(why),
        (None, Some(apps)) => Cell::state(Tone::Good, "connected").note(count(apps as u64, "app")),
        (None, None) => Cell::state(Tone::Busy, "connecting"),
    }
}
