//! Names of images, in all the spellings that Docker accepts.

use std::fmt;

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid reference format: {0:?} is not the name of an image")]
pub struct InvalidName(String);

/// A name in its short form: `redis:7` for `docker.io/library/redis:7`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    pub repository: String,
    pub tag: Option<String>,
    pub digest: Option<String>,
}

impl Name {
    /// # Errors
    /// The text is no name of an image.
    pub fn parse(text: &str) -> Result<Self, InvalidName> {
        let (rest, digest) = text.split_once('@').map_or((text, None), |(rest, digest)| (rest, Some(digest)));
        let (repository, tag) = match rest.rsplit_once(':') {
            Some((repository, tag)) if !tag.contains('/') => (repository, Some(tag)),
            _ => (rest, None),
        };
        let (domain, path) = match repository.split_once('/') {
            Some((first, path)) if is_domain(first) => (Some(first), path),
            _ => (None, repository),
        };
        let is_valid = domain.is_none_or(|domain| is_word(domain, ".-:"))
            && path.split('/').all(|part| is_word(part, "._-") && part == part.to_ascii_lowercase())
            && tag.is_none_or(|tag| is_word(&tag.replace('_', "0"), ".-"))
            && digest.is_none_or(|digest| is_word(digest, ":"));
        if !is_valid {
            return Err(InvalidName(text.to_owned()));
        }
        let repository = match domain {
            None | Some("docker.io" | "index.docker.io") => {
                path.strip_prefix("library/").filter(|name| !name.contains('/')).unwrap_or(path)
            }
            Some(_) => repository,
        };
        Ok(Self { repository: repository.to_owned(), tag: tag.map(str::to_owned), digest: digest.map(str::to_owned) })
    }

    /// From the two parameters of `tag`, `commit` and `import`. The first may contain a tag, which the second replaces.
    ///
    /// # Errors
    /// They give no name of an image, or one with a digest.
    pub fn from_parameters(repository: &str, tag: &str) -> Result<Self, InvalidName> {
        let name = Self::parse(repository)?;
        match (tag, name.digest.is_some()) {
            (_, true) => Err(InvalidName(repository.to_owned())),
            ("", false) => Ok(name),
            (_, false) => Self::parse(&format!("{}:{tag}", name.repository)),
        }
    }

    #[must_use]
    pub fn tag_or_latest(&self) -> &str {
        self.tag.as_deref().unwrap_or("latest")
    }

    /// As an engine lists it in `RepoTags`.
    #[must_use]
    pub fn tagged(&self) -> String {
        format!("{}:{}", self.repository, self.tag_or_latest())
    }

    /// The registry's host and the path there. None: it is on Docker Hub.
    #[must_use]
    pub fn host_and_path(&self) -> Option<(&str, &str)> {
        self.repository.split_once('/').filter(|(first, _)| is_domain(first))
    }
}

impl fmt::Display for Name {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.repository)?;
        self.tag.iter().try_for_each(|tag| write!(out, ":{tag}"))?;
        self.digest.iter().try_for_each(|digest| write!(out, "@{digest}"))
    }
}

fn is_domain(first_part: &str) -> bool {
    first_part == "localhost" || first_part.contains(|c: char| c == '.' || c == ':' || c.is_ascii_uppercase())
}

fn is_word(text: &str, punctuation: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_spellings_of_a_name_are_one_name() {
        for text in ["redis", "redis:latest", "library/redis", "docker.io/redis", "index.docker.io/library/redis"] {
            assert_eq!(Name::parse(text).unwrap().tagged(), "redis:latest", "{text}");
        }
        assert_eq!(Name::parse("localhost:5000/library/a").unwrap().tagged(), "localhost:5000/library/a:latest");
        assert_eq!(Name::from_parameters("a:1", "").unwrap().tagged(), "a:1");
        assert_eq!(Name::from_parameters("a:1", "_B").unwrap().tagged(), "a:_B");
    }

    #[test]
    fn names_that_could_leave_a_path_are_refused() {
        for text in ["", "../bob/app", "a/../b", "a//b", "/a", "a?b", "a%2fb", "a b", "App", "a:", "a@", "a:1:2"] {
            assert!(Name::parse(text).is_err(), "{text}");
        }
        assert!(Name::from_parameters("a@sha256:00", "1").is_err());
    }
}
