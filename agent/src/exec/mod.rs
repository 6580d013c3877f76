//! Serves exec and copy sessions in running tasks, for callers that the master has authorised.

mod relay;
mod session_limits;

use crate::read_model::Model;
use agent_executor::{
    docker::Engine,
    exec::{ExecSession, start_in_container, start_in_process},
    layout::Layout,
};
use proffer_proto::v1::{AgentData, MasterData, exec_input::Input};
use proto_types::TaskKey;
use session_limits::{SessionLimitError, SessionLimits};
use tokio::sync::mpsc;
use tonic::Streaming;

/// Why a session cannot begin or go on. The caller reads it.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SessionError {
    #[error(transparent)]
    Limit(#[from] SessionLimitError),
    #[error("the first message must be start")]
    NoStart,
    #[error("the task is not running")]
    NotRunning,
    #[error("data: more than 1 MiB was sent ahead of input_taken")]
    TooMuchInput,
    #[error("data: must not follow end_of_input")]
    InputAfterEnd,
    #[error(transparent)]
    Exec(#[from] agent_executor::exec::Error),
}

/// Serves sessions. Clones share their limits.
#[derive(Debug, Clone)]
pub(crate) struct Sessions {
    layout: Layout,
    model: Model,
    engine: Engine,
    limits: SessionLimits,
}

impl Sessions {
    pub(crate) fn new(layout: Layout, model: Model, engine: Engine) -> Self {
        Self { layout, model, engine, limits: SessionLimits::default() }
    }

    /// Serves one session until its command or the master's stream ends. Nothing of it is left afterwards.
    pub(crate) async fn serve(
        &self,
        key: &TaskKey,
        from: &mut Streaming<MasterData>,
        to: &mpsc::Sender<AgentData>,
    ) -> Result<(), SessionError> {
        let _slot = self.limits.take(key)?;
        let Ok(Some(first)) = from.message().await else { return Ok(()) };
        relay::relay(self.begin(key, first).await?, from, to).await
    }

    async fn begin(&self, key: &TaskKey, first: MasterData) -> Result<ExecSession, SessionError> {
        let Some(Input::Start(start)) = first.input.and_then(|input| input.input) else {
            return Err(SessionError::NoStart);
        };
        let known = self.model.read().tasks.get(key).and_then(|task| Some((task.executor.clone(), task.info.clone()?)));
        let (executor, task) = known.ok_or(SessionError::NotRunning)?;
        if task.container.is_some() {
            Box::pin(start_in_container(&self.engine, &self.layout.sandbox(&key.framework, &key.task), start))
                .await
                .map_err(SessionError::Exec)
        } else {
            Box::pin(start_in_process(&self.layout, (key, &executor, task), start, first.only_user))
                .await
                .map_err(SessionError::Exec)
        }
    }
}
