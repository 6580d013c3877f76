//! `sacctmgr load`, which applies a dump completely or not at all.

use super::{
    change::{edit_account, edit_qos, edit_root, edit_user, keeping_defaults_usable},
    grants,
    request::{Entity, Request, Verb},
    root::ROOT,
    unstored,
};
use crate::{
    Failure,
    policy::setting::{Operator, Setting, lookup},
};
use batch_api::policy::Policy;
use std::collections::{BTreeMap, BTreeSet};

/// The largest dump, in bytes. A policy has at most a quarter of this.
pub(super) const BYTES_MAX: u64 = 4 << 20;

/// A line that defines something.
struct Entry {
    number: usize,
    name: String,
    /// The account in the last `Parent` line, and the number of that line.
    parent: (String, usize),
    request: Request,
}

pub(super) struct File {
    entries: Vec<Entry>,
    /// One warning for each kind of setting that is not stored.
    pub(super) warnings: Vec<String>,
}

impl File {
    pub(super) fn read(text: &str, is_secured: bool) -> Result<Self, Failure> {
        let mut entries = Vec::new();
        let mut warnings = BTreeMap::new();
        let mut parent = (ROOT.to_owned(), 0);
        for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim)) {
            if line.is_empty() || line.starts_with('#') {
                continue;
            }
            let (entity, name, settings) = read_line(line).map_err(|why| at(number, why))?;
            let Some(entity) = entity else {
                parent = (name, number);
                continue;
            };
            let mut request = Request { settings, ..Request::new(Verb::Modify, entity) };
            for warning in unstored::remove(&mut request, is_secured) {
                warnings.entry(warning.split('=').next().unwrap_or_default().to_owned()).or_insert(warning);
            }
            entries.push(Entry { number, name, parent: parent.clone(), request });
        }
        if entries.is_empty() {
            return Err(Failure::Other("the file has no accounts, users or QOS".to_owned()));
        }
        // Lines may name a QOS or a default account that follows.
        entries.sort_by_key(|entry| (entry.request.entity != Entity::Qos, entry.request.entity == Entity::User));
        Ok(Self { entries, warnings: warnings.into_values().collect() })
    }

    /// Adds what is new, and changes what exists. With `is_clean`, all other accounts and users go.
    pub(super) fn apply(&self, policy: &mut Policy, is_clean: bool) -> Result<(), Failure> {
        if is_clean {
            (policy.accounts, policy.users) = Default::default();
        }
        keeping_defaults_usable(policy, |policy| {
            let mut users: BTreeMap<&str, Vec<&Entry>> = BTreeMap::new();
            for entry in &self.entries {
                entry.require_parent(policy)?;
                match entry.request.entity {
                    Entity::User => users.entry(&entry.name).or_default().push(entry),
                    _ => entry.apply(policy).map_err(|why| at(entry.number, why))?,
                }
            }
            users.into_values().try_for_each(|entries| apply_user(policy, &entries))
        })
    }
}

impl Entry {
    fn require_parent(&self, policy: &Policy) -> Result<(), Failure> {
        let (name, number) = &self.parent;
        let exists = name == ROOT || self.request.entity == Entity::Qos || policy.accounts.contains_key(name);
        if exists { Ok(()) } else { Err(at(*number, format!("account {name:.100} does not exist"))) }
    }

    fn apply(&self, policy: &mut Policy) -> Result<(), Failure> {
        let verb = |exists| if exists { Verb::Modify } else { Verb::Add };
        let entity = self.request.entity;
        let mut settings = self.request.settings.clone();
        match entity {
            Entity::Qos => {
                let verb = verb(policy.qos.contains_key(&self.name));
                edit_qos(policy, &Request { settings, ..Request::new(verb, entity) }, &self.name)
            }
            Entity::Account if self.name != ROOT => {
                settings.push(Setting {
                    name: "Parent".to_owned(),
                    operator: Operator::Set,
                    value: self.parent.0.clone(),
                });
                let verb = verb(policy.accounts.contains_key(&self.name));
                edit_account(policy, &Request { settings, ..Request::new(verb, entity) }, &self.name)
            }
            _ => edit_root(policy, &self.request),
        }
    }

    /// Its settings in a form that can be compared, without those that say nothing about one account.
    fn association(&self) -> BTreeSet<String> {
        let all = self.request.settings.iter().map(|setting| setting.to_string().to_ascii_lowercase());
        all.filter(|one| one != "fairshare=1" && !one.starts_with("defaultaccount=") && !one.starts_with("adminlevel="))
            .collect()
    }
}

/// Applies all lines of one user.
fn apply_user(policy: &mut Policy, entries: &[&Entry]) -> Result<(), Failure> {
    let Entry { name, number: first, .. } = entries[0];
    if let Some(other) = entries.iter().find(|entry| entry.association() != entries[0].association()) {
        let why = format!(
            "the settings of {name:.100} differ from line {first}, but a user's settings apply in all accounts"
        );
        return Err(at(other.number, why));
    }
    for Entry { number, parent: (account, _), .. } in entries {
        if !policy.accounts.get(account).is_some_and(|account| account.users.contains(name)) {
            let request = Request { accounts: vec![account.clone()], ..Request::new(Verb::Add, Entity::User) };
            edit_user(policy, &request, name).map_err(|why| at(*number, why))?;
        }
    }
    entries.iter().try_for_each(|entry| edit_user(policy, &entry.request, name).map_err(|why| at(entry.number, why)))
}

fn at(number: usize, why: impl std::fmt::Display) -> Failure {
    Failure::Other(format!("line {number}: {why}"))
}

/// Reads `KIND - NAME:SETTING=VALUE:...`. A `Parent` line has no entity.
fn read_line(line: &str) -> Result<(Option<Entity>, String, Vec<Setting>), String> {
    let (kind, rest) = line.split_once('-').unwrap_or_default();
    let entity = match lookup(kind.trim(), &["Cluster", "Machine", "QOS", "Parent", "Account", "Project", "User"]) {
        Some("Cluster" | "Machine") => Some(Entity::Cluster),
        Some("QOS") => Some(Entity::Qos),
        Some("Parent") => None,
        Some("User") => Some(Entity::User),
        Some(_) => Some(Entity::Account),
        None => return Err("write Cluster, QOS, Parent, Account or User, a dash and a name".to_owned()),
    };
    let fields = fields(rest)?;
    let given = fields[1..].iter().filter(|field| !field.is_empty()).map(|field| field.parse::<Setting>());
    let settings: Vec<Setting> = given.collect::<Result<_, _>>().map_err(|why| why.to_string())?;
    Ok((entity, fields[0].clone(), settings.into_iter().flat_map(grants::without_signs).collect()))
}

/// The parts between colons, without their quotes. There is at least one.
fn fields(text: &str) -> Result<Vec<String>, String> {
    let mut fields = Vec::new();
    let mut field = String::new();
    let mut quote = None;
    for one in text.chars() {
        match (quote, one) {
            (Some(open), _) if open == one => quote = None,
            (None, '\'' | '"') => quote = Some(one),
            (None, ':') => fields.push(std::mem::take(&mut field).trim().to_owned()),
            (None, '#') => break,
            _ => field.push(one),
        }
    }
    fields.push(field.trim().to_owned());
    quote.map_or(Ok(fields), |_| Err("a quote is not closed".to_owned()))
}
