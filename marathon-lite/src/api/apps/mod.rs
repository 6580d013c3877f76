//! `/v2/apps`.

pub(crate) mod embeds;
pub(crate) mod info;
pub(super) mod stable_pods;

use super::{
    Api, Term,
    permissions::visibility::VisibleView,
    request::{
        call::{
            Answered, Call, deployment_result, json_response, ok, ok_unless_known, timestamp, with_deployment,
            with_header,
        },
        errors::Failure,
        path::path_id,
    },
    tasks::kill,
    unexpected,
};
use crate::leader::driver::Notice;
use axum::http::{Method, StatusCode, header};
use embeds::AppEmbed;
use info::{AppInfo, all};
use ipnet::Ipv4Net;
use marathon_lite_core::{
    app::{AppDefinition, LabelSelector, PathId},
    instances::TaskInfo,
    scheduler::{Answer, Command, Edit, Force, View},
};
use serde::{Serialize, Serializer, ser::SerializeMap};
use serde_json::{Value, json};
use std::sync::Arc;

/// Answers a request below `/v2/apps`.
pub(crate) async fn answer(api: &Api, term: &Arc<Term>, call: &Call) -> Answered {
    let parts = call.parts();
    let below = &parts[2..];
    let readable = |app: &[&str]| call.readable(term, path_id(app)?);
    let readable_group = |group: &[&str]| call.readable_group(term, path_id(group)?);
    match (call.method.as_str(), below) {
        ("GET", []) => list(api, term, call).await,
        ("POST", []) => create(term, call).await,
        ("PUT", []) => change_all(term, call, call.query.flag("partialUpdate", true), true).await,
        ("PATCH", []) => change_all(term, call, true, false).await,
        (_, []) => Err(Failure::method("GET, HEAD, POST, PUT, PATCH")),
        (_, [group @ .., "*", "tasks"]) => match call.method {
            Method::GET => tasks_below(&call.view(term), &readable_group(group)?),
            _ => Err(Failure::method("GET, HEAD")),
        },
        (_, [group @ .., "*"]) => match call.method {
            Method::GET => below_group(api, term, call, readable_group(group)?).await,
            _ => Err(Failure::method("GET, HEAD")),
        },
        (method, [app @ .., "tasks"]) => match method {
            "GET" => tasks(&call.view(term), &readable(app)?),
            "DELETE" => kill::of_app(term, call, &call.changeable(path_id(app)?)?).await,
            _ => Err(Failure::method("GET, HEAD, DELETE")),
        },
        ("DELETE", [app @ .., "tasks", task]) => kill::one(term, call, &call.changeable(path_id(app)?)?, task).await,
        ("POST", [app @ .., "restart"]) => {
            let edit = Edit::RestartApp(path_id(app)?);
            deploy(term, call, Command::Edit { edit, force: call.force(), dry_run: false }, None).await
        }
        ("POST", _) => Err(Failure::method("GET, HEAD, PUT, PATCH, DELETE")),
        ("GET", [app @ .., "versions"]) => versions(&call.view(term), &readable(app)?),
        ("GET", [app @ .., "versions", version]) => {
            let id = path_id(app)?;
            let view = call.view(term);
            // An app may live in a group called `versions`.
            let found = of_version(&view, &id, version);
            found.or_else(|refusal| {
                let as_app = path_id(below).and_then(|id| single(&view, call, &id));
                as_app.or_else(|_| call.readable(term, id).and(Err(refusal)))
            })
        }
        ("GET", _) => single(&call.view(term), call, &readable(below)?),
        ("PUT", _) => change(term, call, path_id(below)?, call.query.flag("partialUpdate", true), true).await,
        ("PATCH", _) => change(term, call, path_id(below)?, true, false).await,
        ("DELETE", _) => {
            let force = if call.query.flag("force", true) { Force::Always } else { call.force() };
            let edit = Edit::DeleteApp(path_id(below)?);
            deploy(term, call, Command::Edit { edit, force, dry_run: false }, None).await
        }
        _ => Err(Failure::method("GET, HEAD, PUT, PATCH, DELETE")),
    }
}

/// Apps of one snapshot under a name, written without an intermediate form: lists are long.
struct Apps<'a> {
    name: &'static str,
    apps: Vec<Entry<'a>>,
    /// Only for clients that ask for it, because some fail on unknown keys.
    stable_range: Option<Ipv4Net>,
}

enum Entry<'a> {
    App(AppInfo<'a>),
    Pod(Value),
}

impl Serialize for Entry<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::App(app) => app.serialize(serializer),
            Self::Pod(pod) => pod.serialize(serializer),
        }
    }
}

impl Serialize for Apps<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut object = serializer.serialize_map(None)?;
        object.serialize_entry(self.name, &self.apps)?;
        if let Some(range) = self.stable_range {
            object.serialize_entry("stableRange", &range.to_string())?;
        }
        object.end()
    }
}

/// What a list of apps is narrowed by.
struct Filter {
    cmd: Option<String>,
    id: Option<String>,
    labels: Vec<LabelSelector>,
}

impl Filter {
    fn of(call: &Call) -> Result<Self, Failure> {
        let lower = |name| call.query.first(name).map(str::to_lowercase);
        let labels = call.query.all("label").filter(|text| !text.is_empty()).map(LabelSelector::parse);
        let labels = labels.collect::<Result<_, _>>().map_err(|error| Failure::argument(error.to_string()))?;
        Ok(Self { cmd: lower("cmd"), id: lower("id"), labels })
    }

    fn matches(&self, app: &AppDefinition) -> bool {
        let cmd = self
            .cmd
            .as_ref()
            .is_none_or(|wanted| app.cmd.as_ref().is_some_and(|cmd| cmd.to_lowercase().contains(wanted)));
        let id = self.id.as_ref().is_none_or(|wanted| app.id.as_str().contains(wanted));
        let labels = || {
            let labels = app.shown_labels();
            self.labels.iter().all(|selector| selector.matches(&labels))
        };
        cmd && id && (self.labels.is_empty() || labels())
    }
}

async fn list(api: &Api, term: &Term, call: &Call) -> Answered {
    let filter = Filter::of(call)?;
    let embed = AppEmbed::LIST.asked(&call.query);
    let view = call.view(term);
    let known = call.headers.get(header::IF_NONE_MATCH).cloned();
    let stable_range = call.query.flag("stableRange", false).then_some(term.settings.stable_addresses);
    api.write(move || {
        let apps = view.root.apps().filter(|app| filter.matches(app));
        let info = |app| AppInfo { app, view: &view, embed };
        let pods = view.root.pods().take_while(|_| embed.stable_pods).filter_map(|pod| stable_pods::as_app(pod, &view));
        let apps = apps.map(|app| Entry::App(info(app))).chain(pods.map(Entry::Pod)).collect();
        ok_unless_known(known.as_ref(), &Apps { name: "apps", apps, stable_range })
    })
    .await
}

async fn below_group(api: &Api, term: &Term, call: &Call, group: PathId) -> Answered {
    let embed = AppEmbed::LIST.asked(&call.query);
    let view = call.view(term);
    api.write(move || {
        let info = |app| AppInfo { app, view: &view, embed };
        let apps = view.root.apps_below(&group).map(|app| Entry::App(info(app))).collect();
        ok(&Apps { name: "*", apps, stable_range: None })
    })
    .await
}

fn single(view: &VisibleView, call: &Call, id: &PathId) -> Answered {
    let embed = AppEmbed::SINGLE.asked(&call.query);
    if let Some(pod) = view.root.pod(id).filter(|_| embed.stable_pods).and_then(|pod| stable_pods::as_app(pod, view)) {
        return ok(&json!({"app": pod}));
    }
    let app = view.root.app(id).ok_or_else(|| Failure::no_app(id))?;
    let info = AppInfo { app, view, embed };
    ok(&json!({"app": serde_json::to_value(&info).unwrap_or_default()}))
}

fn tasks(view: &View, id: &PathId) -> Answered {
    let app = view.root.app(id).ok_or_else(|| Failure::no_app(id))?;
    ok(&json!({"tasks": task_list(view, app)}))
}

fn tasks_below(view: &View, group: &PathId) -> Answered {
    let tasks: Vec<Value> = view.root.apps_below(group).flat_map(|app| task_list(view, app)).collect();
    ok(&json!({"tasks": tasks}))
}

fn task_list(view: &View, app: &AppDefinition) -> Vec<Value> {
    let service_ports = app.service_ports();
    let role = view.role_of(&app.id);
    let info = |instance| TaskInfo { instance, service_ports: &service_ports, role };
    all(view.instances.get(&app.id)).map(|one| info(one).render()).collect()
}

fn versions(view: &View, id: &PathId) -> Answered {
    let kept = view.app_versions.get(id).filter(|_| view.root.app(id).is_some());
    let kept = kept.ok_or_else(|| Failure::no_app(id))?;
    let versions: Vec<String> = kept.keys().rev().map(ToString::to_string).collect();
    ok(&json!({"versions": versions}))
}

fn of_version(view: &VisibleView, id: &PathId, text: &str) -> Answered {
    let version = timestamp(text)?;
    let app = view.app_versions.get(id).and_then(|versions| versions.get(&version));
    let app = app.or_else(|| view.root.app(id).filter(|app| app.version == version));
    let app = app.ok_or_else(|| Failure::not_found(format!("App '{id}' does not exist in version {version}")))?;
    ok(&view.visibility.app(app))
}

async fn create(term: &Term, call: &Call) -> Answered {
    let edit = Edit::CreateApp(call.json()?);
    let notice = Notice::app(call, &edit);
    let command = Command::Edit { edit, force: call.force(), dry_run: false };
    let Answer::Deployed { deployment, version, created } = call.ask(term, command, Some(notice)).await? else {
        return Err(unexpected());
    };
    let Some(app) = created else { return deployment_result(StatusCode::CREATED, &deployment, version) };
    let mut body = app.render();
    for count in ["tasksStaged", "tasksRunning", "tasksHealthy", "tasksUnhealthy"] {
        body.insert(count.into(), 0.into());
    }
    body.insert("deployments".into(), json!([{"id": deployment.0}]));
    let response = json_response(StatusCode::CREATED, &body)?;
    Ok(with_header(with_deployment(response, &deployment), header::LOCATION, app.id.as_str()))
}

async fn change(term: &Term, call: &Call, id: PathId, partial: bool, create: bool) -> Answered {
    let edit = Edit::UpdateApp { id: id.clone(), body: call.json()?, partial, create };
    let notice = Notice::app(call, &edit);
    let command = Command::Edit { edit, force: call.force(), dry_run: false };
    deploy(term, call, command, Some(notice)).await
}

async fn change_all(term: &Term, call: &Call, partial: bool, create: bool) -> Answered {
    let edit = Edit::UpdateApps { body: call.json()?, partial, create };
    let notice = Notice::app(call, &edit);
    let command = Command::Edit { edit, force: call.force(), dry_run: false };
    deploy(term, call, command, Some(notice)).await
}

/// Has something deployed: 200, or 201 with where it is if that is new.
async fn deploy(term: &Term, call: &Call, command: Command, notice: Option<Notice>) -> Answered {
    match call.ask(term, command, notice).await? {
        Answer::Deployed { deployment, version, created: Some(app) } => {
            let response = deployment_result(StatusCode::CREATED, &deployment, version)?;
            Ok(with_header(response, header::LOCATION, app.id.as_str()))
        }
        Answer::Deployed { deployment, version, created: None } => {
            deployment_result(StatusCode::OK, &deployment, version)
        }
        _ => Err(unexpected()),
    }
}
