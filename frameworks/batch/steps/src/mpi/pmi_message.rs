//! The two wire formats of PMI. Version 1 has lines of `name=value` with spaces between them. Version 2 has six characters
//! of length, and then `name=value;` with `;;` for a semicolon.

use std::collections::BTreeMap;

/// The longest message, in bytes.
const BYTES_MAX: usize = 1 << 20;

/// The width of the length in version 2.
const LENGTH_BYTES: usize = 6;

/// The bytes are no message.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Malformed;

/// A request of a rank.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Message {
    pub(super) is_version_2: bool,
    fields: BTreeMap<String, String>,
}

impl Message {
    /// Removes the first message from the buffer. Returns none while it is incomplete.
    pub(super) fn take(buffer: &mut Vec<u8>) -> Result<Option<Self>, Malformed> {
        let is_version_2 = buffer.first().is_some_and(|first| *first == b' ' || first.is_ascii_digit());
        let end = match buffer.get(..LENGTH_BYTES) {
            Some(length) if is_version_2 => {
                Some(LENGTH_BYTES + String::from_utf8_lossy(length).trim().parse::<usize>().map_err(|_| Malformed)?)
            }
            None if is_version_2 => None,
            _ => buffer.iter().position(|byte| *byte == b'\n').map(|last| last + 1),
        };
        let Some(end) = end.filter(|end| *end <= buffer.len()) else {
            return if buffer.len() > BYTES_MAX { Err(Malformed) } else { Ok(None) };
        };
        let bytes: Vec<u8> = buffer.drain(..end).skip(if is_version_2 { LENGTH_BYTES } else { 0 }).collect();
        let text = String::from_utf8_lossy(&bytes);
        let pairs: Vec<String> = if is_version_2 {
            text.replace(";;", "\0").split(';').map(|pair| pair.replace('\0', ";")).collect()
        } else {
            text.split_whitespace().map(str::to_owned).collect()
        };
        let fields = pairs
            .iter()
            .filter_map(|pair| pair.split_once('='))
            .map(|(name, value)| (name.to_owned(), value.to_owned()));
        Ok(Some(Self { is_version_2, fields: fields.collect() }))
    }

    /// The value of a field, or an empty text.
    pub(super) fn field(&self, name: &str) -> &str {
        self.fields.get(name).map_or("", String::as_str)
    }

    /// The answer with a return code and fields.
    pub(super) fn answer(&self, code: i32, fields: &[(&str, &str)]) -> Vec<u8> {
        let command = self.field("cmd");
        if self.is_version_2 {
            let thread = self.fields.get("thrid").map(|thread| ("thrid", thread.as_str()));
            let fields =
                thread.iter().chain(fields).map(|(name, value)| format!("{name}={};", value.replace(';', ";;")));
            let text = format!("cmd={command}-response;{}rc={code};", fields.collect::<String>());
            return format!("{:<LENGTH_BYTES$}{text}", text.len()).into_bytes();
        }
        let name = match command {
            "init" => "response_to_init",
            "barrier_in" => "barrier_out",
            "finalize" => "finalize_ack",
            _ if command.starts_with("get_") => &command["get_".len()..],
            _ => &format!("{}_result", command.trim_end_matches("_name")),
        };
        let fields: String = fields.iter().map(|(name, value)| format!(" {name}={value}")).collect();
        format!("cmd={name} rc={code}{fields}\n").into_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::test_runner::{Config, RngSeed};

    proptest::proptest! {
        #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), cases: 2000, ..Config::default() })]
        #[test]
        fn any_bytes_are_consumed_awaited_or_rejected(text in "[ 0-9]{0,6}[a=; \né]{0,20}") {
            let mut buffer = text.clone().into_bytes();
            let is_taken = matches!(Message::take(&mut buffer), Ok(Some(_)));
            assert_eq!(is_taken, buffer.len() < text.len());
        }

        #[test]
        fn values_of_version_2_arrive_as_they_are(value in "[a;= é]{0,20}") {
            let request = Message::take(&mut b"6     cmd=x;".to_vec()).unwrap().unwrap();
            let answer = Message::take(&mut request.answer(0, &[("value", &value)])).unwrap().unwrap();
            assert_eq!(answer.field("value"), value);
        }
    }
}
