//! The users that masters accept for a task.

use crate::{json::Report, run_spec::RunSpec};
use proto_types::unix_id::is_user_name;

/// A user that the definition had before is left alone, so that it can still be scaled.
pub(crate) fn users(before: Option<&RunSpec>, after: &RunSpec, report: &Report) {
    let known = before.map(named).unwrap_or_default();
    let is_new = |name: &str| known.iter().all(|(_, old)| *old != name);
    for (at, name) in named(after).into_iter().filter(|(_, name)| !is_user_name(name) && is_new(name)) {
        let group =
            if name.contains(':') { ", and give a container's group with the Docker option 'group-add'" } else { "" };
        report.refuse(&at, format!("{name:?} is not a valid user for {}; write a name or a number{group}", after.id()));
    }
}

/// Each user of a definition, after its field.
fn named(spec: &RunSpec) -> Vec<(String, &str)> {
    let (own, others): (_, Vec<_>) = match spec {
        RunSpec::App(app) => {
            let docker = app.container.iter().filter_map(|container| container.docker.as_ref());
            let options = docker.flat_map(|one| &one.parameters).enumerate().filter(|(_, one)| one.key == "user");
            let users = options.map(|(index, one)| (format!("/container/docker/parameters({index})"), &*one.value));
            (&app.user, users.collect())
        }
        RunSpec::Pod(pod) => {
            let containers = pod.containers.iter().enumerate();
            let users = containers
                .filter_map(|(index, one)| Some((format!("/containers({index})/user"), one.user.as_deref()?)));
            (&pod.user, users.collect())
        }
    };
    own.as_deref().map(|name| ("/user".to_owned(), name)).into_iter().chain(others).collect()
}
