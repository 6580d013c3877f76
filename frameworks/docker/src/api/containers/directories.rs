//! Lets an engine create the missing directory of a bind mount, if the agent has the directory above it. Otherwise the
//! path is probably one of the user's own machine, and an empty directory would hide that.

use super::{
    items,
    temporary::{self, Temporary},
    text,
};
use crate::api::{Call, Failure};
use docker_front_core::Container;
use serde_json::{Value, json};
use std::path::Path;

const MISSING: &str = "bind source path does not exist: ";
const REMEDY: &str = "; to send files of your own machine, use `proffer docker connect --copy-files`";

/// Changes a body that has failed for a missing directory, and returns a warning. `binds` are the client's `Binds`.
pub(super) async fn allow_new(
    call: &Call,
    container: &Container,
    body: &mut Value,
    binds: &Value,
    failure: Failure,
) -> Result<Value, Failure> {
    let Some((_, source)) = failure.message.split_once(MISSING) else { return Err(failure) };
    // The message can repeat other texts of the request. Only an allowed bind mount may be looked for on the agent.
    if move_to_binds(&mut body["HostConfig"], binds, source).is_none() {
        let hint = items(&body["HostConfig"]["Mounts"]).any(|mount| mount["Type"] == "bind").then_some(REMEDY);
        return Err(failure.with_message(format!("{failure}{}", hint.unwrap_or_default())));
    }
    let view = call.term.view();
    let agent = view.hostname(&container.agent);
    let parent = json!({"Type": "bind", "Source": Path::new(source).parent(), "Target": "/parent"});
    let name = temporary::name_for(&container.key.0);
    let Ok(probe) = Temporary::create(call, &container.agent, &name, body, parent).await else {
        return Err(failure.with_message(format!("{failure} on agent {agent}{REMEDY}")));
    };
    probe.remove().await;
    Ok(format!("{source} is a new, empty directory on agent {agent}").into())
}

/// None: the client has asked for a mount whose source must exist.
fn move_to_binds(host_config: &mut Value, binds: &Value, source: &str) -> Option<()> {
    let mounts = host_config["Mounts"].as_array_mut()?;
    let index = mounts.iter().position(|mount| mount["Type"] == "bind" && mount["Source"] == source)?;
    let wanted = [source, text(&mounts[index]["Target"])];
    let bind = items(binds).find(|bind| text(bind).split(':').take(2).eq(wanted))?;
    mounts.remove(index);
    host_config["Binds"] = items(&host_config["Binds"]).chain([bind]).cloned().collect();
    Some(())
}
