//! The editor for the definition of an app. It applies a text only after a dry run of that text.

mod hidden;
mod preview;

use super::{PageContext, TABS, page_path, path_id};
use crate::{
    api::{Call, DryRunContext, check_definition},
    leader::{driver::Notice, term::Term},
};
use access::{Identity, Permission};
use axum::{http::StatusCode, response::Response};
use marathon_lite_core::{
    app::PathId,
    scheduler::{Answer, Command, Edit, deploys},
};
use proto_types::subject::SubjectKind;
use serde_json::{Map, Value, json};
use web_console::{Action, Body, Cell, Failure, Fields, Page, Section, Tone, go_to, places};

const PATH: &str = "/ui/editor";

/// What the form holds.
struct Draft {
    /// None: a new app.
    app: Option<PathId>,
    text: String,
    /// The app's instances when the editor was opened.
    instances: Option<u64>,
}

/// What came of a posted form.
enum Outcome {
    Applied(PathId),
    /// The result of a dry run, and the fingerprint with which it may be applied. None: nothing would change.
    Previewed(Vec<Section>, Option<String>),
}

/// The link to an empty editor, if the viewer may deploy somewhere.
pub(super) fn new_link(context: &PageContext<'_>) -> Option<Action> {
    own_group(&context.page_request.caller).map(|_| Action::link("New app", PATH).main())
}

pub(super) fn edit_link(id: &PathId) -> Action {
    Action::link("Edit", format!("{PATH}?app={}", places::encode(id.as_str())))
}

/// A path below which the caller may deploy, without a slash at its end.
fn own_group(caller: &Identity) -> Option<&str> {
    let below = caller.permissions.iter().find_map(|permission| match permission {
        Permission::Deploy(path) => Some(path.trim_end_matches('/')),
        _ => None,
    });
    if deploys(caller, &PathId::root()).is_ok() { Some("") } else { below }
}

/// An app without the fields that the server sets.
fn editable(mut app: Map<String, Value>) -> Value {
    app.retain(|name, _| !["version", "versionInfo"].contains(&name.as_str()));
    app.into()
}

/// Answers `GET /ui/editor`.
pub(super) fn open(context: &PageContext<'_>, call: &Call) -> Result<Response, Failure> {
    let (app, definition) = match context.page_request.query.get("app") {
        Some(id) => {
            let id = call.changeable(path_id(id)?)?;
            let app = context.view.root.app(&id).ok_or_else(|| Failure::not_found(format!("there is no app {id}")))?;
            (Some(id), editable(context.view.visibility.app(app)))
        }
        None => {
            let refusal = || call.refuse(call.caller.lacks(&Permission::Deploy("/".to_owned())));
            let id = format!("{}/web", own_group(&call.caller).ok_or_else(refusal)?);
            (None, json!({"id": id, "cmd": "python3 -m http.server $PORT0", "cpus": 0.1, "mem": 64, "instances": 1}))
        }
    };
    let instances = definition["instances"].as_u64().filter(|_| app.is_some());
    let draft = Draft { app, text: format!("{definition:#}"), instances };
    Ok(context.render(&draft.page(Vec::new(), None)))
}

/// Answers `POST /ui/actions/apply`. A refusal shows the form again, so that the text is not lost.
pub(super) async fn submit(
    context: &PageContext<'_>,
    term: &Term,
    call: &Call,
    dry_runs: &DryRunContext,
    fields: &Fields,
) -> Result<Response, Failure> {
    let draft = Draft {
        app: fields.get("app").map(path_id).transpose()?,
        text: fields.required("definition", "an app in JSON or YAML")?,
        instances: fields.get("instances").and_then(|number| number.parse().ok()),
    };
    let checked = fields.get("checked").filter(|_| fields.get("dry_run").is_none());
    match draft.apply_or_preview(term, call, dry_runs, checked).await {
        Ok(Outcome::Applied(id)) => Ok(go_to(&page_path(SubjectKind::App, id.as_str()))),
        Ok(Outcome::Previewed(sections, fingerprint)) => Ok(context.render(&draft.page(sections, fingerprint))),
        Err(Failure { status, message }) => {
            // The paths in it are those of a body of `/v2/apply`.
            let why = Section::new("Error", Body::sentences([message.replace("/apps(0)", "")]));
            let mut response = context.render(&draft.page(vec![why], None).state(Tone::Bad, "not applied"));
            *response.status_mut() = status;
            Ok(response)
        }
    }
}

impl Draft {
    /// Applies the text if neither it nor the app has changed since the dry run that gave `checked`.
    async fn apply_or_preview(
        &self,
        term: &Term,
        call: &Call,
        dry_runs: &DryRunContext,
        checked: Option<&str>,
    ) -> Result<Outcome, Failure> {
        check_definition(call, &self.text)?;
        let (id, mut definition) = self.parse()?;
        let id = call.changeable(id)?;
        let view = term.view();
        let existing = view.root.app(&id);
        if existing.is_some() && self.app.is_none() {
            return Err(Failure::new(StatusCode::CONFLICT, format!("{id} exists already. Choose another id")));
        }
        let in_the_way = view.deployment_of(&id).map(|deployment| &deployment.id);
        let version = existing.map(|app| (app.version_info.last_config_change_at, &app.autoscale));
        let fingerprint = proffer_client::secrets::hash(format!("{definition} {version:?} {in_the_way:?}"));
        let stored = existing.map_or(Value::Null, |app| app.render().into());
        hidden::restore(&mut definition, &stored).map_err(|error| invalid(error.to_string()))?;
        // The app may have been scaled since the editor was opened.
        if existing.is_some() && definition["instances"].as_u64() == self.instances {
            definition["instances"] = Value::Null;
        }
        let edit = Edit::Apply(json!({"apps": [definition]}));
        let dry_run = checked != Some(fingerprint.as_str());
        let command = Command::Edit { edit, force: in_the_way.is_some().into(), dry_run };
        let Answer::Planned(plan) = call.ask(term, command, Some(Notice::of_app(call, &id))).await? else {
            return Ok(Outcome::Applied(id));
        };
        let notes = [
            checked
                .map(|_| "Nothing was applied, because the text or the app changed after the last dry run".to_owned()),
            in_the_way.map(|deployment| format!("Applying cancels deployment {}", deployment.short())),
        ];
        let fingerprint = (!plan.steps.is_empty()).then_some(fingerprint);
        let sections =
            preview::sections(term, &call.caller, dry_runs, &id, plan, notes.into_iter().flatten().collect()).await;
        Ok(Outcome::Previewed(sections, fingerprint))
    }

    /// The app's id, and the text as a JSON object.
    fn parse(&self) -> Result<(PathId, Value), Failure> {
        let documents = marathon_lite_api::documents::read(&self.text, "")
            .map_err(|why| invalid(format!("cannot read the definition: {why}")))?;
        let Ok([definition]) = <[Value; 1]>::try_from(documents) else {
            return Err(invalid("the editor takes one app. For several, use `proffer apply -f FILE`"));
        };
        let id =
            definition["id"].as_str().ok_or_else(|| invalid("the definition needs an \"id\", such as \"/web\""))?;
        let id = PathId::resolve(id, &PathId::root()).map_err(|error| invalid(format!("/id: {error}")))?;
        match &self.app {
            Some(app) if *app != id => Err(invalid(format!("/id: must stay {app}. To add an app, use New app"))),
            _ => Ok((id, definition)),
        }
    }

    fn page(&self, above: Vec<Section>, fingerprint: Option<String>) -> Page {
        let explanation = match self.app {
            Some(_) => "A variable whose value is *** keeps its present value. A dry run changes nothing.",
            None => "Describe the app in Marathon's format, as JSON or YAML. A dry run changes nothing.",
        };
        let mut form = Action::post("Dry run", "/ui/actions/apply", explanation)
            .lines("definition", "Definition", &self.text)
            .command("proffer apply -f FILE");
        let mut page = Page::new(self.app.as_ref().map_or_else(|| "New app".to_owned(), |id| format!("Edit {id}")))
            .crumb(Cell::link(TABS[0].0, TABS[0].1));
        if let Some(id) = &self.app {
            form = form.hidden("app", id);
            page = page.crumb(super::app_link(id));
        }
        if let Some(instances) = self.instances {
            form = form.hidden("instances", instances);
        }
        if let Some(fingerprint) = fingerprint {
            form = form.hidden("checked", fingerprint).button("Dry run", "dry_run", "yes").confirm("Apply");
        }
        above.into_iter().fold(page.still(), Page::section).section(Section::new("", Body::form(form)))
    }
}

fn invalid(message: impl Into<String>) -> Failure {
    Failure::new(StatusCode::UNPROCESSABLE_ENTITY, message)
}
