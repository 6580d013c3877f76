//! Creates the cluster's certificate authority and its first administrator.

use super::{AccessStore, access_store::OPEN, authority, key::MasterKey, refused};
use access::{
    Identity, Kind,
    directory::{AccountChange, Addition, Directory, NewToken, Settings, TaskUsers},
    token::{SECRET_DIGITS, Token},
};
use nix::unistd::{Uid, User};
use proffer_client::{datetime, secrets};
use proto_types::Principal;
use std::sync::Arc;
use tonic::Status;

pub(super) const ADMINISTRATOR_FILE: &str = "administrator.token";

/// The name of the first administrator, except on a single machine.
const ADMINISTRATOR: &str = "admin";

/// A token with a new secret that never expires, and the request to store it.
pub(crate) fn new_token(kind: Kind, name: &str, fingerprints: Vec<String>) -> (Token, NewToken) {
    let secret = hex::encode(secrets::random::<{ SECRET_DIGITS / 2 }>());
    let hash = secrets::hash(&secret);
    let account = AccountChange::default();
    (
        Token { kind, fingerprints, secret },
        NewToken { hash, kind, name: name.to_owned(), account, expires_ms: None, uses: None, label: String::new() },
    )
}

fn failed(error: impl ToString) -> Status {
    Status::internal(error.to_string())
}

impl AccessStore {
    /// Creates the authority, unless there is one. Returns the administrator's token if it did.
    pub(crate) async fn bootstrap(self: &Arc<Self>, by: &Principal) -> Result<Option<Token>, Status> {
        // Half of it would be of no use, so it goes on if the caller hangs up.
        let access = Arc::clone(self);
        let by = by.clone();
        tokio::spawn(async move { access.create_authority(&by).await }).await.map_err(failed)?
    }

    async fn create_authority(self: &Arc<Self>, by: &Principal) -> Result<Option<Token>, Status> {
        let turn = self.turn().await;
        let state = self.state.load_full();
        if state.directory.settings.is_some() {
            return Ok(None);
        }
        if !state.records.is_empty() && !state.records.contains_key(OPEN) {
            self.key()?;
        }
        let key = self.key.get_or_init(|| MasterKey::new(secrets::random::<32>().into()));
        self.member.keep_master_key(key.bytes()).map_err(failed)?;
        let settings = Settings {
            is_open: self.policy.is_local && !self.policy.is_strict && !self.policy.is_insecure,
            authorities: vec![authority::create(None, datetime::now()).map_err(failed)?],
            operator_fingerprints: self.member.operator_fingerprints(),
            ..Settings::default()
        };
        // A cluster that runs with --insecure already has tasks and files, so its operator chooses the moment.
        let task_users =
            TaskUsers { is_separate: !settings.is_open && !self.policy.is_insecure, ..TaskUsers::default() };
        let (name, unix_user) = administrator(settings.is_open);
        let (token, new) = new_token(Kind::User, &name, settings.trusted());
        let mut changes = Directory::found(settings, &name, unix_user);
        let mut directory = Directory::default();
        changes.push(Addition::TaskUsers(task_users).into());
        changes.iter().for_each(|change| directory.apply(change.clone()));
        let founder = Identity { principal: by.clone(), ..Identity::unchecked() };
        changes.extend(directory.create_token(&founder, new, datetime::now()).map_err(refused)?);
        // First, so that a cluster never has an administrator whose token nobody has.
        let path = self.policy.directory.join(ADMINISTRATOR_FILE);
        let written = secrets::write(&path, format!("{}\n", token.reveal()).as_bytes());
        written.map_err(|error| failed(format!("{}: {error}", path.display())))?;
        let unreadable = state.records.keys().map(|key| (key.clone(), None)).collect();
        let turn = self.store(turn, by, unreadable, changes).await?;
        self.certify_itself(turn).await?;
        tracing::info!(administrator = name, token = %path.display(), "created the cluster's certificate authority");
        Ok(Some(token))
    }

    /// Creates the authority that signs next.
    pub(crate) async fn replace_authority(self: &Arc<Self>, caller: &Identity) -> Result<(), Status> {
        let replace = |directory: &Directory| {
            let previous = directory.settings.as_ref().and_then(Settings::signer);
            let new = authority::create(previous, datetime::now());
            directory
                .replace_authority(caller, new.map_err(|error| access::directory::Refusal::Invalid(error.to_string()))?)
        };
        self.change(&caller.principal, replace).await?;
        self.certify_itself(self.turn().await).await
    }
}

/// The name of the first administrator, and the Unix user of their tasks. On a single machine it is whoever runs the
/// cluster: agents that are not root could run tasks as nobody else.
fn administrator(is_single_machine: bool) -> (String, Option<String>) {
    let own = User::from_uid(Uid::effective()).ok().flatten().filter(|_| is_single_machine);
    match own.filter(|own| access::directory::check_name(&own.name).is_ok()) {
        Some(own) => (own.name.clone(), (!own.uid.is_root()).then_some(own.name)),
        None => (ADMINISTRATOR.to_owned(), None),
    }
}
