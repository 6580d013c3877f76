//! Lists and removes persistent volumes.

use super::{Operator, OperatorError, lists::PAGE_SIZE, v1};
use proffer_proto::convert::status::is_unknown_call;
use tonic::{Response, Status};

impl Operator {
    /// All persistent volumes that the caller may see. A master older than release 0.4 knows only the volumes that
    /// belong to a current reservation.
    ///
    /// # Errors
    /// A call failed.
    pub async fn volumes(&mut self) -> Result<Vec<v1::VolumeRecord>, OperatorError> {
        match self.volume_list().await? {
            Some(list) => Ok(list.volumes),
            None => Ok(self.agents().await?.iter().flat_map(reserved_volumes).collect()),
        }
    }

    /// Reads all pages of the list of volumes, and returns them as one response. The response also says whether the
    /// list is incomplete. Returns `None` if the master is older than release 0.4.
    ///
    /// # Errors
    /// A call failed.
    pub async fn volume_list(&mut self) -> Result<Option<v1::ListVolumesResponse>, OperatorError> {
        let mut all = v1::ListVolumesResponse::default();
        while let Some(page) = self.volume_page(&all.next_page_token).await? {
            all.volumes.extend(page.volumes);
            all.incomplete |= page.incomplete;
            all.next_page_token = page.next_page_token;
            if all.next_page_token.is_empty() {
                return Ok(Some(all));
            }
        }
        Ok(None)
    }

    /// Reads one page of volumes. Returns `None` if the master does not support the call.
    async fn volume_page(&mut self, token: &str) -> Result<Option<v1::ListVolumesResponse>, OperatorError> {
        self.ask(|mut client| {
            let request = v1::ListVolumesRequest { page: Some(v1::Page { size: PAGE_SIZE, token: token.to_owned() }) };
            async move {
                match client.list_volumes(request).await {
                    Err(status) if is_unknown_call(&status) => Ok(Response::new(None)),
                    answer => answer.map(|response| response.map(Some)),
                }
            }
        })
        .await
    }

    /// Destroys a volume's data. [`Operator::volumes`] keeps listing the volume until the agent has removed the data.
    ///
    /// # Errors
    /// The call failed, for example because a task uses the volume.
    pub async fn remove_volume(&mut self, agent: &str, volume: &str) -> Result<(), OperatorError> {
        let explain = |status: Status| match is_unknown_call(&status) {
            true => Status::failed_precondition("the master is too old to remove a single volume; upgrade the master"),
            false => status,
        };
        self.ask(|mut client| {
            let request = v1::RemoveVolumeRequest { agent_id: agent.to_owned(), volume_id: volume.to_owned() };
            async move { client.remove_volume(request).await.map_err(explain) }
        })
        .await
        .map(|_: v1::RemoveVolumeResponse| ())
    }
}

fn reserved_volumes(agent: &v1::AgentRecord) -> Vec<v1::VolumeRecord> {
    let mut records = Vec::new();
    for reservation in &agent.reservations {
        records.extend(reservation.volumes.iter().map(|volume| v1::VolumeRecord {
            id: volume.id.clone(),
            agent_id: agent.id.clone(),
            hostname: agent.info.as_ref().map(|info| info.hostname.clone()).unwrap_or_default(),
            reservation_id: reservation.id.clone(),
            role: reservation.role.clone(),
            size_mib: volume.size_mib,
            state: v1::VolumeState::Reserved.into(),
            agent_state: agent.state,
            in_use: agent.used.iter().any(|resource| resource.volume_id() == volume.id),
            ..v1::VolumeRecord::default()
        }));
    }
    records
}
