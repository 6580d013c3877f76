//! The buttons of apps, pods and deployments, and what pressing them does.
//!
//! Each one becomes the command that the REST API would send, so the core checks the same permissions, and the audit log
//! gets the same entry.

use super::{PageContext, page_path, path_id};
use crate::{
    api::{self, Call},
    leader::{driver::Notice, term::Term},
};
use axum::{http::StatusCode, response::Response};
use marathon_lite_core::{
    app::{PathId, Timestamp},
    deployment::{Deployment, DeploymentId, changed_fields, listed},
    events::{pod_deleted, pod_updated},
    pods::PodDefinition,
    run_spec::RunSpec,
    scheduler::{Answer, Command, Edit, deploys},
};
use proto_types::{subject::SubjectKind, wording::count};
use serde_json::{Value, json};
use web_console::{Action, Failure, Fields, clock, go_to};

/// The buttons of an app or pod that the viewer may use.
pub(super) fn of_spec(context: &PageContext<'_>, spec: &RunSpec, has_problem: bool) -> Vec<Action> {
    let id = spec.id();
    let instances = spec.instances();
    if deploys(&context.page_request.caller, id).is_err() {
        return Vec::new();
    }
    let in_the_way = context.view.deployment_of(id);
    let (cancels, force) = match in_the_way {
        Some(deployment) => (format!(" This cancels deployment {}.", deployment.id.short()), " --force"),
        None => (String::new(), ""),
    };
    let button = |label: &str, name: &str, explanation: String, arguments: &str| {
        let action = Action::post(label, format!("/ui/actions/{name}"), explanation + &cancels);
        let action = action.hidden("app", id).hidden("force", in_the_way.is_some());
        // Pods have no such commands.
        if spec.is_pod() { action } else { action.command(format!("proffer app {name} {id}{arguments}{force}")) }
    };
    let explanation = format!("Starts or stops instances of {id} to reach this number. No instance is restarted.");
    let scale = button("Scale", "scale", explanation, " N").number("instances", "Instances", instances.into());
    let restart = (!spec.is_pod() && instances > 0).then(|| {
        let explanation = format!("Replaces every instance of {id}, following its upgrade strategy.");
        button("Restart", "restart", explanation, "")
            .confirm(format!("Restart {}", count(instances.into(), "instance")))
    });
    let rollback = context.view.rollback_target(spec).map(|target| {
        let version = target.version();
        let fields = listed(&changed_fields(spec, &target));
        let time = clock::second(version.millis());
        let instances = count(target.instances().into(), "instance");
        let changes = if fields.is_empty() { String::new() } else { format!(" That changes {fields}.") };
        let explanation = format!("Returns {id} to its version from {time}, and keeps its {instances}.{changes}");
        let label = format!("Roll back to {}", clock::minute(version.millis()));
        let action = button(&label, "rollback", explanation, &format!(" {version}")).hidden("version", version);
        if has_problem { action.main() } else { action }
    });
    let edit = (!spec.is_pod()).then(|| super::editor::edit_link(id));
    let volumes = if spec.is_resident() { " Its volumes keep their data." } else { "" };
    let delete =
        Action::post("Delete", "/ui/actions/delete", format!("Stops all instances of {id}, and removes it.{volumes}"))
            .hidden("app", id)
            .hidden("force", true)
            .confirm(format!("Delete {id}"))
            .command(format!("proffer {} rm {id}", if spec.is_pod() { "pod" } else { "app" }));
    edit.into_iter().chain([scale]).chain(restart).chain(rollback).chain([delete]).collect()
}

/// The button of a running deployment, if the viewer may use it. `deployment` must have all its actions.
pub(super) fn of_deployment(context: &PageContext<'_>, deployment: &Deployment) -> Option<Action> {
    deployment.actions().try_for_each(|action| deploys(&context.page_request.caller, &action.id)).ok()?;
    let explanation = "Stops this deployment and reverts all its changes. Apps that it created are removed.";
    let action =
        Action::post("Roll back", "/ui/actions/rollback-deployment", explanation).confirm("Revert its changes");
    Some(action.hidden("deployment", &deployment.id).command(format!("proffer deployment rollback {}", deployment.id)))
}

/// The button for canaries that wait for promotion. It needs the same permissions as [`of_deployment`].
pub(super) fn promotion(deployment: &Deployment) -> Option<Action> {
    deployment.progress.all_open().find(|(id, _)| deployment.awaits_promotion(id))?;
    let action = Action::post("Promote", "/ui/actions/promote", "Ends the canary step, so that the upgrade goes on.");
    let command = format!("proffer deployment promote {}", deployment.id);
    Some(action.hidden("deployment", &deployment.id).command(command).main())
}

/// Answers `POST /ui/actions/{name}` with the way to the page that shows the result.
pub(super) async fn carry_out(term: &Term, call: &Call, name: &str, fields: &Fields) -> Result<Response, Failure> {
    if name == "promote" {
        let id = DeploymentId(fields.required("deployment", "a deployment's id")?);
        call.ask(term, Command::Promote(id.clone()), None).await?;
        return Ok(go_to(&page_path(SubjectKind::Deployment, &id.0)));
    }
    if name == "rollback-deployment" {
        let id = DeploymentId(fields.required("deployment", "a deployment's id")?);
        let shown = match call.ask(term, Command::EndDeployment { id: id.clone(), revert: true }, None).await? {
            // A rollback that has nothing to do has no page.
            Answer::Deployed { deployment, .. } if term.view().deployments.contains_key(&deployment) => deployment,
            _ => id,
        };
        return Ok(go_to(&page_path(SubjectKind::Deployment, &shown.0)));
    }
    let id = call.changeable(path_id(&fields.required::<String>("app", "the path of an app")?)?)?;
    let (edit, notice) = edit(term, call, name, &id, fields)?;
    call.ask(term, Command::Edit { edit, force: (fields.get("force") == Some("true")).into(), dry_run: false }, notice)
        .await?;
    Ok(go_to(&if name == "delete" { "/ui/".to_owned() } else { page_path(SubjectKind::App, id.as_str()) }))
}

/// The edit that an action on an app or pod stands for, and what subscribers are told about it.
fn edit(term: &Term, call: &Call, name: &str, id: &PathId, fields: &Fields) -> Result<(Edit, Option<Notice>), Failure> {
    let view = term.view();
    let instances = || fields.required::<u32>("instances", "a whole number, 0 or more");
    let version = || fields.required::<Timestamp>("version", "a version from the list of versions");
    let of_app = |body: Value| {
        (Edit::UpdateApp { id: id.clone(), body, partial: true, create: false }, Some(Notice::of_app(call, id)))
    };
    let of_pod = |pod: &PodDefinition| {
        call.caller.set_audit_action("change pod");
        (Edit::UpdatePod { id: id.clone(), body: pod.render().into() }, Some(Notice::pod(call, pod_updated)))
    };
    match (name, view.root.pod(id)) {
        ("scale", None) => Ok(of_app(json!({"instances": instances()?}))),
        ("scale", Some(pod)) => Ok(of_pod(&PodDefinition { instances: instances()?, ..PodDefinition::clone(pod) })),
        ("restart", _) => Ok((Edit::RestartApp(id.clone()), None)),
        ("delete", None) => Ok((Edit::DeleteApp(id.clone()), None)),
        ("delete", Some(_)) => {
            call.caller.set_audit_action("delete pod");
            Ok((Edit::DeletePod(id.clone()), Some(Notice::pod(call, pod_deleted))))
        }
        ("rollback", pod) => {
            let notice = if pod.is_some() { Notice::pod(call, pod_updated) } else { Notice::of_app(call, id) };
            Ok((Edit::RollBack { id: id.clone(), version: Some(version()?) }, Some(notice)))
        }
        _ => Err(Failure::not_found("there is no such action")),
    }
}

impl From<api::Failure> for Failure {
    fn from(failure: api::Failure) -> Self {
        if !failure.body.deployments.is_empty() {
            let message = "nothing was done, because a deployment is changing this app. To replace that deployment, \
                           reload the app's page and try again";
            return Self::new(StatusCode::CONFLICT, message);
        }
        let mut parts = vec![failure.body.message.clone()];
        for detail in failure.body.listed_details() {
            parts.extend(detail.errors.iter().map(|error| format!("{}: {error}", detail.path)));
        }
        Self::new(failure.status, parts.join(". "))
    }
}
