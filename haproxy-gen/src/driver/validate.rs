//! Lets HAProxy check a configuration, and leaves out the services that it rejects.

use super::{Binds, Trouble};
use crate::{
    config::{Apps, Composed, Composer},
    haproxy::{files::Files, program::Program},
};
use haproxy_gen_core::render::{blame, is_general};
use std::collections::BTreeMap;

/// How often HAProxy is asked. Each time all that it complains about is left out, so that more than two are rare.
const TRIES_MAX: usize = 8;

/// Leaves out of the configuration for these apps what HAProxy does not take. `held` is where it listens itself, if it is to be
/// started with it now: then others must not have theirs.
///
/// # Errors
/// If it takes no configuration, or none with any service: then the templates are at fault, and no service is left out.
pub(crate) async fn settle(
    composer: &mut Composer,
    files: &Files,
    program: &Program,
    apps: &Apps,
    held: Option<&Binds>,
) -> Result<Composed, Trouble> {
    let mut complaints = String::new();
    let mut left_out = BTreeMap::new();
    for _ in 0..TRIES_MAX {
        let mut composed = composer.compose(apps).await?;
        if held.is_some_and(|held| composer.avoid_taken_ports(&composed.built.model, held)) {
            composed = composer.compose(apps).await?;
        }
        // What stands already was taken before.
        if files.read_config()?.as_ref() == Some(&composed.rendered.config) {
            composer.accept(&composed.built.model, apps);
            return Ok(composed);
        }
        complaints = match program.complaints(&files.propose(&composed.rendered)?).await? {
            None if composed.built.model.services.is_empty() && is_general(&left_out) => {
                composer.pardon(left_out.keys());
                return Err(Trouble::Refused(complaints));
            }
            None => {
                composer.accept(&composed.built.model, apps);
                return Ok(composed);
            }
            Some(complaints) => complaints,
        };
        let blamed = composer.suspects(blame(&composed.rendered, &complaints), &composed.built.model, apps);
        if blamed.is_empty() {
            composer.pardon(left_out.keys());
            return Err(Trouble::Refused(complaints));
        }
        composer.refuse(blamed.clone(), &composed.built.model, apps);
        left_out.extend(blamed);
    }
    // The next attempt goes on without those that were left out so far.
    Err(Trouble::Refused(complaints))
}
