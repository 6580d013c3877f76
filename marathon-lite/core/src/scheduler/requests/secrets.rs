//! Sets, rolls back and removes secrets and configuration files, and deploys the apps and pods that use them.

use crate::{
    app::PathId,
    deployment::{Deployment, DeploymentId},
    run_spec::RunSpec,
    scheduler::{
        Answer, Force, Marathon, Refused, View,
        deployments::{
            change::{Change, Purpose},
            take_back::Rollback,
        },
        stored::{self, Key},
    },
    secrets::{self, Content, Entry, Holds, Name, Rollout, Use, Version},
};
use access::Identity;
use std::{collections::BTreeSet, sync::Arc};

/// The most users that a refusal names.
const USERS_NAMED_MAX: usize = 5;

/// A change of a secret or configuration file.
#[derive(Debug, Clone, PartialEq)]
pub enum SecretChange {
    Set(Content),
    /// Make a kept version the current one; none: the one that the current version has replaced.
    RollBack(Option<u32>),
    Remove,
    /// Take over a name with its values from the masters, unless it is here already. It is only kept in memory.
    Take(Entry, Vec<(u32, Content)>),
    /// The masters have this state with all values, so it leaves the store once its rollout is over.
    Published(Arc<Entry>),
    /// The masters have made the change, because no app uses the name. Clients still expect a deployment.
    Unused,
}

impl Marathon {
    pub(super) fn change_secret(
        &mut self,
        caller: Option<&Identity>,
        name: &Name,
        change: SecretChange,
        force: Force,
    ) -> Result<Answer, Refused> {
        match change {
            SecretChange::Set(content) => self.set_secret(caller, name, content, force),
            SecretChange::RollBack(to) => self.roll_back_secret(caller, name, to, force),
            SecretChange::Remove => self.remove_secret(name, force == Force::Always),
            SecretChange::Take(entry, contents) => Ok(self.take_secret(name, entry, contents)),
            SecretChange::Published(entry) => Ok(self.on_published(name, &entry)),
            SecretChange::Unused => {
                let version = self.next_version();
                let deployment = self.deploy(caller, &Change::new(self.view.root.clone(), Purpose::Secret), false)?;
                Ok(Answer::Deployed { deployment, version, created: None })
            }
        }
    }

    fn take_secret(&mut self, name: &Name, entry: Entry, contents: Vec<(u32, Content)>) -> Answer {
        let known = self.view.secrets.entries.get(name).map(|known| Entry::clone(known)).unwrap_or_default();
        if known.last < entry.last {
            self.remove_from_store(name);
            self.drop_contents(name, known.versions.into_keys());
            self.view.secrets.contents.extend(contents.into_iter().map(|(number, one)| ((name.clone(), number), one)));
            self.view.secrets.entries.insert(name.clone(), Arc::new(entry));
            self.uses_of(name).iter().for_each(|(user, _)| self.queue.unblock(user));
        }
        Answer::Done
    }

    fn on_published(&mut self, name: &Name, published: &Entry) -> Answer {
        // The masters don't know which value a failed rollout has to bring back.
        let is_rolling_out = |rollout: &Rollout| self.view.deployments.contains_key(&rollout.deployment);
        let is_settled = !published.rollout.as_ref().is_some_and(is_rolling_out)
            && self.working_version(name, published) == published.current;
        if is_settled && self.view.secrets.entry(name) == Ok(published) {
            self.remove_from_store(name);
        }
        Answer::Done
    }

    fn set_secret(
        &mut self,
        caller: Option<&Identity>,
        name: &Name,
        content: Content,
        force: Force,
    ) -> Result<Answer, Refused> {
        let mut entry = self.view.secrets.entries.get(name).map(|entry| Entry::clone(entry)).unwrap_or_default();
        let current = self.view.secrets.content(name, None).ok();
        let open = |content: &Content| self.config.secrets.open(name, content).ok();
        if let Some((same, _)) = current.filter(|(_, old)| open(old).is_some_and(|old| Some(old) == open(&content))) {
            return self.roll_out(caller, name, entry, same, force);
        }
        // An app with a volume would stop its instance, and then be unable to start the next one.
        if open(&content).is_some_and(|value| value.contains(&0) || str::from_utf8(&value).is_err())
            && let Some(user) = secrets::user_of_variable(&self.view.root, name)
        {
            let why = format!("{user} uses {} as a variable, so it must be UTF-8 without zero bytes", name.in_words());
            return Err(Refused::Argument(why));
        }
        let number = entry.last + 1;
        let replaced = current.map(|_| self.working_version(name, &entry));
        let principal = caller.map(|caller| caller.principal.to_string());
        entry.last = number;
        entry.versions.insert(number, Version { created: self.wall(), principal, replaced });
        let mut needed: BTreeSet<u32> = self.uses_of(name).into_iter().map(|(_, version)| version).collect();
        needed.extend(replaced.into_iter().chain([number]));
        needed.extend(self.view.secrets.holds_on(name).map(|(version, ..)| version));
        let surplus = entry.versions.len().saturating_sub(self.config.versions_kept);
        let gone: Vec<u32> = entry.versions.keys().copied().filter(|one| !needed.contains(one)).take(surplus).collect();
        entry.versions.retain(|one, _| !gone.contains(one));
        let answer = self.roll_out(caller, name, entry, number, force)?;
        self.outbox.put(&Key::SecretValue(name.clone(), number), content.0.to_vec());
        self.view.secrets.contents.insert((name.clone(), number), content);
        self.drop_contents(name, gone);
        Ok(answer)
    }

    fn roll_back_secret(
        &mut self,
        caller: Option<&Identity>,
        name: &Name,
        to: Option<u32>,
        force: Force,
    ) -> Result<Answer, Refused> {
        let entry = self.view.secrets.entry(name).map_err(Refused::NotFound)?.clone();
        let to = to.or_else(|| entry.versions.get(&entry.current)?.replaced);
        let to = to.ok_or_else(|| Refused::Conflict(format!("{} has no earlier version", name.in_words())))?;
        self.view.secrets.content(name, Some(to)).map_err(Refused::NotFound)?;
        match &entry.rollout {
            // The instances that it has not replaced yet have the right value, and stay.
            Some(Rollout { deployment, from }) if *from == to && self.only_deploys_secrets(deployment) => {
                self.end_deployment(caller, deployment, Some(Rollback::OfSecret))
            }
            _ => self.roll_out(caller, name, entry, to, force),
        }
    }

    /// A deployment that has taken over other releases is not rolled back for a secret, because it would undo those too.
    fn only_deploys_secrets(&self, id: &DeploymentId) -> bool {
        let Some(deployment) = self.view.deployments.get(id) else { return false };
        let mut specs = deployment.affected().into_iter().filter_map(|id| RunSpec::find(&self.view.root, id));
        specs.all(|spec| self.view.has_worked(&spec) || self.view.rollback_target(&spec).is_none())
    }

    /// Makes a version the current one, and deploys it. A refusal changes nothing.
    fn roll_out(
        &mut self,
        caller: Option<&Identity>,
        name: &Name,
        mut entry: Entry,
        to: u32,
        force: Force,
    ) -> Result<Answer, Refused> {
        let version = self.next_version();
        let from = Some(self.working_version(name, &entry)).filter(|from| entry.versions.contains_key(from));
        let deployment = self.deploy_secret(caller, name, to, force)?;
        if entry.current != to {
            entry.rollout = from.map(|from| Rollout { deployment: deployment.clone(), from });
            entry.current = to;
            self.put_secret(name, entry);
        }
        Ok(Answer::Deployed { deployment, version, created: None })
    }

    /// The current version, or the one before it while the rollout is unfinished.
    fn working_version(&self, name: &Name, entry: &Entry) -> u32 {
        let is_in_use = |from: &u32| self.view.specs().any(|spec| self.version_of_fallback(&spec, name) == Some(*from));
        entry.rollout.as_ref().map(|rollout| rollout.from).filter(is_in_use).unwrap_or(entry.current)
    }

    /// The version that the old instances of an unfinished release use.
    fn version_of_fallback(&self, spec: &RunSpec, name: &Name) -> Option<u32> {
        Use::all_of(&self.view.fallback(spec)?).into_iter().find(|one| one.name == *name).map(|one| one.version)
    }

    /// After the rollback of a deployment, the values that it rolled out are no longer the current ones. It may have
    /// taken their rollout over from another deployment.
    pub(crate) fn take_back_secrets(&mut self, deployment: &Deployment) {
        let targets = deployment.affected().into_iter().filter_map(|id| RunSpec::find(&deployment.target, id));
        let uses: BTreeSet<Use> = secrets::uses(&self.view.root).collect();
        for used in targets.flat_map(|spec| Use::all_of(&spec)) {
            let Ok(entry) = self.view.secrets.entry(&used.name) else { continue };
            let Some(rollout) = entry.rollout.as_ref().filter(|_| entry.current == used.version) else { continue };
            let is_reverted = uses.contains(&Use { version: rollout.from, ..used.clone() })
                && !uses.iter().any(|one| one.name == used.name && one.version == used.version);
            // An app that only catches up with a finished rollout does not decide for other users, such as jobs.
            let has_taken_over = self.view.ended.get(&rollout.deployment).is_some_and(|one| one.failure.is_some())
                || RunSpec::find(&deployment.original, &used.user).is_some_and(|one| Use::all_of(&one).contains(&used));
            if rollout.deployment == deployment.id || (has_taken_over && is_reverted) {
                let entry = Entry { current: rollout.from, rollout: None, ..entry.clone() };
                self.put_secret(&used.name, entry);
            }
        }
    }

    pub(super) fn hold_secrets(&mut self, framework: String, holds: Holds) -> Answer {
        let key = Key::SecretHolds(framework.clone());
        if holds.is_empty() {
            if self.view.secrets.holds.remove(&framework).is_some() {
                self.outbox.remove(&key);
            }
        } else if self.view.secrets.holds.get(&framework) != Some(&holds) {
            self.outbox.put(&key, crate::stored::bytes(&serde_json::json!(holds)));
            self.view.secrets.holds.insert(framework, holds);
        }
        Answer::Done
    }

    fn remove_secret(&mut self, name: &Name, force: bool) -> Result<Answer, Refused> {
        let entry = self.view.secrets.entry(name).map_err(Refused::NotFound)?.clone();
        let users: BTreeSet<PathId> = self.uses_of(name).into_iter().map(|(user, _)| user).collect();
        if !users.is_empty() {
            let named: Vec<&str> = users.iter().take(USERS_NAMED_MAX).map(PathId::as_str).collect();
            let more = users.len() - named.len();
            let more = if more == 0 { String::new() } else { format!(" and {more} more") };
            return Err(Refused::Conflict(format!(
                "{} is used by {}{more}; change or remove them first, and wait for that deployment",
                name.in_words(),
                named.join(", ")
            )));
        }
        if let Some((version, framework, job)) = self.view.secrets.holds_on(name).next().filter(|_| !force) {
            return Err(Refused::Conflict(format!(
                "job {job} of the framework {framework} needs version {version} of {}; wait until the job has ended, \
                 cancel it, or add --force",
                name.in_words()
            )));
        }
        self.put_secret(name, Entry { last: entry.last, ..Entry::default() });
        self.drop_contents(name, entry.versions.into_keys());
        Ok(Answer::Done)
    }

    fn uses_of(&self, name: &Name) -> Vec<(PathId, u32)> {
        self.view.secret_uses().filter(|one| one.name == *name).map(|one| (one.user, one.version)).collect()
    }

    /// Stores a change with all values of its name, until the masters have it.
    fn put_secret(&mut self, name: &Name, entry: Entry) {
        if self.view.secrets.stored.insert(name.clone()).is_none() {
            for &number in entry.versions.keys() {
                if let Some(content) = self.view.secrets.contents.get(&(name.clone(), number)) {
                    self.outbox.put(&Key::SecretValue(name.clone(), number), content.0.to_vec());
                }
            }
        }
        self.outbox.put(&Key::Secret(name.clone()), stored::secret(&entry));
        self.view.secrets.entries.insert(name.clone(), Arc::new(entry));
    }

    fn remove_from_store(&mut self, name: &Name) {
        if self.view.secrets.stored.remove(name).is_some() {
            self.outbox.remove(&Key::Secret(name.clone()));
            for &number in self.view.secrets.entries.get(name).into_iter().flat_map(|entry| entry.versions.keys()) {
                self.outbox.remove(&Key::SecretValue(name.clone(), number));
            }
        }
    }

    fn drop_contents(&mut self, name: &Name, versions: impl IntoIterator<Item = u32>) {
        for version in versions {
            self.outbox.remove(&Key::SecretValue(name.clone(), version));
            self.view.secrets.contents.remove(&(name.clone(), version));
        }
    }
}

impl View {
    /// All uses of secrets and configuration files, also by working releases and by what a rollback would bring back.
    pub fn secret_uses(&self) -> impl Iterator<Item = Use> {
        let before = self.locks.keys().filter_map(|id| RunSpec::find(&self.deployment_of(id)?.original, id));
        let before = before.chain(self.specs().filter_map(|spec| self.fallback(&spec)));
        secrets::uses(&self.root).chain(before.flat_map(|spec| Use::all_of(&spec)))
    }
}

/// The secret or configuration file of which a stored object is a value.
#[must_use]
pub fn value_stored_under(key: &str) -> Option<Name> {
    match Key::parse(key)? {
        Key::SecretValue(name, _) => Some(name),
        _ => None,
    }
}
