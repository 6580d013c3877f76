//! Reads the words of a `sacctmgr` command.

use super::grants;
use crate::{
    Failure,
    policy::setting::{Setting, items, lookup},
};
use std::collections::BTreeSet;

const VERBS: [&str; 8] = ["list", "show", "add", "create", "modify", "update", "delete", "remove"];
const ENTITIES: [&str; 6] = ["accounts", "acct", "users", "associations", "qos", "clusters"];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Verb {
    List,
    Add,
    Modify,
    Delete,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Entity {
    Account,
    User,
    Association,
    Qos,
    Cluster,
}

#[derive(Debug)]
pub(super) struct Request {
    pub(super) verb: Verb,
    pub(super) entity: Entity,
    pub(super) names: BTreeSet<String>,
    /// The accounts of users or associations, in the order in which they were written.
    pub(super) accounts: Vec<String>,
    /// The users of accounts or associations.
    pub(super) users: BTreeSet<String>,
    pub(super) settings: Vec<Setting>,
    pub(super) format: Vec<String>,
    pub(super) has_associations: bool,
    /// Whether accounts are indented by their depth.
    pub(super) is_tree: bool,
}

impl Request {
    pub(super) const fn new(verb: Verb, entity: Entity) -> Self {
        Self {
            verb,
            entity,
            names: BTreeSet::new(),
            accounts: Vec::new(),
            users: BTreeSet::new(),
            settings: Vec::new(),
            format: Vec::new(),
            has_associations: false,
            is_tree: false,
        }
    }

    pub(super) fn read(words: &[String]) -> Result<Self, Failure> {
        let known = |position: usize, names: &[&'static str]| {
            let word = words.get(position).map_or("", String::as_str);
            let more = if position == 0 { ", dump, load" } else { "" };
            let unknown = || Failure::Other(format!("invalid keyword: '{word:.100}'; use {}{more}", names.join(", ")));
            lookup(word, names).ok_or_else(unknown)
        };
        let verb = match known(0, &VERBS)? {
            "list" | "show" => Verb::List,
            "add" | "create" => Verb::Add,
            "modify" | "update" => Verb::Modify,
            _ => Verb::Delete,
        };
        let entity = match known(1, &ENTITIES)? {
            "accounts" | "acct" => Entity::Account,
            "users" => Entity::User,
            "associations" => Entity::Association,
            "qos" => Entity::Qos,
            _ => Entity::Cluster,
        };
        let mut request = Self::new(verb, entity);
        let mut is_after_set = false;
        for word in &words[2..] {
            match word.to_ascii_lowercase().as_str() {
                "where" => is_after_set = false,
                "set" => is_after_set = verb == Verb::Modify,
                "withassoc" | "withassociations" => request.has_associations = true,
                "tree" => request.is_tree = true,
                "withdeleted" | "withcoord" | "wopl" | "woplimits" => {}
                _ if is_after_set => request.settings.push(word.parse()?),
                _ if word.contains('=') => request.read_condition(word.parse()?)?,
                _ => request.names.extend(items(word).map(str::to_owned)),
            }
        }
        request.settings = request.settings.into_iter().flat_map(grants::without_signs).collect();
        Ok(request)
    }

    /// Reads a condition, or a setting of something new.
    fn read_condition(&mut self, setting: Setting) -> Result<(), Failure> {
        // An empty item stays, so that `user=$UNSET` matches nothing.
        let values = setting.value.split(',').map(|item| item.trim().to_owned());
        match (lookup(&setting.name, &["Names", "Accounts", "Acct", "Users", "Clusters", "Format"]), self.entity) {
            (Some("Names"), _) | (Some("Accounts" | "Acct"), Entity::Account) | (Some("Users"), Entity::User) => {
                self.names.extend(values);
            }
            (Some("Accounts" | "Acct"), Entity::User | Entity::Association) => self.accounts.extend(values),
            (Some("Users"), Entity::Account | Entity::Association) if self.verb == Verb::List => {
                self.users.extend(values);
            }
            // There is one cluster, whatever scripts call it.
            (Some("Clusters"), _) => {}
            (Some("Format"), _) => self.format.push(setting.value),
            _ if self.verb == Verb::Add => self.settings.push(setting),
            _ => return Err(setting.unsupported("select by name or account, and write changes after `set`").into()),
        }
        Ok(())
    }
}
