//! The variables of a job. Jobs with equal variables can share one copy.

use serde::{Deserialize, Serialize};
use std::{
    collections::BTreeMap,
    ops::{Deref, DerefMut},
    sync::Arc,
};

type Variables = BTreeMap<String, String>;

/// Values by name. Cloning costs nothing, and a change copies the variables if they are shared.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Environment(Arc<Variables>);

impl Environment {
    /// The length of all names and values.
    pub fn bytes(&self) -> usize {
        self.iter().map(|(name, value)| name.len() + value.len()).sum()
    }
}

impl Deref for Environment {
    type Target = Variables;

    fn deref(&self) -> &Variables {
        &self.0
    }
}

impl DerefMut for Environment {
    fn deref_mut(&mut self) -> &mut Variables {
        Arc::make_mut(&mut self.0)
    }
}

impl<T: Into<Variables>> From<T> for Environment {
    fn from(variables: T) -> Self {
        Self(Arc::new(variables.into()))
    }
}

impl FromIterator<(String, String)> for Environment {
    fn from_iter<I: IntoIterator<Item = (String, String)>>(variables: I) -> Self {
        Self(Arc::new(variables.into_iter().collect()))
    }
}
