//! The list of machines for the resolvers of agents. It is made once for all who ask within a short time.

use super::task_names::{self, Labels};
use crate::read_model::Snapshot;
use master_core::effect::AgentState;
use proffer_proto::v1;
use prost::Message;
use std::{
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant},
};

const LIFETIME: Duration = Duration::from_secs(1);

/// The pause between an agent's requests, per agent of the cluster. The master gets at most 100 per second.
const PAUSE_PER_AGENT_MS: u64 = 10;

#[derive(Debug, Default)]
pub(super) struct MachineList(Mutex<Option<(Instant, Arc<v1::Machines>)>>);

impl MachineList {
    pub(super) fn answer(&self, snapshot: &Snapshot, masters: &[String], known_digest: &str) -> v1::Machines {
        let list = {
            let mut latest = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            latest.take_if(|(made, _)| made.elapsed() > LIFETIME);
            Arc::clone(&latest.get_or_insert_with(|| (Instant::now(), Arc::new(list(snapshot, masters)))).1)
        };
        match list.digest == known_digest {
            true => v1::Machines { digest: list.digest.clone(), pause_ms: list.pause_ms, ..v1::Machines::default() },
            false => Arc::unwrap_or_clone(list),
        }
    }
}

fn list(snapshot: &Snapshot, masters: &[String]) -> v1::Machines {
    let agents = snapshot.agents.iter().filter(|(_, agent)| !agent.is_away()).map(|(id, agent)| {
        let hostname = agent.info.hostname.clone();
        let address = agent.info.address.clone();
        let info = Some(v1::AgentInfo { hostname, address, ..v1::AgentInfo::default() });
        v1::AgentRecord { id: id.to_string(), info, ..v1::AgentRecord::default() }
    });
    // Resolvers keep the names of the tasks on agents that a new leader waits for.
    let awaited = snapshot.agents.iter().filter(|(_, agent)| agent.state == AgentState::Recovered);
    let state = v1::AgentState::Recovered.into();
    let awaited = awaited.map(|(id, _)| v1::AgentRecord { id: id.to_string(), state, ..v1::AgentRecord::default() });
    let labels = Labels::of(snapshot);
    let frameworks = snapshot.frameworks.iter().filter(|(_, framework)| framework.connected && !framework.removed);
    let frameworks = frameworks.filter(|(id, _)| !labels.is_taken(id)).filter_map(|(id, framework)| {
        let v1::FrameworkRecord { id, info, principal, .. } =
            crate::read_model::records::framework_record(id, framework);
        let v1::FrameworkInfo { name, webui_url, .. } = info.filter(|info| !info.webui_url.is_empty())?;
        let info = Some(v1::FrameworkInfo { name, webui_url, ..v1::FrameworkInfo::default() });
        Some(v1::FrameworkRecord { id, info, principal, connected: true, ..v1::FrameworkRecord::default() })
    });
    let machines = v1::Machines {
        masters: masters.to_vec(),
        agents: agents.chain(awaited).collect(),
        tasks: task_names::list(snapshot, &labels),
        frameworks: frameworks.collect(),
        pause_ms: PAUSE_PER_AGENT_MS * snapshot.agents.len() as u64,
        ..v1::Machines::default()
    };
    v1::Machines { digest: proffer_client::secrets::hash(machines.encode_to_vec()), ..machines }
}
