//! From an app or a pod and a place to the tasks that an agent is given.

mod app;
mod command;
mod container;
mod error;
mod health;
mod pod;
mod port;
mod sample;
mod secrets;
mod sharing;

use super::{
    NewInstance, Settings,
    matching::{needs::Needs, ports},
    offers::{offered_resources::OfferedResources, take},
};
use crate::{
    app::{AppResources, Backoff, Timestamp},
    instances::Instance,
    reservations::Reservation,
    run_spec::RunSpec,
};
use proto_types::{
    Labels, Resources, TaskId, TaskOptions,
    limits::LIMITS,
    task::{OWNER_LABEL, PATH_LABEL},
};
use std::{sync::Arc, time::Duration};

pub(crate) use error::LaunchError;
pub(crate) use sample::sample_tasks;
pub use secrets::Unavailable;
pub(super) use secrets::blocked;

/// A place outlasts the longest backoff by this time, which covers a failover.
const PLACE_MARGIN: Duration = Duration::from_secs(60);

/// What secrets hold, by the source that the app names.
pub type Secrets<'a> = &'a dyn Fn(&str) -> Result<Arc<[u8]>, Unavailable>;

/// What is the same for all launches of a batch.
pub(crate) struct LaunchContext<'a> {
    pub(super) now: Timestamp,
    pub(super) settings: &'a Settings,
    pub(super) secrets: Secrets<'a>,
}

/// Makes an instance and its tasks of what is left of a candidate, in its reservation if it has data.
pub(super) fn launch(
    spec: &RunSpec,
    needs: &Needs,
    candidate: &mut OfferedResources,
    reservation: Option<&Reservation>,
    id: TaskId,
    context: &LaunchContext<'_>,
) -> Result<NewInstance, LaunchError> {
    let ports = match reservation {
        Some(reservation) => candidate.reservation_ports(reservation, needs),
        None => candidate.pick_ports(needs, ports::seed_of(id.as_str())),
    };
    let ports = ports.ok_or(LaunchError::PortsTaken)?;
    let mut instance = instance(spec, candidate, id, context.now);
    instance.host_ports = ports.iter().copied().flatten().collect();
    let Some(reservation) = reservation else {
        return with_tasks(spec, instance, &ports, context, |amounts, ports| {
            candidate.take(amounts, ports, needs.accepted)
        });
    };
    instance.reservation = Some(reservation.id.clone());
    instance.volumes = reservation.mounts(spec);
    let mut left = candidate.take_reservation(&reservation.id).ok_or(LaunchError::ResourcesTaken)?;
    let take = |amounts: &AppResources, ports: &[u16]| take::take_of_reservation(&mut left, amounts, ports);
    let mut new = with_tasks(spec, instance, &ports, context, take)?;
    for task in &mut new.tasks {
        name_volumes(Arc::make_mut(task), &new.instance.volumes);
    }
    Ok(new)
}

/// The agent stores each volume's path, so that it finds its place again after a restore.
fn name_volumes(task: &mut proto_types::TaskInfo, paths: &[String]) {
    let path = |id: &proto_types::VolumeId| paths.get(crate::reservations::names::split(id.as_str())?.1).cloned();
    task.options.volume_paths = task.own_volumes().filter_map(|id| Some((id.clone(), path(id)?))).collect();
}

/// Makes the tasks of an instance. `take` gives each task its resources.
fn with_tasks(
    spec: &RunSpec,
    mut instance: Instance,
    ports: &[Option<u16>],
    context: &LaunchContext<'_>,
    mut take: impl FnMut(&AppResources, &[u16]) -> Option<Resources>,
) -> Result<NewInstance, LaunchError> {
    match spec {
        RunSpec::App(app) => {
            let resources = take(&app.resources, &instance.host_ports).ok_or(LaunchError::ResourcesTaken)?;
            instance.health = vec![Default::default(); app.health_checks.len()];
            let task = app::task(app, &instance, ports, resources, context)?;
            Ok(NewInstance { instance, tasks: vec![Arc::new(task)], group: false })
        }
        RunSpec::Pod(pod) => {
            let tasks =
                pod::tasks(pod, &mut instance, ports, context, |container, ports| take(&container.resources, ports))?;
            Ok(NewInstance { instance, tasks, group: true })
        }
    }
}

/// How long the master may keep the room of an ended task for its replacement. A reservation does that by itself.
fn keep_place(backoff: &Backoff, instance: &Instance) -> Option<Duration> {
    instance.reservation.is_none().then(|| backoff.max.saturating_add(PLACE_MARGIN).min(TaskOptions::KEEP_PLACE_MAX))
}

/// The labels of a task. A definition cannot use old forms to set its limits, or to decide who may read its files.
fn task_labels(mut labels: Labels) -> Labels {
    for name in [OWNER_LABEL, PATH_LABEL, LIMITS] {
        labels.remove(name);
    }
    labels
}

/// The instance, without its ports and tasks.
pub(super) fn instance(spec: &RunSpec, candidate: &OfferedResources, id: TaskId, now: Timestamp) -> Instance {
    let offer = candidate.offer();
    let agent = &offer.agent_info;
    Instance {
        config_version: spec.config_version(),
        version: spec.version(),
        attributes: Arc::new(agent.attributes.clone()),
        region: agent.region.clone(),
        zone: agent.zone.clone(),
        ..Instance::new(id, spec.id().clone(), offer.agent.clone(), agent.hostname.clone(), now)
    }
}
