//! Host lists mean the same for placement as for the master.

pub use proto_types::host_list::{ALL_AGENTS, lists_host};

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slurm::hostlist::{expand, matches_host};

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config { rng_seed: proptest::test_runner::RngSeed::Fixed(1), cases: 2000, ..Default::default() })]
        #[test]
        fn it_agrees_with_the_expanded_list(
            list in r"n1?(\[0?[01](-1[01])?(,2)?\]){0,2}(,N2)?",
            host in r"[nN][012]{0,3}(\.lab)?",
        ) {
            let expected = expand(&list).unwrap().iter().any(|name| matches_host(name, &host));
            assert_eq!(lists_host(&list, &host), expected);
        }
    }
}
