//! Matches a typed name against the names that lists show.

/// How well a name fits. Better ones come first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum MatchQuality {
    Id,
    Name,
    IdIgnoringCase,
    NameIgnoringCase,
    /// The first part of a hostname, or an id without the letter before it.
    Short,
}

/// A thing and its names.
#[derive(Debug, Clone, Copy)]
pub(super) struct Named<'a> {
    pub(super) id: &'a str,
    /// Its name for people, or an empty text.
    pub(super) name: &'a str,
}

/// The ids of those that the text fits best: none, one, or several of the same name.
pub(super) fn matching<'a>(text: &str, things: impl Iterator<Item = Named<'a>>) -> Vec<&'a str> {
    let mut best: Option<MatchQuality> = None;
    let mut found = Vec::new();
    for thing in things {
        let Some(fit) = fit(text, thing) else { continue };
        if best.is_some_and(|best| best < fit) {
            continue;
        }
        if best != Some(fit) {
            found.clear();
            best = Some(fit);
        }
        found.push(thing.id);
    }
    found
}

fn fit(text: &str, Named { id, name }: Named<'_>) -> Option<MatchQuality> {
    let short_id = id.strip_prefix(|c: char| c.is_ascii_uppercase());
    // The first part of an IP address names nothing.
    let host =
        name.split_once('.').map(|(host, _)| host).filter(|host| !host.bytes().all(|byte| byte.is_ascii_digit()));
    let fits = [
        (text == id, MatchQuality::Id),
        (text == name, MatchQuality::Name),
        (text.eq_ignore_ascii_case(id), MatchQuality::IdIgnoringCase),
        (text.eq_ignore_ascii_case(name), MatchQuality::NameIgnoringCase),
        (host.is_some_and(|host| text.eq_ignore_ascii_case(host)), MatchQuality::Short),
        (short_id == Some(text), MatchQuality::Short),
    ];
    fits.into_iter().find(|(fits, _)| *fits && !text.is_empty()).map(|(_, fit)| fit)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(text: &str) -> Vec<&'static str> {
        let things = [
            ("A2-1", "web.example.org"),
            ("A2-3", "a3"),
            ("A2-4", "db"),
            ("A2-5", "db"),
            ("A2-6", "A2-4"),
            ("A2-7", "10.0.0.7"),
        ];
        matching(text, things.into_iter().map(|(id, name)| Named { id, name }))
    }

    #[test]
    fn things_are_found_by_what_lists_show() {
        for (text, id) in [("A2-3", "A2-3"), ("a3", "A2-3"), ("A3", "A2-3"), ("a2-3", "A2-3"), ("2-3", "A2-3")] {
            assert_eq!(found(text), [id], "{text}");
        }
        assert_eq!(found("web"), ["A2-1"]);
        assert_eq!(found("A2-4"), ["A2-4"], "an id counts more than a name");
        assert_eq!(found("db"), ["A2-4", "A2-5"]);
        assert!(found("A2").is_empty() && found("").is_empty() && found("10").is_empty());
    }
}
