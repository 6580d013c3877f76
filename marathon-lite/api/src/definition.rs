//! What the definitions of apps and pods have in common.

use crate::{
    apps::{App, Volume},
    pods::Pod,
};
use std::collections::BTreeMap;

/// The definition of an app or a pod, as the server shows it. The server shows its additions to Marathon as labels.
#[derive(Debug, Clone)]
pub enum Definition {
    App(Box<App>),
    Pod(Box<Pod>),
}

impl Definition {
    #[must_use]
    pub const fn is_pod(&self) -> bool {
        matches!(self, Self::Pod(_))
    }

    #[must_use]
    pub fn id(&self) -> &str {
        match self {
            Self::App(app) => &app.id,
            Self::Pod(pod) => &pod.id,
        }
    }

    #[must_use]
    pub fn user(&self) -> Option<&str> {
        match self {
            Self::App(app) => app.user.as_deref(),
            Self::Pod(pod) => pod.user.as_deref(),
        }
    }

    #[must_use]
    pub fn instances(&self) -> u64 {
        match self {
            Self::App(app) => app.instances,
            Self::Pod(pod) => pod.instances(),
        }
    }

    #[must_use]
    pub fn volumes(&self) -> &[Volume] {
        match self {
            Self::App(app) => app.container.as_ref().map_or(&[], |container| &container.volumes),
            Self::Pod(pod) => &pod.volumes,
        }
    }

    #[must_use]
    pub fn has_persistent_volumes(&self) -> bool {
        self.volumes().iter().any(|volume| volume.persistent.is_some())
    }

    #[must_use]
    pub fn has_secrets(&self) -> bool {
        match self {
            Self::App(app) => !app.secrets.is_empty(),
            Self::Pod(pod) => !pod.secrets.is_empty(),
        }
    }

    #[must_use]
    pub fn runs_once(&self) -> bool {
        self.labels().contains_key("PROFFER_RUN_ONCE")
    }

    #[must_use]
    pub fn runs_on_every_agent(&self) -> bool {
        self.labels().get("PROFFER_EVERY_AGENT").is_some_and(|value| value == "true")
    }

    fn labels(&self) -> &BTreeMap<String, String> {
        match self {
            Self::App(app) => &app.labels,
            Self::Pod(pod) => &pod.labels,
        }
    }
}

impl From<App> for Definition {
    fn from(app: App) -> Self {
        Self::App(Box::new(app))
    }
}

impl From<Pod> for Definition {
    fn from(pod: Pod) -> Self {
        Self::Pod(Box::new(pod))
    }
}
