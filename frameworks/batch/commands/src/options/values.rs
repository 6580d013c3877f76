//! Parses the values of options, such as time limits, memory sizes, GPUs and signals, in Slurm's notations too.

use batch_api::slurm::Warning;
use batch_steps::protocol::signals;
use std::{collections::BTreeMap, str::FromStr, time::Duration};

/// How long a job may run: `90s`, `2h 30m`; or as with Slurm `30` (minutes), `1:30:00`, `2-12:00:00`. Zero means unlimited.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeLimit(pub(crate) Duration);

/// MiB of memory: `512`, `512M`, `4G`.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Mebibytes(pub f64);

/// A number of GPUs with an optional model: `2` or `a100:2`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gpus {
    pub(crate) count: u32,
    pub(crate) model: Option<String>,
}

/// A list of generic resources: `gpu:a100:2,nvme:10`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Gres {
    /// None if the list says nothing about GPUs.
    pub(crate) gpus: Option<Gpus>,
    /// The amounts of other resources, by name.
    pub(crate) custom: BTreeMap<String, u64>,
}

/// The least and the most agents: `2` or `2-4`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct NodeCount(pub(crate) u32, pub(crate) u32);

/// A signal: `10`, `USR1` or `SIGUSR1`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct SignalNumber(pub(crate) i32);

/// A signal before the time limit: `B:USR1@60`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct EarlySignal(pub(crate) Warning);

/// Whether output is appended: `append` or `truncate`, or their first letters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OpenMode(pub(crate) bool);

impl FromStr for TimeLimit {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let wrong = || "write a time such as 90s, 2h 30m, 1:30:00 or 30 (minutes)".to_owned();
        if ["unlimited", "infinite", "-1"].iter().any(|word| text.eq_ignore_ascii_case(word)) {
            return Ok(Self(Duration::ZERO));
        }
        if text.contains(|c: char| c.is_ascii_alphabetic()) {
            return humantime::parse_duration(text).map(Self).map_err(|_| wrong());
        }
        let number = |text: &str| text.parse::<u32>().map(u64::from).map_err(|_| wrong());
        let (days, rest) = match text.split_once('-') {
            Some((days, rest)) => (Some(number(days)?), rest),
            None => (None, text),
        };
        let parts = rest.split(':').map(number).collect::<Result<Vec<u64>, _>>()?;
        // Behind days stand hours; alone, minutes.
        let seconds = match (days, parts.as_slice()) {
            (Some(_), [hours]) => hours.checked_mul(3600),
            (Some(_), [hours, minutes]) => {
                hours.checked_mul(3600).zip(minutes.checked_mul(60)).map(|(one, other)| one + other)
            }
            (None, [minutes]) => minutes.checked_mul(60),
            (None, [minutes, seconds]) => minutes.checked_mul(60).map(|minutes| minutes + seconds),
            (_, [hours, minutes, seconds]) => {
                hours.checked_mul(3600).zip(minutes.checked_mul(60)).map(|(one, other)| one + other + seconds)
            }
            _ => None,
        };
        let days = days.unwrap_or_default().checked_mul(86_400);
        let all = days.zip(seconds).and_then(|(days, seconds)| days.checked_add(seconds)).ok_or_else(wrong)?;
        Ok(Self(Duration::from_secs(all)))
    }
}

impl FromStr for Mebibytes {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
        let factor = match text[digits.len()..].to_ascii_uppercase().trim_end_matches('B').trim_end_matches('I') {
            "K" => 1.0 / 1024.0,
            "" | "M" => 1.0,
            "G" => 1024.0,
            "T" => 1024.0 * 1024.0,
            _ => return Err("write an amount such as 512, 512M or 4G".to_owned()),
        };
        let amount: f64 = digits
            .parse()
            .ok()
            .filter(|amount| *amount >= 0.0)
            .ok_or_else(|| "write an amount such as 512, 512M or 4G".to_owned())?;
        Ok(Self(amount * factor))
    }
}

impl FromStr for Gpus {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let is_model = text.starts_with(char::is_alphabetic);
        let (model, count) = text.rsplit_once(':').unwrap_or(if is_model { (text, "1") } else { ("", text) });
        let count = count.trim_end_matches(".0").parse().ok().filter(|_| !model.contains([',', ':', '|']));
        let count = count.ok_or("it must be a whole number, or one model and a number, such as a100:2")?;
        Ok(Self { count, model: Some(model.to_owned()).filter(|model| !model.is_empty()) })
    }
}

impl FromStr for Gres {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let mut gres = Self::default();
        for part in text.split_terminator(',') {
            let part = part.trim().trim_start_matches("gres:").trim_start_matches("gres/");
            let (name, amount) = part.split_once(':').unwrap_or((part, "1"));
            if name.eq_ignore_ascii_case("none") {
                gres.gpus.get_or_insert_default();
            } else if !name.eq_ignore_ascii_case("gpu") {
                let amount = count_with_suffix(amount).filter(|_| !name.is_empty());
                let amount =
                    amount.ok_or("write a name and a whole number, such as nvme:500; only GPUs have models")?;
                let sum = gres.custom.entry(name.to_owned()).or_default();
                *sum = sum.saturating_add(amount);
            } else if gres.gpus.replace(amount.parse()?).is_some_and(|earlier| earlier.count > 0) {
                return Err("only GPUs of one model can be assigned; write gpu:2 or gpu:a100:2");
            }
        }
        gres.custom.retain(|_, amount| *amount > 0);
        Ok(gres)
    }
}

/// Reads `500` or `2K`. As in Slurm, the suffixes are powers of 1024.
fn count_with_suffix(text: &str) -> Option<u64> {
    let digits = text.trim_end_matches(|c: char| c.is_ascii_alphabetic());
    let suffix = text[digits.len()..].to_ascii_uppercase();
    let power = ["", "K", "M", "G", "T", "P"].iter().position(|one| *one == suffix.trim_end_matches('B'))?;
    digits.parse::<u64>().ok()?.checked_mul(1 << (10 * power))
}

impl FromStr for NodeCount {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let (least, most) = text.split_once('-').unwrap_or((text, text));
        let range = least.parse().ok().zip(most.parse().ok()).filter(|(least, most)| (1..=*most).contains(least));
        range.map(|(least, most)| Self(least, most)).ok_or("write a number of at least 1, or a range such as 2-4")
    }
}

impl FromStr for SignalNumber {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let named = signals::number(&format!("SIG{}", text.to_ascii_uppercase().trim_start_matches("SIG")));
        let number = named.or(text.parse().ok()).filter(|number| (1..=64).contains(number));
        number.map(Self).ok_or("write a signal such as USR1 or 10")
    }
}

impl FromStr for EarlySignal {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        let (flags, rest) = text.rsplit_once(':').unwrap_or(("", text));
        let (signal, seconds) = rest.split_once('@').unwrap_or((rest, "60"));
        let seconds = seconds.parse().ok().filter(|_| flags.chars().all(|flag| "BbRr:".contains(flag)));
        let seconds = seconds.ok_or("write it as USR1@60 or B:USR1@60")?;
        let SignalNumber(signal) = signal.parse()?;
        Ok(Self(Warning { signal, seconds, to_script: flags.contains(['B', 'b']) }))
    }
}

impl FromStr for OpenMode {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, &'static str> {
        text.starts_with(['a', 'A', 't', 'T'])
            .then(|| Self(text.starts_with(['a', 'A'])))
            .ok_or("write append or truncate")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_read_as_slurm_reads_them() {
        let cases = [
            ("30", 1800),
            ("1:30", 90),
            ("1:30:00", 5400),
            ("2-12", 216_000),
            ("1-0:30", 88_200),
            ("1-0:0:5", 86_405),
            ("2h 30m", 9000),
        ];
        for (text, seconds) in cases {
            assert_eq!(text.parse::<TimeLimit>().unwrap().0.as_secs(), seconds, "{text}");
        }
        for wrong in ["", "x", "1:2:3:4", "-2", "1-", "99999999999999999999"] {
            assert!(wrong.parse::<TimeLimit>().is_err(), "{wrong:?}");
        }
    }

    #[test]
    fn amounts_have_units() {
        for (text, mebibytes) in [("512", 512.0), ("512M", 512.0), ("4G", 4096.0), ("1.5GiB", 1536.0), ("2048K", 2.0)] {
            assert_eq!(text.parse::<Mebibytes>().unwrap().0, mebibytes, "{text}");
        }
        assert!("4X".parse::<Mebibytes>().is_err() && "G".parse::<Mebibytes>().is_err());
    }

    #[test]
    fn generic_resources_are_gpus_or_custom_ones() {
        let gpus = |text: &str| text.parse::<Gres>().unwrap().gpus.map(|gpus| gpus.count);
        assert_eq!(
            ["gpu", "gpu:2,tmp:10", "gpu:a100:4", "none", "nic"].map(gpus),
            [Some(1), Some(2), Some(4), Some(0), None]
        );
        let custom = "nic,gres:nvme:2k,nic:2,fpga:0".parse::<Gres>().unwrap().custom;
        assert_eq!(custom, BTreeMap::from([("nic".to_owned(), 3), ("nvme".to_owned(), 2048)]));
        assert!(
            ["fpga:x:1", ":1", "nic:1.5", "nic:99999P", "gpu:1,gpu:2"].iter().all(|text| text.parse::<Gres>().is_err())
        );
    }
}
