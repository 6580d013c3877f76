//! A host name belongs to the top-level group that used it first, so that no other group can take its traffic.
//! haproxy-gen has the same rule.

use super::Root;
use crate::{app::AppDefinition, json::Report};
use imbl::OrdMap;
use std::collections::BTreeMap;

/// The first label of a name that stands for all names of its domain.
const WILDCARD: &str = "*";

/// Apps with the same value of this label share their traffic, so the value is protected like a host name.
const DEPLOYMENT_GROUP: &str = "HAPROXY_DEPLOYMENT_GROUP";

/// A group's use of a name. The order of the fields keeps the names of a domain together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct NameUse {
    /// None for the name of a blue/green deployment.
    domain: Option<String>,
    first_label: String,
    /// Empty for the apps that are directly in the root.
    group: String,
}

/// How many apps of each group use each name. A clone shares everything with its original.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct HostNames(OrdMap<NameUse, u32>);

impl HostNames {
    /// Counts the names of an app that was added or taken away.
    pub(super) fn count(&mut self, app: &AppDefinition, added: bool) {
        for name in names(app).into_keys() {
            match (self.0.get(&name).copied().unwrap_or(0), added) {
                (uses, true) => self.0.insert(name, uses + 1),
                (0 | 1, false) => self.0.remove(&name),
                (uses, false) => self.0.insert(name, uses - 1),
            };
        }
    }

    /// The uses of one name of `wanted`'s domain, or of all its names.
    fn uses<'a>(&'a self, wanted: &'a NameUse, label: Option<&'a str>) -> impl Iterator<Item = &'a NameUse> {
        let first_label = label.unwrap_or_default().to_owned();
        let first = NameUse { domain: wanted.domain.clone(), first_label, group: String::new() };
        let uses = self.0.range(first..).map(|(other, _)| other);
        uses.take_while(move |other| other.domain == wanted.domain && label.is_none_or(|it| it == other.first_label))
    }

    /// The use by another group that rules out a new one.
    fn rival<'a>(&'a self, wanted: &'a NameUse, before: &Self) -> Option<&'a NameUse> {
        // Of two groups that ask in one request, the first by name wins.
        let is_earlier = |other: &&NameUse| {
            other.group != wanted.group && (before.0.contains_key(*other) || other.group < wanted.group)
        };
        let same = self.uses(wanted, Some(&wanted.first_label)).find(is_earlier);
        if same.is_some() || wanted.domain.is_none() {
            return same;
        }
        if wanted.first_label == WILDCARD {
            return self.uses(wanted, None).find(is_earlier);
        }
        let shares_wildcard = before.uses(wanted, Some(WILDCARD)).any(|other| other.group == wanted.group);
        self.uses(wanted, Some(WILDCARD)).find(is_earlier).filter(|_| !shares_wildcard)
    }
}

/// Refuses the names that are new to a group although another group has them. Groups that already share a name keep it.
pub(super) fn check(before: &Root, after: &Root, fallbacks: &[&AppDefinition], report: &Report) {
    let [earlier, later] = [before, after].map(|root| {
        let mut names = root.host_names.clone();
        fallbacks.iter().for_each(|app| names.count(app, true));
        names
    });
    for app in after.changed_apps(before).into_iter().filter_map(|change| change.after) {
        for (name, label) in names(&app).into_iter().filter(|(name, _)| !earlier.0.contains_key(name)) {
            let Some(rival) = later.rival(&name, &earlier) else { continue };
            let why = format!(
                "{} cannot use {name}, because {rival} belongs to the group /{}; choose another name, or move the app \
                 into that group",
                app.id, rival.group
            );
            report.refuse(&format!("/labels/{label}"), why);
        }
    }
}

impl std::fmt::Display for NameUse {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self.domain.as_deref() {
            None | Some("") => f.write_str(&self.first_label),
            Some(domain) => write!(f, "{}.{domain}", self.first_label),
        }
    }
}

/// The names of an app as haproxy-gen reads them, each with its label.
pub(super) fn names(app: &AppDefinition) -> BTreeMap<NameUse, &str> {
    let name = |domain: Option<&str>, first_label: &str| NameUse {
        domain: domain.map(str::to_owned),
        first_label: first_label.to_owned(),
        group: app.id.top_level_group().unwrap_or_default().to_owned(),
    };
    let mut names = BTreeMap::new();
    for (label, value) in &app.labels {
        if label == DEPLOYMENT_GROUP && !value.trim().is_empty() {
            names.insert(name(None, &value.trim().trim_matches('/').replace('/', "_")), label.as_str());
        } else if label.strip_prefix("HAPROXY_").and_then(|rest| rest.strip_suffix("_VHOST")).is_some_and(is_number) {
            let words = value.split(|letter: char| letter == ',' || letter.is_whitespace());
            for host in words.filter(|word| !word.is_empty()).map(normalised) {
                let (first_label, domain) = host.split_once('.').unwrap_or((&host, ""));
                names.insert(name(Some(domain), first_label), label.as_str());
            }
        }
    }
    names
}

/// A host name in lower case, without a port and a final dot.
fn normalised(text: &str) -> String {
    let host = text.rsplit_once(':').filter(|(_, port)| is_number(port)).map_or(text, |(host, _)| host);
    host.strip_suffix('.').unwrap_or(host).to_ascii_lowercase()
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        app::{PathId, Timestamp},
        capabilities::Capabilities,
        group::finalize,
    };
    use proptest::prelude::*;
    use std::sync::Arc;

    /// The tree with these apps and host names put into it, unchecked.
    fn with(before: &Root, label: &str, apps: &[(&str, &str)]) -> Root {
        let mut root = before.clone();
        for (id, value) in apps {
            let mut app = AppDefinition::new(PathId::parse(id).unwrap());
            app.labels.insert(label.to_owned(), (*value).to_owned());
            root.put_app(Arc::new(app), Timestamp::default());
        }
        root
    }

    fn refusal_of(label: &str, stored: &[(&str, &str)], submitted: &[(&str, &str)]) -> String {
        let before = with(&Root::new(Timestamp::default()), label, stored);
        let after = with(&before, label, submitted);
        let result = finalize(&before, after, Timestamp::from_millis(1), &Capabilities::default());
        result.err().map(|why| why.to_string()).unwrap_or_default()
    }

    fn refusal(stored: &[(&str, &str)], submitted: &[(&str, &str)]) -> String {
        refusal_of("HAPROXY_0_VHOST", stored, submitted)
    }

    #[test]
    fn a_host_name_is_refused_to_other_groups_in_any_spelling() {
        let shop = [("/shop/web", "shop.org")];
        assert_eq!(
            refusal(&shop, &[("/blog/web", "shop.org")]),
            "/labels/HAPROXY_0_VHOST: /blog/web cannot use shop.org, because shop.org belongs to the group /shop; \
             choose another name, or move the app into that group"
        );
        for name in ["Shop.ORG.", "a.org, shop.org:8080", "a.org shop.org\r\n", "*.org"] {
            assert!(refusal(&shop, &[("/web", name)]).contains("belongs to the group /shop"), "{name}");
        }
        assert_eq!(refusal(&shop, &[("/shop/eu/api", "shop.org *.org"), ("/blog/web", "blog.shop.org")]), "");
        assert_eq!(refusal(&[("/web", "a.org")], &[("/api", "a.org")]), "");
        assert!(refusal(&[("/web", "a.org")], &[("/x/api", "a.org")]).contains("the group /;"));
        assert!(refusal(&[("/a/web", "*.a.org")], &[("/b/web", "www.a.org")]).contains("*.a.org belongs"));
        assert!(refusal(&[], &[("/a/web", "a.org"), ("/b/web", "a.org")]).contains("/b/web cannot use"));
    }

    #[test]
    fn a_host_name_is_free_when_its_last_app_gives_it_up() {
        let both = [("/shop/web", "shop.org"), ("/shop/api", "shop.org")];
        assert_ne!(refusal(&both, &[("/shop/web", ""), ("/new/web", "shop.org")]), "");
        assert_eq!(refusal(&both, &[("/shop/web", ""), ("/shop/api", ""), ("/new/web", "shop.org")]), "");
    }

    #[test]
    fn groups_that_were_stored_with_one_host_name_keep_it() {
        let shared = [("/a/web", "x.org"), ("/b/web", "x.org")];
        assert_eq!(refusal(&shared, &[("/b/web", "x.org,b.org"), ("/b/api", "x.org")]), "");
        assert_ne!(refusal(&shared, &[("/c/web", "x.org")]), "");
    }

    #[test]
    fn another_group_cannot_join_a_blue_green_deployment() {
        let joining = |id| refusal_of(DEPLOYMENT_GROUP, &[("/shop/blue", "shop/web")], &[(id, "/shop_web")]);
        assert_eq!(joining("/shop/green"), "");
        assert!(joining("/blog/green").contains("shop_web belongs to the group /shop"));
    }

    proptest! {
        #[test]
        fn removing_an_app_leaves_none_of_its_host_names(value in "[a.*:1, é\n]{0,12}") {
            let mut root = with(&Root::new(Timestamp::default()), "HAPROXY_0_VHOST", &[("/a/b", value.as_str())]);
            root.remove_group(&PathId::parse("/a").unwrap(), Timestamp::default());
            prop_assert_eq!(root.host_names, HostNames::default());
        }
    }
}
