//! Some changes of an array only apply to its waiting elements. The other elements keep the settings with which they
//! started.

use crate::{Batch, Element, Job, Phase, store::Key};
use batch_api::{ElementId, Spec};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The settings of an element's last attempt that its job no longer has.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EarlierSettings {
    /// The names of the `partition`, `account`, `qos` or `reservation`. An empty name means that the attempt had none.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, String>,
    /// 0 means unlimited.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub time_limit_seconds: Option<u64>,
}

/// How a change of an array affects the time limits of its started elements.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TimeChange {
    /// Started elements keep their limits, even if a new partition gives the array a limit.
    None,
    /// Running elements get the new limit if it is shorter.
    OnlyShorter,
    All,
}

impl Job {
    /// Whether the job is an array with elements that still wait.
    pub(crate) fn has_waiting_elements(&self) -> bool {
        self.spec.array.is_some() && self.counts().waiting() > 0
    }
}

impl Element {
    /// The settings that this element keeps if its job's spec changes from `before` to `after`.
    fn settings_to_keep(&self, before: &Spec, after: &Spec, time: TimeChange) -> Option<Box<EarlierSettings>> {
        let mut earlier = self.earlier.clone().unwrap_or_default();
        for ((kind, name), _) in before.names().into_iter().zip(after.names()).filter(|(old, new)| old != new) {
            earlier.names.entry(kind.to_owned()).or_insert_with(|| name.unwrap_or_default().to_owned());
        }
        let own = self.time_limit_seconds(before);
        let most = after.time_limit_seconds.unwrap_or(u64::MAX);
        match time {
            TimeChange::None if before.time_limit_seconds != after.time_limit_seconds => {
                earlier.time_limit_seconds = Some(own.unwrap_or(0));
            }
            TimeChange::OnlyShorter if self.is_active() => earlier.time_limit_seconds = own.filter(|own| *own < most),
            _ => {}
        }
        (*earlier != EarlierSettings::default()).then_some(earlier)
    }
}

impl Batch {
    /// Lets the started elements keep their settings, because the change is only meant for the waiting ones.
    pub(crate) fn keep_settings(&mut self, job: &Job, after: &Spec, time: TimeChange) {
        let started = job.elements.iter().filter(|(_, element)| !matches!(element.phase, Phase::Waiting { .. }));
        for (index, before) in started {
            let earlier = before.settings_to_keep(&job.spec, after, time);
            if earlier != before.earlier {
                // Nothing happens to the element, so there is neither a record nor mail.
                let id = ElementId { job: job.id, index: *index };
                let element = Element { earlier, ..(**before).clone() };
                self.outbox.put(&Key::Element(id), crate::store::element(&element));
                self.update_element_in_view(id, element);
            }
        }
    }
}
