//! A second framework that competes with the tested scheduler for resources. It has an endless queue of equal tasks.
//! The network faults that a test simulates do not affect this framework.

use super::InvalidStep;
use framework_core::Packing;
use master_core::{CallId, ConnectionId, Input};
use proto_types::{
    Filters, FrameworkId, FrameworkInfo, Offer, Principal, RequestId, Resources, Role, SessionId, TaskId, TaskInfo,
    demand::{Demand, SetDemands},
    drain::DrainPolicy,
    scheduling::{ACCEPT_TASKS_MAX, Accept, Acceptance, Call, Event, Subscribe, Wants},
    task::Launch,
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

/// The name of the competing framework. Its role has the same name.
const NAME: &str = "competitor";
const DURATION_LABEL: &str = "proffer.competitor_ms";
const WAITING_TASKS: usize = 1_000_000;
const DURATION_MIN: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(super) struct Competitor {
    pub(super) connection: ConnectionId,
    pub(super) id: Option<FrameworkId>,
    session: Option<SessionId>,
    template: TaskInfo,
    duration: Duration,
    launched: u32,
}

impl Competitor {
    pub(super) fn new(
        connection: ConnectionId,
        resources: &Resources,
        duration: Duration,
    ) -> Result<Self, InvalidStep> {
        if resources.quantities().is_empty() || duration < DURATION_MIN {
            return Err(InvalidStep::Competitor("they need some cpus or mem, and at least 1 s".to_owned()));
        }
        let task = crate::task(NAME).shell("work").resources(resources).build();
        let template = task.map_err(|invalid| InvalidStep::Competitor(invalid.to_string()))?.into_typed();
        Ok(Self { connection, id: None, session: None, template, duration, launched: 0 })
    }

    pub(super) fn subscription(&self) -> Input {
        let framework = FrameworkInfo {
            id: self.id.clone(),
            name: NAME.to_owned(),
            user: None,
            roles: vec![Role::new(NAME).expect("the role is valid")],
            failover_timeout: Duration::from_secs(3600),
            webui_url: String::new(),
            hostname: String::new(),
            labels: BTreeMap::new(),
        };
        let request = Box::new(Subscribe {
            framework,
            incarnation: 1,
            scheduler: None,
            cluster: None,
            wants: Wants::default(),
            resume: None,
            drain_policy: DrainPolicy::StopTasks,
            small_offers: false,
            skips_reservations: false,
            by_name: false,
            state_version: None,
        });
        Input::Subscribe { connection: self.connection, principal: Principal::anonymous(), request }
    }

    /// Returns the calls that the competing framework makes in response to an event.
    pub(super) fn answer(&mut self, event: &Event) -> Vec<Input> {
        let calls = match event {
            Event::Subscribed { framework, session, .. } => {
                self.id = Some(framework.clone());
                self.session = Some(session.clone());
                let demands = vec![Demand::new("queue", &self.template.resources, WAITING_TASKS)];
                vec![Call::SetDemands(SetDemands { demands, ..SetDemands::default() })]
            }
            Event::Offers(offers, _) => offers.iter().map(|offer| self.fill(offer)).collect(),
            Event::Updates(updates) => {
                vec![Call::Acknowledge(updates.iter().map(|status| (status.task.clone(), status.sequence)).collect())]
            }
            _ => Vec::new(),
        };
        calls.into_iter().filter_map(|body| self.call(body)).collect()
    }

    fn call(&self, body: Call) -> Option<Input> {
        Some(Input::Call {
            call: CallId(0),
            principal: Principal::anonymous(),
            may_view: true,
            session: self.session.clone()?,
            body,
        })
    }

    fn fill(&mut self, offer: &Offer) -> Call {
        let mut packing = Packing::new(offer);
        let tasks: Vec<_> = std::iter::from_fn(|| self.next_task(&mut packing)).take(ACCEPT_TASKS_MAX).collect();
        let offers = vec![offer.id.clone()];
        let filters = Filters::default();
        if tasks.is_empty() {
            return Call::Decline { offers, filters };
        }
        let launches = vec![Launch { executor: None, tasks, group: false }];
        Call::Accept(Accept {
            request: RequestId::new(offer.id.as_str()).expect("an offer's id is valid"),
            acceptances: vec![Acceptance { offers, launches, filters }],
            all_or_nothing: false,
            malformed: BTreeSet::new(),
        })
    }

    fn next_task(&mut self, packing: &mut Packing) -> Option<Arc<TaskInfo>> {
        let resources = packing.take(&self.template.resources)?;
        self.launched += 1;
        let mut task = self.template.clone();
        task.name = format!("{NAME}-{}", self.launched);
        task.id = TaskId::new(task.name.as_str()).expect("the id is valid");
        task.resources = resources;
        // Vary the durations. If all tasks ended at once, a large task of the tested scheduler would fit by luck. The
        // test would then pass even if the scheduler had forgotten to send a demand for that task.
        let permille = self.launched.wrapping_mul(309) % 500;
        let duration = self.duration - self.duration / 1000 * permille;
        task.labels.insert(DURATION_LABEL.to_owned(), duration.as_millis().to_string());
        Some(Arc::new(task))
    }
}

/// How long a task of the competing framework runs.
///
/// The duration is in a label that only the simulated executor reads. It is not the task's time limit, because the
/// competitor should look like most real tasks, which have no time limit.
pub(super) fn duration_of(task: &TaskInfo) -> Option<Duration> {
    task.labels.get(DURATION_LABEL)?.parse().ok().map(Duration::from_millis)
}
