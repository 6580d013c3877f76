//! Checks the tokens that login nodes have signed for their Unix users.

use access::{
    Identity,
    directory::{Directory, Refusal},
    token::Token,
};
use proffer_client::credentials::login_node::Claim;

/// The holder of a token with this claim, and when the token expires.
pub(super) fn identify(
    directory: &Directory,
    token: &Token,
    claim: &Claim,
    now_ms: u64,
) -> Result<(Identity, Option<u64>), Refusal> {
    let refused = |why: &str| Err(Refusal::Unauthenticated(why.to_owned()));
    let node = directory.login_node(&claim.signer, now_ms)?;
    if !claim.is_signed(token, &node.hash) {
        return refused("the token from the login node is damaged");
    }
    if claim.expires_ms <= now_ms {
        return refused("the token from the login node has expired; run the command again, or check the node's clock");
    }
    let expires_ms = node.expires_ms.map_or(claim.expires_ms, |end| end.min(claim.expires_ms));
    Ok((directory.identify_unix_user(node, &claim.user)?, Some(expires_ms)))
}
