//! `placementStrategy` of apps and pods. An extension: Marathon takes the first offer that fits.

use crate::json::{Fields, Item};
use framework_core::placement::Strategy;
use proto_types::Labels;

pub(crate) const LABEL: &str = "PROFFER_PLACEMENT_STRATEGY";

/// The value with which an update removes a strategy.
const DEFAULT: &str = "default";

/// Reads the field. `Some(None)` asks for the default placement.
pub(crate) fn read_field(fields: &Fields<'_>) -> Option<Option<Strategy>> {
    fields.read("placementStrategy", |item| {
        let named = Strategy::ALL.iter().map(|strategy| (strategy.name(), Some(*strategy)));
        item.choice(&named.chain([(DEFAULT, None)]).collect::<Vec<_>>())
    })
}

/// Reads the label's text. `item` is where an error is reported.
pub(crate) fn read_label(item: &Item<'_>, text: &str) -> Option<Strategy> {
    if text == DEFAULT {
        return None;
    }
    text.parse::<Strategy>().map_err(|error| item.refuse(error.to_string())).ok()
}

/// Reads a pod's labels. A pod keeps its strategy among them, and the field takes precedence.
pub(crate) fn pod_labels(fields: &Fields<'_>) -> Labels {
    let mut labels = fields.read("labels", Item::labels).unwrap_or_default();
    let labelled = labels.remove(LABEL).zip(fields.get("labels"));
    let labelled =
        labelled.and_then(|(text, item)| read_label(&Item { path: format!("{}/{LABEL}", item.path), ..item }, &text));
    labels.extend(read_field(fields).unwrap_or(labelled).map(|strategy| (LABEL.to_owned(), strategy.to_string())));
    labels
}
