//! Rejects jobs whose tasks are too large to be launched.

use super::{Attempt, Seat};
use crate::{ElementId, Job, JobId, Spec, spec::InvalidSpec};
use proto_types::weight::{BATCH_MAX, Weigh};

/// The longest argument or `NAME=VALUE` that Linux passes to a program, in bytes.
const TEXT_BYTES_MAX: usize = (128 << 10) - 1;

/// Smaller jobs stay far below all limits, even if quoting makes them four times as long.
const HARMLESS_BYTES: usize = 16 << 10;

/// Checks the first task of a job against the limits of the master and of Linux.
pub(crate) fn check_size(user: &str, spec: &Spec) -> Result<(), InvalidSpec> {
    if spec.weight() < HARMLESS_BYTES {
        return Ok(());
    }
    let job = Job::new(JobId(u64::MAX), user.to_owned(), 0, spec.clone());
    let seat = Seat { node: 0, host: String::new(), slots: spec.tasks(), resources: spec.resources(), port: None };
    let element = ElementId { job: job.id, index: 0 };
    let task = Attempt { job: &job, element, number: 1, seats: std::slice::from_ref(&seat), key: "" }.task(0, &seat);
    let check = |field, what: &str, bytes: usize, limit: usize| {
        let message = || format!("{what} has {bytes} bytes, and the limit is {limit}; put large data into a file");
        if bytes > limit { Err(InvalidSpec { field, message: message() }) } else { Ok(()) }
    };
    for (name, value) in &task.command.environment {
        check("environment", &format!("the variable {name:.64}"), name.len() + 1 + value.len(), TEXT_BYTES_MAX)?;
    }
    for argument in &task.command.arguments {
        check("command", "an argument", argument.len(), TEXT_BYTES_MAX)?;
    }
    check("command", "the command line", task.command.value.len(), TEXT_BYTES_MAX)?;
    check("command", "the job with its script, arguments and environment", task.weight(), BATCH_MAX)
}
