//! Calls to the leading master with the certificate of this machine's master.

use crate::{Error, Options, State, roles::Role};
use proffer_client::credentials::Credential;
use proffer_framework::{
    MasterAddress,
    operator::{Operator, v1},
};
use std::path::Path;

/// How long the token of a role on this machine is valid, in milliseconds. The role uses it at once.
const VALID_MS: u64 = 5 * 60 * 1000;

/// The cluster, as its administrator sees it.
#[derive(Debug)]
pub struct Cluster {
    masters: Vec<MasterAddress>,
    pub operator: Operator,
}

impl Cluster {
    /// Finds the leader through ZooKeeper.
    pub fn of(state: &State) -> Result<Self, Error> {
        Self::at(&state.zookeeper().reveal(), &state.directory)
    }

    pub(crate) fn to_join(options: &Options) -> Result<Self, Error> {
        Self::at(&options.master.as_ref().map(coordination::Masters::reveal).unwrap_or_default(), &options.dir)
    }

    fn at(masters: &str, directory: &Path) -> Result<Self, Error> {
        let masters = MasterAddress::list(masters).map_err(|error| Error::Usage(format!("--master: {error}")))?;
        let credential = membership::credential_in(&Role::Master.directory(directory))?;
        let credential =
            credential.ok_or_else(|| Error::Usage("this machine's master has no certificate yet".to_owned()))?;
        Ok(Self { operator: Operator::of(masters.clone()).with_credential(credential), masters })
    }

    pub async fn status(&mut self) -> Result<v1::ClusterStatus, Error> {
        Ok(self.operator.status().await?)
    }

    /// A token for other machines, with the usual lifetime.
    pub async fn token_for_machines(&mut self, kind: &str) -> Result<v1::CreatedToken, Error> {
        self.create(v1::CreateTokenRequest { kind: kind.to_owned(), ..v1::CreateTokenRequest::default() }).await
    }

    pub(crate) async fn token_for_role(&mut self, role: Role) -> Result<v1::CreatedToken, Error> {
        let granted = if role == Role::LoadBalancer { access::BALANCER_PERMISSIONS } else { "" };
        let request = v1::CreateTokenRequest {
            kind: "service".to_owned(),
            name: role.to_string(),
            valid_ms: Some(VALID_MS),
            uses: None,
            label: format!("{role} of a control machine"),
            account: Some(v1::AccountChange { granted: granted.to_owned(), ..v1::AccountChange::default() }),
        };
        self.create(request).await
    }

    async fn create(&mut self, request: v1::CreateTokenRequest) -> Result<v1::CreatedToken, Error> {
        let asked = self.operator.access(|mut client| {
            let request = request.clone();
            async move { client.create_token(request).await }
        });
        Ok(asked.await?)
    }

    /// Whether the cluster accepts a role's certificate. A failure only counts while the master's own works.
    pub(crate) async fn accepts(&mut self, credential: Credential) -> Result<bool, Error> {
        let mut as_role = Operator::of(self.masters.clone()).with_credential(credential);
        for _ in 0..2 {
            self.operator.cluster().await?;
            if as_role.access(|mut client| async move { client.who_am_i(v1::WhoAmIRequest {}).await }).await.is_ok() {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
