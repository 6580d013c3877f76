//! Lists of hosts, such as `n[1-3,07],x`.

pub use proto_types::host_list::matches_host;

/// The most hosts in one list.
const HOSTS_MAX: usize = 100_000;

/// The longest host name, in bytes.
const NAME_BYTES_MAX: usize = 255;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("Invalid hostlist: {0:.100}; write a list such as n[1-3],x07 with at most {HOSTS_MAX} hosts")]
pub struct InvalidHostlist(String);

/// The hosts of a list, in its order. Commas and white space separate entries.
pub fn expand(list: &str) -> Result<Vec<String>, InvalidHostlist> {
    let mut is_inside = false;
    let entries = list.split(|c: char| {
        is_inside = c == '[' || (is_inside && c != ']');
        !is_inside && (c == ',' || c.is_whitespace())
    });
    let mut hosts = Vec::new();
    for entry in entries.filter(|entry| !entry.is_empty()) {
        hosts.extend(expand_entry(entry, HOSTS_MAX - hosts.len()).ok_or_else(|| InvalidHostlist(list.to_owned()))?);
    }
    Ok(hosts)
}

/// The hosts of a host file. `#` starts a comment, and `n1*3` stands for three times `n1`.
pub fn expand_file(text: &str) -> Result<Vec<String>, InvalidHostlist> {
    let mut hosts = Vec::new();
    for line in text.trim_start_matches('\u{feff}').split(['\n', '\r']) {
        let invalid = || InvalidHostlist(line.to_owned());
        for entry in expand(line.split('#').next().unwrap_or_default())? {
            let (host, times) = entry.split_once('*').unwrap_or((entry.as_str(), "1"));
            let times = times
                .parse::<usize>()
                .ok()
                .filter(|times| (1..=HOSTS_MAX - hosts.len()).contains(times) && !host.is_empty());
            hosts.extend(std::iter::repeat_n(host.to_owned(), times.ok_or_else(invalid)?));
        }
    }
    Ok(hosts)
}

fn expand_entry(entry: &str, most: usize) -> Option<Vec<String>> {
    let mut names = vec![String::new()];
    let mut rest = entry;
    while let Some((text, inside)) = rest.split_once('[') {
        let (ranges, after) = inside.split_once(']').filter(|_| names[0].len() + text.len() <= NAME_BYTES_MAX)?;
        let numbers = numbers(ranges, most / names.len())?;
        names =
            names.iter().flat_map(|name| numbers.iter().map(move |number| format!("{name}{text}{number}"))).collect();
        rest = after;
    }
    let is_valid = !rest.contains(']') && rest.len() <= NAME_BYTES_MAX && names.len() <= most;
    is_valid.then(|| names.into_iter().map(|name| name + rest).collect())
}

fn numbers(ranges: &str, most: usize) -> Option<Vec<String>> {
    let mut numbers = Vec::new();
    for range in ranges.split(',') {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let width = first.len();
        let first = first.parse::<u32>().ok()?;
        let last = last.parse::<u32>().ok()?;
        if numbers.len() + last.checked_sub(first)? as usize >= most || width > NAME_BYTES_MAX {
            return None;
        }
        numbers.extend((first..=last).map(|number| format!("{number:0width$}")));
    }
    Some(numbers)
}

/// The short form of a list, in the same order.
#[must_use]
pub fn compress(hosts: &[impl AsRef<str>]) -> String {
    let parts: Vec<(&str, &str)> = hosts.iter().map(|host| split_number(host.as_ref())).collect();
    let groups = parts.chunk_by(|one, next| one.0 == next.0 && !one.1.is_empty() && !next.1.is_empty());
    let entries = groups.map(|group| match group {
        [(prefix, digits)] => format!("{prefix}{digits}"),
        _ => {
            let ranges = group.chunk_by(|one, next| follows(one.1, next.1)).map(|range| match range {
                [(_, first), .., (_, last)] => format!("{first}-{last}"),
                _ => range[0].1.to_owned(),
            });
            format!("{}[{}]", group[0].0, ranges.collect::<Vec<_>>().join(","))
        }
    });
    entries.collect::<Vec<_>>().join(",")
}

fn split_number(host: &str) -> (&str, &str) {
    let (prefix, digits) = host.split_at(host.trim_end_matches(|c: char| c.is_ascii_digit()).len());
    if digits.parse::<u32>().is_ok() { (prefix, digits) } else { (host, "") }
}

fn follows(one: &str, next: &str) -> bool {
    one.parse::<u64>().is_ok_and(|number| format!("{:01$}", number + 1, one.len()) == next)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_read_and_written_as_in_slurm() {
        assert_eq!(expand("n[1-3],x07").unwrap(), ["n1", "n2", "n3", "x07"]);
        assert_eq!(expand("r[1,2]n[09-10]x\r\n").unwrap(), ["r1n09x", "r1n10x", "r2n09x", "r2n10x"]);
        assert_eq!(compress(&["n1", "n2", "n3", "n07", "x", "y1"]), "n[1-3,07],x,y1");
        for wrong in ["n[", "n]", "n[3-1]", "n[]", "n[a]", "n[0-999][0-999]"] {
            assert!(expand(wrong).is_err(), "{wrong}");
        }
    }

    #[test]
    fn host_files_have_comments_and_repetitions() {
        let hosts = expand_file("\u{feff}# ranks\r\nn2*2 # first\r\n\r\nn[1,3],x").unwrap();
        assert_eq!(hosts, ["n2", "n2", "n1", "n3", "x"]);
        assert!(["n*x", "*2", "n*100001", "n[1-99999]*0"].iter().all(|text| expand_file(text).is_err()));
    }

    #[test]
    fn a_name_may_lack_the_domain() {
        let names = ["n1", "N1", "n1.lab.test", "n", "n1.lab", "n1.other"];
        assert_eq!(names.map(|name| matches_host(name, "n1.lab.test")), [true, true, true, false, false, false]);
        assert!(!matches_host("10", "10.0.0.1"));
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config { rng_seed: proptest::test_runner::RngSeed::Fixed(1), cases: 2000, ..Default::default() })]
        #[test]
        fn the_short_form_names_the_same_hosts(hosts in proptest::collection::vec("[ab][0189]{0,3}", 0..12)) {
            assert_eq!(expand(&compress(&hosts)).unwrap(), hosts);
        }

        #[test]
        fn any_text_is_read_or_rejected(text in r"[\[\]é,\-019 *#\n]{0,14}") {
            assert!(expand_file(&text).unwrap_or_default().iter().all(|host| !host.is_empty()));
            assert!(expand(&text).unwrap_or_default().iter().all(|host| !host.is_empty()));
        }
    }
}
