//! The kind of a fetched file, by its names.

const ARCHIVES: [&str; 9] = [".tar", ".tar.gz", ".tgz", ".tar.bz2", ".tbz2", ".tbz", ".tar.xz", ".txz", ".zip"];

/// Longest ending of a file's name that says what the file is, in bytes.
const ENDING_MAX: usize = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Archive,
    /// It is one compressed file.
    Gzip,
    /// It is something else, even if it is built like an archive: a `.jar` stays as it is.
    Other,
    Unknown,
}

impl Kind {
    /// The kind by the file's name in the sandbox. If that has no known ending, the address decides.
    pub(super) fn of(name: &str, address: &[String]) -> Self {
        let named = Self::named(name);
        // Behind `download?file=app.tgz` the name is the server's program.
        let is_given = address.first().is_none_or(|given| given != name);
        if named == Self::Archive || named == Self::Gzip || (named == Self::Other && is_given) {
            return named;
        }
        if address.iter().any(|text| Self::named(text) == Self::Archive) {
            return Self::Archive;
        }
        let first = address.first().map_or(Self::Unknown, |first| Self::named(first));
        if named == Self::Unknown && first == Self::Other { first } else { named }
    }

    fn named(name: &str) -> Self {
        let lower = name.to_ascii_lowercase();
        let ends = |ending: &&str| lower.len() > ending.len() && lower.ends_with(*ending);
        if ARCHIVES.iter().any(ends) {
            return Self::Archive;
        }
        if ends(&".gz") {
            return Self::Gzip;
        }
        // The end of `app-1.2.3` is part of a version.
        let says = |ending: &str| {
            ending.len() <= ENDING_MAX
                && ending.starts_with(|letter: char| letter.is_ascii_alphabetic())
                && ending.chars().all(|letter| letter.is_ascii_alphanumeric())
        };
        match lower.rsplit_once('.') {
            Some((before, ending)) if !before.is_empty() && says(ending) => Self::Other,
            _ => Self::Unknown,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_say_what_is_an_archive() {
        let of = |name: &str, address: &[&str]| {
            Kind::of(name, &address.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>())
        };
        for name in ["a.tar", "a.tar.gz", "A.TGZ", "a.Tar.Bz2", "a.tbz2", "a.tar.xz", "a-1.2.txz", "a.ZIP"] {
            assert_eq!(of(name, &[name]), Kind::Archive, "{name}");
        }
        assert_eq!(of("data.gz", &["data.gz"]), Kind::Gzip);
        for name in ["app.jar", "app.war", "page.html", "a.tar.asc"] {
            assert_eq!(of(name, &[name]), Kind::Other, "{name}");
        }
        for name in ["download", "app-1.2.3", ".tar", "latest"] {
            assert_eq!(of(name, &[name]), Kind::Unknown, "{name}");
        }
        assert_eq!(of("get.php", &["get.php", "app.tgz"]), Kind::Archive, "its query names the file");
        assert_eq!(of("get.php", &["get.php", "3"]), Kind::Other);
        assert_eq!(of("bundle", &["app.tar.gz"]), Kind::Archive);
        assert_eq!(of("bundle", &["app.jar"]), Kind::Other);
        assert_eq!(of("app.jar", &["app.zip"]), Kind::Other, "the name in the sandbox was chosen for it");
    }
}
