//! Launches that a scheduler asks for. Each task is read for itself: a malformed one is left out, with a verdict.

use super::{argument_limits, malformed::LeftOut};
use crate::{
    convert::{Invalid, field_path::FieldPath, offer::filters, text::id},
    v1::{self, operation::Operation},
};
use proto_types::{
    OfferId, RequestId, TaskId, TaskInfo,
    scheduling::{ACCEPT_TASKS_MAX, Accept, Acceptance, TaskPosition},
    task::Launch,
};
use std::{
    collections::{BTreeSet, HashSet},
    sync::Arc,
};

/// The parts of an Accept that were read so far.
struct Reader<'a> {
    left_out: &'a mut LeftOut,
    malformed: BTreeSet<TaskPosition>,
    offers: HashSet<OfferId>,
    tasks: HashSet<TaskId>,
    /// Tasks seen.
    seen: usize,
}

pub(super) fn accept(wire: v1::AcceptRequest, at: &FieldPath<'_>, left_out: &mut LeftOut) -> Result<Accept, Invalid> {
    let request: RequestId = id(&wire.request_id, &at.field("request_id"))?;
    let at = at.field("accepts");
    if wire.accepts.is_empty() {
        return Err(at.invalid("must name at least one offer"));
    }
    let count: usize =
        wire.accepts.iter().flat_map(|part| &part.operations).map(|operation| tasks(operation).len()).sum();
    if count > ACCEPT_TASKS_MAX {
        let message = format!("{count} tasks are too many for one call; send at most {ACCEPT_TASKS_MAX} per call");
        return Err(at.invalid(message));
    }
    let mut reader = Reader {
        left_out,
        malformed: BTreeSet::new(),
        offers: HashSet::new(),
        tasks: HashSet::with_capacity(count),
        seen: 0,
    };
    let accepts = wire.accepts.into_iter().enumerate();
    let acceptances = accepts.map(|(number, wire)| reader.acceptance(wire, number, &at.index(number))).collect();
    let Reader { left_out, malformed, .. } = reader;
    // Without a task there is no verdict that could say what is wrong.
    if count == 0
        && let Some(wrong) = std::mem::take(left_out).into_first()
    {
        return Err(wrong);
    }
    Ok(Accept { request, acceptances, all_or_nothing: wire.all_or_nothing, malformed })
}

/// The tasks of a launch that [`crate::v1::AcceptRequest`] would have refused, by their numbers, with what is wrong.
#[must_use]
pub fn check_launch(launch: &Launch) -> Vec<(usize, Invalid)> {
    let root = FieldPath::root();
    if let Some(executor) = &launch.executor
        && let Err(wrong) = argument_limits::executor(executor.into(), &root.field("executor"))
    {
        return (0..launch.tasks.len()).map(|task| (task, wrong.clone())).collect();
    }
    let at = root.field("tasks");
    let wrong = |(number, task): (usize, &Arc<TaskInfo>)| {
        let read = argument_limits::task((&**task).into(), launch.executor.is_some(), &at.index(number));
        Some((number, read.err()?))
    };
    launch.tasks.iter().enumerate().filter_map(wrong).collect()
}

fn tasks(operation: &v1::Operation) -> &[v1::TaskInfo] {
    match &operation.operation {
        Some(Operation::Launch(launch) | Operation::LaunchGroup(launch)) => &launch.tasks,
        None => &[],
    }
}

impl Reader<'_> {
    fn acceptance(&mut self, wire: v1::OfferAcceptance, number: usize, at: &FieldPath<'_>) -> Acceptance {
        let place = |launch| TaskPosition { acceptance: number, launch, task: 0 };
        let filters = filters(wire.filters);
        let operations = wire.operations.into_iter().enumerate();
        match self.offers(wire.offer_ids, &at.field("offer_ids")) {
            Ok(offers) => {
                let at = at.field("operations");
                let launches = operations.map(|(index, wire)| self.operation(wire, place(index), &at.index(index)));
                Acceptance { offers, launches: launches.collect(), filters }
            }
            Err(wrong) => {
                let before = self.seen;
                for (index, operation) in operations {
                    let tasks = tasks(&operation).iter().map(|task| task.id.clone()).collect();
                    self.leave_out(tasks, place(index), &wrong);
                }
                if self.seen == before {
                    self.left_out.item(wrong);
                }
                Acceptance { offers: Vec::new(), launches: Vec::new(), filters }
            }
        }
    }

    fn offers(&mut self, wire: Vec<String>, at: &FieldPath<'_>) -> Result<Vec<OfferId>, Invalid> {
        if wire.is_empty() {
            return Err(at.invalid("must name at least one offer"));
        }
        let mut offers: Vec<OfferId> = Vec::with_capacity(wire.len());
        // Offers of an acceptance that is left out may be used in another one.
        let mut own = HashSet::with_capacity(wire.len());
        for (index, text) in wire.iter().enumerate() {
            let offer: OfferId = id(text, &at.index(index))?;
            if self.offers.contains(&offer) || !own.insert(offer.clone()) {
                return Err(at.index(index).invalid(format_args!("offer {offer} appears twice")));
            }
            offers.push(offer);
        }
        self.offers.extend(own);
        Ok(offers)
    }

    fn operation(&mut self, wire: v1::Operation, place: TaskPosition, at: &FieldPath<'_>) -> Launch {
        let (wire, group, at) = match wire.operation {
            Some(Operation::Launch(wire)) => (wire, false, at.field("launch")),
            Some(Operation::LaunchGroup(wire)) => (wire, true, at.field("launch_group")),
            None => {
                self.left_out.item(at.field("operation").missing());
                return Launch { executor: None, tasks: Vec::new(), group: false };
            }
        };
        if wire.tasks.is_empty() {
            self.left_out.item(at.field("tasks").invalid("must name at least one task"));
        }
        let executor =
            match wire.executor.map(|wire| argument_limits::executor(wire, &at.field("executor"))).transpose() {
                Ok(executor) => executor,
                Err(wrong) => {
                    let tasks = wire.tasks.into_iter().map(|task| task.id).collect();
                    self.leave_out(tasks, place, &wrong);
                    return Launch { executor: None, tasks: Vec::new(), group };
                }
            };
        let at = at.field("tasks");
        let mut tasks = Vec::with_capacity(wire.tasks.len());
        for (index, wire) in wire.tasks.into_iter().enumerate() {
            let name = wire.id.clone();
            let at = at.index(index);
            let read = argument_limits::task(wire, executor.is_some(), &at).and_then(|task| {
                let twice = || at.field("id").invalid(format_args!("task {} appears twice", task.id));
                if self.tasks.insert(task.id.clone()) { Ok(task) } else { Err(twice()) }
            });
            match read {
                Ok(task) => tasks.push(task),
                Err(wrong) => {
                    self.malformed.insert(TaskPosition { task: index, ..place });
                    self.left_out.task(self.seen, name, wrong);
                }
            }
            self.seen += 1;
        }
        Launch { executor, tasks, group }
    }

    /// Leaves out all tasks of a launch.
    fn leave_out(&mut self, tasks: Vec<String>, place: TaskPosition, wrong: &Invalid) {
        for (index, name) in tasks.into_iter().enumerate() {
            self.malformed.insert(TaskPosition { task: index, ..place });
            self.left_out.task(self.seen, name, wrong.clone());
            self.seen += 1;
        }
    }
}
