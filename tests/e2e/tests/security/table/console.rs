//! The address and the form that are sent to each route of the web console.

use super::{
    Case,
    objects::{OWNER, Objects, Task},
};
use crate::cluster::Role;

/// The address of a route of the console, and the form that is posted to it. None: it is another route.
pub(super) fn request(objects: &Objects, case: &Case) -> Option<(String, String)> {
    if ["/", "/ui", "/login"].contains(&case.route.path) {
        return Some((case.route.path.to_owned(), String::new()));
    }
    let (path, group) = (case.route.path.strip_prefix("/ui/")?, &objects.group);
    let Task { framework, id: task, agent } = match case.role {
        Role::Marathon => &group.running,
        Role::Batch => &objects.job_task,
        _ => &objects.task,
    };
    let id = match path.split('/').next() {
        Some("agents") => agent,
        Some("tasks") => task,
        Some("frameworks") => &objects.session.framework,
        Some("jobs") => &objects.job,
        _ => &group.deployment,
    };
    let named = [("{id}", id.as_str()), ("{framework}", framework), ("{file}", "skin.css")];
    let path = if path == "roles/**" { format!("roles/{OWNER}") } else { path.to_owned() };
    let path = named
        .iter()
        .fold(path.replace("**", &format!("{}/app", group.path)), |path, (name, value)| path.replace(name, value));
    let form = match (case.role, path.as_str()) {
        (_, "output") => return Some((format!("/ui/output?framework={framework}&task={task}"), String::new())),
        (_, "find") => return Some(("/ui/find?q=running".to_owned(), String::new())),
        (Role::Master, "actions/kill") => format!("framework={framework}&task={task}"),
        (Role::Master, "actions/teardown") => format!("framework={}", objects.session.framework),
        // The only agent has to stay in service.
        (Role::Master, _) => "agent=no-such-agent".to_owned(),
        (Role::Batch, _) => format!("job={}", objects.job),
        _ => format!(
            "force=true&app=/{}/app&instances=0&version={}&deployment={}",
            group.path, group.app_version, group.deployment
        ),
    };
    Some((format!("/ui/{path}"), form))
}
