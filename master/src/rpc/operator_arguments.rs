//! Checks the arguments of operators' calls.

use crate::read_model::{ListError, PageRequest};
use proffer_proto::{convert::Invalid, v1};
use proto_types::{AgentId, FrameworkId, TaskId};
use tonic::Status;

pub(super) fn page_request(page: Option<v1::Page>) -> Result<PageRequest, Status> {
    let page = page.unwrap_or_default();
    PageRequest::new(page.size as usize, &page.token).map_err(unlisted)
}

#[expect(clippy::needless_pass_by_value, reason = "it is given to map_err")]
pub(super) fn unlisted(error: ListError) -> Status {
    invalid(error.field().unwrap_or("page.token"), &error)
}

pub(super) fn invalid(field: &str, message: impl ToString) -> Status {
    Invalid { field: field.to_owned(), message: message.to_string() }.into()
}

/// A task as people name it: its id, or its framework, a slash and its id.
pub(super) fn task_name(framework: &str, task: &str) -> Result<(Option<FrameworkId>, TaskId), Status> {
    let (framework, task) = match (framework, task.split_once('/')) {
        ("", Some((framework, task))) => (framework, task),
        _ => (framework, task),
    };
    let framework = match framework {
        "" => None,
        id => Some(FrameworkId::new(id).map_err(|error| invalid("framework_id", error))?),
    };
    Ok((framework, TaskId::new(task).map_err(|error| invalid("task", error))?))
}

pub(super) fn agent_id(text: &str) -> Result<AgentId, Status> {
    AgentId::new(text).map_err(|error| invalid("agent_id", error))
}

pub(super) fn agent_ids(texts: &[String]) -> Result<Vec<AgentId>, Status> {
    let ids = texts.iter().enumerate();
    ids.map(|(index, text)| AgentId::new(text).map_err(|error| invalid(&format!("agent_ids[{index}]"), error)))
        .collect()
}
