//! Which rank of a step goes to which agent.

use crate::protocol::messages::Share;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Distribution {
    /// All ranks of an agent follow each other.
    #[default]
    Block,
    /// The agents take turns, with so many ranks at a time. Slurm calls the size 1 cyclic.
    Plane(u32),
    /// The position of each rank's agent in the job.
    Arbitrary(Vec<usize>),
}

impl Distribution {
    /// For each rank: its agent among the shares, and its number on that agent. None if the shares are not those that
    /// an arbitrary distribution needs.
    pub(super) fn places(&self, shares: &[Share]) -> Option<Vec<(u32, u32)>> {
        let blocks = (0_u32..).zip(shares).flat_map(|(node, share)| (0..share.tasks).map(move |local| (node, local)));
        let mut places: Vec<(u32, u32)> = blocks.collect();
        match self {
            Self::Block => {}
            Self::Plane(size) => places.sort_by_key(|(_, local)| *local / (*size).max(1)),
            Self::Arbitrary(nodes) => {
                let mut taken = vec![0; shares.len()];
                let place = |node: &usize| {
                    let at = shares.iter().position(|share| share.node == *node)?;
                    taken[at] += 1;
                    (taken[at] <= shares[at].tasks).then(|| (at as u32, taken[at] - 1))
                };
                return nodes.iter().map(place).collect();
            }
        }
        Some(places)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranks_follow_their_distribution() {
        let share = |node, tasks| Share { node, tasks, cpus: Vec::new(), gpus: Vec::new(), is_whole: false };
        let agents = |operation: Distribution| {
            let places = operation.places(&[share(0, 3), share(2, 2)])?;
            Some(places.iter().map(|(node, local)| format!("{node}.{local}")).collect::<Vec<_>>().join(" "))
        };
        assert_eq!(agents(Distribution::Plane(1)).unwrap(), "0.0 1.0 0.1 1.1 0.2");
        assert_eq!(agents(Distribution::Plane(2)).unwrap(), "0.0 0.1 1.0 1.1 0.2");
        assert_eq!(agents(Distribution::Arbitrary(vec![2, 0, 0, 0, 2])).unwrap(), "1.0 0.0 0.1 0.2 1.1");
        assert_eq!(agents(Distribution::Arbitrary(vec![2, 2, 2, 0, 0])), None);
    }
}
