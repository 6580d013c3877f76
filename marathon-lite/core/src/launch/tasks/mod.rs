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
    offers::{offered_resources::Lot, take},
};
use crate::{
    app::{AppResources, PathId, Timestamp},
    instances::Instance,
    reservations::Home,
    run_spec::RunSpec,
};
use access::tasks::{OWNER_LABEL, PATH_LABEL};
use proto_types::{Labels, Resources, TaskId};
use std::sync::Arc;

pub(crate) use error::LaunchError;
pub(crate) use sample::sample_tasks;
pub use secrets::Unavailable;
pub(super) use secrets::blocked;

/// What secrets hold, by the source that the app names.
pub type Secrets<'a> = &'a dyn Fn(&str) -> Result<Arc<[u8]>, Unavailable>;

/// What is the same for all launches of a batch.
pub(crate) struct Circumstances<'a> {
    pub(super) now: Timestamp,
    pub(super) settings: &'a Settings,
    pub(super) secrets: Secrets<'a>,
}

/// Makes an instance and its tasks of what is left of a lot, in its home if it has data.
pub(super) fn launch(
    spec: &RunSpec,
    needs: &Needs,
    lot: &mut Lot,
    home: Option<&Home>,
    id: TaskId,
    circumstances: &Circumstances<'_>,
) -> Result<NewInstance, LaunchError> {
    let ports = match home {
        Some(home) => lot.home_ports(home, needs),
        None => lot.pick_ports(needs, ports::seed_of(id.as_str())),
    };
    let ports = ports.ok_or(LaunchError::PortsTaken)?;
    let mut instance = instance(spec, lot, id, circumstances.now);
    instance.host_ports = ports.iter().copied().flatten().collect();
    let Some(home) = home else {
        return with_tasks(spec, instance, &ports, circumstances, |amounts, ports| {
            lot.take(amounts, ports, needs.accepted)
        });
    };
    instance.home = Some(home.id.clone());
    let mut left = lot.take_home(&home.id).ok_or(LaunchError::ResourcesTaken)?;
    with_tasks(spec, instance, &ports, circumstances, |amounts, ports| take::take_of_home(&mut left, amounts, ports))
}

/// Makes the tasks of an instance. `take` gives each task its resources.
fn with_tasks(
    spec: &RunSpec,
    mut instance: Instance,
    ports: &[Option<u16>],
    circumstances: &Circumstances<'_>,
    mut take: impl FnMut(&AppResources, &[u16]) -> Option<Resources>,
) -> Result<NewInstance, LaunchError> {
    instance.volumes = spec.persistent_volumes().into_iter().map(|(name, _)| name.to_owned()).collect();
    match spec {
        RunSpec::App(app) => {
            let resources = take(&app.resources, &instance.host_ports).ok_or(LaunchError::ResourcesTaken)?;
            instance.health = vec![Default::default(); app.health_checks.len()];
            let task = app::task(app, &instance, ports, resources, circumstances)?;
            Ok(NewInstance { instance, tasks: vec![Arc::new(task)], group: false })
        }
        RunSpec::Pod(pod) => {
            let tasks = pod::tasks(pod, &mut instance, ports, circumstances, |container, ports| {
                take(&container.resources, ports)
            })?;
            Ok(NewInstance { instance, tasks, group: true })
        }
    }
}

/// The labels of a task. The master decides by two of them who may read its files, so a definition cannot set those.
fn task_labels(mut labels: Labels, path: &PathId) -> Labels {
    labels.remove(OWNER_LABEL);
    labels.insert(PATH_LABEL.to_owned(), path.to_string());
    labels
}

/// The instance, without its ports and tasks.
pub(super) fn instance(spec: &RunSpec, lot: &Lot, id: TaskId, now: Timestamp) -> Instance {
    let offer = lot.offer();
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
