//! Chooses the media type of a response by the `Accept` header.

/// A media type that a client names, or a range of them such as `text/*`.
#[derive(Debug, Clone, Copy)]
struct Range<'a> {
    kind: &'a str,
    subkind: &'a str,
    /// Thousandths; 0: not this one.
    quality: u32,
}

impl<'a> Range<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let mut parts = text.split(';').map(str::trim);
        let (kind, subkind) = parts.next()?.split_once('/')?;
        let quality = parts.find_map(|part| part.strip_prefix("q=").or_else(|| part.strip_prefix("Q=")));
        let quality = quality.and_then(|quality| quality.parse::<f64>().ok()).unwrap_or(1.0).clamp(0.0, 1.0);
        Some(Self { kind, subkind, quality: (quality * 1000.0) as u32 })
    }

    fn matches(&self, offered: &str) -> bool {
        let (kind, subkind) = offered.split_once('/').unwrap_or((offered, ""));
        let is = |range: &str, one: &str| range == "*" || range.eq_ignore_ascii_case(one);
        is(self.kind, kind) && is(self.subkind, subkind)
    }

    /// How exactly it names a type.
    fn specificity(&self) -> u8 {
        u8::from(self.kind != "*") + u8::from(self.subkind != "*")
    }
}

/// The kind of answer that the client likes best among `offered`, which stand in the server's order. Without a header the
/// client takes the first one. None: it takes none of them.
pub(crate) fn preferred<'a>(headers: &[&str], offered: &[&'a str]) -> Option<&'a str> {
    let mut ranges: Vec<Range<'_>> =
        headers.iter().flat_map(|header| header.split(',')).filter_map(Range::parse).collect();
    if ranges.is_empty() {
        return offered.first().copied();
    }
    ranges.sort_by_key(|range| std::cmp::Reverse((range.quality, range.specificity())));
    let refused = |one: &str| {
        let nearest = ranges.iter().filter(|range| range.matches(one)).max_by_key(|range| range.specificity());
        nearest.is_none_or(|range| range.quality == 0)
    };
    let taken = |range: &Range<'_>| offered.iter().copied().find(|one| range.matches(one) && !refused(one));
    ranges.iter().filter(|range| range.quality > 0).find_map(taken)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_client_chooses_and_the_server_breaks_ties() {
        let offered = ["text/plain", "text/html", "application/json"];
        for (header, expected) in [
            ("", Some("text/plain")),
            ("*/*", Some("text/plain")),
            ("application/json", Some("application/json")),
            ("Application/JSON; charset=utf-8", Some("application/json")),
            ("application/json, text/plain, */*", Some("application/json")),
            ("text/plain;q=0.5, application/json", Some("application/json")),
            ("text/plain, application/json;q=0.9", Some("text/plain")),
            ("text/html,application/xhtml+xml,*/*;q=0.8", Some("text/html")),
            ("text/*", Some("text/plain")),
            ("*/*, text/plain;q=0", Some("text/html")),
            ("image/png", None),
        ] {
            assert_eq!(preferred(&[header], &offered), expected, "{header:?}");
        }
        assert_eq!(preferred(&[], &offered), Some("text/plain"));
        assert_eq!(preferred(&["image/png", "text/html"], &offered), Some("text/html"));
    }
}
