//! Checks that the agent's host name still leads to its machine.
//!
//! Behind NAT it never does, and that is no fault. So the agent notes the name once it has led here, also for its next boot.
//! A clone whose work directory was removed still has the record of membership beside its settings.

use agent_executor::layout::Layout;
use proffer_client::own_address::{is_here, outward_address};
use proffer_server::membership_record::MembershipRecord;
use proto_types::{AgentCondition, ConditionKind};
use std::{
    fs,
    net::{IpAddr, ToSocketAddrs},
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{sync::watch, task::spawn_blocking, time::sleep};

const INTERVAL: Duration = Duration::from_secs(5);

/// The same for a name, which costs a query.
const NAME_INTERVAL: Duration = Duration::from_secs(10);

/// The name under which an agent's tasks are published, with the files that say whether it has ever led here.
#[derive(Debug, Clone)]
pub struct PublishedName {
    hostname: String,
    note: PathBuf,
    record: Option<MembershipRecord>,
}

/// Whether a name or address is of this machine.
#[must_use]
pub fn leads_here(hostname: &str) -> bool {
    resolve(hostname).into_iter().any(is_here)
}

fn resolve(hostname: &str) -> Vec<IpAddr> {
    (hostname, 0).to_socket_addrs().into_iter().flatten().map(|found| found.ip()).collect()
}

impl PublishedName {
    /// `config` is the file with the agent's settings.
    #[must_use]
    pub fn new(hostname: &str, layout: &Layout, config: Option<&Path>) -> Self {
        Self { hostname: hostname.to_owned(), note: layout.own_address(), record: config.map(MembershipRecord::beside) }
    }

    /// Returns the present condition, and the loop that keeps it current.
    pub(crate) fn watch(self) -> (watch::Receiver<Option<AgentCondition>>, impl Future<Output = ()>) {
        let is_address = self.hostname.parse::<IpAddr>().is_ok();
        let (sender, receiver) = watch::channel(is_address.then(|| self.check()).flatten());
        let checks = async move {
            loop {
                let name = self.clone();
                sender.send_replace(spawn_blocking(move || name.check()).await.unwrap_or_default());
                sleep(if is_address { INTERVAL } else { NAME_INTERVAL }).await;
            }
        };
        (receiver, checks)
    }

    /// Whether it has led to this machine, or to the original of this clone, and now does not.
    #[must_use]
    pub fn is_lost(&self) -> bool {
        self.check().is_some()
    }

    /// The files that say that it has led here.
    fn evidence(&self) -> Vec<&Path> {
        let mut files = Vec::new();
        if fs::read_to_string(&self.note).is_ok_and(|noted| noted == self.hostname) {
            files.push(self.note.as_path());
        }
        if let Some(record) = &self.record
            && record.read().is_ok_and(|recorded| recorded.as_ref() == Some(&self.hostname))
        {
            files.push(&record.path);
        }
        files
    }

    fn check(&self) -> Option<AgentCondition> {
        let hostname = &self.hostname;
        let addresses = resolve(hostname);
        // A name server that fails must not take every agent out of service.
        let lost = *addresses.first()?;
        let evidence = self.evidence();
        if addresses.into_iter().any(is_here) {
            if !evidence.contains(&self.note.as_path()) {
                // On a full disk, a later check writes it.
                let _ = proffer_client::secrets::write(&self.note, hostname.as_bytes());
            }
            return None;
        }
        if evidence.is_empty() {
            return None;
        }
        let own =
            outward_address(lost).map_or_else(|| "no route to others".to_owned(), |own| format!("the address {own}"));
        let (name, remedy) = match hostname.parse::<IpAddr>() {
            Ok(_) => (String::new(), "Give it the old address back, or run `proffer setup agent` there again"),
            Err(_) => (format!("{hostname}, which means "), "Correct the name in DNS or /etc/hosts"),
        };
        let files: Vec<String> = evidence.iter().map(|file| file.display().to_string()).collect();
        let message = format!(
            "Its tasks are published at {name}{lost}, but its machine now has {own}. {remedy}. If NAT leads there, remove {}.",
            files.join(" and ")
        );
        Some(AgentCondition::new(ConditionKind::AddressLost, "", &message))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_that_the_machine_has_had_can_be_lost() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        let is_lost = |hostname| PublishedName::new(hostname, &layout, None).is_lost();
        assert!(!is_lost("192.0.2.7"), "it may be behind NAT");
        assert!(!is_lost("127.0.0.1"));
        assert_eq!(fs::read_to_string(layout.own_address()).unwrap(), "127.0.0.1");
        fs::write(layout.own_address(), "192.0.2.7").unwrap();
        assert!(is_lost("192.0.2.7") && !is_lost("192.0.2.8"));
    }

    #[test]
    fn a_clone_without_its_work_directory_has_lost_the_address_of_the_original() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path().join("removed"));
        let config = directory.path().join("agent.toml");
        fs::write(MembershipRecord::beside(&config).path, MembershipRecord::text("192.0.2.7")).unwrap();
        assert!(PublishedName::new("192.0.2.7", &layout, Some(&config)).is_lost());
        assert!(!PublishedName::new("192.0.2.8", &layout, Some(&config)).is_lost(), "it may be behind NAT");
    }
}
