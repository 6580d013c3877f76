//! Decides which instances to kill and launch for each action of a deployment: stop, scale or replace.

pub(crate) mod canary;
pub(crate) mod decide;
pub(crate) mod decision;
pub(crate) mod instance_view;
pub(crate) mod make_room;
pub(crate) mod replace;
pub(crate) mod run_spec;
pub(crate) mod scale;
pub(crate) mod stop;
