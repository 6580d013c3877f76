//! The operator's own templates.

use haproxy_gen_core::render::{Part, Renderer, TemplateError};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

/// Why templates cannot be used.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    /// The directory or a file in it cannot be read.
    #[error("--templates: {}", path.display())]
    Read {
        /// Which.
        path: PathBuf,
        /// Why.
        #[source]
        source: io::Error,
    },
    /// A file has the name of no template.
    #[error("--templates: {} is not a template name; the names are {}", .0.display(), names())]
    Unknown(PathBuf),
    /// One does not read, or gives something that is no configuration.
    #[error("--templates")]
    Template(#[from] TemplateError),
}

fn names() -> String {
    Part::ALL.map(Part::file_name).join(", ")
}

/// The templates as they are now; ours where the directory has none, or is none.
pub(crate) fn read(directory: Option<&Path>) -> Result<Renderer, Error> {
    let mut texts = BTreeMap::new();
    if let Some(directory) = directory {
        let failed = |path: &Path, source| Error::Read { path: path.to_owned(), source };
        for entry in fs::read_dir(directory).map_err(|source| failed(directory, source))? {
            let path = entry.map_err(|source| failed(directory, source))?.path();
            if path.extension().is_none_or(|extension| extension != "cfg") {
                continue;
            }
            let part = Part::ALL.into_iter().find(|part| path.file_name().is_some_and(|name| name == part.file_name()));
            let part = part.ok_or_else(|| Error::Unknown(path.clone()))?;
            texts.insert(part, fs::read_to_string(&path).map_err(|source| failed(&path, source))?);
        }
    }
    Ok(Renderer::new(texts)?)
}
