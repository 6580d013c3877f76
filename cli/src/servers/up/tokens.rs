//! The tokens with which the processes of a cluster join it.
//!
//! They join although nobody needs a credential yet, so that they go on working when the first user is added.

use super::{layout::Layout, role::Role};
use cli_commands::security::call;
use nix::unistd::{Uid, User};
use proffer_client::credentials::Credential;
use proffer_framework::operator::{Operator, OperatorError, v1};
use std::sync::Arc;

/// How long the tokens are valid, in milliseconds. Processes join as soon as they start.
const VALID_MS: u64 = 10 * 60 * 1000;

/// The tokens for one start of a cluster. They are empty if another master leads than its own.
#[derive(Default)]
pub(super) struct Tokens {
    master: String,
    agent: String,
    framework: String,
    balancer: String,
    observer: String,
}

impl std::fmt::Debug for Tokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Tokens")
    }
}

/// The certificate of the first master, which may do everything; or no credential if it has none yet.
pub(super) fn credential(layout: &Layout) -> Credential {
    let own = membership::credential_in(&layout.directory.join(Role::Master(0).to_string()));
    own.ok().flatten().unwrap_or_else(without_credential)
}

fn without_credential() -> Credential {
    Credential::of_keyring(Arc::default(), "without a credential")
}

impl Tokens {
    /// Asks the first master for them, which creates the certificate authority at the first start.
    pub(super) async fn create(layout: &Layout) -> Result<Self, OperatorError> {
        match Self::create_with(layout, credential(layout)).await {
            // The certificate may be of a registry that has been replaced since.
            Err(error) if !error.is_passing() => {
                Self::create_with(layout, without_credential()).await.map_err(|_| error)
            }
            created => created,
        }
    }

    async fn create_with(layout: &Layout, credential: Credential) -> Result<Self, OperatorError> {
        let mut operator = Operator::new(layout.address.clone()).with_credential(credential);
        if operator.cluster().await?.leader != layout.masters[0] {
            return Ok(Self::default());
        }
        let mut create = async |kind: &str, account: v1::AccountChange| {
            let kind = kind.to_owned();
            let valid_ms = Some(VALID_MS);
            let account = Some(account);
            let request = v1::CreateTokenRequest { kind, valid_ms, account, ..v1::CreateTokenRequest::default() };
            call!(operator, create_token, request).map(|created| created.token)
        };
        // Agents that are not root can run tasks as nobody else.
        let own = User::from_uid(Uid::effective()).ok().flatten().filter(|own| !own.uid.is_root());
        let unix_user =
            own.map(|own| own.name).filter(|name| access::directory::check_name(name).is_ok()).unwrap_or_default();
        let nothing = v1::AccountChange::default;
        let granting = |permissions: &str| v1::AccountChange { granted: permissions.to_owned(), ..nothing() };
        Ok(Self {
            master: if layout.masters.len() > 1 { create("master", nothing()).await? } else { String::new() },
            agent: create("agent", nothing()).await?,
            framework: create("service", v1::AccountChange { unix_user, ..nothing() }).await?,
            balancer: create("service", granting("view,tls-keys")).await?,
            observer: create("service", granting("view")).await?,
        })
    }

    /// The variable that gives a process its token.
    pub(super) fn variable(&self, role: Role) -> Option<(&'static str, String)> {
        let (name, token) = match role {
            Role::ZooKeeper(_) | Role::Master(0) => return None,
            Role::Master(_) => ("PROFFER_MASTER_JOIN", &self.master),
            Role::Agent(_) => ("PROFFER_AGENT_JOIN", &self.agent),
            Role::Marathon => ("PROFFER_MARATHON_JOIN", &self.framework),
            Role::Batch => ("PROFFER_BATCH_JOIN", &self.framework),
            Role::Docker => ("PROFFER_DOCKER_JOIN", &self.framework),
            Role::HaproxyGen => ("PROFFER_HAPROXY_JOIN", &self.balancer),
            Role::VipProxy => ("PROFFER_HAPROXY_JOIN", &self.observer),
            Role::Dns => ("PROFFER_DNS_JOIN", &self.observer),
        };
        Some((name, token.clone()))
    }
}
