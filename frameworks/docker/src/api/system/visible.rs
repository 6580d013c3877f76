//! Decides which events a caller sees, and gives them the pool's names and ids.

use crate::api::{Call, Failure, images};
use docker_front_api::labels;
use docker_front_core::View;
use proto_types::AgentId;
use serde_json::Value;
use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

/// The events that are remembered, because agents that share an engine report the same ones.
const RECENT_MAX: usize = 256;

/// How far an agent's clock may be behind the front's, in seconds.
const CLOCK_SKEW: u64 = 2;

/// Rewrites the filters that name objects in a way that only the front knows.
pub(super) fn translate_filters(call: &mut Call) -> Result<(), Failure> {
    let mut filters = call.filters()?;
    let view = call.term.view();
    let owner = call.owner().as_str();
    for (key, values) in &mut filters {
        let translate = |value: &String| match key.as_str() {
            "container" => view.container(owner, value).map(|found| found.id.clone()).into_iter().collect(),
            "network" => view.network(owner, value).map(|found| found.name.clone()).into_iter().collect(),
            "image" => images::engine_names(call, value),
            _ => Vec::new(),
        };
        let further: Vec<String> = values.iter().flat_map(translate).collect();
        values.extend(further);
    }
    call.set_filters(&filters);
    Ok(())
}

/// The filter of one stream.
pub(super) struct Visible {
    call: Call,
    /// Has the networks and volumes that were removed since the stream began.
    first: Arc<View>,
    /// The same for those that were created since, until their last event: the pool's id by kind and name.
    later: BTreeMap<(String, String), String>,
    recent: VecDeque<String>,
}

impl Visible {
    pub(super) fn new(call: Call) -> Self {
        Self { first: call.term.view(), call, later: BTreeMap::new(), recent: VecDeque::new() }
    }

    /// The event as the caller sees it. None: it is about somebody else's object, or about the machine.
    pub(super) fn show(&mut self, agent: &AgentId, mut event: Value) -> Option<Value> {
        let view = self.call.term.view();
        event.get("Actor")?.get("Attributes")?.as_object()?;
        match event["Type"].as_str()? {
            "container" => self.show_container(&view, agent, &mut event)?,
            _ if self.is_repeated(&event) => return None,
            "image" => self.show_image(&mut event)?,
            "network" | "volume" => self.show_record(&view, &mut event)?,
            _ => return None,
        }
        event["Actor"]["Attributes"][labels::AGENT] = view.hostname(agent).into();
        Some(event)
    }

    /// The labels decide, because the last events come after the record has gone. The front sets all three.
    fn show_container(&self, view: &View, agent: &AgentId, event: &mut Value) -> Option<()> {
        let attributes = event["Actor"]["Attributes"].as_object_mut()?;
        let wanted = [
            (labels::POOL, view.pool()),
            (labels::AGENT_ID, agent.as_str()),
            (labels::OWNER, self.call.owner().as_str()),
        ];
        wanted.iter().all(|(key, value)| attributes.get(*key).is_some_and(|found| found == value)).then_some(())?;
        attributes.remove(labels::RECORD);
        self.rename_images(event, &["/from", "/Actor/Attributes/image"]);
        Some(())
    }

    fn show_image(&self, event: &mut Value) -> Option<()> {
        // An id does not tell whose image it was.
        let is_named = !event["Actor"]["Attributes"]["name"].as_str()?.starts_with("sha256:");
        (is_named || self.call.is_privileged()).then_some(())?;
        let names = [&event["Actor"]["ID"], &event["Actor"]["Attributes"]["name"]];
        names.iter().filter_map(|name| name.as_str()).all(|name| images::is_visible(&self.call, name)).then_some(())?;
        self.rename_images(event, &["/id", "/Actor/ID", "/Actor/Attributes/name"]);
        Some(())
    }

    fn rename_images(&self, event: &mut Value, places: &[&str]) {
        for place in places {
            if let Some(Value::String(name)) = event.pointer_mut(place) {
                *name = images::shown_name(&self.call, name);
            }
        }
    }

    fn show_record(&mut self, view: &View, event: &mut Value) -> Option<()> {
        let owner = self.call.owner().as_str();
        let actor = &event["Actor"];
        let kind = event["Type"].as_str()?;
        let name = if kind == "network" { &actor["Attributes"]["name"] } else { &actor["ID"] }.as_str()?;
        // The record of this name, whoever owns it: its owner, its id and its creation.
        let record = |view: &View| match kind {
            "network" => view.network_by_name(name).map(|one| (one.owner == owner, one.id.clone(), one.created_ms)),
            _ => view.volumes.get(name).map(|one| (one.owner == owner, one.name.clone(), one.created_ms)),
        };
        let key = (kind.to_owned(), name.to_owned());
        let remembered = || self.later.get(&key).map(|id| (true, id.clone(), 0));
        let Some((is_owned, id, created_ms)) = record(view).or_else(remembered).or_else(|| record(&self.first)) else {
            // The engine's own networks and anonymous volumes only have events that name a container.
            let container = view.container_by_id(actor["Attributes"]["container"].as_str()?)?;
            return (container.owner == owner).then_some(());
        };
        // An earlier object of this name may have been somebody else's.
        (is_owned && event["time"].as_u64()?.saturating_add(CLOCK_SKEW) >= created_ms / 1000).then_some(())?;
        match event["Action"] == "destroy" {
            true => self.later.remove(&key),
            false => self.later.insert(key, id.clone()),
        };
        event["Actor"]["ID"] = id.into();
        Some(())
    }

    fn is_repeated(&mut self, event: &Value) -> bool {
        let line = event.to_string();
        let is_repeated = self.recent.contains(&line);
        self.recent.truncate(RECENT_MAX - 1);
        self.recent.push_front(line);
        is_repeated
    }
}
