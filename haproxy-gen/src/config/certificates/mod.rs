//! Certificates and other files that labels and the operator name.
//!
//! HAProxy never reads these files. It gets a copy that it has accepted on its own, so a broken file cannot reach it.

mod content;
mod copies;

pub(crate) use copies::Copies;

use crate::haproxy::{
    alerts,
    files::{self, Files},
    program::{self, Program},
};
use content::{Content, FileStamp, files_in, stamp};
use haproxy_gen_core::{
    certificates::{Certificate, Version, choose},
    labels::FileKind,
    model,
    render::Rendered,
    source::Digest,
};
use proffer_client::exit::chain;
use proto_types::time::Wall;
use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
    time::Duration,
};
use tokio::time::Instant;

/// How long a certificate is still served after its removal from a directory. A renewal may remove it for a moment.
const REMOVAL_DELAY: Duration = Duration::from_secs(60);

/// The configuration in which HAProxy checks new copies.
const CHECK: &str = "certificate-check.cfg";

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error("cannot read {path}")]
    Read { path: String, source: io::Error },
    #[error("{0}")]
    Incomplete(&'static str),
    #[error("cannot copy the file into --dir")]
    CopyFile(#[source] io::Error),
    #[error("cannot copy it into --dir")]
    CopyDirectory(#[source] io::Error),
    #[error("HAProxy rejects the file: {0}")]
    Rejected(String),
    /// None of a name's files has a good version. This is the first one's fault.
    #[error("{0}")]
    NoGoodVersion(String),
    #[error(transparent)]
    Files(#[from] files::Error),
    #[error(transparent)]
    Program(#[from] program::Error),
}

#[derive(Debug)]
pub(crate) struct Certificates {
    files: Files,
    program: Program,
    copies: Copies,
    /// The last good version of each file.
    served: BTreeMap<String, Version>,
    seen: BTreeMap<String, Seen>,
    states: Vec<Certificate>,
}

/// What a file contained when it last changed.
#[derive(Debug)]
struct Seen {
    /// None: the check failed for another reason than the content, and is repeated.
    stamp: Option<FileStamp>,
    changed_at: Instant,
    found: Result<Version, Error>,
}

impl Certificates {
    /// `served` comes from the previous run.
    pub(crate) fn new(files: Files, program: Program, served: BTreeMap<String, Version>) -> Self {
        let copies = Copies::in_directory(files.directory());
        Self { files, program, copies, served, seen: BTreeMap::new(), states: Vec::new() }
    }

    /// Checks the named files and directories, and writes into `options` what HAProxy gets for each.
    pub(crate) async fn update(&mut self, named: &BTreeMap<String, FileKind>, options: &mut model::Options) {
        self.served.retain(|_, version| self.copies.has(&version.copy));
        let members: Vec<BTreeSet<String>> = named.keys().map(|name| self.members(name)).collect();
        let kinds =
            members.iter().zip(named.values()).flat_map(|(files, kind)| files.iter().map(move |file| (file, *kind)));
        self.read_changed(&kinds.collect()).await;
        let now = Wall(proffer_client::datetime::now());
        let state = |(file, seen): (&String, &Seen)| {
            choose(file, self.served.get(file), seen.found.as_ref().map_err(|error| chain(error)), now)
        };
        let mut states: BTreeMap<&String, Certificate> = self.seen.iter().map(|one| (one.0, state(one))).collect();
        self.served = states.values().filter_map(|state| Some((state.file.clone(), state.served.clone()?))).collect();

        options.certificate_copies.clear();
        options.unusable_certificates.clear();
        options.invalid_certificates.clear();
        for (name, files) in named.keys().zip(&members) {
            match self.copy_of(name, files, &states) {
                Ok(path) => options.certificate_copies.insert(name.clone(), path),
                Err(why) => options.unusable_certificates.insert(name.clone(), chain(&why)),
            };
            let invalid = self.served.get(name).and_then(|version| version.fault(now));
            options.invalid_certificates.extend(invalid.map(|why| (name.clone(), why)));
        }
        // The report about the label, or HAProxy's own complaint, covers a name that never worked.
        states.retain(|file, _| !options.unusable_certificates.contains_key(*file));
        // A removal from a directory is usually intended.
        for state in states.values_mut().filter(|state| !named.contains_key(&state.file) && is_removed(&state.file)) {
            state.fault = None;
        }
        for file in options.acme.certificates.values() {
            if let Some(state) = states.get_mut(file) {
                state.by_acme = true;
            }
        }
        self.states = states.into_values().collect();
    }

    /// The paths that HAProxy gets for the names of `--certificate`, after [`Self::update`].
    ///
    /// A line of its configuration has at most 64 words, so all copies go into one directory. A name that never worked has
    /// no copy. HAProxy then gets the original, and keeps its previous configuration if it rejects that.
    pub(crate) fn default_paths(&self, names: &[String], options: &model::Options) -> Vec<String> {
        let (usable, unusable): (Vec<&String>, Vec<&String>) =
            names.iter().partition(|name| options.certificate_copies.contains_key(*name));
        let files = usable.iter().flat_map(|name| self.members(name));
        let copies: Vec<&str> = files.filter_map(|file| Some(self.served.get(&file)?.copy.as_str())).collect();
        match (!copies.is_empty()).then(|| self.copies.join_in_order(&copies)).transpose() {
            Ok(joined) => joined.into_iter().chain(unusable.into_iter().cloned()).collect(),
            Err(error) => {
                tracing::warn!(%error, "cannot join the certificates in --dir, so HAProxy gets them one by one");
                names.iter().map(|name| options.certificate_copies.get(name).unwrap_or(name).clone()).collect()
            }
        }
    }

    pub(crate) fn states(&self) -> &[Certificate] {
        &self.states
    }

    /// The last good versions, for the next run.
    pub(crate) fn served(&self) -> &BTreeMap<String, Version> {
        &self.served
    }

    /// Changes whenever a file does that has no copy.
    pub(crate) fn stamps(&self, names: &[String]) -> Digest {
        let is_named = |file: &str| names.iter().any(|name| Path::new(file).starts_with(name));
        let without_copy = self.seen.iter().filter(|(file, _)| is_named(file) && !self.served.contains_key(*file));
        Digest::of(&without_copy.map(|(file, seen)| (file, seen.stamp)).collect::<Vec<_>>())
    }

    /// Removes the copies that neither a named file nor the configuration on disk needs.
    pub(crate) fn prune(&self, written: &Rendered, options: &model::Options) {
        let found = self.seen.values().filter_map(|seen| seen.found.as_ref().ok());
        let needed: BTreeSet<&str> = self.served.values().chain(found).map(|version| version.copy.as_str()).collect();
        let list = written.certificates.as_ref().map_or("", |(_, list)| list);
        let is_named = |copy: &str| options.certificate_copies.values().any(|path| path.ends_with(copy));
        self.copies.retain(|copy| {
            needed.contains(copy) || is_named(copy) || written.config.contains(copy) || list.contains(copy)
        });
    }

    /// The files that a name stands for: itself, or the certificates in it if it is or was a directory.
    fn members(&self, name: &str) -> BTreeSet<String> {
        let mut files = files_in(name).unwrap_or_default();
        // The last certificates of a directory stay for good, because HAProxy needs one.
        let are_last = files.is_empty();
        let is_gone = |seen: &Seen| seen.found.is_err() && seen.changed_at.elapsed() > REMOVAL_DELAY;
        let earlier =
            self.served.range(name.to_owned()..).map(|(file, _)| file).take_while(|file| file.starts_with(name));
        let earlier = earlier.filter(|file| Path::new(file).parent() == Some(Path::new(name)));
        files.extend(earlier.filter(|file| are_last || !self.seen.get(*file).is_some_and(is_gone)).cloned());
        if files.is_empty() { [name.to_owned()].into() } else { files }
    }

    /// Copies the files that have changed, and lets HAProxy check the copies.
    async fn read_changed(&mut self, files: &BTreeMap<&String, FileKind>) {
        self.seen.retain(|file, _| files.contains_key(file));
        let mut unchecked = Vec::new();
        for (&file, &kind) in files {
            let stamp = stamp(file);
            let has_copy = |seen: &Seen| !seen.found.as_ref().is_ok_and(|version| !self.copies.has(&version.copy));
            if self.seen.get(file).is_some_and(|seen| seen.stamp == Some(stamp) && has_copy(seen)) {
                continue;
            }
            let mut stamp = Some(stamp);
            let found = Content::read(file).and_then(|content| {
                let copy = self.copies.store(file, &content).inspect_err(|_| stamp = None);
                let copy = copy.map_err(Error::CopyFile)?;
                Ok(Version { copy, validity: content.validity().filter(|_| kind == FileKind::Certificate) })
            });
            let new = found.as_ref().ok().filter(|version| self.served.get(file) != Some(version));
            unchecked.extend(new.map(|version| (file, kind, self.copies.file(&version.copy))));
            self.seen.insert(file.clone(), Seen { stamp, changed_at: Instant::now(), found });
        }
        // One check for all is much faster, and usually enough.
        if unchecked.len() > 1 && matches!(self.error_output(&unchecked).await, Ok(None)) {
            return;
        }
        for one in unchecked.chunks(1) {
            let (file, _, copy) = &one[0];
            let verdict = self.error_output(one).await;
            let Some(seen) = self.seen.get_mut(*file) else { continue };
            match verdict {
                Ok(None) => {}
                Ok(Some(said)) => seen.found = Err(Error::Rejected(reason(&said, copy, file))),
                Err(why) => {
                    seen.found = Err(why);
                    seen.stamp = None;
                }
            }
        }
    }

    /// What HAProxy says against these copies. A check opens no port and no connection.
    async fn error_output(&self, copies: &[(&String, FileKind, String)]) -> Result<Option<String>, Error> {
        let mut config = "defaults\n  timeout connect 1s\n  timeout client 1s\n  timeout server 1s\n".to_owned();
        for (number, (_, kind, copy)) in copies.iter().enumerate() {
            let (bind, server) = match kind {
                FileKind::Certificate => (format!("ssl crt {copy}"), String::new()),
                FileKind::Authorities => (String::new(), format!("ssl verify none ca-file {copy}")),
                FileKind::Revocations => (String::new(), format!("ssl verify none crl-file {copy}")),
            };
            let lines =
                format!("listen check{number}\n  bind 127.0.0.1:1 {bind}\n  server none 127.0.0.1:1 {server}\n");
            config.push_str(&lines);
        }
        self.files.write(CHECK, &config)?;
        Ok(self.program.error_output(&self.files.directory().join(CHECK)).await?)
    }

    /// The path that HAProxy gets for a name, or why there is none.
    fn copy_of(
        &self,
        name: &String,
        files: &BTreeSet<String>,
        states: &BTreeMap<&String, Certificate>,
    ) -> Result<String, Error> {
        let copy = |file| self.served.get_key_value(file).map(|(file, version)| (file.as_str(), version.copy.as_str()));
        let copies: Vec<(&str, &str)> = files.iter().filter_map(copy).collect();
        match copies[..] {
            [] => Err(Error::NoGoodVersion(
                files.iter().find_map(|file| states.get(file)?.fault.clone()).unwrap_or_default(),
            )),
            [(file, copy)] if file == name => Ok(self.copies.file(copy)),
            _ => self.copies.join(name, &copies).map_err(Error::CopyDirectory),
        }
    }
}

/// Whether the file is gone from a directory that still has other certificates.
fn is_removed(file: &str) -> bool {
    let path = Path::new(file);
    let has_others = |directory: &Path| files_in(&directory.to_string_lossy()).is_ok_and(|files| !files.is_empty());
    path.symlink_metadata().is_err() && path.parent().is_some_and(has_others)
}

/// HAProxy's first complaint, without the place in a configuration that the operator never sees.
fn reason(said: &str, copy: &str, file: &str) -> String {
    let alerts = alerts(said);
    let first = alerts.split("; ").next().unwrap_or_default();
    first.rsplit("' : ").next().unwrap_or_default().trim_end_matches('.').replace(copy, file)
}
