//! Asks the master for the free resources of all agents.

use crate::leader::driver::Message;
use framework_durable::{Inbox, dry_run};
use marathon_lite_core::{app::Timestamp, scheduler::Input};
use proffer_framework::{MasterAddress, operator::Operator};
use proto_types::Role;
use std::collections::BTreeSet;

pub(crate) fn list(masters: &[MasterAddress], inbox: &Inbox<Message>, asked: Timestamp, roles: BTreeSet<Role>) {
    let inbox = inbox.clone();
    let mut operator = Operator::of(masters.to_vec());
    tokio::spawn(async move {
        match dry_run::cluster_without(&mut operator, BTreeSet::new(), &roles).await {
            Ok(scenario) => {
                inbox.put(Input::FreeResources { asked, scenario: Box::new(scenario) }).await;
            }
            // The core asks again.
            Err(error) => tracing::warn!(%error, "cannot find out whether there is room"),
        }
    });
}
