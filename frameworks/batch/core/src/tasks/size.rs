//! Rejects jobs whose tasks are too large to be launched.

use super::{Attempt, MpiDefault, Placement};
use crate::{Element, Job};
use batch_api::{ElementId, JobId, Spec, spec::InvalidSpec};
use proto_types::{
    task::ARGUMENT_BYTES_MAX,
    weight::{BATCH_MAX, Weigh},
};

/// Smaller jobs stay far below all limits, even if quoting makes them four times as long.
const UNCHECKED_BYTES: usize = 16 << 10;

/// Checks the first task of a job against the limits of the master and of Linux.
pub(crate) fn check_size(user: &str, spec: &Spec) -> Result<(), InvalidSpec> {
    if spec.weight() < UNCHECKED_BYTES {
        return Ok(());
    }
    let job = Job::new(JobId(u32::MAX.into()), user.to_owned(), 0, spec.clone());
    let placement =
        Placement { node: 0, host: String::new(), slots: spec.tasks(), resources: spec.resources(), port: None };
    let id = ElementId { job: job.id, index: 0 };
    let element = &Element { ranks: vec![placement.rank(String::new())], ..Element::new(0) };
    let placements = std::slice::from_ref(&placement);
    let task = Attempt {
        job: &job,
        id,
        element,
        placements,
        address: "",
        key: "",
        grace_seconds: None,
        lost_after: std::time::Duration::ZERO,
        mpi_default: MpiDefault::default(),
    }
    .task(0, &placement);
    let check = |field, what: &str, bytes: usize, limit: usize| {
        let message = || format!("{what} has {bytes} bytes, and the limit is {limit}; put large data into a file");
        if bytes > limit { Err(InvalidSpec { field, message: message() }) } else { Ok(()) }
    };
    for (name, value) in spec.environment.iter().chain(&task.command.environment) {
        check("environment", &format!("the variable {name:.64}"), name.len() + 1 + value.len(), ARGUMENT_BYTES_MAX)?;
    }
    for argument in &task.command.arguments {
        check("command", "an argument", argument.len(), ARGUMENT_BYTES_MAX)?;
    }
    check("command", "the command line", task.command.value.len(), ARGUMENT_BYTES_MAX)?;
    check("command", "the job with its script, arguments and environment", task.weight(), BATCH_MAX)
}
