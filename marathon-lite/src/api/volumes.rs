//! `/v2/volumes`, which Marathon does not have.

use super::{
    Term,
    request::{
        call::{Answered, Call, ok},
        errors::Failure,
    },
    unexpected,
};
use marathon_lite_api::volumes::{AppVolume, AppVolumes};
use marathon_lite_core::{
    app::PathId,
    scheduler::{Answer, Command, Replaced, View, VolumeCommand, VolumeRow},
};
use proto_types::AgentId;
use serde_json::Value;

pub(super) async fn answer(term: &Term, call: &Call) -> Answered {
    let command = match (call.method.as_str(), &call.parts()[2..]) {
        ("GET", []) => return ok(&render(&call.view(term), |_| true)),
        ("POST", []) => {
            let body = call.json()?;
            VolumeCommand::Create { app: app(&body)?, agent: agent(&body)?.ok_or_else(|| required("agentId"))? }
        }
        ("POST", &[name, "attach"]) => {
            let body = call.json()?;
            VolumeCommand::Attach {
                name: name.to_owned(),
                app: app(&body)?,
                replaced: replaced(&body)?,
                agent: agent(&body)?,
            }
        }
        ("POST", &[name, "detach"]) => VolumeCommand::Detach(name.to_owned()),
        ("POST", &[name, "keep"]) => VolumeCommand::Keep(name.to_owned()),
        ("DELETE", &[name]) => {
            VolumeCommand::Remove { name: name.to_owned(), agent: agent_id(call.query.first("agentId"))? }
        }
        (_, []) => return Err(Failure::method("GET, POST")),
        (_, [_]) => return Err(Failure::method("DELETE")),
        (_, [_, "attach" | "detach" | "keep"]) => return Err(Failure::method("POST")),
        _ => return Err(Failure::no_such_address()),
    };
    let Answer::Volumes(changed) = call.ask(term, Command::Volume(command), None).await? else {
        return Err(unexpected());
    };
    ok(&render(&call.view(term), |row| changed.contains(&row.name)))
}

fn required(field: &str) -> Failure {
    Failure::argument(format!("{field}: is required"))
}

fn text<'a>(body: &'a Value, field: &str) -> Result<Option<&'a str>, Failure> {
    match &body[field] {
        Value::Null => Ok(None),
        Value::String(text) => Ok(Some(text)),
        _ => Err(Failure::argument(format!("{field}: must be a string"))),
    }
}

fn app(body: &Value) -> Result<PathId, Failure> {
    let id = text(body, "app")?.ok_or_else(|| required("app"))?;
    PathId::parse(id).map_err(|error| Failure::argument(format!("app: {error}")))
}

fn agent(body: &Value) -> Result<Option<AgentId>, Failure> {
    agent_id(text(body, "agentId")?)
}

fn agent_id(text: Option<&str>) -> Result<Option<AgentId>, Failure> {
    text.map(AgentId::new).transpose().map_err(|error| Failure::argument(format!("agentId: {error}")))
}

fn replaced(body: &Value) -> Result<Replaced, Failure> {
    Ok(match text(body, "replace")? {
        None => Replaced::Obvious,
        Some("none") => Replaced::Nothing,
        Some(name) => Replaced::Named(name.to_owned()),
    })
}

fn render(view: &View, is_shown: impl Fn(&VolumeRow<'_>) -> bool) -> AppVolumes {
    let rows = view.reservations.apps().flat_map(|app| view.volumes_of(app)).filter(is_shown);
    AppVolumes {
        retention_seconds: view.settings.volume_retention.as_secs(),
        volumes: rows.map(render_volume).collect(),
    }
}

fn render_volume(VolumeRow { name, reservation, slot, state, expires_in }: VolumeRow<'_>) -> AppVolume {
    AppVolume {
        name: name.to_string(),
        reservation: reservation.id.to_string(),
        agent_id: reservation.agent().to_string(),
        host: reservation.placeholder.host.clone(),
        app: reservation.app().to_string(),
        earlier_apps: reservation.earlier_apps.iter().map(PathId::to_string).collect(),
        path: slot.path.clone(),
        size_mib: slot.size.milli() / 1000,
        state: state.to_owned(),
        expires_in_seconds: expires_in.map(|time| time.as_secs()),
    }
}
