//! Lets HAProxy check a configuration, and leaves out the services that it rejects.

use super::{Binds, UpdateError};
use crate::{
    config::{Apps, Generated, Generator},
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
pub(crate) async fn validate(
    generator: &mut Generator,
    files: &Files,
    program: &Program,
    apps: &Apps,
    held: Option<&Binds>,
) -> Result<Generated, UpdateError> {
    let mut error_output = String::new();
    let mut left_out = BTreeMap::new();
    for _ in 0..TRIES_MAX {
        let mut generated = generator.generate(apps).await?;
        if held.is_some_and(|held| generator.avoid_taken_ports(&generated.built.model, held)) {
            generated = generator.generate(apps).await?;
        }
        // What stands already was taken before.
        if files.read_config()?.as_ref() == Some(&generated.rendered.config) {
            generator.accept(&generated.built.model, apps);
            return Ok(generated);
        }
        error_output = match program.error_output(&files.propose(&generated.rendered)?).await? {
            None if generated.built.model.services.is_empty() && is_general(&left_out) => {
                generator.readmit(left_out.keys());
                return Err(UpdateError::Refused(error_output));
            }
            None => {
                generator.accept(&generated.built.model, apps);
                return Ok(generated);
            }
            Some(error_output) => error_output,
        };
        let blamed =
            generator.rejected_services(blame(&generated.rendered, &error_output), &generated.built.model, apps);
        if blamed.is_empty() {
            generator.readmit(left_out.keys());
            return Err(UpdateError::Refused(error_output));
        }
        generator.refuse(blamed.clone(), &generated.built.model, apps);
        left_out.extend(blamed);
    }
    // The next attempt goes on without those that were left out so far.
    Err(UpdateError::Refused(error_output))
}
