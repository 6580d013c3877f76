//! Uses every public call of the Rust SDK, with no other dependency than tokio. It only has to compile: a call is of no
//! use if the SDK does not export the types of its arguments and results.

pub mod executor;
pub mod operator;
pub mod scheduler;
pub mod task;

/// Any failure.
pub type Result<T = ()> = std::result::Result<T, Box<dyn std::error::Error>>;

#[cfg(test)]
mod tests {
    use std::{fs, path::Path};

    /// The source files in a directory and below, without their tests.
    fn sources(directory: &Path) -> String {
        let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
        // The tests of the SDK use its test world.
        let read = |path: &Path| match path.is_dir() {
            true if path.ends_with("testing") => String::new(),
            true => sources(path),
            false => fs::read_to_string(path).unwrap().split("#[cfg(test)]\nmod tests").next().unwrap().to_owned(),
        };
        paths.map(|path| read(&path)).collect()
    }

    /// The names of the documented public functions.
    fn public_calls(source: &str) -> Vec<&str> {
        let items = source.split("\n\n").filter(|item| !item.contains("#[doc(hidden)]"));
        let starts = ["pub fn ", "pub async fn ", "pub const fn "];
        let rests = items
            .flat_map(str::lines)
            .filter_map(|line| starts.iter().find_map(|start| line.trim().strip_prefix(start)));
        rests.filter_map(|rest| rest.split(['(', '<']).next()).collect()
    }

    #[test]
    fn every_public_call_is_used() {
        let here = Path::new(env!("CARGO_MANIFEST_DIR"));
        let (own, sdk) = (sources(&here.join("src")), sources(&here.join("../../frameworks/sdk/src")));
        let calls = public_calls(&sdk);
        assert!(calls.contains(&"launch") && calls.contains(&"reserve"), "{calls:?}");
        let is_used = |name: &str| [".", "::"].iter().any(|before| own.contains(&format!("{before}{name}(")));
        assert_eq!(calls.into_iter().filter(|name| !is_used(name)).collect::<Vec<_>>(), [""; 0]);
    }

    #[test]
    fn the_crate_depends_only_on_the_sdk_and_tokio() {
        let (_, dependencies) = include_str!("../Cargo.toml").split_once("[dependencies]\n").unwrap();
        assert_eq!(dependencies, "proffer-framework.workspace = true\ntokio.workspace = true\n");
    }
}
