//! Closes the published ports of users who have lost the permission `docker`.

use crate::term::Term;
use access::Permission;
use membership::Member;
use proffer_server::gate::{Denial, Proof, Verifier};
use proto_types::Principal;
use std::{collections::BTreeSet, sync::Arc};

/// Checks the owners whenever permissions or published ports change.
pub(crate) async fn watch(term: Arc<Term>, member: Member) {
    let mut permissions = member.changes();
    let mut views = term.views();
    loop {
        let published = term.view().published.clone();
        let owners: BTreeSet<&str> = published.values().map(|container| container.owner.as_str()).collect();
        for owner in owners {
            if has_lost_permission(&member, owner).await {
                tracing::info!(owner, "closing published ports, because their owner lacks the permission docker");
                for container in published.values().filter(|container| container.owner == owner) {
                    term.ports.close(&container.key).await;
                }
            }
        }
        tokio::select! {
            Ok(()) = permissions.changed() => {}
            true = async { views.wait_for(|view| !view.published.ptr_eq(&published)).await.is_ok() } => {}
            else => return,
        }
    }
}

/// Ports stay open while no master answers, and so do those from before the cluster was secured.
async fn has_lost_permission(member: &Member, owner: &str) -> bool {
    if owner == Principal::anonymous().as_str() {
        return false;
    }
    match member.verify(&Proof::Certified(owner.to_owned()), false).await {
        Ok(verified) => !verified.identity.may(&Permission::Docker),
        Err(denial) => !matches!(denial, Denial::Unavailable(_) | Denial::Elsewhere(_)),
    }
}
