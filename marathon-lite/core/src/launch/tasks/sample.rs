//! The tasks of an instance that is never launched. They show at request time whether real ones could be.

use super::{LaunchContext, LaunchError, secrets::SOME_UUID, with_tasks};
use crate::{
    instances::{Instance, instance_id},
    launch::{Settings, matching::ports},
    run_spec::RunSpec,
};
use proto_types::{AgentId, ReservationId, Resources, TaskInfo};
use std::sync::Arc;

/// The tasks of one instance, without resources, host name and the contents of secrets.
pub(crate) fn sample_tasks(spec: &RunSpec) -> Result<Vec<Arc<TaskInfo>>, LaunchError> {
    let id = instance_id(spec.id(), SOME_UUID)?;
    let agent = AgentId::new(SOME_UUID)?;
    let reservation = ReservationId::new(id.as_str()).ok();
    let volumes = spec.persistent_volumes().into_iter().map(|(name, _)| name.to_owned()).collect();
    let instance =
        Instance { reservation, volumes, ..Instance::new(id, spec.id().clone(), agent, String::new(), spec.version()) };
    let ports = vec![Some(u16::MAX); ports::requests(spec).len()];
    let context =
        LaunchContext { now: spec.version(), settings: &Settings::default(), secrets: &|_| Ok(Arc::default()) };
    Ok(with_tasks(spec, instance, &ports, &context, |_, _| Some(Resources::default()))?.tasks)
}
