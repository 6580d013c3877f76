//! The form that submits a job. It sends the same request as `POST /v1/jobs`.

use super::{
    super::{Failure, caller::Identified, jobs},
    PageContext, TABS, cells,
};
use axum::{
    Extension, Json,
    extract::Query,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use batch_api::Spec;
use proffer_server::gate::Caller;
use serde_json::{Value, json};
use std::{fmt::Display, str::FromStr, sync::Arc};
use web_console::{Action, Body, Cell, Fields, Page, Section, Tone, go_to};

pub(super) const FORM: &str = "/ui/submit";
pub(super) const ACTION: &str = "/ui/actions/submit";

/// The fields below the script, with their labels. An empty one has its default.
const SETTINGS: [(&str, &str); 7] = [
    ("name", "Name"),
    ("cpus", "CPUs per task (default: 1)"),
    ("mem", "MiB of memory per task (default: 512)"),
    ("tasks", "Tasks (default: 1)"),
    ("time_limit", "Time limit, such as 90m"),
    ("array", "Array, such as 0-99"),
    ("docker", "Docker image"),
];

/// The link to the form, if the viewer may submit jobs.
pub(super) fn link(context: &PageContext) -> Option<Action> {
    context.caller.may_submit(&context.view).then(|| Action::link("Submit a job", FORM).main())
}

pub(super) async fn form(context: PageContext) -> Response {
    context.render(&page(&Fields::default(), None))
}

/// A refusal shows the form again, so that the script is not lost.
pub(super) async fn submit(context: PageContext, audited: Extension<Caller>, fields: Fields) -> Response {
    let submitted = async {
        let spec = json!(spec(&fields).map_err(|why| Failure::new(StatusCode::BAD_REQUEST, why))?);
        let submitter = jobs::Submitter::once(request_id(&fields, &spec));
        let term = Extension(Arc::clone(&context.term));
        let caller = Identified(context.caller.clone());
        jobs::submit(term, caller, audited, Query(submitter), spec.to_string().into()).await
    };
    match Box::pin(submitted).await {
        Ok((_, Json(submitted))) => go_to(&cells::path(submitted.id)),
        Err(failure) => {
            let page = context.render(&page(&fields, Some(failure.message())));
            // The status and the note for the audit log are those of the failure.
            let (refusal, _) = failure.into_response().into_parts();
            (refusal.status, refusal.extensions, page).into_response()
        }
    }
}

/// A double click submits one job, and a form that was changed submits another.
fn request_id(fields: &Fields, spec: &Value) -> Option<String> {
    fields.get("form").map(|form| format!("{form} {spec}"))
}

fn page(fields: &Fields, error: Option<&str>) -> Page {
    let typed = |name: &str| fields.get(name).unwrap_or_default();
    let explanation = "The script runs in the job's first task, with /bin/sh unless it begins with #!.";
    let id = fields.get("form").map_or_else(|| format!("{:032x}", rand::random::<u128>()), str::to_owned);
    let form =
        Action::post("Submit", ACTION, explanation).hidden("form", id).lines("script", "Script", typed("script"));
    let form = SETTINGS.into_iter().fold(form, |form, (name, label)| form.text(name, label, typed(name)));
    let mut page = Page::new("Submit a job").crumb(Cell::link(TABS[0].0, TABS[0].1)).still();
    if let Some(error) = error {
        page = page.state(Tone::Bad, "not submitted").section(Section::new("Error", Body::sentences([error])));
    }
    page.section(Section::new("", Body::form(form.command("proffer job submit"))))
}

fn spec(fields: &Fields) -> Result<Spec, String> {
    let defaults = Spec::default();
    let amount = |name: &str| match setting::<f64>(fields, name)? {
        Some(amount) if !amount.is_finite() => Err(format!("{name}: {amount} is not an amount")),
        amount => Ok(amount),
    };
    Ok(Spec {
        name: setting(fields, "name")?.unwrap_or_default(),
        script: Some(script(fields.get("script").unwrap_or_default())?.into()),
        cpus: amount("cpus")?.unwrap_or(defaults.cpus),
        mem: amount("mem")?.unwrap_or(defaults.mem),
        tasks: setting(fields, "tasks")?,
        time_limit_seconds: setting::<humantime::Duration>(fields, "time_limit")?.map(|limit| limit.as_secs()),
        array: setting(fields, "array")?,
        docker: setting(fields, "docker")?,
        ..defaults
    })
}

fn setting<T: FromStr<Err: Display>>(fields: &Fields, name: &str) -> Result<Option<T>, String> {
    let text = fields.get(name).map(str::trim).filter(|text| !text.is_empty());
    text.map(|text| text.parse().map_err(|error| format!("{name}: cannot read {text:?}: {error}"))).transpose()
}

/// Browsers end every line with CRLF.
fn script(typed: &str) -> Result<String, String> {
    let text = typed.trim_start_matches('\u{feff}').trim_start().replace("\r\n", "\n");
    if text.is_empty() {
        return Err("script: is empty; write the commands to run".to_owned());
    }
    if text.lines().any(|line| line.starts_with("#SBATCH")) {
        return Err("script: this form does not read #SBATCH lines; use its fields instead, or sbatch".to_owned());
    }
    Ok(if text.starts_with("#!") { text } else { format!("#!/bin/sh\n{text}") })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(form: &str) -> Result<Spec, String> {
        spec(&Fields::parse(form.as_bytes()))
    }

    #[test]
    fn a_form_is_read_as_a_browser_sends_it() {
        let job =
            read("script=echo+a%0D%0Aecho+b&name=&cpus=+0.5&mem=&tasks=&time_limit=90m&array=1-3&docker=").unwrap();
        assert_eq!(job.script.as_deref(), Some("#!/bin/sh\necho a\necho b"));
        assert_eq!((job.cpus, job.mem, job.time_limit_seconds), (0.5, 512.0, Some(5400)));
        assert!(job.array.is_some() && job.docker.is_none() && job.tasks.is_none());
        assert_eq!(read("script=%0D%0A%23!/bin/bash%0D%0Ax").unwrap().script.as_deref(), Some("#!/bin/bash\nx"));
    }

    #[test]
    fn an_invalid_field_is_named() {
        for wrong in ["script=+", "script=%23SBATCH+-n2", "cpus=a", "mem=NaN", "tasks=-1", "time_limit=5", "array=x"] {
            let error = read(&format!("{wrong}&script=true")).unwrap_err();
            let name = wrong.split('=').next().unwrap();
            assert!(error.starts_with(&format!("{name}: ")), "{error}");
        }
    }
}
