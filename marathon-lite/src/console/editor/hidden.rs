//! Puts the stored values back into a definition that was copied from a viewer, who sees `***` in their place.

use crate::api::redact::{self, HIDDEN};
use serde_json::{Map, Value};

/// The lists whose elements may have a hidden part, with the field that has it.
const LISTS: [(&str, &str); 2] = [("/fetch", "uri"), ("/container/docker/parameters", "value")];

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}: cannot tell which stored value {HIDDEN} stands for. Write the whole value")]
pub(super) struct UnknownValue(String);

/// An app without its hidden values.
fn hide(mut app: Map<String, Value>) -> Value {
    redact::definition(&mut app);
    app.into()
}

/// Replaces what [`hide`] has made of `stored`, which is null for a new app.
pub(super) fn restore(edited: &mut Value, stored: &Value) -> Result<(), UnknownValue> {
    let variables = edited.get_mut("env").and_then(Value::as_object_mut).into_iter().flatten();
    for (name, value) in variables.filter(|(_, value)| value.as_str() == Some(HIDDEN)) {
        let original = stored["env"][name].as_str().ok_or_else(|| UnknownValue(format!("/env/{name}")))?;
        *value = original.into();
    }
    let shown = hide(stored.as_object().cloned().unwrap_or_default());
    for (list, field) in LISTS {
        let texts = |app: &Value| -> Vec<Value> {
            let elements = app.pointer(list).and_then(Value::as_array).into_iter().flatten();
            elements.map(|element| element[field].clone()).collect()
        };
        let typed = texts(edited);
        let shown = texts(&shown);
        let stored = texts(stored);
        let elements = edited.pointer_mut(list).and_then(Value::as_array_mut).into_iter().flatten();
        for (index, element) in elements.enumerate() {
            if typed[index].as_str().is_some_and(|text| text.contains(HIDDEN)) {
                let unknown = || UnknownValue(format!("{list}({index})/{field}"));
                element[field] = original(index, &typed, &shown, &stored).ok_or_else(unknown)?.clone();
            }
        }
    }
    Ok(())
}

/// The stored text that was shown as `typed[index]`. Texts that look the same keep their order, if all are still there.
fn original<'a>(index: usize, typed: &[Value], shown: &[Value], stored: &'a [Value]) -> Option<&'a Value> {
    let is_same = |text: &&Value| **text == typed[index];
    let candidates: Vec<&Value> = shown.iter().zip(stored).filter(|pair| is_same(&pair.0)).map(|pair| pair.1).collect();
    match candidates[..] {
        [] => None,
        [only] => Some(only),
        _ if typed.iter().filter(is_same).count() != candidates.len() => None,
        _ => Some(candidates[typed[..index].iter().filter(is_same).count()]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn stored() -> Value {
        json!({
            "env": {"A": "hush-a", "B": {"secret": "b"}},
            "fetch": [{"uri": "https://h/a?key=hush-1"}, {"uri": "https://h/a?key=hush-2"}, {"uri": "https://u:hush@h/b"}],
            "container": {"docker": {"parameters": [{"key": "env", "value": "C=hush-c"}, {"key": "init", "value": "1"}]}},
        })
    }

    fn edited(change: impl FnOnce(&mut Value)) -> Result<Value, UnknownValue> {
        let mut app = hide(stored().as_object().unwrap().clone());
        assert!(!app.to_string().contains("hush"), "{app}");
        change(&mut app);
        restore(&mut app, &stored()).map(|()| app)
    }

    #[test]
    fn hidden_values_stay_unless_they_are_replaced() {
        assert_eq!(edited(|_| ()), Ok(stored()));
        assert_eq!(edited(|app| app["env"]["A"] = "new".into()).unwrap()["env"]["A"], "new");
        let moved = edited(|app| app["fetch"].as_array_mut().unwrap().rotate_right(1)).unwrap();
        assert_eq!([&moved["fetch"][0], &moved["fetch"][2]], [&stored()["fetch"][2], &stored()["fetch"][1]]);
    }

    #[test]
    fn a_placeholder_is_never_stored_and_never_guessed() {
        let unknown = |path: &str| Err(UnknownValue(path.to_owned()));
        assert_eq!(edited(|app| app["env"]["RENAMED"] = HIDDEN.into()), unknown("/env/RENAMED"));
        assert_eq!(edited(|app| app["fetch"][2]["uri"] = "https://u:***@other/b".into()), unknown("/fetch(2)/uri"));
        assert_eq!(edited(|app| drop(app["fetch"].as_array_mut().unwrap().remove(0))), unknown("/fetch(0)/uri"));
    }

    #[test]
    fn fields_of_the_wrong_type_are_left_to_the_validation() {
        for wrong in [json!(1), json!("***"), json!(["***", 1, null, []]), json!({"docker": {"parameters": [7]}})] {
            let app = json!({"env": wrong, "fetch": wrong, "container": wrong});
            let mut restored = app.clone();
            assert_eq!((restore(&mut restored, &Value::Null), restored), (Ok(()), app));
        }
    }
}
