//! Decides which version of a certificate file HAProxy serves.

use proto_types::{time::Wall, wording::span};
use serde::{Deserialize, Serialize};
use std::time::Duration;

/// The time in which a certificate is valid, in milliseconds since 1970.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Validity {
    pub begins_ms: u64,
    pub expires_ms: u64,
}

impl Validity {
    /// Why clients reject the certificate now, such as "expired 3 days ago".
    #[must_use]
    pub fn fault(self, now: Wall) -> Option<String> {
        let time = |milliseconds| span(Duration::from_millis(milliseconds));
        if now.0 >= self.expires_ms {
            return Some(format!("expired {} ago", time(now.0 - self.expires_ms)));
        }
        (now.0 < self.begins_ms).then(|| format!("is not valid yet, for another {}", time(self.begins_ms - now.0)))
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Version {
    /// The name of haproxy-gen's copy. It follows from the content.
    pub copy: String,
    /// None if the file is not a site's certificate.
    pub validity: Option<Validity>,
}

impl Version {
    #[must_use]
    pub fn fault(&self, now: Wall) -> Option<String> {
        self.validity?.fault(now).map(|fault| format!("the certificate {fault}"))
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Certificate {
    pub file: String,
    /// The version that HAProxy gets. None: the file was never usable.
    pub served: Option<Version>,
    /// Why HAProxy does not get the file's current content.
    pub fault: Option<String>,
    /// Whether marathon-lite renews it.
    pub by_acme: bool,
}

/// Chooses between the version that is served and the file's current content. A certificate outside of its validity
/// only replaces one that clients reject too.
#[must_use]
pub fn choose(file: &str, served: Option<&Version>, found: Result<&Version, impl ToString>, now: Wall) -> Certificate {
    let still_works = served.is_some_and(|served| served.fault(now).is_none());
    let fault = match &found {
        Ok(found) => found.fault(now).filter(|_| still_works),
        Err(why) => Some(why.to_string()),
    };
    let served = if fault.is_some() { served } else { found.ok() };
    Certificate { file: file.to_owned(), served: served.cloned(), fault, by_acme: false }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn version(copy: &str, begins_s: u64, expires_s: u64) -> Version {
        let validity = Validity { begins_ms: begins_s * 1000, expires_ms: expires_s * 1000 };
        Version { copy: copy.to_owned(), validity: Some(validity) }
    }

    /// The copy that is served and the fault.
    fn chosen(served: Option<Version>, found: Result<Version, String>, now_s: u64) -> (String, String) {
        let Certificate { served, fault, .. } = choose("site.pem", served.as_ref(), found.as_ref(), Wall(now_s * 1000));
        (served.map(|served| served.copy).unwrap_or_default(), fault.unwrap_or_default())
    }

    #[test]
    fn a_working_certificate_stays_until_another_one_works() {
        let old = || Some(version("old", 0, 100));
        assert_eq!(chosen(old(), Err("wrong key".into()), 50), ("old".into(), "wrong key".into()));
        let expired = chosen(old(), Ok(version("new", 0, 40)), 50);
        assert_eq!(expired, ("old".into(), "the certificate expired 10 s ago".into()));
        let early = chosen(old(), Ok(version("new", 60, 200)), 50);
        assert_eq!(early, ("old".into(), "the certificate is not valid yet, for another 10 s".into()));
        assert_eq!(chosen(old(), Ok(version("new", 60, 200)), 60), ("new".into(), String::new()));
    }

    #[test]
    fn an_expired_certificate_is_served_if_there_is_no_better_one() {
        assert_eq!(chosen(None, Ok(version("new", 0, 40)), 50).0, "new");
        assert_eq!(chosen(Some(version("old", 0, 30)), Ok(version("new", 0, 40)), 50).0, "new");
        assert_eq!(chosen(Some(version("old", 0, 30)), Err("empty".into()), 50).0, "old");
        assert_eq!(chosen(None, Err("empty".into()), 50), (String::new(), "empty".into()));
    }
}
