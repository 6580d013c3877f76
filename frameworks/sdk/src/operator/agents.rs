//! The operator's calls that change agents.

use super::{Operator, OperatorError, v1};
use proffer_proto::convert::status::is_unknown_call;
use tonic::Status;

impl Operator {
    /// Stops offering an agent's resources. The agent's tasks keep running.
    ///
    /// # Errors
    /// The call failed.
    pub async fn deactivate_agent(&mut self, agent: &str) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = v1::DeactivateAgentRequest { agent_id: agent.to_owned() };
            async move { client.deactivate_agent(request).await }
        })
        .await
        .map(|_: v1::DeactivateAgentResponse| ())
    }

    /// Stops offering an agent's resources. The master then stops the agent's tasks, or lets each framework move its
    /// own tasks.
    ///
    /// # Errors
    /// The call failed.
    pub async fn drain_agent(&mut self, request: v1::DrainAgentRequest) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = request.clone();
            async move { client.drain_agent(request).await }
        })
        .await
        .map(|_: v1::DrainAgentResponse| ())
    }

    /// Drains an agent like [`Operator::drain_agent`], but lets running jobs finish.
    ///
    /// # Errors
    /// The call failed, for example because the master is older than 0.3.
    pub async fn drain_agent_after_jobs(&mut self, request: v1::DrainAgentRequest) -> Result<(), OperatorError> {
        let explain = |status: Status| match is_unknown_call(&status) {
            true => Status::failed_precondition("the master is too old to let jobs finish; upgrade the master"),
            false => status,
        };
        self.ask(|mut client| {
            let request = request.clone();
            async move { client.drain_agent_after_jobs(request).await.map_err(explain) }
        })
        .await
        .map(|_: v1::DrainAgentResponse| ())
    }

    /// Puts an agent back into service.
    ///
    /// # Errors
    /// The call failed.
    pub async fn reactivate_agent(&mut self, agent: &str) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = v1::ReactivateAgentRequest { agent_id: agent.to_owned() };
            async move { client.reactivate_agent(request).await }
        })
        .await
        .map(|_: v1::ReactivateAgentResponse| ())
    }

    /// Removes an agent permanently.
    ///
    /// # Errors
    /// The call failed.
    pub async fn mark_agent_gone(&mut self, agent: &str) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = v1::MarkAgentGoneRequest { agent_id: agent.to_owned() };
            async move { client.mark_agent_gone(request).await }
        })
        .await
        .map(|_: v1::MarkAgentGoneResponse| ())
    }

    /// Reserves resources on an agent for a role.
    ///
    /// # Errors
    /// The call failed.
    pub async fn reserve(&mut self, agent: &str, reservation: v1::ReservationInfo) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request =
                v1::ReserveResourcesRequest { agent_id: agent.to_owned(), reservation: Some(reservation.clone()) };
            async move { client.reserve_resources(request).await }
        })
        .await
        .map(|_: v1::ReserveResourcesResponse| ())
    }

    /// Releases a reservation and deletes the data on its volumes.
    ///
    /// # Errors
    /// The call failed.
    pub async fn unreserve(&mut self, agent: &str, reservation: &str) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request =
                v1::UnreserveResourcesRequest { agent_id: agent.to_owned(), reservation_id: reservation.to_owned() };
            async move { client.unreserve_resources(request).await }
        })
        .await
        .map(|_: v1::UnreserveResourcesResponse| ())
    }

    /// Schedules maintenance for agents.
    ///
    /// # Errors
    /// The call failed.
    pub async fn schedule_maintenance(&mut self, request: v1::ScheduleMaintenanceRequest) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = request.clone();
            async move { client.schedule_maintenance(request).await }
        })
        .await
        .map(|_: v1::ScheduleMaintenanceResponse| ())
    }

    /// Cancels the scheduled maintenance of agents, or ends it if it has begun.
    ///
    /// # Errors
    /// The call failed.
    pub async fn cancel_maintenance(&mut self, agents: &[String]) -> Result<(), OperatorError> {
        self.ask(|mut client| {
            let request = v1::CancelMaintenanceRequest { agent_ids: agents.to_vec() };
            async move { client.cancel_maintenance(request).await }
        })
        .await
        .map(|_: v1::CancelMaintenanceResponse| ())
    }
}
