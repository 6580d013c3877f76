//! What a secured cluster gives to whom: every route for every kind of caller, every listener for those without a
//! credential, every place where a secret could turn up, and the clients of other makers.

mod client;
mod clients;
mod cluster;
mod explanations;
mod login_node;
mod namespaces;
mod owners;
mod proxy;
mod refusals;
mod reservations;
mod secrets;
mod stored_state;
mod support;
mod table;
mod unix_ids;
