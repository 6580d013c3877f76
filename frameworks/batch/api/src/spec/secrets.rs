//! The secrets and configuration files that a job names. marathon-lite stores them.

use super::{InvalidSpec, Spec};
use std::{fmt, str::FromStr};

/// The most variables and files of one job, because each one is a request to marathon-lite.
const SECRETS_MAX: usize = 64;

/// Where a value comes from, such as `secret:/shop/password` or `config:/shop/nginx.conf@3`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Source {
    is_config: bool,
    path: String,
    /// None: the current one. A submission fills it in.
    pub version: Option<u32>,
}

string_conversions!(Source);

impl Source {
    /// `secret` or `config`.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        if self.is_config { "config" } else { "secret" }
    }

    /// An absolute path without `.` and `..`, which needs no escaping in a URL.
    #[must_use]
    pub fn path(&self) -> &str {
        &self.path
    }
}

impl FromStr for Source {
    type Err = &'static str;

    /// No error quotes the text, which may be a value that was given by mistake.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let strip = |kind: &'static str| Some((kind, text.strip_prefix(kind)?.strip_prefix(':')?));
        let (kind, rest) = strip("secret")
            .or_else(|| strip("config"))
            .ok_or("a source must begin with secret: or config:, such as secret:/shop/db-password")?;
        let (path, version) = rest.split_once('@').map_or((rest, None), |(path, version)| (path, Some(version)));
        let version = version.map(str::parse).transpose().map_err(|_| "the version after '@' must be a number")?;
        let path = path.strip_prefix('/').unwrap_or(path);
        let is_plain = |one: char| one.is_ascii_lowercase() || one.is_ascii_digit() || ".-".contains(one);
        if path.split('/').any(|part| part.is_empty() || part.starts_with('.') || !part.chars().all(is_plain)) {
            return Err(
                "the path of a source may only have small letters, digits, dots and dashes between its slashes",
            );
        }
        Ok(Self { is_config: kind == "config", path: format!("/{path}"), version })
    }
}

impl fmt::Display for Source {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.kind(), self.path)?;
        self.version.map_or(Ok(()), |version| write!(f, "@{version}"))
    }
}

impl Spec {
    /// The sources of its variables and files.
    pub fn sources(&self) -> impl Iterator<Item = &Source> {
        self.secret_environment.values().chain(self.secret_files.values())
    }

    pub fn has_secrets(&self) -> bool {
        self.sources().next().is_some()
    }

    /// Checks the names of the variables and the paths of the files.
    pub fn check_secrets(&self) -> Result<(), InvalidSpec> {
        let wrong = |field, message| Err(InvalidSpec { field, message });
        if self.sources().count() > SECRETS_MAX {
            return wrong("secret_environment", format!("a job may have {SECRETS_MAX} secret variables and files"));
        }
        let is_name =
            |name: &str| !name.is_empty() && name.chars().all(|one| one.is_ascii_alphanumeric() || one == '_');
        if let Some(name) = self.secret_environment.keys().find(|name| !is_name(name)) {
            return wrong("secret_environment", format!("the name '{name:.64}' must consist of letters, digits and _"));
        }
        let is_path = |path: &str| {
            let mut parts = path.strip_prefix('/').unwrap_or(path).split('/');
            !path.contains('\0') && parts.all(|part| !["", ".", ".."].contains(&part))
        };
        match self.secret_files.keys().find(|path| !is_path(path)) {
            Some(path) => {
                wrong("secret_files", format!("'{path:.200}' must name a file, without '.' or '..' in its path"))
            }
            None => Ok(()),
        }
    }
}

/// Lists the variables that come from secrets, so that a job does not pass them on to the jobs that it submits.
pub const SECRET_VARIABLES: &str = "PROFFER_SECRET_VARIABLES";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_has_one_spelling() {
        let read = |text: &str| text.parse::<Source>().map(String::from);
        assert_eq!(read("secret:shop/pw").unwrap(), "secret:/shop/pw");
        assert_eq!(read("config:/shop/nginx.conf@12").unwrap(), "config:/shop/nginx.conf@12");
        for wrong in [
            "",
            "hunter2",
            "secret:",
            "secret:/shop/../bank/pw",
            "secret://a",
            "secret:/a?b",
            "secret:/a@",
            "secret:/ä",
        ] {
            assert!(read(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn whatever_is_read_is_read_again_as_the_same() {
        const PIECES: [&str; 7] = ["", "/", ".", "a", "@", "1", "ä"];
        for number in 0..PIECES.len().pow(5) {
            let rest: String = (0..5).map(|place| PIECES[number / PIECES.len().pow(place) % PIECES.len()]).collect();
            if let Ok(source) = format!("secret:{rest}").parse::<Source>() {
                assert!(!source.path().contains("/.") && !source.path().contains("//"), "{source}");
                assert_eq!(source.to_string().parse::<Source>(), Ok(source));
            }
        }
    }
}
