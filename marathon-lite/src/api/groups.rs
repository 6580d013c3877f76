//! `/v2/groups`.

use super::{
    Api, Term,
    apps::{
        embeds::{self, AppEmbed},
        info::AppInfo,
    },
    permissions::visibility::VisibleView,
    pods::status,
    request::{
        call::{Answered, Call, deployment_result, ok, timestamp, with_header},
        errors::Failure,
        path::path_id,
    },
    unexpected,
};
use axum::{
    http::{StatusCode, header},
    response::IntoResponse,
};
use marathon_lite_core::{
    app::{AppDefinition, PathId},
    deployment::render_steps,
    group::{self, Extras, Root},
    pods::PodDefinition,
    scheduler::{Answer, Command, Edit, View},
};
use serde_json::{Value, json};
use std::sync::Arc;

/// Answers a request below `/v2/groups`.
pub(crate) async fn answer(api: &Api, term: &Arc<Term>, call: &Call) -> Answered {
    let parts = call.parts();
    let below = &parts[2..];
    let readable = |group: &[&str]| call.readable_group(term, path_id(group)?);
    match (call.method.as_str(), below) {
        ("GET", [group @ .., "apps"]) => apps(&call.view(term), call, &readable(group)?),
        ("GET", [group @ .., "versions"]) => versions(&call.view(term), &readable(group)?),
        ("GET", [group @ .., "versions", version]) => {
            let id = readable(group)?;
            let version = timestamp(version)?;
            let view = call.view(term);
            let root = view
                .root_versions
                .with_group(&id, version)
                .or_else(|| (view.root.version() == version).then_some(&view.root));
            let missing = || Failure::not_found(format!("Group '{id}' does not exist in version {version}"));
            let root = root.ok_or_else(missing)?;
            let part = view.visibility.shown.as_ref().map(|shown| root.within(shown));
            shown(&view, part.as_ref().unwrap_or(root), call, &id).map_err(|_| missing())
        }
        ("GET", _) => {
            let id = readable(below)?;
            let view = call.view(term);
            let query = call.query.clone();
            api.write(move || render(&view, &view.root, embeds::group(&query), &id)).await
        }
        // Marathon goes back to a version only by a body that names it; its Python client names it so.
        ("PUT", [group @ .., "versions", version]) => {
            let edit = Edit::UpdateGroup { id: path_id(group)?, body: json!({"version": version}) };
            deploy(term, edit, call, false, StatusCode::OK).await
        }
        ("POST" | "PUT", [.., "versions"]) | ("POST", [.., "versions", _]) => Err(Failure::method("GET, HEAD")),
        ("POST", _) => create(term, call, path_id(below)?).await,
        ("PUT", _) => {
            let edit = Edit::UpdateGroup { id: path_id(below)?, body: call.json()? };
            deploy(term, edit, call, call.query.flag("dryRun", false), StatusCode::OK).await
        }
        ("PATCH", _) => enforce_role(term, call, call.changeable(path_id(below)?)?).await,
        ("DELETE", _) => deploy(term, Edit::DeleteGroup(path_id(below)?), call, false, StatusCode::OK).await,
        _ => Err(Failure::method("GET, HEAD, POST, PUT, PATCH, DELETE")),
    }
}

/// What apps and pods of a group are shown with.
struct Shown<'a> {
    view: &'a VisibleView,
    embed: AppEmbed,
}

impl Extras for Shown<'_> {
    fn app(&mut self, app: &AppDefinition) -> Option<Value> {
        let Self { view, embed } = self;
        serde_json::to_value(AppInfo { app, view, embed: *embed }).ok()
    }

    fn pod(&mut self, pod: &PodDefinition) -> Option<Value> {
        Some(status::status(pod, self.view))
    }
}

fn shown(view: &VisibleView, root: &Root, call: &Call, id: &PathId) -> Answered {
    render(view, root, embeds::group(&call.query), id)
}

fn render(view: &VisibleView, root: &Root, embed: (group::Embed, AppEmbed), id: &PathId) -> Answered {
    let (parts, apps) = embed;
    let mut extras = Shown { view, embed: apps };
    let group = root.render_group(id, parts, &mut extras).ok_or_else(|| Failure::no_group(id))?;
    ok(&group)
}

fn apps(view: &VisibleView, call: &Call, id: &PathId) -> Answered {
    view.root.group(id).ok_or_else(|| Failure::no_group(id))?;
    let embed = AppEmbed::LIST.asked(&call.query);
    let mut extras = Shown { view, embed };
    let apps: Vec<Value> = view.root.apps_below(id).filter_map(|app| extras.app(app)).collect();
    ok(&apps)
}

fn versions(view: &View, id: &PathId) -> Answered {
    view.root.group(id).ok_or_else(|| Failure::no_group(id))?;
    let versions: Vec<String> = view.root_versions.versions_of(id).iter().map(ToString::to_string).collect();
    ok(&versions)
}

async fn create(term: &Term, call: &Call, id: PathId) -> Answered {
    let body = call.json()?;
    // What it is called is only known from the body; what is wrong with that is the core's to say.
    let named = body.get("id").and_then(Value::as_str).and_then(|text| PathId::resolve(text, &id).ok());
    let location = named.unwrap_or_else(|| id.clone());
    let response = deploy(term, Edit::CreateGroup { id, body }, call, false, StatusCode::CREATED).await?;
    Ok(with_header(response, header::LOCATION, location.as_str()))
}

async fn deploy(term: &Term, edit: Edit, call: &Call, dry_run: bool, status: StatusCode) -> Answered {
    match call.ask(term, Command::Edit { edit, force: call.force(), dry_run }, None).await? {
        Answer::Deployed { deployment, version, .. } => deployment_result(status, &deployment, version),
        Answer::Planned(plan) => ok(&json!({"steps": render_steps(&plan.steps)})),
        Answer::Killed(_) | Answer::Done | Answer::Volumes(_) => Err(unexpected()),
    }
}

/// Whether a group enforces its role is all that a PATCH may change; leaving it out means no.
async fn enforce_role(term: &Term, call: &Call, id: PathId) -> Answered {
    if id.top_level_name().is_none() {
        return Err(Failure::invalid("/", "Path needs to be top-level"));
    }
    term.view().root.group(&id).ok_or_else(|| Failure::no_group(&id))?;
    let body = call.json()?;
    let fields = body.as_object().ok_or_else(|| Failure::invalid("/", "must be an object"))?;
    if let Some((other, _)) = fields.iter().find(|(name, value)| *name != "enforceRole" && !value.is_null()) {
        return Err(Failure::invalid(&format!("/{other}"), "only enforceRole can be patched; use PUT for the rest"));
    }
    let enforces = match fields.get("enforceRole") {
        Some(Value::Bool(enforces)) => *enforces,
        Some(Value::Null) | None => false,
        Some(_) => return Err(Failure::invalid("/enforceRole", "must be true or false")),
    };
    let edit = Edit::UpdateGroup { id, body: json!({"enforceRole": enforces}) };
    call.ask(term, Command::Edit { edit, force: call.force(), dry_run: false }, None).await?;
    Ok(StatusCode::OK.into_response())
}
