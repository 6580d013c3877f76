//! `healthCheckHost`: the header `Host` of HTTP health checks and readiness checks. An extension: Marathon sends the
//! instance's address, which a framework such as Django refuses.

use crate::json::{Fields, Item};
use proto_types::{Labels, health::is_host_name};

const FIELD: &str = "healthCheckHost";

/// haproxy-gen reads this label too.
pub(crate) const LABEL: &str = "PROFFER_HEALTH_CHECK_HOST";

/// Reads the field. `Some(None)` asks for the instance's address.
pub(crate) fn read_field(fields: &Fields<'_>) -> Option<Option<String>> {
    fields.read(FIELD, |item| read_text(item, item.text()?))
}

/// Reads the text of the field or the label. `item` is where an error is reported.
pub(crate) fn read_text(item: &Item<'_>, text: &str) -> Option<Option<String>> {
    if text.is_empty() {
        return Some(None);
    }
    if !is_host_name(text) {
        item.refuse("must be a host name such as shop.example.com, without a scheme, port or wildcard");
        return None;
    }
    Some(Some(text.to_owned()))
}

/// A pod keeps the name among its labels, and the field takes precedence.
pub(crate) fn with_pod_label(fields: &Fields<'_>, mut labels: Labels) -> Labels {
    let labelled = labels.remove(LABEL).zip(fields.get("labels"));
    let labelled =
        labelled.and_then(|(text, item)| read_text(&Item { path: format!("{}/{LABEL}", item.path), ..item }, &text));
    labels.extend(read_field(fields).or(labelled).flatten().map(|name| (LABEL.to_owned(), name)));
    labels
}
