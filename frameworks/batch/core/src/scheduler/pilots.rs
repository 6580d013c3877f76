//! Plans pilots: agents that run as jobs of another cluster. It packs the waiting jobs onto the nodes that such a cluster
//! has, and tells how many pilots of which size they need.

use super::{
    pilot_limits::{Misfit, misfit},
    placement::{Needs, NodeResources, Shape, is_whole},
};
use crate::{Caller, Job, View};
use batch_api::{
    JobId, Spec,
    listing::{Amounts, Part, Reason, Row, Selection, State},
    pilots::{PILOTS_MAX, PilotPlan, PilotRequest, USER_ATTRIBUTE, UnsuitableJob},
    spec::Array,
};
use proto_types::{
    AgentInfo, Now, Resource, ResourceName, Scalar,
    attributes::{Attribute, AttributeValue},
    resources::{Quantities, parse_attributes},
    wording::{count, span},
};
use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The most comparisons of a job with a node in one plan. The rest of the queue waits for a later plan.
const COMPARISONS_MAX: usize = 1_000_000;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct InvalidPilotRequest(String);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Cause {
    NoTimeLimit,
    TooLong,
    Misfit(Misfit),
    NoNode,
}

/// A pilot, with the room that the planned jobs leave.
#[derive(Clone)]
struct Node {
    info: AgentInfo,
    free: Quantities,
    seconds: u64,
    is_used: bool,
}

struct Planner<'a> {
    view: &'a View,
    request: &'a PilotRequest,
    /// An agent with the pilots' attributes.
    info: &'a AgentInfo,
    /// An unused node of each size.
    kinds: Vec<Node>,
    /// The empty pilots, and then the new ones.
    nodes: Vec<Node>,
    /// For each shape, the number of nodes at the front that have no room for it.
    full: BTreeMap<&'a Shape, usize>,
    unplaced: BTreeSet<&'a Shape>,
    unsuitable: BTreeMap<Cause, UnsuitableJob>,
    comparisons: usize,
}

impl View {
    /// The pilots for those of the caller's visible jobs that only wait for machines. Higher priorities come first.
    pub fn plan_pilots(
        &self,
        caller: &Caller,
        request: &PilotRequest,
        now: Now,
    ) -> Result<PilotPlan, InvalidPilotRequest> {
        if request.most.max(request.sizes.len()).max(request.empty.len()) > PILOTS_MAX {
            return Err(InvalidPilotRequest(format!("at most {PILOTS_MAX} pilots and sizes of nodes are allowed")));
        }
        let mut attributes =
            parse_attributes(&request.attributes).map_err(|why| InvalidPilotRequest(format!("attributes: {why}")))?;
        let user = AttributeValue::Text(request.unix_user.clone());
        attributes.0.push(Attribute { name: USER_ATTRIBUTE.to_owned(), value: user });
        let info = AgentInfo { attributes, ..AgentInfo::default() };
        let selection = Selection { states: Some(vec![State::Pending]), ..Selection::default() };
        let mut rows =
            self.list(caller, &selection, &[], now).map_err(|why| InvalidPilotRequest(why.to_string()))?.rows;
        rows.sort_by_key(|row| Reverse(self.jobs[&row.job].spec.priority));
        let mut planner = Planner {
            view: self,
            request,
            info: &info,
            kinds: request.sizes.iter().map(|size| Node::new(&info, *size, request.seconds)).collect(),
            nodes: request.empty.iter().map(|pilot| Node::new(&info, pilot.size, pilot.seconds)).collect(),
            full: BTreeMap::new(),
            unplaced: BTreeSet::new(),
            unsuitable: BTreeMap::new(),
            comparisons: 0,
        };
        for rows in rows.chunk_by(|one, next| one.job == next.job) {
            planner.add_job(&self.jobs[&rows[0].job], rows);
        }
        Ok(planner.finish())
    }
}

impl Node {
    fn new(like: &AgentInfo, size: Amounts, seconds: u64) -> Self {
        let mut info = like.clone();
        let amounts = [(ResourceName::Cpus, size.cpus), (ResourceName::Mem, size.mem), (ResourceName::Gpus, size.gpus)];
        for (name, units) in amounts.into_iter().filter(|(_, units)| *units > 0) {
            info.resources.add_resource(Resource::scalar(name, Scalar::from_units(units.min(u32::MAX.into()))));
        }
        Self { free: info.resources.quantities(), info, seconds, is_used: false }
    }

    /// How many of the tasks fit.
    fn fits(&self, spec: &Spec, needs: &Needs<'_>) -> u32 {
        if spec.time_limit_seconds.is_none_or(|limit| limit > self.seconds) {
            return 0;
        }
        needs.fits(&NodeResources { info: &self.info, free: &self.free, is_whole: is_whole(&self.info, &self.free) })
    }

    /// The resources of the planned jobs, rounded up.
    fn used(&self) -> Amounts {
        let used = self.info.resources.quantities().minus(&self.free);
        let names = [ResourceName::Cpus, ResourceName::Mem, ResourceName::Gpus];
        let [cpus, mem, gpus] = names.map(|name| used.get(&name).milli().div_ceil(1000));
        Amounts { cpus: cpus.max(1), mem, gpus }
    }
}

impl<'a> Planner<'a> {
    fn add_job(&mut self, job: &'a Job, rows: &[Row]) {
        let waits_for_machines = |row: &&Row| {
            matches!(
                row.reason,
                Reason::Resources | Reason::Priority | Reason::ReqNodeNotAvail | Reason::PartitionConfig
            )
        };
        let mut slots = job.free_array_slots();
        for row in rows.iter().filter(waits_for_machines).filter(|_| job.spec.reservation().is_none()) {
            let (index, elements) = match &row.part {
                Part::Whole => (Some(0), 1),
                Part::Element { index, .. } => (Some(*index), 1),
                Part::Rest(indices) => (None, indices.parse::<Array>().map_or(1, |rest| rest.count())),
            };
            let element = index.and_then(|index| job.elements.get(&index));
            // A successor already has its place on an agent.
            if element.is_some_and(|element| element.is_active()) {
                continue;
            }
            let spec = element.map_or_else(|| job.spec.clone(), |element| element.spec_for_attempt(&job.spec));
            // A retry with more memory or time no longer has its job's shape.
            let shape = std::sync::Arc::ptr_eq(&spec, &job.spec).then_some(&*job.shape);
            let elements = elements.min(slots);
            slots -= elements;
            self.add_elements(job.id, &spec, shape, elements);
        }
    }

    fn add_elements(&mut self, job: JobId, spec: &Spec, shape: Option<&'a Shape>, elements: u32) {
        if self.comparisons > COMPARISONS_MAX || shape.is_some_and(|shape| self.unplaced.contains(shape)) {
            return;
        }
        let needs = Needs::of(spec);
        let kind = match self.kind_for(spec, &needs) {
            Ok(kind) => kind,
            Err(cause) => {
                let request = self.request;
                self.unsuitable.entry(cause).or_insert_with(|| UnsuitableJob { job, why: cause.text(spec, request) });
                return;
            }
        };
        let mut full = shape.and_then(|shape| self.full.get(shape).copied()).unwrap_or(0);
        for _ in 0..elements {
            if self.comparisons > COMPARISONS_MAX {
                break;
            }
            if !self.place(spec, &needs, kind, &mut full) {
                self.unplaced.extend(shape);
                break;
            }
        }
        self.full.extend(shape.map(|shape| (shape, full)));
    }

    /// The first kind of node on which the job could run if it had all pilots for itself.
    fn kind_for(&mut self, spec: &Spec, needs: &Needs<'_>) -> Result<usize, Cause> {
        match spec.time_limit_seconds {
            None => return Err(Cause::NoTimeLimit),
            Some(limit) if limit > self.request.seconds => return Err(Cause::TooLong),
            _ => misfit(spec, self.info).map_or(Ok(()), |why| Err(Cause::Misfit(why)))?,
        }
        let nodes = self.request.most.min(needs.tasks as usize);
        let mut compared = 0;
        let found = self.kinds.iter().position(|kind| {
            compared += nodes;
            let is_member =
                spec.partition().is_none() || spec.partitions().any(|name| self.view.in_partition(name, &kind.info));
            let fit = if is_member { kind.fits(spec, needs) } else { 0 };
            let fits: Vec<(usize, u32)> = (0..nodes).map(|at| (at, fit)).collect();
            fit > 0 && needs.place(&fits, std::iter::repeat_n(&kind.info, nodes)).is_some()
        });
        self.comparisons += compared;
        found.ok_or(Cause::NoNode)
    }

    /// Places one element, on as few further nodes as it needs. Returns whether there was room.
    fn place(&mut self, spec: &Spec, needs: &Needs<'_>, kind: usize, full: &mut usize) -> bool {
        let before = self.nodes.len();
        let most = self.request.most.saturating_sub(self.request.busy);
        // The nodes with room, and how many tasks fit on each.
        let mut roomy = Vec::<usize>::new();
        let mut fits = Vec::<(usize, u32)>::new();
        for at in *full..before.max(most) {
            if at >= before {
                self.nodes.push(self.kinds[kind].clone());
            }
            self.comparisons += 1 + roomy.len();
            let fit = self.nodes[at].fits(spec, needs);
            if fit == 0 {
                *full += usize::from(at == *full && at < before);
                continue;
            }
            fits.push((roomy.len(), fit));
            roomy.push(at);
            let Some(spread) = needs.place(&fits, roomy.iter().map(|at| &self.nodes[*at].info)) else { continue };
            for (position, tasks) in spread {
                let node = &mut self.nodes[roomy[position]];
                let taken = if needs.exclusive { node.free.clone() } else { needs.amounts_on(&node.info, tasks) };
                node.free = node.free.minus(&taken);
                node.is_used = true;
            }
            return true;
        }
        self.nodes.truncate(before);
        false
    }

    fn finish(self) -> PilotPlan {
        let (empty, new) = self.nodes.split_at(self.request.empty.len());
        PilotPlan {
            new: new.iter().filter(|node| node.is_used).map(Node::used).collect(),
            needed: empty.iter().map(|node| node.is_used).collect(),
            is_short: !self.unplaced.is_empty(),
            unsuitable: self.unsuitable.into_values().collect(),
        }
    }
}

impl Cause {
    fn text(self, spec: &Spec, request: &PilotRequest) -> String {
        let time = |seconds| span(Duration::from_secs(seconds));
        match self {
            Self::NoTimeLimit => "it has no time limit, so the end of a pilot could stop it".to_owned(),
            Self::TooLong => format!(
                "its time limit is {}, and a new pilot has {} for jobs",
                time(spec.time_limit_seconds.unwrap_or_default()),
                time(request.seconds)
            ),
            Self::Misfit(Misfit::Container) => "it needs Docker".to_owned(),
            Self::Misfit(Misfit::OtherOwner) => format!(
                "it belongs to {:.64}, and these pilots run another user's jobs; see --owner",
                spec.id_owner.as_deref().unwrap_or_default()
            ),
            Self::Misfit(Misfit::OtherUser) => format!(
                "it runs as {:.64}, and pilots run as {:.64}",
                spec.run_as.as_deref().unwrap_or_default(),
                request.unix_user
            ),
            Self::NoNode => {
                let largest = |amount: fn(&Amounts) -> u64| request.sizes.iter().map(amount).max().unwrap_or(0);
                format!(
                    "its resources, partition or constraints do not suit {} with at most {}, {} MiB and {} each",
                    count(request.most as u64, "pilot"),
                    count(largest(|size| size.cpus), "cpu"),
                    largest(|size| size.mem),
                    count(largest(|size| size.gpus), "GPU")
                )
            }
        }
    }
}
