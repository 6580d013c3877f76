//! Finds the user's own modules that a Python program imports, without running it.

use std::path::{Path, PathBuf};

/// The files that the `import` lines of a file in `directory` may mean. `roots` are where absolute names start.
pub(super) fn imported(code: &str, directory: &Path, roots: &[PathBuf]) -> Vec<PathBuf> {
    code.lines().flat_map(names).flat_map(|name| files(&name, directory, roots)).collect()
}

/// The existing files of a module and of the packages above it.
pub(super) fn files(name: &str, directory: &Path, roots: &[PathBuf]) -> Vec<PathBuf> {
    let below = name.trim_start_matches('.');
    let starts: Vec<&Path> = match name.len() - below.len() {
        0 => roots.iter().map(PathBuf::as_path).collect(),
        dots => directory.ancestors().nth(dots - 1).into_iter().collect(),
    };
    let mut found = Vec::new();
    for start in starts {
        let mut path = start.to_owned();
        for part in below.split('.').filter(|part| !part.is_empty()) {
            path.push(part);
            found.extend([path.with_extension("py"), path.join("__init__.py")].into_iter().filter(|one| one.is_file()));
        }
    }
    found
}

/// The dotted names in one line. What follows `from package import` may be modules too.
fn names(line: &str) -> Vec<String> {
    let words: Vec<&str> = line.split([' ', '\t', ',', ';', '(', ')']).filter(|word| !word.is_empty()).collect();
    match words[..] {
        ["import", ref names @ ..] => names.iter().map(|name| (*name).to_owned()).collect(),
        ["from", package, "import", ref names @ ..] => {
            let dot = if package.ends_with('.') { "" } else { "." };
            names.iter().chain(&[""]).map(|name| format!("{package}{dot}{name}")).collect()
        }
        _ => Vec::new(),
    }
}
