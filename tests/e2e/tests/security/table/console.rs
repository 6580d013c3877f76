//! The address and the form that are sent to each route of the web console.

use super::{
    Case,
    objects::{OWNER, Objects, Task},
};
use crate::security::cluster::Role;

/// The address of a route of the console, and the form that is posted to it. None: it is another route.
pub(super) fn request(objects: &Objects, case: &Case) -> Option<(String, String)> {
    if ["/", "/ui", "/login"].contains(&case.route.path) {
        return Some((case.route.path.to_owned(), String::new()));
    }
    let path = case.route.path.strip_prefix("/ui/")?;
    let group = &objects.group;
    let Task { framework, id: task, agent } = match case.role {
        Role::Marathon => &group.running,
        Role::Batch => &objects.job_task,
        _ => &objects.task,
    };
    if let Some(request) = of_task_or_relayed(objects, case) {
        return Some(request);
    }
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
        (Role::Marathon, "actions/apply") => format!(r#"definition={{"id":"/{}/new","cmd":"true"}}"#, group.path),
        (Role::Batch, "actions/submit") => "script=true&cpus=0.1&mem=32".to_owned(),
        (Role::Batch, _) => format!("job={}", objects.job),
        _ => format!(
            "force=true&app=/{}/app&instances=0&version={}&deployment={}",
            group.path, group.app_version, group.deployment
        ),
    };
    Some((format!("/ui/{path}"), form))
}

/// The same for the master's routes to a task's files and terminal, and to the pages of marathon-lite.
fn of_task_or_relayed(objects: &Objects, case: &Case) -> Option<(String, String)> {
    let path = case.route.path;
    let group = &objects.group;
    let named = |task: &Task| format!("framework={}&task={}", task.framework, task.id);
    let task = named(&objects.task);
    let via = format!("/ui/via/marathon-{}/ui", group.running.framework);
    let (address, form) = match path {
        "/ui/files" | "/ui/download" | "/ui/terminal" => (format!("{path}?{task}&path=stdout"), String::new()),
        "/ui/actions/terminal" => (path.to_owned(), format!("{task}&command=true&rows=24&columns=80")),
        "/ui/actions/terminal-input" => (path.to_owned(), "session=none&text=a".to_owned()),
        "/ui/via/{server}/ui/changes" => (format!("{via}/changes"), String::new()),
        "/ui/via/{server}/ui/output" => (format!("{via}/output?{}", named(&group.running)), String::new()),
        "/ui/via/{server}/**" => (format!("{via}/apps/{}/app", group.path), String::new()),
        // The app has this many instances already, so later rows find it as it was.
        "/ui/via/{server}/ui/actions/**" => {
            (format!("{via}/actions/scale"), format!("force=true&app=/{}/app&instances=1", group.path))
        }
        _ => return None,
    };
    Some((address, form))
}
