//! The commands that show the cluster's state: `status`, `top`, `history`, `why` and the lists.

pub(crate) mod history;
pub(crate) mod lists;
pub mod status;
pub(crate) mod top;
pub mod why;
