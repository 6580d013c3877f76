//! The values from which roles build a page: tables, cells, charts, buttons and timelines.

pub(crate) mod action;
pub(crate) mod body;
pub(crate) mod cell;
pub(crate) mod chart;
pub(crate) mod figure;
pub(crate) mod table;
pub(crate) mod text;
pub(crate) mod timeline;
