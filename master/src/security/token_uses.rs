//! Records when each token was last used, so that operators can find those that nobody needs.

use super::AccessStore;
use access::{
    directory::{Directory, token_id},
    token::Token,
};
use proffer_client::{credentials::login_node::Claim, datetime, secrets};
use std::sync::{Arc, PoisonError};
use tonic::Status;

impl AccessStore {
    /// Notes that a valid token was shown. One that a login node has signed counts for the node's own.
    pub(super) fn note_use(&self, token: &Token) {
        let id =
            Claim::of(token).map_or_else(|| token_id(&secrets::hash(&token.secret)).to_owned(), |claim| claim.signer);
        if self.directory().use_of_token(&id, datetime::now()).is_some() {
            self.used_tokens.lock().unwrap_or_else(PoisonError::into_inner).insert(id);
        }
    }

    /// Stores the noted uses. Requests don't wait for that.
    pub(super) async fn store_uses(self: &Arc<Self>) -> Result<(), Status> {
        let used = std::mem::take(&mut *self.used_tokens.lock().unwrap_or_else(PoisonError::into_inner));
        if used.is_empty() {
            return Ok(());
        }
        let uses = |directory: &Directory| {
            Ok(used.iter().filter_map(|id| directory.use_of_token(id, datetime::now())).collect())
        };
        self.change(&self.principal(), uses).await.map(drop)
    }
}
