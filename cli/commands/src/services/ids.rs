//! The ids of apps, pods and groups, as users write them.

use crate::lookup::path_of;
use std::{fmt, str::FromStr};

/// An app, a pod, or a group that is not the root.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Id(String);

/// A group; the root is one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct GroupId(String);

impl FromStr for Id {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match path_of(text) {
            path if path == "/" => Err("give an id, such as /shop/web".to_owned()),
            path => Ok(Self(path)),
        }
    }
}

impl FromStr for GroupId {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Ok(Self(path_of(text)))
    }
}

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

impl fmt::Display for GroupId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slashes_are_forgiven() {
        for text in ["shop/web", "/shop/web", "//shop/web/"] {
            assert_eq!(text.parse::<Id>().unwrap().to_string(), "/shop/web");
        }
        assert!("/".parse::<Id>().is_err() && "".parse::<Id>().is_err());
        assert_eq!("/".parse::<GroupId>().unwrap().to_string(), "/");
    }
}
