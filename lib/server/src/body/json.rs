//! Counts the values in JSON without parsing it.

/// A parsed list has room for 4 values from the start, and an object for 11 fields. Both numbers include the first
/// value, which no comma announces.
const LIST: usize = 2;
const OBJECT: usize = 7;

/// The number of values and keys, with lists and objects weighted by their memory. For invalid JSON, it covers at least
/// the part that a parser reads before the error.
pub(super) fn count_values(text: &[u8]) -> usize {
    let mut count = 0;
    let mut bytes = text.iter();
    while let Some(byte) = bytes.next() {
        match byte {
            b'{' => count += OBJECT,
            b'[' => count += LIST,
            b',' | b':' => count += 1,
            b'"' => skip_string(&mut bytes),
            _ => {}
        }
    }
    count
}

fn skip_string(bytes: &mut std::slice::Iter<'_, u8>) {
    while bytes.find(|byte| matches!(byte, b'"' | b'\\')) == Some(&b'\\') {
        bytes.next();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{collection::vec, prelude::*};
    use serde_json::Value;

    const TEXT: &str = r#"["\\,:\[\]{}aé\n]{0,8}"#;

    fn values() -> impl Strategy<Value = Value> {
        let leaf = prop_oneof![Just(Value::Null), any::<i32>().prop_map(Value::from), TEXT.prop_map(Value::from)];
        leaf.prop_recursive(4, 64, 6, |inner| {
            prop_oneof![
                vec(inner.clone(), 0..6).prop_map(Value::from),
                vec((TEXT, inner), 0..6).prop_map(Value::from_iter)
            ]
        })
    }

    fn count_parsed(value: &Value) -> usize {
        match value {
            Value::Array(all) => LIST + all.len().saturating_sub(1) + all.iter().map(count_parsed).sum::<usize>(),
            Value::Object(all) => {
                OBJECT + (2 * all.len()).saturating_sub(1) + all.values().map(count_parsed).sum::<usize>()
            }
            _ => 0,
        }
    }

    proptest! {
        #[test]
        fn the_scan_agrees_with_the_parser(value in values()) {
            for text in [value.to_string(), format!("{value:#}")] {
                prop_assert_eq!(count_values(text.as_bytes()), count_parsed(&value));
            }
        }

        #[test]
        fn bytes_after_a_value_never_lower_the_count(value in values(), rest in vec(any::<u8>(), 0..40)) {
            let text = [value.to_string().into_bytes(), rest].concat();
            prop_assert!(count_values(&text) >= count_parsed(&value));
        }
    }
}
