//! Checks that the Docker engine answers, and learns where it keeps its images.

use agent_executor::docker::Engine;
use proto_types::{AgentCondition, ConditionKind};
use std::{path::PathBuf, time::Duration};
use tokio::{sync::watch, time::sleep};

const INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Clone, Default)]
pub(crate) struct EngineState {
    /// None: the engine does not answer.
    pub(crate) directory: Option<PathBuf>,
    pub(super) fault: Option<AgentCondition>,
}

/// An engine that has never answered is no fault, because many machines have none.
pub(crate) async fn run(engine: Engine, state: watch::Sender<EngineState>) {
    let mut has_answered = false;
    loop {
        let known = state.borrow().directory.clone();
        state.send_replace(match engine.ping().await {
            Ok(()) => {
                has_answered = true;
                let directory = if known.is_some() { known } else { Box::pin(engine.data_directory()).await };
                EngineState { directory, fault: None }
            }
            Err(error) => {
                let message = format!("A check has failed: {error}. See `systemctl status docker` on its machine.");
                let fault = has_answered.then(|| AgentCondition::new(ConditionKind::NoEngine, "", &message));
                EngineState { directory: None, fault }
            }
        });
        sleep(INTERVAL).await;
    }
}
