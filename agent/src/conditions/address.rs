//! Checks that the agent's host name still leads to its machine.
//!
//! Behind NAT it never does, and that is no fault. So the agent notes the name once it has led here, also for its next boot.

use agent_executor::layout::Layout;
use proffer_client::own_address::{is_here, outward_address};
use proto_types::{AgentCondition, ConditionKind};
use std::{
    fs,
    net::{IpAddr, ToSocketAddrs},
    time::Duration,
};
use tokio::{sync::watch, task::spawn_blocking, time::sleep};

const INTERVAL: Duration = Duration::from_secs(5);

/// The same for a name, which costs a query.
const NAME_INTERVAL: Duration = Duration::from_secs(10);

/// Returns the present condition, and the loop that keeps it current.
pub(crate) fn watch(
    layout: Layout,
    hostname: String,
) -> (watch::Receiver<Option<AgentCondition>>, impl Future<Output = ()>) {
    let is_address = hostname.parse::<IpAddr>().is_ok();
    let (sender, receiver) = watch::channel(is_address.then(|| check(&layout, &hostname)).flatten());
    let checks = async move {
        loop {
            let (layout, hostname) = (layout.clone(), hostname.clone());
            sender.send_replace(spawn_blocking(move || check(&layout, &hostname)).await.unwrap_or_default());
            sleep(if is_address { INTERVAL } else { NAME_INTERVAL }).await;
        }
    };
    (receiver, checks)
}

/// Whether the agent with this work directory has lost the address behind this host name.
#[must_use]
pub fn is_lost(layout: &Layout, hostname: &str) -> bool {
    check(layout, hostname).is_some()
}

fn check(layout: &Layout, hostname: &str) -> Option<AgentCondition> {
    // A name server that fails must not take every agent out of service.
    let addresses: Vec<IpAddr> = (hostname, 0).to_socket_addrs().ok()?.map(|found| found.ip()).collect();
    let (lost, note) = (*addresses.first()?, layout.own_address());
    let was_here = fs::read_to_string(&note).is_ok_and(|noted| noted == hostname);
    if addresses.iter().any(|address| is_here(*address)) {
        if !was_here {
            // On a full disk, a later check writes it.
            let _ = proffer_client::secrets::write(&note, hostname.as_bytes());
        }
        return None;
    }
    let own = outward_address(lost).map_or_else(|| "no route to others".to_owned(), |own| format!("the address {own}"));
    let (name, remedy) = match hostname.parse::<IpAddr>() {
        Ok(_) => (String::new(), "Give it the old address back, or run `proffer setup agent` there again"),
        Err(_) => (format!("{hostname}, which means "), "Correct the name in DNS or /etc/hosts"),
    };
    let message = format!(
        "Its tasks are published at {name}{lost}, but its machine now has {own}. {remedy}. If NAT leads there, remove {}.",
        note.display()
    );
    was_here.then(|| AgentCondition::new(ConditionKind::AddressLost, "", &message))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_that_the_machine_has_had_can_be_lost() {
        let directory = tempfile::tempdir().unwrap();
        let layout = Layout::new(directory.path());
        assert!(!is_lost(&layout, "192.0.2.7"), "it may be behind NAT");
        assert!(!is_lost(&layout, "127.0.0.1"));
        assert_eq!(fs::read_to_string(layout.own_address()).unwrap(), "127.0.0.1");
        fs::write(layout.own_address(), "192.0.2.7").unwrap();
        assert!(is_lost(&layout, "192.0.2.7") && !is_lost(&layout, "192.0.2.8"));
    }
}
