//! What test runners ask of a program with tests, as far as they do: this one has a `main` of its own, because it is also
//! an executor and a launcher.

use std::process::ExitCode;

/// A test's name and body.
pub(crate) type Test = (&'static str, fn() -> anyhow::Result<()>);

/// Names tests that are asynchronous functions.
macro_rules! tests {
    ($($name:ident),* $(,)?) => {
        pub(crate) const TESTS: &[crate::runner::Test] =
            &[$((stringify!($name), || harness::body::multi_thread($name()))),*];
    };
}
pub(crate) use tests;

/// Options that are followed by a word of their own.
const WITH_VALUE: [&str; 5] = ["--format", "--test-threads", "--skip", "--color", "--logfile"];

/// Lists or runs the tests.
pub(crate) fn run(arguments: &[&str], tests: &[Test]) -> ExitCode {
    let mut filters = Vec::new();
    let mut words = arguments.iter();
    while let Some(word) = words.next() {
        if WITH_VALUE.contains(word) {
            words.next();
        } else if !word.starts_with('-') {
            filters.push(*word);
        }
    }
    let exact = arguments.contains(&"--exact");
    let is_meant = |name: &str| {
        let fits = |filter: &&str| if exact { name == *filter } else { name.contains(filter) };
        !arguments.contains(&"--ignored") && (filters.is_empty() || filters.iter().any(fits))
    };
    let mut failed = 0;
    for (name, test) in tests.iter().filter(|(name, _)| is_meant(name)) {
        if arguments.contains(&"--list") {
            println!("{name}: test");
            continue;
        }
        let passed = std::panic::catch_unwind(|| harness::supervise(env!("CARGO_CRATE_NAME"), name, *test)).is_ok();
        println!("test {name} ... {}", if passed { "ok" } else { "FAILED" });
        failed += u8::from(!passed);
    }
    ExitCode::from(failed)
}
