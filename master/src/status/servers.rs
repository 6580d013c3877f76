//! Keeps the list of servers in the registry, and removes servers on request.

use super::{StatusMonitor, announcement};
use crate::read_model::ReadModel;
use master_core::{OperatorCall, problems::ServerKey};
use proffer_proto::v1;
use proto_types::Principal;
use std::time::Duration;
use tokio::time::timeout;
use tonic::Status;

/// The longest time for which a change of a server waits before it is stored.
const STORE_INTERVAL: Duration = Duration::from_secs(1);

impl StatusMonitor {
    /// Removes servers from the list, and returns them once that is stored.
    pub(crate) async fn remove_servers(
        &self,
        by: Principal,
        request: &v1::RemoveServerRequest,
    ) -> Result<Vec<v1::ServerRecord>, Status> {
        let model = self.handle.model()?;
        let access = self.security.access().await?;
        let address = &request.address;
        if address.is_empty() {
            return Err(Status::invalid_argument("address: must be HOST:PORT"));
        }
        let removed = self.with_term(&model, |term| term.remove_servers(request));
        let removed = removed.ok_or_else(|| self.handle.not_leader())?;
        if removed.is_empty() {
            return Err(match *address == model.leader {
                true => {
                    Status::invalid_argument(format!("{address} is the leading master; stop it before you remove it"))
                }
                false => {
                    Status::not_found(format!("there is no such server at {address}; `proffer server list` shows all"))
                }
            });
        }
        self.store_servers(&model, by).await?;
        self.update(&model, &access);
        Ok(removed)
    }

    /// Adds this master to the list, if another one may lead after it.
    pub(super) fn note_leader(&self, model: &ReadModel) {
        if !self.has_zookeeper {
            return;
        }
        let own = v1::Announcement { behind_ms: Some(0), ..self.security.member.stamp(self.as_standby()) };
        let principal = Some(self.security.member.principal()).filter(|principal| !principal.is_empty());
        let key = ServerKey {
            role: own.role.clone(),
            address: own.address.clone(),
            principal: principal.unwrap_or_else(|| Principal::anonymous().to_string()),
            machine: proffer_server::origin_check::host_of(&own.address).to_owned(),
        };
        self.with_term(model, |term| term.note_leader(key, announcement::report(&own, None)));
    }

    /// Stores every change of the list, until the term ends.
    pub(super) async fn keep_servers_stored(&self, model: &ReadModel) {
        let mut changes = self.changes();
        while self.store_servers(model, Principal::anonymous()).await.is_ok() {
            // A change and the timeout lead to the same step.
            let _ = timeout(STORE_INTERVAL, changes.changed()).await;
        }
    }

    async fn store_servers(&self, model: &ReadModel, by: Principal) -> Result<(), Status> {
        let _turn = self.storing.lock().await;
        let changes = self.with_term(model, |term| term.detector.unstored_servers());
        let changes = changes.ok_or_else(|| self.handle.not_leader())?;
        if !changes.is_empty() {
            self.handle.operate(by, OperatorCall::StoreServers(changes.clone())).await?;
            self.with_term(model, |term| term.detector.note_stored(changes));
        }
        Ok(())
    }
}
