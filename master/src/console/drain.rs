//! The page before a drain: a dry run, and the button that starts the real one.

use super::{actions, agents, context::PageContext};
use crate::rpc::{dry_run_without, explain_moves};
use axum::{extract::Path, response::Response};
use proffer_proto::v1;
use proto_types::wording::{count, shell_word};
use web_console::{Area, Body, Cell, Failure, Filter, List, Page, Section, Tone};

pub(super) async fn page(context: PageContext, Path(id): Path<String>) -> Result<Response, Failure> {
    let (id, agent) = agents::find(&context.snapshot, &id)?;
    let mut moves = dry_run_without(&context.snapshot, std::slice::from_ref(id))?.moves;
    explain_moves(&context.shared.handle, std::slice::from_ref(id), &mut moves).await?;
    let (tone, verdict) = match (moves.iter().filter(|one| one.to.is_none()).count(), moves.len()) {
        (_, 0) => (Tone::Good, "no task has to move".to_owned()),
        (0, _) => (Tone::Good, "other agents have room".to_owned()),
        (unplaceable, _) => (Tone::Warn, format!("no room for {}", count(unplaceable as u64, "task"))),
    };
    let matches_filter = |filter: &Filter, one: &&v1::Move| {
        let [task, to] = [&one.task, &one.to].map(|subject| subject.as_ref().map_or("", v1::Subject::label));
        filter.admits(&[task, to, &one.reason])
    };
    let list = List::new(&context.request, &["Task", "Could move to", "Reason"], "No task runs here.");
    let caveat = format!(
        "this estimate only checks resources; proffer agent drain --dry-run {} also checks constraints",
        shell_word(&agent.info.hostname)
    );
    let page = Page::new(format!("Drain {}", agent.info.hostname))
        .crumb(Cell::link("Agents", "/ui/agents"))
        .crumb(context.agent_link(id, &agent.info.hostname))
        .state(tone, verdict)
        .section(
            Section::new("What would happen", list.of(&moves, matches_filter, |one| row(&context, one))).note(caveat),
        )
        .section(Section::new("", Body::form(actions::drain(&context, id, agent))));
    Ok(context.render(&page, Area::Agents))
}

fn row(context: &PageContext, one: &v1::Move) -> Vec<Cell> {
    let link = |subject: &v1::Subject| context.places.link(subject.clone());
    // Instances share their name.
    let by_id = |task: &v1::Subject| link(&v1::Subject { name: String::new(), ..task.clone() }).note(&task.name);
    vec![
        one.task.as_ref().map_or_else(Cell::none, by_id),
        one.to.as_ref().map_or_else(|| Cell::state(Tone::Warn, "no place to go"), link),
        Cell::sentence(&one.reason),
    ]
}
