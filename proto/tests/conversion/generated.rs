//! The copies of the generated code, from which the SDK is built outside of this workspace.

#![cfg(feature = "compile")]

use std::{env, fs, path::Path};

#[test]
fn the_copy_of_the_generated_code_is_up_to_date() {
    for name in ["proffer.v1.rs", "proffer.storage.v1.rs"] {
        let generated = fs::read(Path::new(env!("OUT_DIR")).join(name)).unwrap();
        let copy = format!("{}/generated/{name}.in", env!("CARGO_MANIFEST_DIR"));
        if env::var_os("PROFFER_TEST_UPDATE_DOCS").is_some() {
            fs::write(&copy, &generated).unwrap();
        }
        assert!(
            fs::read(&copy).unwrap() == generated,
            "{copy} is outdated; run `PROFFER_TEST_UPDATE_DOCS=1 tests/run.sh proto is_up_to_date`"
        );
    }
}
