//! What works otherwise than the author of an app or pod probably expects, although its instances may run.

use super::{sentence, wall};
use crate::{
    app::{AppDefinition, HostVolume, Operator, Parameter, ReadMode, Timestamp, Volume, render},
    constraints::{AgentView, Placed, Rules},
    run_spec::RunSpec,
    scheduler::View,
};
use access::{NOBODY, OWNER};
use proto_types::{
    problem::{Problem, ProblemKind, Severity},
    subject::SubjectKind,
    wording::span,
};
use std::path::Path;

impl View {
    /// The warnings about an app or pod, as clauses.
    #[must_use]
    pub fn warnings(&self, spec: &RunSpec, now: Timestamp) -> Vec<String> {
        let lost =
            self.image_volumes(spec).filter(|(_, is_mounted)| !is_mounted).map(|(path, _)| lost_data(spec, path));
        lost.chain(engine_volumes(spec))
            .chain(spec.app().into_iter().flat_map(|app| shared_volumes(app)))
            .chain(self.reservations.later_release(spec.id()).map(str::to_owned))
            .chain(unserved_pod(spec))
            .chain(self.unserved_warning(spec, now))
            .chain(spec.app().into_iter().flat_map(|app| crate::group::balancer_labels::warnings(app)))
            .chain(self.excluded_agent(spec))
            .chain(self.user_hint(spec, now))
            .chain(self.oom_warning(spec, now))
            .collect()
    }

    /// The problem of an app or pod that has persistent volumes, but none where its images keep their data.
    pub(super) fn misplaced_volume(&self, spec: &RunSpec) -> Option<Problem> {
        let (path, _) = self.image_volumes(spec).next().filter(|_| spec.is_resident() && spec.instances() > 0)?;
        let id = spec.id();
        self.image_volumes(spec).all(|(_, is_mounted)| !is_mounted).then(|| Problem {
            kind: ProblemKind::Volume,
            severity: Severity::Warning,
            since: wall(spec.config_version()),
            subjects: vec![self.subject(SubjectKind::App, id)],
            title: format!("{id} does not keep the data in {path}"),
            reason: sentence(&lost_data(spec, path)),
            remedy: super::why(spec),
        })
    }

    /// The paths that the images declare with `VOLUME`, and whether the definition mounts something there. A mount above
    /// such a path does not count, because the engine puts a temporary volume on top of it.
    fn image_volumes<'a>(&'a self, spec: &'a RunSpec) -> impl Iterator<Item = (&'a str, bool)> {
        self.images_of(spec.id(), spec.config_version()).flat_map(move |(container, image)| {
            let mounted = mount_paths(spec, container);
            let is_mounted = move |path: &str| mounted.iter().any(|own| Path::new(own) == Path::new(path));
            image.volumes.iter().map(move |path| (path.as_str(), is_mounted(path)))
        })
    }

    fn excluded_agent(&self, spec: &RunSpec) -> Option<String> {
        if !spec.is_resident() || spec.constraints().is_empty() {
            return None;
        }
        let rules = Rules::new(spec.constraints());
        let placed = Placed::new(&rules);
        self.instances_of(spec.id()).filter(|one| one.is_wanted()).find_map(|one| {
            let broken = rules.evaluate(&AgentView::from(one), &placed).broken?;
            let host = &one.host;
            let constraint = render::constraint(&spec.constraints()[broken.index]);
            Some(format!(
                "it runs on {host}, where its volume is, although the constraint {constraint} excludes that agent"
            ))
        })
    }

    /// The latest kill for lack of memory in a running instance of the current release. No health check need notice it.
    fn oom_warning(&self, spec: &RunSpec, now: Timestamp) -> Option<String> {
        let own = self.instances_of(spec.id()).filter(|instance| instance.config_version == spec.config_version());
        let kill = own.filter_map(|instance| instance.oom_kill.as_ref()).max_by_key(|kill| kill.at)?;
        Some(format!("{} lost a process {} ago: {}", kill.task, span(now.since(kill.at)), kill.message))
    }

    /// Why a container may lack permissions, if it has printed a permission error and failed.
    pub(super) fn user_hint(&self, spec: &RunSpec, now: Timestamp) -> Option<String> {
        let restarts = self.restarts_of(spec).filter(|restarts| restarts.has_permission_error)?;
        let streak = restarts.streak.as_ref()?;
        let own = self.instances_of(spec.id()).filter(|one| one.config_version == spec.config_version());
        if !streak.goes_on(own, self.queue.contains_key(spec.id()), spec.backoff().max, now) {
            return None;
        }
        // The id of a task of a pod ends with the name of its container.
        let has_failed =
            |container: &str| !spec.is_pod() || restarts.last.task.as_str().ends_with(&format!(".{container}"));
        let mut images = self.images_of(spec.id(), spec.config_version());
        let (container, image) = images.find(|(container, _)| has_failed(container))?;
        let advice = hint(user_of(spec, container)?, image.user.as_deref()?)?;
        Some(format!("its container printed a permission error before it failed; {advice}"))
    }
}

/// An app's persistent volumes cannot be changed, but one with a relative path can get a second path.
fn lost_data(spec: &RunSpec, path: &str) -> String {
    let volumes = spec.app().into_iter().flat_map(|app| app.volumes());
    let mut own =
        volumes.filter(|volume| matches!(volume, Volume::Persistent(_))).map(Volume::container_path).peekable();
    let has_volumes = own.peek().is_some();
    let remedy = match own.find(|name| !name.starts_with('/')) {
        Some(name) => format!("add the volume {{containerPath: {path}, hostPath: {name}, mode: RW}}"),
        None if has_volumes => format!("remove the app, and create it with a persistent volume at {path}"),
        None => format!("mount a persistent volume at {path}"),
    };
    format!(
        "its image keeps data in {path}, which is deleted with each instance; copy out what you need with `proffer cp`, \
         then {remedy}"
    )
}

fn unserved_pod(spec: &RunSpec) -> Option<String> {
    let label =
        spec.labels().keys().find(|name| spec.is_pod() && name.starts_with("HAPROXY_") && name.ends_with("_VHOST"))?;
    Some(format!("load balancers only serve apps, so {label} has no effect; tasks can reach a pod at a stable address"))
}

/// `expected` is the image's own user.
fn hint(user: &str, expected: &str) -> Option<String> {
    let is_root = |user: &str| matches!(user, "" | "root" | "0");
    // A task's user has no group.
    let expected = expected.split(':').next().filter(|name| !is_root(name)).unwrap_or("root");
    if [OWNER, NOBODY].contains(&user) {
        let who = if user == OWNER { "its owner's Unix id" } else { user };
        return (expected != user).then(|| {
            format!(
                "it runs as {who}, but the image expects {expected}; allow the access, or set `user: {expected}`, which \
                 needs the permission run-as:{expected}"
            )
        });
    }
    (!is_root(user) && user.parse::<u32>().is_err()).then(|| {
        format!(
            "`user: {user}` means the agent's account of that name, if there is one; for the image's, write the number \
             that `id -u {user}` prints in the image"
        )
    })
}

fn user_of<'a>(spec: &'a RunSpec, container: &str) -> Option<&'a str> {
    match spec {
        RunSpec::App(app) => {
            let option = parameters(spec).filter(|one| one.key == "user").last();
            option.map(|one| one.value.as_str()).or(app.user.as_deref())
        }
        RunSpec::Pod(pod) => {
            pod.containers.iter().find(|one| one.name == container)?.user.as_deref().or(pod.user.as_deref())
        }
    }
}

fn parameters(spec: &RunSpec) -> impl Iterator<Item = &Parameter> {
    let docker = spec.app().and_then(|app| app.container.as_ref()?.docker.as_ref());
    docker.into_iter().flat_map(|docker| &docker.parameters)
}

fn mount_paths(spec: &RunSpec, container: &str) -> Vec<String> {
    match spec {
        RunSpec::App(app) => {
            let options = parameters(spec).filter_map(|one| match one.key.as_str() {
                "volume" => Some(one.volume()?.container_path),
                "tmpfs" => one.value.split(':').next().map(str::to_owned),
                _ => None,
            });
            app.volumes().iter().map(|volume| volume.container_path().to_owned()).chain(options).collect()
        }
        RunSpec::Pod(pod) => {
            let own = pod.containers.iter().filter(|one| one.name == container);
            own.flat_map(|one| &one.volume_mounts).map(|mount| mount.mount_path.clone()).collect()
        }
    }
}

/// The host volumes that name a volume of the engine.
fn bare_names(app: &AppDefinition) -> impl Iterator<Item = &HostVolume> {
    let hosts = app.volumes().iter().filter_map(|volume| match volume {
        Volume::Host(host) => Some(host),
        Volume::Persistent(_) | Volume::Secret(_) => None,
    });
    hosts.filter(move |host| {
        !host.host_path.contains('/') && !host.is_fetched(app) && host.persistent_name(app).is_none()
    })
}

/// Marathon gives each instance a directory of its own for a bare name.
fn shared_volumes(app: &AppDefinition) -> impl Iterator<Item = String> {
    bare_names(app).map(|HostVolume { host_path: name, container_path, .. }| {
        format!(
            "hostPath {name} is a volume of the engine, which all apps on an agent share; write ./{name} for a directory in \
             the instance's sandbox, or keep the volume with the parameter volume={name}:{container_path}"
        )
    })
}

/// An engine's named volume stays on one agent, but an app that is tied to none may move.
fn engine_volumes(spec: &RunSpec) -> Vec<String> {
    let names_agent = spec.constraints().iter().any(|one| {
        let is_exact = matches!(one.operator, Operator::Is | Operator::Like | Operator::Cluster) && one.value.is_some();
        is_exact && !one.preferred && one.field.trim_start_matches('@') == "hostname"
    });
    let may_move = !names_agent && !spec.is_resident() && !spec.is_every_agent();
    let Some(app) = spec.app().filter(|_| may_move && parameters(spec).all(|one| one.key != "volume-driver")) else {
        return Vec::new();
    };
    let options = parameters(spec).filter(|one| one.key == "volume").filter_map(Parameter::volume);
    let all = bare_names(app).cloned().chain(options);
    let named = all.filter(|one| one.mode == ReadMode::ReadWrite && !one.host_path.contains('/'));
    named
        .map(|one| {
            format!(
                "the engine's volume {} exists on one agent only, so an instance on another agent finds {} empty; \
                 mount a persistent volume there instead",
                one.host_path, one.container_path
            )
        })
        .collect()
}
