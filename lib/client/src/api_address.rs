//! Where Marathon's API listens, which marathon-lite and Marathon itself speak.

use std::{fmt, str::FromStr};
use url::Url;

/// Where marathon-lite and Marathon listen if nobody says otherwise.
const PORT: u16 = 8080;

/// The address of an API: `http://HOST:PORT`, with `USER:PASSWORD@` if it asks for them, and with a path if it is behind
/// one. `HOST:PORT` will do, or the host alone.
#[derive(Clone, PartialEq, Eq)]
pub struct ApiAddress(Url);

/// An API's address and a path do not form a URL.
#[derive(Debug, thiserror::Error)]
#[error("{url}: {cause}")]
pub struct InvalidUrl {
    url: String,
    cause: url::ParseError,
}

impl ApiAddress {
    /// The address itself. It may hold a password.
    #[must_use]
    pub fn url(&self) -> &Url {
        &self.0
    }

    /// The address of something there; `path` begins with a slash.
    pub fn at(&self, path: &str) -> Result<Url, InvalidUrl> {
        let text = format!("{}{path}", self.0.as_str().trim_end_matches('/'));
        Url::parse(&text).map_err(|cause| InvalidUrl { url: format!("{self}{path}"), cause })
    }

    /// The server that a request goes to, without user, path and query.
    #[must_use]
    pub fn server_of(url: &Url) -> Self {
        Self(Url::parse(&url.origin().ascii_serialization()).unwrap_or_else(|_| url.clone()))
    }

    #[must_use]
    pub fn authority(&self) -> String {
        format!("{}:{}", self.0.host_str().unwrap_or_default(), self.0.port_or_known_default().unwrap_or(PORT))
    }

    /// Another instance at `host:port`, with the same scheme. A token is kept, because it is only shown to servers of
    /// its cluster. Any other password is not.
    pub(crate) fn sibling(&self, authority: &str) -> Option<Self> {
        let other: Self = format!("{}://{authority}", self.0.scheme()).parse().ok()?;
        let has_token = self.0.password().is_some_and(|password| password.parse::<access::token::Token>().is_ok());
        Some(if has_token { Self(self.as_user(other.0)) } else { other })
    }

    /// Another address that is asked as the same user.
    #[must_use]
    pub fn as_user(&self, mut other: Url) -> Url {
        // It fails only for addresses that can have no user, which then need none.
        let _ = other.set_username(self.0.username());
        let _ = other.set_password(self.0.password());
        other
    }
}

impl FromStr for ApiAddress {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let is_short = !text.contains("://");
        let full = if is_short { format!("http://{text}") } else { text.to_owned() };
        // The text itself may have a password in it.
        let wrong = |why: &str| format!("{why}; an address looks like http://HOST:PORT");
        let mut url = Url::parse(&full).map_err(|error| wrong(&error.to_string()))?;
        if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
            return Err(wrong("it must begin with http:// or https://"));
        }
        if url.query().is_some() || url.fragment().is_some() {
            return Err(wrong("it must not contain a query (?...)"));
        }
        if url.port() == Some(0) {
            return Err(wrong("the port must be a number from 1 to 65535"));
        }
        // An address that says http:// and no port means 80, as everywhere.
        if is_short && url.port().is_none() && !text.trim_end_matches('/').ends_with(":80") {
            let _ = url.set_port(Some(PORT));
        }
        Ok(Self(url))
    }
}

/// Without user and password.
impl fmt::Display for ApiAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut shown = self.0.clone();
        let _ = shown.set_username("");
        let _ = shown.set_password(None);
        f.write_str(shown.as_str().trim_end_matches('/'))
    }
}

impl fmt::Debug for ApiAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_read_and_shown_without_passwords() {
        let shown = |text: &str| text.parse::<ApiAddress>().unwrap().to_string();
        assert_eq!(
            (shown(" m1"), shown("m1:81/"), shown("m1:80")),
            ("http://m1:8080".into(), "http://m1:81".into(), "http://m1".into())
        );
        assert_eq!((shown("[::1]:9"), shown("http://m1")), ("http://[::1]:9".into(), "http://m1".into()));
        assert_eq!(shown("https://joe:secret@m1/service/marathon/"), "https://m1/service/marathon");
        for wrong in
            ["", "ftp://m1", "zk://m1:1/b", "http://", "m1:99999", "m1:0", "m1:x", "http://m1/?a", "http://joe:secret@"]
        {
            let why = wrong.parse::<ApiAddress>().unwrap_err();
            assert!(why.contains("http://HOST:PORT") && !why.contains("secret"), "{wrong}: {why}");
        }
    }

    #[test]
    fn a_password_is_not_shown_to_other_instances() {
        let given: ApiAddress = "https://joe:secret@proxy/marathon".parse().unwrap();
        assert_eq!(given.authority(), "proxy:443");
        assert_eq!(given.sibling("m2:8080").unwrap().url().as_str(), "https://m2:8080/");
    }

    #[test]
    fn paths_go_behind_the_address() {
        let address: ApiAddress = "http://joe:secret@m1:8080/marathon/".parse().unwrap();
        assert_eq!(address.at("/v2/apps").unwrap().as_str(), "http://joe:secret@m1:8080/marathon/v2/apps");
        let other = address.as_user("http://m2/v2/events".parse().unwrap());
        assert_eq!(other.as_str(), "http://joe:secret@m2/v2/events");
    }
}
