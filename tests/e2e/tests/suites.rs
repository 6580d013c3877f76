//! All end-to-end tests. They are one program, so that their common code is compiled and linked once.

mod certificates;
mod cluster;
mod commands;
mod console;
mod coordination;
mod docker;
mod faults;
mod manual;
mod marathon;
mod masters;
mod operations;
mod security;
mod site;
mod traffic;
