//! Every operation can be measured.

use std::collections::BTreeSet;

/// Small enough for a debug build, large enough that there is something to do.
const SIZE: usize = 12;

#[test]
fn every_operation_runs_at_a_small_size_and_has_a_name_of_its_own() {
    let mut names = BTreeSet::new();
    for operation in growth::operations() {
        let cost = (operation.run)(SIZE).unwrap_or_else(|error| panic!("{}: {error:#}", operation.name));
        assert!(cost.amount() > 0.0, "{} costs nothing: {cost:?}", operation.name);
        assert!(names.insert(operation.name), "{} is there twice", operation.name);
    }
}

#[test]
fn a_whole_name_selects_one_operation_and_a_part_selects_all_that_contain_it() {
    let names = |word: &str| {
        growth::select(&[word.to_owned()]).map(|all| all.iter().map(|operation| operation.name).collect::<Vec<_>>())
    };
    assert_eq!(names("decline-offers-round").unwrap(), ["decline-offers-round"]);
    assert_eq!(names("offers-round").unwrap(), ["decline-offers-round", "decline-offers-round-cold"]);
    assert!(names("nothing").is_err());
    assert_eq!(growth::select(&[]).unwrap().len(), growth::operations().len());
}
