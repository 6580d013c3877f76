//! What the driver has to look up on its machine before a model can be built.

use super::Options;
use crate::{
    labels::{BindOption, CertificatePath, FileKind, PortLabels, parse},
    source::{AppId, Apps},
};
use std::collections::{BTreeMap, BTreeSet};

/// All certificates and other files that labels name, or that ports still use. Each goes into [`Options::certificate_copies`] or into
/// [`Options::unusable_certificates`], so that one of them does not spoil the whole configuration.
#[must_use]
pub fn certificates_named(apps: &Apps, options: &Options) -> BTreeMap<String, FileKind> {
    let naming = |key: &String| key.ends_with("_SSL_CERT") || key.ends_with("_BIND_OPTIONS");
    let mut named = BTreeMap::new();
    let pending = apps.values().filter_map(|app| Some(&app.pending_release()?.1.definition));
    for app in apps.values().map(|app| &**app).chain(pending).filter(|app| app.labels.keys().any(naming)) {
        for port in parse(&app.labels, app.ports.len(), &options.policy).labels.ports.into_values() {
            let certificates = port.certificates.iter().map(|path| (FileKind::Certificate, path.as_str()));
            for (kind, path) in certificates.chain(port.bind_options.iter().filter_map(BindOption::file)) {
                let known = named.entry(path.to_owned()).or_insert(kind);
                *known = kind.min(*known);
            }
        }
    }
    named.extend(options.acme.certificates.values().map(|file| (file.clone(), FileKind::Certificate)));
    named.extend(options.owners.all_certificates().map(|file| (file.clone(), FileKind::Certificate)));
    named
}

/// The certificate files of a port. While the label names a new file that does not work, the port keeps its previous
/// files, and the reason comes with them. A port that had no certificate before then gets only the reason.
pub(super) fn certificates_of(
    app: &AppId,
    index: u32,
    labels: &PortLabels,
    options: &Options,
) -> (Vec<String>, Option<String>) {
    let named: Vec<String> = labels.certificates.iter().map(ToString::to_string).collect();
    let previous = options.owners.certificates(app, index).iter();
    let previous: Vec<&String> = previous.filter(|file| !options.unusable_certificates.contains_key(*file)).collect();
    if previous.is_empty() {
        let fault = first_fault(&labels.certificates, &options.unusable_certificates);
        return (if fault.is_some() { Vec::new() } else { named }, fault);
    }
    let fault = |file: &String| {
        let invalid = options.invalid_certificates.get(file).filter(|_| !previous.contains(&file));
        options.unusable_certificates.get(file).or(invalid).map(|why| format!("{file} cannot be used: {why}"))
    };
    let Some(why) = named.iter().find_map(fault) else { return (named, None) };
    let working = named.iter().filter(|file| fault(file).is_none());
    let kept = previous.iter().copied().filter(|file| !named.contains(file));
    (working.chain(kept).cloned().collect(), Some(why))
}

pub(super) fn copies_of(files: &[String], options: &Options) -> Vec<CertificatePath> {
    files.iter().map(|file| CertificatePath::of_copy(options.certificate_copies.get(file).unwrap_or(file))).collect()
}

/// The first of the files that has a fault, as a sentence.
pub(super) fn first_fault(files: &[CertificatePath], faults: &BTreeMap<String, String>) -> Option<String> {
    files.iter().find_map(|file| Some(format!("{file} cannot be used: {}", faults.get(file.as_str())?)))
}

/// The bind options with copies in place of the files that they name.
pub(super) fn with_copies(words: &[BindOption], options: &Options) -> Vec<BindOption> {
    let with_copy = |word: &BindOption| Some(word.with_file(options.certificate_copies.get(word.file()?.1)?));
    words.iter().map(|word| with_copy(word).unwrap_or_else(|| word.clone())).collect()
}

/// All hosts of tasks that are names. Their addresses go into [`Options::hosts`]: HAProxy resolves no names for servers
/// that it gets while it runs.
#[must_use]
pub fn hosts_named(apps: &Apps) -> BTreeSet<&str> {
    apps.values().flat_map(|app| app.tasks.values()).filter_map(|task| task.host_name()).collect()
}
