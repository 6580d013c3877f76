//! How everything is stored: one small object for each thing, as JSON, under a key that says what it is.
//!
//! | key | value |
//! |---|---|
//! | `framework` | the framework's id |
//! | `apps/a/b`, `pods/a/b`, `groups/a/b` | what is wanted |
//! | `app-versions/a/b@1443469657681`, `pod-versions/…` | a version of it, by its moment in milliseconds |
//! | `root-versions/1443469657681` | how that was before which that version of the root changed |
//! | `deployments/<id>` | from which versions to which, and the steps |
//! | `deployment-steps/<id>` | how far it is |
//! | `ended-deployments/<id>` | what became of it |
//! | `instances/<task id>` | an instance |
//! | `homes/<reservation id>` | a reservation, stored as the instance for which it was made |
//! | `kept-volumes/<reservation id>` | the same, if no app has it |
//! | `failures/a/b` | the last failure of an app |
//! | `delays/a/b` | how long an app waits after failures |
//! | `restarts/a/b` | how often instances of an app had to be started again, and why last |
//! | `secrets/secret:/a/b`, `secrets/config:/a/b` | the versions of a secret or configuration file |
//! | `secret-values/secret:/a/b@3` | the bytes of one version, not as JSON |
//! | `secret-holds/batch` | the versions of secrets that the jobs of a framework need |
//! | `releases/a/b` | the state of the newest release of an app, and those that have worked |
//! | `images/a/b` | the exact images of its versions |
//! | `runs/a/b` | how far an app that runs to its end is |

mod changes;
mod definition;
mod delay;
mod ended;
mod failure;
mod images;
mod key;
mod restarts;
mod secret;

pub(super) use changes::{Changes, Undo, read_undo, undo};
pub(super) use definition::{app, group, pod, read_app, read_group, read_pod};
pub(super) use delay::{delay, read_delay};
pub(super) use ended::{ended, read_ended};
pub(super) use failure::{failure, read_failure};
pub(super) use images::{images, read_images};
pub(super) use key::Key;
pub(super) use restarts::{read_restarts, restarts};
pub(super) use secret::{read_secret, secret};
