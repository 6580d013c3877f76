//! Checks that the Docker engine answers and can run the containers of tasks, and learns where it keeps its data.

use agent_executor::docker::{Description, Engine};
use proto_types::{AgentCondition, ConditionKind};
use std::time::{Duration, Instant};
use tokio::{sync::watch, time::sleep};

const INTERVAL: Duration = Duration::from_secs(5);

/// An engine may restart with other settings between two checks. A description costs it more than a ping.
const DESCRIPTION_AGE_MAX: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Default)]
pub(crate) enum EngineState {
    /// It has never answered. That is no fault, because many machines have none.
    #[default]
    Absent,
    /// It answers pings. Its description may be missing, for example if a plugin refuses the request.
    Answers(Option<Description>),
    /// It has stopped answering, for this reason.
    Silent(String),
}

impl EngineState {
    pub(crate) fn description(&self) -> Option<&Description> {
        match self {
            Self::Answers(description) => description.as_ref(),
            Self::Absent | Self::Silent(_) => None,
        }
    }

    pub(super) fn condition(&self) -> Option<AgentCondition> {
        match self {
            Self::Silent(error) => {
                let message = format!("A check has failed: {error}. See `systemctl status docker` on its machine.");
                Some(AgentCondition::new(ConditionKind::NoEngine, "", &message))
            }
            Self::Answers(Some(description)) if description.remaps_users => {
                let message = "The engine runs with `userns-remap`, so containers can neither write to their sandboxes \
                               and volumes nor use the machine's network. Turn that off, or give the agent another \
                               engine with `--docker-socket`.";
                Some(AgentCondition::new(ConditionKind::UnsuitableEngine, "", message))
            }
            Self::Absent | Self::Answers(_) => None,
        }
    }
}

pub(crate) async fn run(engine: Engine, sender: watch::Sender<EngineState>) {
    let mut state = EngineState::Absent;
    let mut described = Instant::now();
    loop {
        match engine.ping().await {
            Ok(()) if state.description().is_none() || described.elapsed() >= DESCRIPTION_AGE_MAX => {
                let description = Box::pin(engine.describe()).await;
                state = EngineState::Answers(description.or_else(|| state.description().cloned()));
                described = Instant::now();
            }
            Err(error) if !matches!(state, EngineState::Absent) => state = EngineState::Silent(error.to_string()),
            Ok(()) | Err(_) => {}
        }
        sender.send_replace(state.clone());
        sleep(INTERVAL).await;
    }
}
