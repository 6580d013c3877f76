//! Finds a host in a list such as `n[1-500]` without expanding it, because every placement asks.

use super::ALL_AGENTS;

/// Whether a host list, which may be `ALL`, has this host. As elsewhere, names may lack the domain.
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

/// Whether a range such as `08-12` has this number, with the same leading zeros.
fn is_in_range(range: &str, digits: &str) -> bool {
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    let is_padded = digits.len() == first.len() || (digits.len() > first.len() && !digits.starts_with('0'));
    let numbers = [first, digits, last].map(|text| text.parse::<u32>().ok());
    is_padded && numbers[0].is_some() && numbers.is_sorted()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::slurm::hostlist::{expand, matches_host};

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config { rng_seed: proptest::test_runner::RngSeed::Fixed(1), cases: 2000, ..Default::default() })]
        #[test]
        fn it_agrees_with_the_expanded_list(
            list in r"n1?(\[0?[01](-1[01])?(,2)?\]){0,2}(,N2)?",
            host in r"[nN][012]{0,3}(\.lab)?",
        ) {
            let expected = expand(&list).unwrap().iter().any(|name| matches_host(name, &host));
            assert_eq!(lists_host(&list, &host), expected);
        }
    }
}
