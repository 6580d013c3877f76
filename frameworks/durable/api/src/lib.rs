//! The requests and answers that all frameworks with stored state share with their clients.

pub mod dry_run;
