//! The keys that admit processes to the agents of a job.
//!
//! Links to ZooKeeper are not encrypted. So the framework of a secured cluster only stores a seed, from which it
//! derives the key with a secret of the cluster. Jobs that started before the cluster was secured keep their stored key.

use batch_api::slurm::SECURED_KEY;
use batch_core::DeriveKey;
use membership::Member;
use std::sync::Arc;

/// How a stored key begins that is only a seed.
const SEED: &str = "seed-";

/// Draws what is stored for a new attempt.
pub(crate) fn draw(member: &Member) -> String {
    let kind = if member.is_open() { "" } else { SEED };
    format!("{kind}{:032x}", rand::random::<u128>())
}

/// Derives keys with the secret that the member has at the time.
pub(crate) fn deriver(member: Member) -> DeriveKey {
    Arc::new(move |stored| derive(stored, || member.framework_key()))
}

/// Empty if the secret is missing, because no supervisor accepts that.
fn derive(stored: &str, secret: impl FnOnce() -> Option<Vec<u8>>) -> String {
    if !stored.starts_with(SEED) {
        return stored.to_owned();
    }
    let derived = secret().map(|secret| proffer_client::secrets::derive(&secret, format!("steps of a job: {stored}")));
    derived.map(|key| format!("{SECURED_KEY}{}", hex::encode(key))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_seeds_need_the_secret() {
        let with = |stored, secret: u8| derive(stored, || Some(vec![secret]));
        assert_eq!([with("0123", 1), with("", 1)], ["0123", ""]);
        let key = with("seed-0123", 1);
        assert!(key.starts_with(SECURED_KEY));
        assert_eq!(
            [with("seed-0123", 1), with("seed-0123", 2), with("seed-0124", 1)].map(|one| one == key),
            [true, false, false]
        );
        assert_eq!(derive("seed-0123", || None), "");
    }
}
