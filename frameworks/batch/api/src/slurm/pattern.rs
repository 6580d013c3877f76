//! File name patterns, such as `slurm-%A_%3a.out`.

use std::fmt::Write;

/// Slurm writes this for the index of a job without an array.
const NO_INDEX: u32 = 0xffff_fffe;

/// The most digits of a padded number.
const WIDTH_MAX: usize = 10;

#[derive(Debug, Clone, Copy, Default)]
pub struct Placeholders<'a> {
    /// `%j`.
    pub job: u64,
    /// `%A` and `%a`.
    pub array: Option<(u64, u32)>,
    /// `%x`.
    pub name: &'a str,
    /// `%u`.
    pub user: &'a str,
    /// `%N`.
    pub host: &'a str,
    /// `%n`.
    pub node: u32,
    /// `%t`.
    pub rank: u32,
    /// `%s`. None for the script.
    pub step: Option<u32>,
    /// `%r`.
    pub restarts: u32,
}

impl Placeholders<'_> {
    /// Replaces the placeholders. As in Slurm, a backslash anywhere turns all of them off.
    #[must_use]
    pub fn expand(&self, pattern: &str) -> String {
        if pattern.contains('\\') {
            return pattern.replace('\\', "");
        }
        let mut name = String::new();
        let mut rest = pattern;
        while let Some((before, after)) = rest.split_once('%') {
            name.push_str(before);
            let tail = after.trim_start_matches(|c: char| c.is_ascii_digit());
            let width = after[..after.len() - tail.len()].parse().unwrap_or(0).min(WIDTH_MAX);
            let value = tail.chars().next().and_then(|letter| self.value(letter, width));
            let _ = write!(name, "{}", value.as_deref().unwrap_or("%"));
            rest = if value.is_some() { &tail[1..] } else { after };
        }
        name + rest
    }

    /// Replaces the placeholders for a job without Slurm's conventions, where `%j` of an element is `12_3`.
    pub fn expand_plain(&self, pattern: &str) -> String {
        let mut name = String::new();
        let mut characters = pattern.chars();
        while let Some(character) = characters.next() {
            if character != '%' {
                name.push(character);
                continue;
            }
            let _ = match (characters.next(), self.array) {
                (Some('j'), Some((job, index))) => write!(name, "{job}_{index}"),
                (Some('j' | 'A'), _) => write!(name, "{}", self.job),
                (Some('a'), array) => write!(name, "{}", array.map_or(0, |(_, index)| index)),
                (Some('x'), _) => write!(name, "{}", self.name),
                (Some('u'), _) => write!(name, "{}", self.user),
                (Some('t'), _) => write!(name, "{}", self.rank),
                (Some('N'), _) => write!(name, "{}", self.host),
                (Some('%') | None, _) => write!(name, "%"),
                (Some(other), _) => write!(name, "%{other}"),
            };
        }
        name
    }

    fn value(&self, letter: char, width: usize) -> Option<String> {
        let number = |number: u64| format!("{number:0width$}");
        let (array, index) = self.array.unwrap_or((self.job, NO_INDEX));
        Some(match (letter, self.step) {
            ('%', _) => "%".to_owned(),
            ('A', _) => number(array),
            ('a', _) => number(index.into()),
            ('b', _) => number((index % 10).into()),
            ('J', Some(step)) => format!("{}.{step}", number(self.job)),
            ('j' | 'J', _) => number(self.job),
            ('N', _) => self.host.to_owned(),
            ('n', _) => number(self.node.into()),
            ('r', _) => number(self.restarts.into()),
            ('s', Some(step)) => number(step.into()),
            ('s', None) => "batch".to_owned(),
            ('t', _) => number(self.rank.into()),
            ('u', _) => self.user.to_owned(),
            ('x', _) => self.name.to_owned(),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_are_replaced_as_in_slurm() {
        let script = Placeholders { job: 9, array: Some((7, 12)), name: "a%j", host: "n1", ..Placeholders::default() };
        assert_eq!(script.expand("%A_%3a-%b-%4j-%J-%s-%N-%x-%%-%q-%é%"), "7_012-2-0009-9-batch-n1-a%j-%-%q-%é%");
        assert_eq!(Placeholders { step: Some(2), rank: 3, ..script }.expand("%J-%2t-%99s"), "9.2-03-0000000002");
        assert_eq!(Placeholders { array: None, ..script }.expand("%A_%a"), "9_4294967294");
        assert_eq!(script.expand("a\\%j-%j"), "a%j-%j");
    }

    proptest::proptest! {
        #![proptest_config(proptest::test_runner::Config { rng_seed: proptest::test_runner::RngSeed::Fixed(1), ..Default::default() })]
        #[test]
        fn escaped_text_stays_as_it_is(text in "[%0-9ajé_]{0,30}") {
            let expand = |pattern: &str| Placeholders::default().expand(pattern);
            assert!(expand(&text).len() <= text.len() * WIDTH_MAX);
            assert_eq!(expand(&text.replace('%', "%%")), text);
        }
    }
}
