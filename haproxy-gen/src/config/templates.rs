//! Reads and checks the templates of `--templates`.

use crate::haproxy::{alerts, files::Files, program::Program};
use haproxy_gen_core::{
    model::Model,
    render::{Params, Part, Rendered, Renderer, TemplateError},
};
use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::time::Instant;

/// When templates that failed are checked again. A file that they name may have been repaired.
const RETRY: Duration = Duration::from_secs(30);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("--templates: {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// A file has the name of no template.
    #[error("--templates: {} is not a template name; the names are {}", .0.display(), names())]
    Unknown(PathBuf),
    #[error("--templates")]
    Template(#[from] TemplateError),
    /// One is empty, as it is while it is being written.
    #[error("--templates: {0} is empty; to leave out that part, write {{# none #}} into the file")]
    Empty(String),
    #[error("--templates: HAProxy rejects the result: {0}")]
    Rejected(String),
    #[error("--templates: cannot check the result")]
    Unchecked(#[source] crate::Cause),
}

fn names() -> String {
    Part::ALL.map(Part::file_name).join(", ")
}

/// The operator's templates, by file name.
pub(crate) type Texts = BTreeMap<String, String>;

/// Renders with the operator's templates, or with the last good ones while those are broken.
#[derive(Debug)]
pub(crate) struct Templates {
    directory: Option<PathBuf>,
    files: Files,
    program: Program,
    /// The templates that HAProxy accepted last.
    good: Option<Texts>,
    /// The templates in use before HAProxy has accepted any.
    first: Option<Texts>,
    /// The templates that failed, and when to try them again.
    failed: Option<(Texts, Instant)>,
    fault: Option<Error>,
}

impl Templates {
    /// `good` comes from the previous run.
    pub(crate) fn new(directory: Option<PathBuf>, files: Files, program: Program, good: Option<Texts>) -> Self {
        Self { directory, files, program, good, first: None, failed: None, fault: None }
    }

    /// # Errors
    /// If the templates do not work, and no earlier ones do.
    pub(crate) async fn render(&mut self, model: &Model, params: &Params) -> Result<Rendered, Error> {
        let found = read(self.directory.as_deref());
        let Some(good) = self.good.clone() else {
            return render(self.first.insert(found?), model, params);
        };
        match found {
            Ok(texts) if texts == good => {
                self.failed = None;
                self.fault = None;
            }
            Ok(texts)
                if self.failed.as_ref().is_some_and(|(failed, until)| *failed == texts && *until > Instant::now()) => {}
            Ok(texts) => match self.check(&texts, &good, model, params).await {
                Ok(rendered) => {
                    self.good = Some(texts);
                    self.failed = None;
                    self.fault = None;
                    return Ok(rendered);
                }
                Err(fault) => {
                    self.failed = Some((texts, Instant::now() + RETRY));
                    self.fault = Some(fault);
                }
            },
            Err(fault) => {
                self.failed = None;
                self.fault = Some(fault);
            }
        }
        render(&good, model, params)
    }

    pub(crate) fn accept(&mut self) {
        self.good = self.good.take().or(self.first.take());
    }

    /// Checks failed templates again at once, because an app may have been the cause.
    pub(crate) fn retry(&mut self) {
        self.failed = None;
    }

    pub(crate) fn good(&self) -> Option<&Texts> {
        self.good.as_ref()
    }

    /// What is wrong with the templates, while earlier ones are used.
    pub(crate) fn fault(&self) -> Option<&Error> {
        self.fault.as_ref()
    }

    async fn check(&self, texts: &Texts, good: &Texts, model: &Model, params: &Params) -> Result<Rendered, Error> {
        let became_empty = |(name, text): &(&String, &String)| text.trim().is_empty() && good.get(*name) != Some(text);
        if let Some((name, _)) = texts.iter().find(became_empty) {
            return Err(Error::Empty(name.clone()));
        }
        let rendered = render(texts, model, params)?;
        let proposed = self.files.propose(&rendered).map_err(|error| Error::Unchecked(error.into()))?;
        let error_output =
            self.program.error_output(&proposed).await.map_err(|error| Error::Unchecked(error.into()))?;
        error_output.map_or(Ok(rendered), |said| Err(Error::Rejected(alerts(&said))))
    }
}

fn render(texts: &Texts, model: &Model, params: &Params) -> Result<Rendered, Error> {
    let parts = Part::ALL.into_iter().filter_map(|part| Some((part, texts.get(part.file_name())?.clone())));
    Ok(Renderer::new(parts.collect())?.render(model, params)?)
}

/// The templates in the directory, if there is one.
fn read(directory: Option<&Path>) -> Result<Texts, Error> {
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
            texts.insert(
                part.file_name().to_owned(),
                fs::read_to_string(&path).map_err(|source| failed(&path, source))?,
            );
        }
    }
    Ok(texts)
}
