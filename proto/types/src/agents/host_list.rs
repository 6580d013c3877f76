//! Checks whether a list such as `n[1-500]` contains a host. This check runs for every placement, so it works without
//! expanding the list into single names.

/// The host list that means every agent.
pub const ALL_AGENTS: &str = "ALL";

/// Whether a host list contains this host. The list `ALL` contains every host. Letter case does not matter, and the
/// names in the list may lack the domain.
#[must_use]
pub fn lists_host(list: &str, hostname: &str) -> bool {
    let short = hostname.split_once('.').filter(|_| hostname.parse::<std::net::Ipv4Addr>().is_err());
    let mut is_inside = false;
    let mut entries = list.split(|c: char| {
        is_inside = c == '[' || (is_inside && c != ']');
        !is_inside && (c == ',' || c.is_whitespace())
    });
    list.eq_ignore_ascii_case(ALL_AGENTS)
        || entries.any(|entry| matches(entry, hostname) || short.is_some_and(|(short, _)| matches(entry, short)))
}

/// Whether `name`, which a user has typed, refers to the host `hostname`. Letter case does not matter, and `name` may
/// lack the domain. For example, `N1` matches `n1.example.com`.
#[must_use]
pub fn matches_host(name: &str, hostname: &str) -> bool {
    let short = hostname.split_once('.').map(|(short, _)| short);
    let is_short = short.is_some_and(|short| short.eq_ignore_ascii_case(name));
    name.eq_ignore_ascii_case(hostname) || (is_short && hostname.parse::<std::net::Ipv4Addr>().is_err())
}

fn matches(entry: &str, name: &str) -> bool {
    let Some((text, inside)) = entry.split_once('[') else { return entry.eq_ignore_ascii_case(name) };
    let (Some((ranges, after)), Some((start, rest))) = (inside.split_once(']'), name.split_at_checked(text.len()))
    else {
        return false;
    };
    let digits = rest.bytes().take_while(u8::is_ascii_digit).count();
    start.eq_ignore_ascii_case(text)
        && (1..=digits)
            .any(|end| ranges.split(',').any(|range| is_in_range(range, &rest[..end])) && matches(after, &rest[end..]))
}

/// Whether a range such as `08-12` contains the number `digits`. Leading zeros matter, so that range contains `09`, but
/// not `9` or `009`.
fn is_in_range(range: &str, digits: &str) -> bool {
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    let is_padded = digits.len() == first.len() || (digits.len() > first.len() && !digits.starts_with('0'));
    let numbers = [first, digits, last].map(|text| text.parse::<u32>().ok());
    is_padded && numbers[0].is_some() && numbers.is_sorted()
}
