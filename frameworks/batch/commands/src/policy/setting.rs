//! One `NAME=VALUE` of `scontrol`, `sacctmgr` or `slurm.conf`.

use crate::{Failure, options::values::TimeLimit};
use batch_api::{
    policy::{ALL_AGENTS, Time},
    slurm::hostlist,
};
use std::{fmt::Display, str::FromStr};

/// The words for "no limit".
const UNLIMITED: [&str; 4] = ["-1", "unlimited", "infinite", "none"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Setting {
    /// As it was written.
    pub(crate) name: String,
    pub(crate) operator: Operator,
    pub(crate) value: String,
}

/// `=`, `+=` or `-=`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operator {
    Set,
    Add,
    Remove,
}

/// Why a setting was not applied.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Rejected {
    /// Slurm may have it, but the policy does not.
    #[error("{setting} is not supported; {remedy}")]
    Unsupported { setting: String, remedy: String },
    #[error("{setting} is invalid; {remedy}")]
    Invalid { setting: String, remedy: String },
}

impl From<Rejected> for Failure {
    fn from(rejected: Rejected) -> Self {
        Self::Other(rejected.to_string())
    }
}

impl Display for Setting {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let sign = match self.operator {
            Operator::Set => "",
            Operator::Add => "+",
            Operator::Remove => "-",
        };
        write!(f, "{:.100}{sign}={:.100}", self.name, self.value)
    }
}

impl FromStr for Setting {
    type Err = Rejected;

    fn from_str(word: &str) -> Result<Self, Rejected> {
        let invalid = || Rejected::Invalid { setting: format!("{word:.100}"), remedy: "write NAME=VALUE".to_owned() };
        let (name, value) = word.split_once('=').filter(|(name, _)| !name.is_empty()).ok_or_else(invalid)?;
        let (name, operator) = match (name.strip_suffix('+'), name.strip_suffix('-')) {
            (Some(name), _) => (name, Operator::Add),
            (_, Some(name)) => (name, Operator::Remove),
            _ => (name, Operator::Set),
        };
        let unquoted = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
        Ok(Self { name: name.to_owned(), operator, value: unquoted.unwrap_or(value).to_owned() })
    }
}

/// The name that a word spells in any case, or else the first one that it abbreviates with at least three letters.
pub(crate) fn lookup(word: &str, names: &[&'static str]) -> Option<&'static str> {
    let abbreviates = |name: &&str| name.get(..word.len()).is_some_and(|start| start.eq_ignore_ascii_case(word));
    let exact = names.iter().copied().find(|name| name.eq_ignore_ascii_case(word));
    exact.or_else(|| names.iter().copied().filter(|_| word.len() > 2).find(abbreviates))
}

/// The items of a list with commas.
pub(crate) fn items(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|item| !item.is_empty())
}

impl Setting {
    pub(crate) fn is(&self, name: &str) -> bool {
        self.name.eq_ignore_ascii_case(name)
    }

    pub(crate) fn has_value(&self, value: &str) -> bool {
        self.value.eq_ignore_ascii_case(value)
    }

    /// Which of the supported names it has.
    pub(crate) fn key(&self, names: &[&'static str]) -> Result<&'static str, Rejected> {
        lookup(&self.name, names).ok_or_else(|| self.unsupported(format!("use {}", names.join(", "))))
    }

    pub(crate) fn unsupported(&self, remedy: impl Display) -> Rejected {
        Rejected::Unsupported { setting: self.to_string(), remedy: remedy.to_string() }
    }

    pub(crate) fn invalid(&self, remedy: impl Display) -> Rejected {
        Rejected::Invalid { setting: self.to_string(), remedy: remedy.to_string() }
    }

    /// The value of a setting that is no list.
    pub(crate) fn text(&self) -> Result<&str, Rejected> {
        if self.operator == Operator::Set { Ok(&self.value) } else { Err(self.invalid("only lists take += and -=")) }
    }

    /// A name. An empty value removes it.
    pub(crate) fn optional_text(&self) -> Result<Option<String>, Rejected> {
        Ok(Some(self.text()?).filter(|text| !text.is_empty() && *text != "-1").map(str::to_owned))
    }

    pub(crate) fn is_unlimited(&self) -> bool {
        UNLIMITED.iter().any(|word| self.has_value(word))
    }

    pub(crate) fn number<T: FromStr>(&self) -> Result<T, Rejected> {
        self.text()?.parse().map_err(|_| self.invalid("write a whole number"))
    }

    /// A number, or none for `-1` and `UNLIMITED`.
    pub(crate) fn limit<T: FromStr>(&self) -> Result<Option<T>, Rejected> {
        if self.is_unlimited() { Ok(None) } else { self.number().map(Some) }
    }

    /// A duration, or none for `-1`, `0` and `UNLIMITED`.
    pub(crate) fn time(&self) -> Result<Option<Time>, Rejected> {
        if self.is_unlimited() {
            return Ok(None);
        }
        let TimeLimit(length) = self.text()?.parse().map_err(|why| self.invalid(why))?;
        Ok(Some(length.as_secs()).filter(|seconds| *seconds > 0).map(Time))
    }

    pub(crate) fn flag(&self) -> Result<bool, Rejected> {
        match self.text()?.to_ascii_lowercase().as_str() {
            "yes" | "y" | "true" | "1" => Ok(true),
            "no" | "n" | "false" | "0" => Ok(false),
            _ => Err(self.invalid("write YES or NO")),
        }
    }

    /// Replaces, extends or shortens a list of names.
    pub(crate) fn edit_list(&self, list: &mut Vec<String>) {
        self.edit(list, items(&self.value).map(str::to_owned).collect());
    }

    /// The same for a list of hosts such as `n[1-4]`.
    pub(crate) fn edit_hosts(&self, list: &str) -> Result<String, Rejected> {
        let expand = |list| hostlist::expand(list).map_err(|why| self.invalid(why));
        if self.operator == Operator::Set && self.has_value(ALL_AGENTS) {
            return Ok(ALL_AGENTS.to_owned());
        }
        if self.operator != Operator::Set && list.eq_ignore_ascii_case(ALL_AGENTS) {
            return Err(self.invalid("the list is ALL; name all the nodes with Nodes="));
        }
        let mut hosts = expand(list)?;
        self.edit(&mut hosts, expand(&self.value)?);
        Ok(hostlist::compress(&hosts))
    }

    fn edit(&self, list: &mut Vec<String>, given: Vec<String>) {
        match self.operator {
            Operator::Set => *list = given,
            Operator::Add => list.extend(given),
            Operator::Remove => {
                let given = std::collections::BTreeSet::from_iter(given);
                list.retain(|item| !given.contains(item));
            }
        }
        let mut seen = std::collections::BTreeSet::new();
        list.retain(|item| seen.insert(item.clone()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn setting(word: &str) -> Setting {
        word.parse().unwrap()
    }

    #[test]
    fn a_whole_name_wins_over_an_abbreviation() {
        let names = ["DefaultTime", "Default"];
        let found = ["default", "DEFAULTT", "de", "déf"].map(|word| lookup(word, &names));
        assert_eq!(found, [Some("Default"), Some("DefaultTime"), None, None]);
    }

    #[test]
    fn lists_grow_and_shrink_and_numbers_do_not() {
        assert_eq!(setting("Nodes+=n[3-4]").edit_hosts("n[1-3]").unwrap(), "n[1-4]");
        assert_eq!(setting("Nodes-='n2'").edit_hosts("n[1-3]").unwrap(), "n[1,3]");
        assert!(setting("Nodes-=n2").edit_hosts("ALL").is_err());
        assert!(setting("MaxJobs+=2").limit::<u32>().is_err());
        assert_eq!(setting("MaxJobs=-1").limit::<u32>(), Ok(None));
    }
}
