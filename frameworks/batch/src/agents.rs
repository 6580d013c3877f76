//! The cluster's agents as the master lists them. Offers only show those that have something free.

use crate::{driver::Message, term::Term};
use batch_core::{Input, ListedAgent, rest_of_agent};
use proffer_framework::operator::{Operator, OperatorError};
use proffer_proto::{
    convert::resources_from_wire,
    v1::{self, AgentRecord, AgentState, ListUsageRequest, usage_service_client::UsageServiceClient},
};
use proto_types::{AgentId, AgentInfo, resources::Quantities, subject::SubjectKind};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, sleep, timeout, timeout_at},
};

/// The greatest age of the list in which agents that are away are looked for, and the longest wait for it.
const UNREACHABLE_LIST_AGE: Duration = Duration::from_secs(2);
const UNREACHABLE_LIST_TIMEOUT: Duration = Duration::from_millis(300);

/// The greatest age of the agents' loads, and the longest wait for them.
const LOADS_AGE: Duration = Duration::from_secs(5);
const LOADS_TIMEOUT: Duration = Duration::from_secs(2);

/// How often the core gets the list while its demands depend on it, and how soon a failed call is repeated.
const SUPPLY_EVERY: Duration = Duration::from_secs(10);
const RETRY_AFTER: Duration = Duration::from_secs(1);

/// Asks the master, and remembers the last answer.
pub(crate) struct Agents {
    source: Mutex<Source>,
    /// None: the master has never answered.
    last: watch::Sender<Option<Arc<[Agent]>>>,
    /// With the time at which the master told them.
    loads: Mutex<Option<(Instant, Arc<Loads>)>>,
}

/// The busy processors of the agents' machines, in thousandths, by id.
type Loads = BTreeMap<String, u64>;

struct Source {
    operator: Operator,
    /// When the master was last asked, with or without success.
    asked: Option<Instant>,
}

/// An agent that is not gone.
pub(crate) struct Agent {
    pub(crate) info: AgentInfo,
    /// Its record, without `info`.
    pub(crate) record: AgentRecord,
}

impl Agent {
    /// Its description without the part of apps that run on every agent.
    pub(crate) fn rest(&self) -> Arc<AgentInfo> {
        rest_of_agent(&Arc::new(self.info.clone()), &amounts(self.record.used_on_every_agent.clone()))
    }
}

impl Agents {
    pub(crate) fn new(operator: Operator) -> Self {
        let source = Mutex::new(Source { operator, asked: None });
        Self { source, last: watch::Sender::new(None), loads: Mutex::default() }
    }

    /// The agents. Once the master has answered, it is not asked again until `pause` has passed.
    pub(crate) async fn list(&self, pause: Duration) -> Result<Arc<[Agent]>, OperatorError> {
        let mut source = self.source.lock().await;
        let is_recent = source.asked.is_some_and(|asked| asked.elapsed() < pause);
        if let Some(last) = self.last.borrow().clone().filter(|_| is_recent) {
            return Ok(last);
        }
        source.asked = Some(Instant::now());
        let agents: Arc<[Agent]> = present(source.operator.agents().await?).collect();
        self.last.send_replace(Some(Arc::clone(&agents)));
        Ok(agents)
    }

    /// Like [`Self::list`], but returns the last list if the master does not answer within `wait`.
    pub(crate) async fn list_or_last(&self, pause: Duration, wait: Duration) -> Option<Arc<[Agent]>> {
        match timeout(wait, Box::pin(self.list(pause))).await {
            Ok(Ok(agents)) => Some(agents),
            _ => self.last.borrow().clone(),
        }
    }

    pub(crate) fn has_list(&self) -> bool {
        self.last.borrow().is_some()
    }

    /// The loads of the last seconds. All callers share one query, because it reads every agent.
    pub(crate) async fn loads(&self, operator: &Operator) -> Arc<Loads> {
        let mut kept = self.loads.lock().await;
        if let Some((_, loads)) = kept.as_ref().filter(|(told, _)| told.elapsed() < LOADS_AGE) {
            return Arc::clone(loads);
        }
        let loads = Arc::new(loads(operator.clone()).await);
        Arc::clone(&kept.insert((Instant::now(), loads)).1)
    }

    /// The ids of the agents that do not answer the master. Empty if the master does not tell soon.
    pub(crate) async fn away(&self) -> BTreeSet<String> {
        let Ok(Ok(agents)) = timeout(UNREACHABLE_LIST_TIMEOUT, Box::pin(self.list(UNREACHABLE_LIST_AGE))).await else {
            return BTreeSet::new();
        };
        let records = agents.iter().map(|agent| &agent.record);
        let away = records.filter(|one| one.state() != AgentState::Connected || one.silent_since_ms.is_some());
        away.map(|one| one.id.clone()).collect()
    }
}

/// The agents among these records that are not gone.
pub(crate) fn present(records: Vec<AgentRecord>) -> impl Iterator<Item = Agent> {
    let records = records.into_iter().filter(|record| record.state() != AgentState::Gone);
    records.filter_map(|mut record| Some(Agent { info: record.info.take()?.try_into().ok()?, record }))
}

/// The result lacks the agents that the master does not tell soon.
async fn loads(mut operator: Operator) -> Loads {
    let mut request = ListUsageRequest { kind: SubjectKind::Agent.name().to_owned(), ..ListUsageRequest::default() };
    let mut loads = BTreeMap::new();
    let deadline = Instant::now() + LOADS_TIMEOUT;
    loop {
        let asked = &request;
        let call = |channel| async move { UsageServiceClient::new(channel).list_usage(asked.clone()).await };
        let Ok(Ok(page)) = timeout_at(deadline, Box::pin(operator.call(call))).await else { return loads };
        loads
            .extend(page.records.into_iter().filter_map(|record| Some((record.subject?.id, record.used?.cpus_milli?))));
        if page.next_page_token.is_empty() {
            return loads;
        }
        request.page_token = page.next_page_token;
    }
}

/// Gives the core the list of agents until the term ends.
pub(crate) fn supply(term: &Arc<Term>) {
    tokio::spawn(term.over().run_until_cancelled_owned(Box::pin(keep_supplying(Arc::clone(term)))));
}

async fn keep_supplying(term: Arc<Term>) {
    let mut views = term.views();
    let mut operator = term.operator.clone();
    while views.wait_for(|view| view.subscribed && view.needs_agents).await.is_ok() {
        let Ok(Ok(records)) = timeout(SUPPLY_EVERY, Box::pin(operator.agents())).await else {
            sleep(RETRY_AFTER).await;
            continue;
        };
        let agents = present(records).filter_map(listed).collect();
        term.inbox().put(Message::Input(Input::Agents(agents))).await;
        sleep(SUPPLY_EVERY).await;
    }
}

fn listed(Agent { info, record }: Agent) -> Option<(AgentId, ListedAgent)> {
    let with_volumes = record.reservations.into_iter().filter(|one| !one.volumes.is_empty());
    let services = with_volumes.flat_map(|one| one.resources).chain(record.used_by_services).collect();
    let agent = ListedAgent::new(&Arc::new(info), &amounts(services), &amounts(record.used_on_every_agent));
    Some((AgentId::new(&record.id).ok()?, agent))
}

fn amounts(wire: Vec<v1::Resource>) -> Quantities {
    let each = wire.into_iter().filter_map(|one| resources_from_wire(vec![one], "resources").ok());
    each.fold(Quantities::default(), |sum, one| sum.plus(&one.quantities()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    const WAIT: Duration = Duration::from_millis(20);

    fn of_silent_master() -> (Agents, TcpListener) {
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        (Agents::new(Operator::new(silent.local_addr().unwrap().to_string().parse().unwrap())), silent)
    }

    #[tokio::test]
    async fn a_first_query_without_an_answer_is_not_taken_for_an_empty_cluster() {
        let (agents, _master) = of_silent_master();
        for _ in 0..2 {
            assert!(!matches!(timeout(WAIT, Box::pin(agents.list(Duration::MAX))).await, Ok(Ok(_))));
        }
    }

    #[tokio::test]
    async fn the_last_list_serves_while_the_master_is_silent() {
        let (agents, _master) = of_silent_master();
        let known = Agent { info: AgentInfo::default(), record: AgentRecord::default() };
        agents.last.send_replace(Some(Arc::new([known])));
        assert_eq!(agents.list_or_last(Duration::ZERO, WAIT).await.unwrap().len(), 1);
    }
}
