//! The domain and the other settings that shape the names.

use dns_names::{Name, NameError, RESERVED, is_reserved_label, sanitize};

fn is_within(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DnsOptions {
    domain: Name,
    server: Name,
    framework: String,
    /// Whether only tasks that pass a health check have names, where there are health checks.
    pub healthy_only: bool,
}

impl DnsOptions {
    /// Names below this domain, as in `proffer`, and those of apps below this name in it, as in `marathon`.
    pub fn new(domain: &str, framework: &str) -> Result<Self, NameError> {
        let domain = Name::new(domain)?;
        let server = Name::new(&format!("ns1.{domain}"))?;
        Name::new(&format!("{framework}.{domain}"))?;
        Ok(Self { domain, server, framework: framework.to_owned(), healthy_only: true })
    }

    #[must_use]
    pub fn domain(&self) -> &Name {
        &self.domain
    }

    #[must_use]
    pub fn server(&self) -> &Name {
        &self.server
    }

    pub(crate) fn machine(&self, name: &str) -> Result<Name, NameError> {
        Name::new(&format!("{name}.{}", self.domain))
    }

    /// Whether a name in the domain is that of one of the cluster's own parts, or lies below one.
    pub(crate) fn is_reserved(&self, name: &str) -> bool {
        is_within(name, &self.framework) || RESERVED.iter().any(|own| is_within(name, own))
    }

    /// The options for the tasks of another framework. None: their names could be those of apps or machines.
    pub(crate) fn of_framework(&self, label: &str) -> Option<Self> {
        let encloses_apps = is_within(&self.framework.to_ascii_lowercase(), label);
        let is_free = sanitize(label) == label && !self.is_used(label) && !encloses_apps;
        is_free.then(|| Self { framework: label.to_owned(), ..self.clone() })
    }

    /// Whether a name has the form of those of other frameworks' tasks.
    #[must_use]
    pub fn is_of_discovered_task(&self, name: &Name) -> bool {
        let name = name.to_string();
        let Some(name) = name.strip_suffix(&format!(".{}", self.domain)) else { return false };
        let name = name.strip_suffix(".slave").unwrap_or(name);
        name.contains('.') && !name.ends_with("._tcp") && !name.ends_with("._udp") && !self.is_used(name)
    }

    fn is_used(&self, name: &str) -> bool {
        is_reserved_label(name) || is_within(name, &self.framework.to_ascii_lowercase())
    }

    /// Whether a name has the form of those of masters, agents and the cluster's own frameworks.
    #[must_use]
    pub fn is_of_machine(&self, name: &Name) -> bool {
        let name = name.to_string();
        let Some(name) = name.strip_suffix(&format!(".{}", self.domain)) else { return false };
        let name = name.strip_prefix("_framework._tcp.").unwrap_or(name);
        let last = name.rsplit('.').next().unwrap_or(name).trim_end_matches(|letter: char| letter.is_ascii_digit());
        let is_of_task = name.ends_with(&format!(".{}.slave", self.framework));
        [self.framework.as_str(), "batch", "docker"].contains(&name)
            || ["leader", "master", "agent", "slave", "_tcp", "_udp"].contains(&last) && !is_of_task
    }

    pub(crate) fn task(&self, name: &str) -> Result<Name, NameError> {
        Name::new(&format!("{name}.{}.{}", self.framework, self.domain))
    }

    /// A name of the agent under a task, whatever address the task has of its own.
    pub(crate) fn task_agent(&self, name: &str) -> Result<Name, NameError> {
        Name::new(&format!("{name}.{}.slave.{}", self.framework, self.domain))
    }
}
