//! Documents: what files say about services.

use super::wrong;
use crate::services::refusal::Problem;
use anyhow::Result;
use marathon_lite_api::plans::ApplyRequest;
use serde_json::Value;
use std::{
    fs, io,
    path::{Path, PathBuf},
};

/// How the names of files end that are taken from directories.
const ENDINGS: [&str; 3] = ["json", "yaml", "yml"];
/// What stands in an object that is only a list: what the server answers to questions, and what it is sent.
const LISTS: [&str; 4] = ["app", "apps", "groups", "pods"];
/// The name that stands for standard input.
const STANDARD_INPUT: &str = "-";

/// Everything that was read.
#[derive(Debug, Default)]
pub(super) struct Documents {
    files: usize,
    apps: Vec<Document>,
    groups: Vec<Document>,
    pods: Vec<Document>,
}

/// An app, a group or a pod, and where it stands.
#[derive(Debug)]
struct Document {
    /// Such as `shop.yaml, document 2`.
    source: String,
    value: Value,
}

impl Documents {
    /// Reads files, and those in directories.
    pub(super) fn read(paths: &[PathBuf]) -> Result<Self> {
        let mut documents = Self::default();
        for path in paths {
            for file in files(path)? {
                documents.files += 1;
                for document in values(&file)? {
                    documents.sort(document)?;
                }
            }
        }
        match documents.apps.len() + documents.groups.len() + documents.pods.len() {
            0 => Err(wrong(&name(&paths[0]), "it contains no document")),
            _ => Ok(documents),
        }
    }

    /// Puts a document with its like, and each element of a list.
    fn sort(&mut self, Document { source, value }: Document) -> Result<()> {
        let list = match value {
            Value::Array(elements) => elements,
            Value::Object(fields)
                if !fields.contains_key("id") && fields.keys().any(|key| LISTS.contains(&key.as_str())) =>
            {
                if let Some(other) = fields.keys().find(|key| !LISTS.contains(&key.as_str())) {
                    return Err(wrong(
                        &source,
                        format!("the document has the field /{other} of an app or a group, but no /id; add one"),
                    ));
                }
                let elements = |(_, value)| if let Value::Array(elements) = value { elements } else { vec![value] };
                fields.into_iter().flat_map(elements).collect()
            }
            Value::Object(fields) => {
                let is = |key: &str| fields.contains_key(key);
                let like = if is("containers") {
                    &mut self.pods
                } else if is("apps") || is("groups") || is("pods") {
                    &mut self.groups
                } else {
                    &mut self.apps
                };
                like.push(Document { source, value: Value::Object(fields) });
                return Ok(());
            }
            _ => return Err(wrong(&source, "must be an app, a group, a pod or a list of them")),
        };
        let is_single = list.len() == 1;
        for (index, value) in list.into_iter().enumerate() {
            let source = if is_single { source.clone() } else { format!("{source}, element {}", index + 1) };
            self.sort(Document { source, value })?;
        }
        Ok(())
    }

    /// What the server is sent.
    pub(super) fn body(&self) -> ApplyRequest {
        let values =
            |documents: &[Document]| documents.iter().map(|document| document.value.clone()).collect::<Vec<_>>();
        ApplyRequest { apps: values(&self.apps), groups: values(&self.groups), pods: values(&self.pods) }
    }

    /// Says of a problem with what was sent where it is in the files.
    pub(super) fn locate(&self, problem: Problem) -> Problem {
        let found = [("/apps(", &self.apps), ("/groups(", &self.groups), ("/pods(", &self.pods)].into_iter().find_map(
            |(lead, documents)| {
                let (index, inner) = problem.path.strip_prefix(lead)?.split_once(')')?;
                let document = documents.get(index.parse::<usize>().ok()?)?;
                Some(if inner.is_empty() { document.source.clone() } else { format!("{}: {inner}", document.source) })
            },
        );
        Problem { path: found.unwrap_or(problem.path), errors: problem.errors }
    }

    /// Where all of it was read, for people.
    pub(super) fn sources(&self) -> String {
        let first = [&self.apps, &self.groups, &self.pods].into_iter().flatten().next();
        match (self.files, first) {
            (1, Some(document)) => document.source.split(", ").next().unwrap_or_default().to_owned(),
            (files, _) => format!("{files} files"),
        }
    }
}

/// The only document of a file.
pub(in crate::services) fn single(path: &Path) -> Result<Value> {
    let mut values = values(path)?;
    match (values.pop(), values.is_empty()) {
        (Some(document), true) if document.value.is_object() => Ok(document.value),
        _ => Err(wrong(&name(path), "must contain one document; `proffer apply` takes several")),
    }
}

/// The files that a path means.
fn files(path: &Path) -> Result<Vec<PathBuf>> {
    if !path.is_dir() {
        return Ok(vec![path.to_owned()]);
    }
    let unreadable = |error: io::Error| wrong(&name(path), error);
    let entries = fs::read_dir(path).and_then(Iterator::collect::<io::Result<Vec<_>>>).map_err(unreadable)?;
    let is_document = |path: &PathBuf| path.is_file() && ENDINGS.contains(&ending(path).as_str());
    let mut files: Vec<PathBuf> = entries.into_iter().map(|entry| entry.path()).filter(is_document).collect();
    files.sort();
    if files.is_empty() {
        return Err(wrong(&name(path), "no file in it ends in .json, .yaml or .yml"));
    }
    Ok(files)
}

/// The documents of a file.
fn values(path: &Path) -> Result<Vec<Document>> {
    let name = name(path);
    let text =
        if path == Path::new(STANDARD_INPUT) { io::read_to_string(io::stdin()) } else { fs::read_to_string(path) };
    let text = text.map_err(|error| match error.kind() {
        io::ErrorKind::InvalidData => wrong(&name, "it is not saved as UTF-8; save it again with this encoding"),
        _ => wrong(&name, error),
    })?;
    let values = marathon_lite_api::documents::read(&text, &ending(path)).map_err(|error| wrong(&name, error))?;
    if let Some(path) = values.iter().find_map(marathon_lite_api::documents::without_value) {
        eprintln!("warning: {name}: {} is null, so it is left out", proffer_client::printable::lines(&path));
    }
    let is_single = values.len() == 1;
    let source = |index: usize| if is_single { name.clone() } else { format!("{name}, document {}", index + 1) };
    Ok(values.into_iter().enumerate().map(|(index, value)| Document { source: source(index), value }).collect())
}

fn ending(path: &Path) -> String {
    path.extension().unwrap_or_default().to_string_lossy().to_lowercase()
}

fn name(path: &Path) -> String {
    if path == Path::new(STANDARD_INPUT) { "standard input".to_owned() } else { path.display().to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What is read from files of these names and contents.
    fn read(files: &[(&str, &str)]) -> Result<Documents, String> {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in files {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let lead = format!("{}/", directory.path().display());
        let documents =
            Documents::read(&[directory.path().to_owned()]).map_err(|error| error.to_string().replace(&lead, ""))?;
        let short = |mut all: Vec<Document>| {
            all.iter_mut().for_each(|one| one.source = one.source.replace(&lead, ""));
            all
        };
        let Documents { files, apps, groups, pods } = documents;
        Ok(Documents { files, apps: short(apps), groups: short(groups), pods: short(pods) })
    }

    #[test]
    fn documents_of_all_kinds_are_told_apart() {
        let yaml = "id: /a\ncmd: x\n---\n# nothing\n---\nid: /g\napps: []\n---\n- id: /b\n- id: /p\n  containers: []\n";
        let json = r#"{"apps": [{"id": "/c"}], "groups": [{"id": "/h", "apps": []}]} {"app": {"id": "/d"}}"#;
        let read = read(&[("1.yaml", yaml), ("2.json", json), ("notes.txt", "?")]).unwrap();
        let ids = |documents: &[Document]| {
            let ids = documents.iter().map(|one| one.value["id"].as_str().unwrap().to_owned());
            ids.collect::<Vec<_>>().join(" ")
        };
        assert_eq!(
            (ids(&read.apps), ids(&read.groups), ids(&read.pods)),
            ("/a /b /c /d".into(), "/g /h".into(), "/p".into())
        );
        let located = |path: &str| read.locate(Problem { path: path.to_owned(), errors: Vec::new() }).path;
        assert_eq!(located("/apps(0)/cpus"), "1.yaml, document 1: /cpus");
        assert_eq!(located("/pods(0)/containers(0)/name"), "1.yaml, document 3, element 2: /containers(0)/name");
        assert_eq!(located("/dependencies"), "/dependencies");
    }

    #[test]
    fn a_yaml_file_may_start_with_a_bracket() {
        let files = [("1.yaml", "{id: /a, cmd: x}"), ("2.YML", "[{id: /b}]"), ("3.yaml", r#"{"id": "/c"}"#)];
        let apps = read(&files).unwrap().apps;
        let ids: Vec<&str> = apps.iter().map(|app| app.value["id"].as_str().unwrap()).collect();
        assert_eq!(ids, ["/a", "/b", "/c"]);
        assert!(read(&[("a.json", "{id: /a}")]).is_err());
    }

    #[test]
    fn what_cannot_be_read_is_named() {
        for (name, text, why) in [
            ("a.yaml", "id: [", "a.yaml: "),
            ("a.json", "{\"id\": }", "a.json: expected value at line 1"),
            ("a.yml", "just words", "a.yml: must be an app"),
            ("a.yaml", "apps: []\ndependencies: []", "a.yaml: the document has the field /dependencies"),
            ("a.txt", "", "no file in it ends in .json"),
        ] {
            let error = read(&[(name, text)]).unwrap_err();
            assert!(error.contains(why), "{error}");
        }
    }

    #[test]
    fn a_file_in_another_encoding_says_what_to_do() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text: Vec<u8> = "\u{feff}id: /a".encode_utf16().flat_map(u16::to_le_bytes).collect();
        fs::write(file.path(), text).unwrap();
        let error = values(file.path()).unwrap_err().to_string();
        assert!(error.ends_with(": it is not saved as UTF-8; save it again with this encoding"), "{error}");
    }
}
