//! The agent's page of the web console. It needs nothing from the master.

mod lists;
mod overview;

use crate::{read_model::Model, usage::Usages};
use axum::{Router, extract::State, response::Response, routing::get};
use membership::Member;
use proffer_server::gate::{Need, Route};
use web_console::{Area, Frame, PageRequest, Places, Section, ticks};

pub(crate) const ROUTES: [Route; 1] = [Route::new("GET", "/", Need::View)];

/// The sources of the page. Cheap to clone.
#[derive(Debug, Clone)]
struct Console {
    model: Model,
    usages: Usages,
    member: Member,
}

pub(crate) fn router(model: Model, usages: Usages, member: Member) -> Router {
    let console = Console { model, usages, member };
    web_console::router().route("/", get(page)).route("/ui/changes", get(changes)).with_state(console)
}

async fn page(State(Console { model, usages, member }): State<Console>, request: PageRequest) -> Response {
    let (agent, master) = {
        let data = model.read();
        (data.agent.clone(), data.master.clone())
    };
    let mut frame =
        Frame::new(format!("agent {}", agent.as_ref().map_or("", |agent| &agent.info.hostname)), Places::default());
    if agent.as_ref().is_some_and(|agent| agent.registered) {
        frame.places = Places::of(&format!("{}://{master}", member.scheme()), &[], &request);
    } else {
        frame.master_down = Some("The agent is not connected to a master.".to_owned());
    }
    let current = usages.current();
    let mut page = overview::page(agent.as_ref(), &current, &frame.places)
        .section(lists::tasks(&model, &current, &frame.places, &request))
        .section(lists::executors(&model, &current, &frame.places, &request));
    if let Some(agent) = &agent {
        page = page.section(Section::new("Agent", overview::facts(agent, &master, current.disk, &frame.places)));
    }
    page.render(&frame, Area::Other, &request)
}

async fn changes(State(console): State<Console>) -> Response {
    web_console::changes([ticks(console.model.changes()), ticks(console.usages.changes())])
}
