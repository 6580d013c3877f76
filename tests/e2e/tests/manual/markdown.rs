//! The pages of the manual.

use anyhow::{Context, Result, ensure};
use std::{
    fs,
    path::{Path, PathBuf},
};

/// If this variable is set, tests write the generated pages instead of comparing them.
const UPDATE: &str = "PROFFER_TEST_UPDATE_DOCS";

/// A Markdown file.
pub(crate) struct Page {
    /// Its path in the repository.
    pub(crate) path: PathBuf,
    pub(crate) parts: Vec<Part>,
}

/// A piece of a page.
pub(crate) enum Part {
    /// One line outside of code blocks.
    Line(String),
    /// A fenced code block.
    Block { language: String, text: String },
}

impl Page {
    /// The README, the changelog, the guides for contributors and on security, the list of examples and everything in `docs`.
    pub(crate) fn all() -> Result<Vec<Self>> {
        let top =
            ["README.md", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md", "examples/README.md"].map(PathBuf::from);
        top.into_iter().chain(files(Path::new("docs"), "md")?).map(|path| Self::read(&path)).collect()
    }

    pub(crate) fn read(path: &Path) -> Result<Self> {
        let text = read(path)?;
        let mut lines = text.lines();
        let mut parts = Vec::new();
        while let Some(line) = lines.next() {
            let Some(language) = line.trim_start().strip_prefix("```") else {
                parts.push(Part::Line(line.to_owned()));
                continue;
            };
            let indent = &line[..line.len() - line.trim_start().len()];
            let inside = lines.by_ref().take_while(|line| line.trim() != "```");
            let text = inside.flat_map(|line| [line.strip_prefix(indent).unwrap_or(line), "\n"]).collect();
            parts.push(Part::Block { language: language.to_owned(), text });
        }
        Ok(Self { path: path.to_owned(), parts })
    }

    /// The lines outside of code blocks.
    pub(crate) fn prose(&self) -> impl Iterator<Item = &str> {
        self.parts.iter().filter_map(|part| if let Part::Line(line) = part { Some(line.as_str()) } else { None })
    }
}

/// The root of the repository.
pub(crate) fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Reads a file of the repository.
pub(crate) fn read(path: impl AsRef<Path>) -> Result<String> {
    fs::read_to_string(root().join(&path)).with_context(|| format!("cannot read {}", path.as_ref().display()))
}

/// The files with this extension in a directory of the repository, at any depth.
pub(crate) fn files(directory: &Path, extension: &str) -> Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for entry in fs::read_dir(root().join(directory))? {
        let path = directory.join(entry?.file_name());
        if root().join(&path).is_dir() {
            found.extend(files(&path, extension)?);
        } else if path.extension().is_some_and(|end| end == extension) {
            found.push(path);
        }
    }
    found.sort();
    Ok(found)
}

/// Fails unless a generated page has this text.
pub(crate) fn check_generated(path: &str, text: &str) -> Result<()> {
    if std::env::var_os(UPDATE).is_some() {
        return Ok(fs::write(root().join(path), text)?);
    }
    let stored = read(path)?;
    let difference = stored.lines().zip(text.lines()).find(|(stored, current)| stored != current);
    let (old, new) = difference.unwrap_or_default();
    ensure!(
        stored == text,
        "{path} is outdated. To update it, run:\n{UPDATE}=1 tests/run.sh e2e is_up_to_date\n\
         - {old}\n+ {new}"
    );
    Ok(())
}
