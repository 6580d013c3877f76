//! Whose the networks and images of a Docker engine are. The Docker front and the executor follow the same rules.

use crate::{Kind, Owner};

/// The start of every private name of an image. No registry has this domain, so no pull can set such a name.
const PRIVATE_DOMAIN: &str = "proffer.invalid/";

/// The start of the names under which engines keep a principal's private images.
#[must_use]
pub fn private_prefix(principal: &str) -> String {
    let is_plain = !principal.is_empty() && principal.bytes().all(|b| b.is_ascii_lowercase() || b.is_ascii_digit());
    let part = if is_plain { principal.to_owned() } else { format!("x-{}0", hex::encode(principal)) };
    format!("{PRIVATE_DOMAIN}{part}/")
}

/// Whether the name of an image is a private one, of any user.
#[must_use]
pub fn is_private(name: &str) -> bool {
    name.get(..PRIVATE_DOMAIN.len()).is_some_and(|start| start.eq_ignore_ascii_case(PRIVATE_DOMAIN))
}

impl Owner<'_> {
    /// Whether this owner's tasks may use the image with this name.
    #[must_use]
    pub fn may_use_image(self, name: &str) -> bool {
        !is_private(name) || matches!(self, Self::User(id) if name.starts_with(&private_prefix(&Kind::User.join(id))))
    }

    /// Whether this owner's tasks may join a network that `principal` has created through the Docker front.
    #[must_use]
    pub fn may_join_network_of(self, principal: &str) -> bool {
        Owner::user(principal).is_none_or(|id| matches!(self, Self::User(own) if own == id))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_users_own_tasks_get_their_networks_and_images() {
        let image = private_prefix("user:ann") + "web:1";
        let may = |owner: Owner<'_>| [owner.may_use_image(&image), owner.may_join_network_of("user:ann")];
        assert_eq!(may(Owner::User("ann")), [true; 2]);
        for other in [Owner::User("bob"), Owner::User("ann~2"), Owner::App("/shop/web")] {
            assert_eq!(may(other), [false; 2]);
            assert!(other.may_use_image("web:1") && other.may_join_network_of("anonymous"));
        }
    }
}
