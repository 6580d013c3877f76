//! The names by which pilots are recognised.

use batch_api::listing::Amounts;
use proffer_client::secrets;
use std::fmt;

/// The name of a pilot's job in Slurm, such as `proffer-1a2b3c4d-5e6f7a8b-8c-4096m-0g`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Name {
    /// The part before the size. It is also the name of the pilot's token, and an attribute of its agent.
    pub(super) key: String,
    /// The resources for jobs.
    pub(super) size: Amounts,
}

/// The start of the keys of one user's group of pilots for one cluster.
pub(super) fn prefix(cluster: &str, user: &str, group: &str) -> String {
    format!("proffer-{:.8}-", secrets::hash(format!("{cluster}\0{user}\0{group}")))
}

impl Name {
    pub(super) fn new(prefix: &str, size: Amounts) -> Self {
        Self { key: format!("{prefix}{:.8}", secrets::hash(secrets::random::<16>())), size }
    }

    /// None unless this is the name of a pilot with that prefix.
    pub(super) fn parse(prefix: &str, text: &str) -> Option<Self> {
        let parts: Vec<&str> = text.strip_prefix(prefix)?.split('-').collect();
        let [own, cpus, mem, gpus] = parts[..] else { return None };
        let amount = |text: &str, unit: char| text.strip_suffix(unit)?.parse().ok();
        let size = Amounts { cpus: amount(cpus, 'c')?, mem: amount(mem, 'm')?, gpus: amount(gpus, 'g')? };
        Some(Self { key: format!("{prefix}{own}"), size })
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}c-{}m-{}g", self.key, self.size.cpus, self.size.mem, self.size.gpus)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_names_of_the_same_group_are_recognised() {
        let own = prefix("c", "ann", "default");
        let others = [prefix("d", "ann", "default"), prefix("c", "ben", "default"), prefix("c", "ann", "gpu")];
        for seed in 0..200_u64 {
            let mem = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> (seed % 64);
            let name = Name::new(&own, Amounts { cpus: seed, mem, gpus: seed % 9 });
            let text = name.to_string();
            assert_eq!(Name::parse(&own, &text), Some(name));
            assert!(others.iter().all(|other| Name::parse(other, &text).is_none()));
            assert!((0..text.len()).all(|end| Name::parse(&own, &text[..end]).is_none()));
        }
    }
}
