//! The list of persistent volumes. The master knows which exist, and marathon-lite knows their apps.

use super::{agents::TABS, context::PageContext};
use crate::{
    framework_servers::{AppVolume, Asker, leaders},
    read_model::records::volume_record,
};
use axum::response::Response;
use proffer_proto::v1;
use proto_types::{AgentId, wording};
use std::{collections::BTreeMap, time::Duration};
use web_console::{Area, Body, Cell, Filter, List, Page, Section, Tone, places::MARATHON};

struct Row {
    agent: AgentId,
    volume: v1::VolumeRecord,
    app: String,
    state: String,
}

pub(super) async fn list_page(context: PageContext) -> Response {
    let (of_apps, gaps) = Box::pin(volumes_of_apps(&context)).await;
    let mut rows = Vec::new();
    for (id, agent) in &context.snapshot.agents {
        rows.extend(agent.volumes().map(|volume| Row::new(id, volume_record(id, agent, volume), &of_apps)));
    }
    let matches_filter = |filter: &Filter, row: &Row| {
        filter.admits(&[row.volume.id.as_str(), &row.volume.hostname, &row.app, &row.volume.role, &row.state])
    };
    let columns = ["Volume", "Agent", "Size", "App", "Role", "State"];
    let list = List::new(&context.request, &columns, "There is no persistent volume.");
    let list = list.of(rows, matches_filter, |row: Row| row.cells(&context));
    let page = Page::new("Volumes").tabs(&TABS, "Volumes");
    let page = gaps.iter().fold(page, |page, gap| page.section(Section::new("", Body::down(gap.as_str()))));
    context.render(&page.section(Section::new("", list)), Area::Agents)
}

/// The volumes of every marathon-lite by name, and a sentence for each that does not answer.
async fn volumes_of_apps(context: &PageContext) -> (BTreeMap<String, AppVolume>, Vec<String>) {
    let mut all = BTreeMap::new();
    let mut gaps = Vec::new();
    let asker = Asker { caller: &context.request.caller, security: &context.shared.security };
    let servers: Vec<_> = leaders(&context.status).filter(|(_, said)| said.role == MARATHON).collect();
    for (server, said) in servers {
        match asker.volumes(server, said).await {
            Ok(listed) => all.extend(listed.into_iter().map(|volume| (volume.name.clone(), volume))),
            Err(error) => {
                let why = proffer_client::exit::chain(&error);
                gaps.push(format!("The apps of the marathon-lite at {} are missing: {why}", said.address));
            }
        }
    }
    (all, gaps)
}

impl Row {
    fn new(agent: &AgentId, volume: v1::VolumeRecord, of_apps: &BTreeMap<String, AppVolume>) -> Self {
        let of_app = of_apps.get(&volume.id);
        let state = match of_app.filter(|_| volume.is_available()) {
            Some(AppVolume { state, expires_in_seconds: Some(left), .. }) => {
                format!("{state}, expires in {}", wording::span(Duration::from_secs(*left)))
            }
            Some(known) => known.state.clone(),
            None => volume.state_name().to_owned(),
        };
        let app = of_app.map_or(&volume.app_id, |known| &known.app).clone();
        Self { agent: agent.clone(), volume, app, state }
    }

    fn cells(&self, context: &PageContext) -> Vec<Cell> {
        let volume = &self.volume;
        let tone = match volume.state() {
            v1::VolumeState::Lost => Tone::Bad,
            v1::VolumeState::Removing => Tone::Busy,
            _ if !volume.is_available() => Tone::Warn,
            _ if volume.in_use => Tone::Good,
            _ => Tone::Off,
        };
        vec![
            Cell::code(volume.id.as_str()),
            context.agent_link(&self.agent, &volume.hostname),
            Cell::number(volume.size_text()),
            Cell::text(&self.app),
            Cell::text(&volume.role),
            Cell::state(tone, self.state.as_str()),
        ]
    }
}
