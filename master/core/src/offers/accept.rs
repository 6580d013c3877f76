//! Handles the Accept call. The master first checks the request against the present state, and makes a plan with a
//! verdict for each task. It then carries out the plan. A rejected part of the request changes nothing.

use super::plan::{FieldPath, Plan, Savepoint, Step};
use crate::{
    CallId, Master,
    agents::{
        reservation_owners::{OfferedReservations, reservations_named_by},
        volume_access::BELONGS_TO_SERVICE,
        volumes::check_mounts,
    },
    frameworks::RejectedRequest,
    roles::ancestors,
    state::ids::epoch_of,
    tasks::{successors::ChainHeads, validate::validate_task},
};
use proto_types::{
    AgentId, FrameworkId, OfferId, Principal, Rejection, RejectionKind, Resource, Resources, Role, Scalar, TaskInfo,
    resources::Quantities,
    scheduling::{Accept, Acceptance, Reply, TaskPosition},
    task::{ExecutorInfo, Launch},
    verdict::TaskVerdict,
    weight::{BATCH_MAX, Weigh},
};
use std::sync::Arc;

impl Master {
    pub(crate) fn on_accept(&mut self, call: CallId, principal: &Principal, id: &FrameworkId, accept: Accept) {
        let Some(framework) = self.frameworks.get(id) else {
            debug_assert!(false, "every session belongs to a framework");
            return;
        };
        let written = framework.written;
        if let Some(answer) = framework.verdict_cache.get(&accept.request) {
            let verdicts = answer.to_vec();
            self.out.reply(written, call, Ok(Reply::Verdicts(verdicts)));
            return;
        }
        let mut plan = Plan { malformed: accept.malformed, ..Plan::default() };
        for (index, acceptance) in accept.acceptances.into_iter().enumerate() {
            self.plan_acceptance(&mut plan, id, index, acceptance);
        }
        let refused = !plan.malformed.is_empty() || plan.verdicts.iter().any(|verdict| verdict.result.is_err());
        if accept.all_or_nothing && refused {
            abort(&mut plan);
        }
        for agent in &plan.unfit_agents {
            if let Some(agent) = self.agents.change_unseen(agent) {
                agent.conditions.ignored_by.insert(id.clone());
            }
            self.agents.account(agent);
        }
        for step in std::mem::take(&mut plan.steps) {
            self.carry_out(principal, id, step);
        }
        let mut verdicts = plan.verdicts;
        shorten(&mut verdicts);
        if let Some(framework) = self.frameworks.change(id) {
            if plan.takes_reservations {
                framework.offered_reservations = framework.offered_reservations.min(OfferedReservations::Own);
            }
            // Remember the first rejection that shows a mistake of the scheduler, for `proffer why`. `OfferGone` is no
            // mistake, and the next launch usually succeeds. `GangAborted` only follows from another rejection.
            let mut rejected =
                verdicts.iter().filter_map(|verdict| Some((&verdict.task, verdict.result.as_ref().err()?)));
            let is_mistake = |kind| !matches!(kind, RejectionKind::OfferGone | RejectionKind::GangAborted);
            if let Some((task, rejection)) = rejected.find(|(_, rejection)| is_mistake(rejection.kind)) {
                framework.last_rejection = Some(RejectedRequest::launch(self.now.monotonic, task, rejection));
            }
            framework.verdict_cache.keep(accept.request, verdicts.clone());
        }
        self.out.reply(written, call, Ok(Reply::Verdicts(verdicts)));
    }

    fn plan_acceptance(&self, plan: &mut Plan, id: &FrameworkId, index: usize, acceptance: Acceptance) {
        let at = format_args!("accepts[{index}]");
        let mut step = match self.plan_offers(plan, id, at, &acceptance) {
            Ok(step) => step,
            Err(rejection) => {
                let tasks = acceptance.launches.iter().flat_map(|launch| &launch.tasks);
                plan.verdicts
                    .extend(tasks.map(|task| TaskVerdict { task: task.id.clone(), result: Err(rejection.clone()) }));
                return;
            }
        };
        let first = plan.verdicts.len();
        for (position, launch) in acceptance.launches.into_iter().enumerate() {
            self.plan_launch(
                plan,
                id,
                TaskPosition { acceptance: index, launch: position, task: 0 },
                &mut step,
                launch,
            );
        }
        let malformed = plan.malformed.range(TaskPosition { acceptance: index, launch: 0, task: 0 }..).next();
        let malformed = malformed.is_some_and(|place| place.acceptance == index);
        step.rejected = malformed || plan.verdicts[first..].iter().any(|verdict| verdict.result.is_err());
        plan.steps.push(step);
    }

    /// Checks the offers of one acceptance, and adds the offered resources to the agent's entry in `plan.pools`.
    fn plan_offers(
        &self,
        plan: &mut Plan,
        id: &FrameworkId,
        at: FieldPath<'_>,
        acceptance: &Acceptance,
    ) -> Result<Step, Rejection> {
        let mut place: Option<(AgentId, Role)> = None;
        let mut left = Resources::default();
        for (index, offer_id) in acceptance.offers.iter().enumerate() {
            let field = || format!("{at}.offer_ids[{index}]");
            let offer = self.offers.get(offer_id).filter(|offer| offer.framework == *id);
            let Some(offer) = offer.filter(|_| !plan.offers.contains(offer_id)) else {
                return Err(self.offer_gone(field(), offer_id));
            };
            let (agent, role) = place.get_or_insert_with(|| (offer.agent.clone(), offer.role.clone()));
            if (&offer.agent, &offer.role) != (&*agent, &*role) {
                let message = format!(
                    "offer {offer_id} is for agent {} and role {}, but the others are for agent {agent} and role \
                     {role}; accept them separately",
                    offer.agent, offer.role
                );
                return Err(reject(RejectionKind::Invalid, field(), message));
            }
            left.add(&offer.resources);
        }
        let Some((agent_id, role)) = place else {
            let message = "must name at least one offer".to_owned();
            return Err(reject(RejectionKind::Invalid, format!("{at}.offer_ids"), message));
        };
        let Some(agent) = self.agents.get(&agent_id).filter(|agent| agent.may_be_offered()) else {
            let message =
                format!("agent {agent_id} is not connected or is broken, or an operator took it out of service");
            return Err(reject(RejectionKind::AgentGone, at.to_string(), message));
        };
        plan.offers.extend(acceptance.offers.iter().cloned());
        plan.pools.entry(agent_id.clone()).or_insert_with(|| agent.free.clone()).add(&left);
        let offers = acceptance.offers.clone();
        let launches = Vec::new();
        let new_executors = Vec::new();
        let filters = acceptance.filters;
        let barred = self.roles.excess(&role);
        let rejected = false;
        Ok(Step { agent: agent_id, role, offers, launches, new_executors, left, barred, rejected, filters })
    }

    fn offer_gone(&self, field: String, offer: &OfferId) -> Rejection {
        match epoch_of(offer.as_str()) {
            Some(epoch) if epoch < self.epoch => {
                let message = format!(
                    "offer {offer} is from epoch {epoch}, but the current epoch is {}; reconcile the tasks",
                    self.epoch
                );
                reject(RejectionKind::OutcomeUnknown, field, message)
            }
            _ => {
                let message = format!(
                    "offer {offer} is not outstanding: it was never made to this framework, or is used, expired or rescinded"
                );
                reject(RejectionKind::OfferGone, field, message)
            }
        }
    }

    /// Plans the tasks of one launch. Each task gets its own verdict, but a task group is accepted or rejected as a
    /// whole.
    fn plan_launch(&self, plan: &mut Plan, id: &FrameworkId, place: TaskPosition, step: &mut Step, mut launch: Launch) {
        if let Some(executor) = &mut launch.executor {
            self.match_running_executor(&step.agent, id, executor);
        }
        let kind = if launch.group { "launch_group" } else { "launch" };
        let at = format_args!("accepts[{}].operations[{}].{kind}", place.acceptance, place.launch);
        let first = plan.verdicts.len();
        let numbers: Vec<usize> = plan.numbers(place).take(launch.tasks.len()).collect();
        let malformed = plan.malformed.range(place..).next().is_some_and(|other| other.launches_with(place));
        let undo = launch.group.then(|| Savepoint::of(plan, step));
        let executor = launch.executor.as_ref();
        let planned = executor.and_then(|executor| plan.executors.get(&(step.agent.clone(), executor.id.clone())));
        let mut executor_needs = match self.needs_executor(&step.agent, id, at, executor, planned) {
            Ok(needed) => needed,
            Err(rejection) => {
                let refused =
                    |task: &Arc<TaskInfo>| TaskVerdict { task: task.id.clone(), result: Err(rejection.clone()) };
                plan.verdicts.extend(launch.tasks.iter().map(refused));
                return;
            }
        };
        let volumes = launch.group.then(|| launch.tasks.iter().flat_map(|task| task.own_volumes()).cloned().collect());
        let of_group = reservations_named_by(if launch.group { &launch.tasks } else { &[] });
        let mut accepted = Vec::new();
        let mut heads = ChainHeads::of(&launch);
        for (index, task) in numbers.into_iter().zip(launch.tasks) {
            let at = format_args!("{at}.tasks[{index}]");
            let extra = executor.zip(executor_needs.as_ref());
            let readable = self.check_readable(&step.agent, at, &task, launch.executor.is_some());
            let readable = readable.and_then(|()| self.check_unix_id(&step.agent, at, (id, &task), executor));
            let result = readable
                .and_then(|()| check_mounts(at, &task, volumes.as_ref(), executor.is_some()))
                .and_then(|()| self.plan_description(plan, id, at, &task))
                .and_then(|()| self.planner.check_backfill(self.as_cluster(), id, at, step, &task))
                .and_then(|()| {
                    let named = &of_group | &reservations_named_by(std::slice::from_ref(&task));
                    if let Some((_, needs)) = extra {
                        self.check_reservations(plan, at, (id, &step.agent), needs, &named)?;
                    }
                    self.check_reservations(plan, at, (id, &step.agent), &task.resources, &named)
                })
                .and_then(|()| match task.successor_of() {
                    Some(first) => heads.check(at, &task, first),
                    None => self.plan_resources(plan, at, step, (id, &task), extra),
                });
            let is_accepted = result.is_ok();
            plan.verdicts.push(TaskVerdict { task: task.id.clone(), result });
            if is_accepted {
                executor_needs = None;
                heads.add(&task);
                accepted.push(task);
            }
        }
        let refused = malformed || plan.verdicts.len() - first > accepted.len();
        if refused && let Some(savepoint) = undo {
            savepoint.restore(plan, step);
            abort_from(plan, first, "another task of the group was refused");
            return;
        }
        if accepted.is_empty() {
            return;
        }
        if let Some(executor) = &launch.executor {
            let key = (step.agent.clone(), executor.id.clone());
            if plan.executors.insert(key, executor.clone()).is_none()
                && self.running_executor(&step.agent, id, &executor.id) != Some(executor)
            {
                step.new_executors.push(executor.clone());
            }
        }
        step.launches.push(Launch { executor: launch.executor, tasks: accepted, group: launch.group });
    }

    /// Checks a task's description, and records the task's id in the plan so that no later task can use the same id.
    fn plan_description(
        &self,
        plan: &mut Plan,
        id: &FrameworkId,
        at: FieldPath<'_>,
        task: &TaskInfo,
    ) -> Result<(), Rejection> {
        validate_task(at, task)?;
        let used = self.frameworks.get(id).is_some_and(|framework| framework.had_task(&task.id));
        if used || !plan.task_ids.insert(task.id.clone()) {
            let message = format!("task id {} was used before; every task needs a new one", task.id);
            return Err(reject(RejectionKind::Invalid, format!("{at}.id"), message));
        }
        Ok(())
    }

    /// Subtracts a task's resources from what the plan has left on the agent. If the task needs a new executor, this
    /// also subtracts the executor's resources.
    fn plan_resources(
        &self,
        plan: &mut Plan,
        at: FieldPath<'_>,
        step: &mut Step,
        (id, task): (&FrameworkId, &TaskInfo),
        new_executor: Option<(&ExecutorInfo, &Resources)>,
    ) -> Result<(), Rejection> {
        let mut need = task.resources.clone();
        let (executor, executor_needs) = new_executor.unzip();
        if let Some(executor_needs) = executor_needs {
            need.add(executor_needs);
        }
        let field = || format!("{at}.resources");
        if let Some(foreign) = need.iter().find(|resource| !resource.kind.usable_by(&step.role)) {
            let message = format!("{foreign} is reserved for a role other than {}", step.role);
            return Err(reject(RejectionKind::Invalid, field(), message));
        }
        if let Some(volume) = self.closed_volume(id, &step.agent, &need) {
            return Err(reject(RejectionKind::Invalid, field(), format!("volume {volume} {BELONGS_TO_SERVICE}")));
        }
        if let Some(condition) =
            self.condition_against(&step.agent, (id, task), executor.filter(|executor| !executor.id.is_built_in()))
        {
            plan.unfit_agents.push(step.agent.clone());
            let message = format!("agent {} {}. {}", step.agent, condition.kind.title(), condition.reason());
            return Err(reject(RejectionKind::AgentGone, at.to_string(), message));
        }
        // `beyond` is what the task needs in addition to its offers. Only its unreserved part is checked against limits
        // and guarantees, because a reservation already counts towards its role from the moment it is made.
        let beyond = if step.left.contains(&need) { Resources::default() } else { need.minus(&step.left) };
        let beyond = beyond.unreserved().quantities();
        self.check_beyond_offer(plan, at, step, &beyond)?;
        if let Some(message) = over_limit(step, &need) {
            let free = Some(step.left.clone());
            return Err(Rejection { kind: RejectionKind::Conflict, field: field(), message, free });
        }
        if let Some(volume) = self.partial_volume(&step.agent, &need) {
            let message = format!("{volume} is only part of a volume; a task must use the whole volume");
            return Err(reject(RejectionKind::Invalid, field(), message));
        }
        let payer = self.check_budget(plan, at, (id, task), (&step.agent, &need))?;
        let pool = plan.pools.entry(step.agent.clone()).or_default();
        if let Err(insufficient) = pool.subtract(&need) {
            let message =
                format!("{insufficient} left, counting the offered and the free resources of agent {}", step.agent);
            return Err(Rejection { kind: RejectionKind::Conflict, field: field(), message, free: Some(pool.clone()) });
        }
        if !beyond.is_empty() {
            for role in ancestors(&step.role) {
                plan.beyond.entry(role).or_default().join(&beyond);
            }
            plan.taken.join(&beyond);
        }
        if let Some(payer) = payer {
            plan.budget_use.add(payer, &need);
        }
        step.left.saturating_subtract(&need);
        Ok(())
    }

    /// Finds a volume of which the task asks for only a part. Such a task is invalid: another task could take the rest,
    /// and both would write to the same files.
    fn partial_volume<'a>(&self, agent: &AgentId, need: &'a Resources) -> Option<&'a Resource> {
        let total = &self.agents.get(agent)?.total;
        let whole = |resource: &Resource| total.iter().any(|existing| existing == resource);
        need.iter().find(|resource| resource.kind.volume.is_some() && !whole(resource))
    }

    /// Checks that limits and guarantees allow the role to take the free resources `beyond`, which were not
    /// in its offers.
    fn check_beyond_offer(
        &self,
        plan: &Plan,
        at: FieldPath<'_>,
        step: &Step,
        beyond: &Quantities,
    ) -> Result<(), Rejection> {
        if beyond.is_empty() {
            return Ok(());
        }
        let role = &step.role;
        let conflict = |message| {
            let field = format!("{at}.resources");
            let free = Some(step.left.clone());
            Err(Rejection { kind: RejectionKind::Conflict, field, message, free })
        };
        let headroom = self.roles.headroom_beside(role, &plan.beyond);
        if !headroom.admit(beyond) {
            return conflict(format!(
                "needs {beyond} more than was offered, but role {role} may get only {headroom} more"
            ));
        }
        let mut taken = plan.taken.clone();
        taken.join(beyond);
        if self.as_cluster().room(role).spare.admit(&taken) {
            return Ok(());
        }
        let withheld = self.roles.withheld_from(role);
        conflict(format!(
            "needs {beyond} more than was offered, but {withheld} are kept free for the guarantees of other roles"
        ))
    }
}

/// Returns the message for a rejection if the role has gone over its limit since the offer was made, and the task would
/// use the excess.
///
/// The tasks of a step must leave the amount `step.barred` of their offers unused.
fn over_limit(step: &Step, need: &Resources) -> Option<String> {
    if step.barred.is_empty() {
        return None;
    }
    let rest = step.left.minus(need).unreserved();
    let need = need.unreserved();
    let (name, over) =
        step.barred.iter().find(|(name, over)| need.scalar(name) > Scalar::ZERO && rest.scalar(name) < *over)?;
    Some(format!(
        "needs {name}:{}, but role {} has gone over its limit by {name}:{over} since the offer was made",
        need.scalar(name),
        step.role
    ))
}

pub(crate) fn reject(kind: RejectionKind, field: String, message: String) -> Rejection {
    Rejection { kind, field, message, free: None }
}

/// Keeps the reply small. Each rejection may have a long `free` list, and there may be thousands of rejections. So only
/// the first rejections keep their lists, as many as fit into a message.
fn shorten(verdicts: &mut [TaskVerdict]) {
    let mut weight = 0;
    for rejection in verdicts.iter_mut().filter_map(|verdict| verdict.result.as_mut().err()) {
        weight += rejection.free.as_ref().map_or(0, Weigh::weight);
        if weight > BATCH_MAX {
            rejection.free = None;
        }
    }
}

/// Cancels the whole plan, and rejects the tasks that would have been accepted.
fn abort(plan: &mut Plan) {
    plan.steps.clear();
    abort_from(plan, 0, "another part of the all-or-nothing request was refused");
}

fn abort_from(plan: &mut Plan, first: usize, message: &str) {
    for verdict in &mut plan.verdicts[first..] {
        if verdict.result.is_ok() {
            verdict.result = Err(reject(RejectionKind::GangAborted, String::new(), message.to_owned()));
        }
    }
}
