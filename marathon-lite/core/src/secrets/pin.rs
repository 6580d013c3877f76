//! Writes versions into the sources of apps and pods, and finds the apps and pods that use a name.

use super::{Catalog, Name, Source};
use crate::{
    app::{EnvironmentValue, PathId, Timestamp},
    group::Root,
    json::{Refusal, Report},
    run_spec::RunSpec,
};
use std::collections::BTreeMap;

/// An app or pod uses a version.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Use {
    pub name: Name,
    pub user: PathId,
    pub version: u32,
}

impl Use {
    pub(crate) fn all_of(spec: &RunSpec) -> Vec<Self> {
        let of_source = |text: &String| {
            let Source { name, version } = Source::valid(text)?;
            Some(Self { name, user: spec.id().clone(), version: version? })
        };
        spec.secrets().values().filter_map(of_source).collect()
    }
}

/// All uses of stored secrets and configuration files.
pub fn uses(root: &Root) -> impl Iterator<Item = Use> {
    specs(root).flat_map(|spec| Use::all_of(&spec))
}

/// An app or pod that uses a name as a variable.
pub(crate) fn user_of_variable(root: &Root, name: &Name) -> Option<PathId> {
    let uses_it = |spec: &RunSpec| {
        let is_it = |value: &EnvironmentValue| {
            let EnvironmentValue::Secret(key) = value else { return false };
            spec.secrets().get(key).and_then(|text| Source::valid(text)).is_some_and(|source| source.name == *name)
        };
        match spec {
            RunSpec::App(app) => app.env.values().any(is_it),
            RunSpec::Pod(pod) => pod
                .environment
                .values()
                .chain(pod.containers.iter().flat_map(|one| one.environment.values()))
                .any(is_it),
        }
    };
    specs(root).find(uses_it).map(|spec| spec.id().clone())
}

/// Gives the sources of changed apps and pods the current version, unless they name one. [`check`] refuses the rest.
pub(crate) fn pin(before: &Root, after: &mut Root, version: Timestamp, catalog: &Catalog) {
    let pinned = |Source { name, version }: Source| {
        let version = version.or_else(|| Some(catalog.entry(&name).ok()?.current))?;
        Some(name.at(version))
    };
    for spec in after.changed_specs(before) {
        rewrite(&spec, after, version, pinned);
    }
}

/// The root in which all users of a name use this version.
pub(crate) fn move_users(root: &Root, name: &Name, to: u32, version: Timestamp) -> Root {
    let mut after = root.clone();
    for spec in specs(root) {
        rewrite(&spec, &mut after, version, |source| (source.name == *name).then(|| name.at(to)));
    }
    after
}

/// Refuses new sources that are malformed or name something that does not exist.
pub(crate) fn check(before: &Root, after: &Root, catalog: &Catalog) -> Result<(), Refusal> {
    let report = Report::default();
    for spec in after.changed_specs(before) {
        let old = RunSpec::find(before, spec.id());
        for (key, text) in spec.secrets() {
            let is_new = old.as_ref().is_none_or(|old| old.secrets().get(key) != Some(text));
            let why = match Source::parse(text).filter(|_| is_new) {
                Some(Ok(source)) => catalog.content(&source.name, source.version).err(),
                Some(Err(invalid)) => Some(invalid.to_string()),
                None => None,
            };
            if let Some(why) = why {
                report.refuse(&format!("/secrets/{key}/source"), format!("{} cannot use '{text}': {why}", spec.id()));
            }
        }
    }
    report.finish()
}

fn specs(root: &Root) -> impl Iterator<Item = RunSpec> {
    root.apps().cloned().map(RunSpec::App).chain(root.pods().cloned().map(RunSpec::Pod))
}

/// Puts an app or pod into the root with the sources that `new` gives, if any of them differs.
fn rewrite(spec: &RunSpec, root: &mut Root, version: Timestamp, new: impl Fn(Source) -> Option<String>) {
    let rewritten = |(key, text): (&String, &String)| {
        (key.clone(), Source::valid(text).and_then(&new).unwrap_or_else(|| text.clone()))
    };
    let secrets: BTreeMap<String, String> = spec.secrets().iter().map(rewritten).collect();
    if secrets == *spec.secrets() {
        return;
    }
    root.put_spec(spec.with_secrets(secrets), version);
}
