//! Spreads the agents of one machine over its cores.
//!
//! An agent marks a core by binding an abstract Unix socket with its number. That needs no shared directory and no
//! privilege, and the kernel removes the mark when the agent ends. Nothing is sent or received.

use std::os::{
    linux::net::SocketAddrExt,
    unix::net::{SocketAddr, UnixDatagram},
};

/// The cores of one agent. Other agents avoid them until this is dropped.
#[derive(Debug)]
pub(crate) struct Claim {
    /// In the order of preference.
    pub(crate) cores: Vec<u32>,
    _marks: Vec<UnixDatagram>,
}

impl Claim {
    /// Takes up to `count` candidates, those that the fewest other agents have. Returns all candidates if marking fails.
    pub(crate) fn take(candidates: Vec<u32>, count: usize) -> Self {
        Self::take_named("proffer-core", candidates, count)
    }

    fn take_named(prefix: &str, candidates: Vec<u32>, count: usize) -> Self {
        let count = count.min(candidates.len());
        let mut cores = Vec::new();
        let mut marks = Vec::new();
        for others in 0..=u8::MAX {
            // Agents that share cores start far apart: at the beginning, the half, a quarter, three quarters and so on.
            let start = candidates.len() * usize::from(others.reverse_bits()) / 256;
            for core in candidates[start..].iter().chain(&candidates[..start]) {
                if cores.len() == count {
                    return Self { cores, _marks: marks };
                }
                if !cores.contains(core)
                    && let Ok(address) = SocketAddr::from_abstract_name(format!("{prefix}-{core}-{others}"))
                    && let Ok(mark) = UnixDatagram::bind_addr(&address)
                {
                    cores.push(*core);
                    marks.push(mark);
                }
            }
        }
        Self { cores: candidates, _marks: marks }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_take_different_cores_or_start_far_apart() {
        let prefix = format!("proffer-test-{}", std::process::id());
        let claims = [2, 2, 8, 0].map(|count| Claim::take_named(&prefix, vec![0, 1, 2, 3], count));
        assert_eq!(claims.map(|claim| claim.cores), [vec![0, 1], vec![2, 3], vec![2, 3, 0, 1], vec![]]);
    }
}
