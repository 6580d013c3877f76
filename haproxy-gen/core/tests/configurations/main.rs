//! Rendered configurations, most of them checked by real versions of HAProxy.

mod golden;
mod hostile;
mod live;
mod support;
mod traffic;
