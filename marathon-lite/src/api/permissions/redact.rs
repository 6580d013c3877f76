//! Takes the secrets out of apps and pods as JSON: values of variables, and passwords and tokens in addresses.

use serde_json::{Map, Value};

/// Stands in the place of a value.
pub(crate) const HIDDEN: &str = "***";

/// Redacts an app, a pod, or a container of a pod.
pub(crate) fn definition(definition: &mut Map<String, Value>) {
    for (name, value) in definition {
        match name.as_str() {
            "env" | "environment" => variables(value),
            "fetch" | "artifacts" => elements(value).for_each(artifact),
            "containers" => elements(value).for_each(self::definition),
            "container" => value.pointer_mut("/docker/parameters").into_iter().flat_map(elements).for_each(parameter),
            _ => {}
        }
    }
}

fn elements(list: &mut Value) -> impl Iterator<Item = &mut Map<String, Value>> {
    list.as_array_mut().into_iter().flatten().filter_map(Value::as_object_mut)
}

/// A variable that names a secret tells nothing of it.
fn variables(variables: &mut Value) {
    let values = variables.as_object_mut().into_iter().flat_map(Map::values_mut);
    values.filter(|value| value.is_string()).for_each(|value| *value = HIDDEN.into());
}

fn artifact(artifact: &mut Map<String, Value>) {
    if let Some(Value::String(uri)) = artifact.get_mut("uri") {
        *uri = proffer_client::passwords::hide_in_address(uri);
    }
}

fn parameter(parameter: &mut Map<String, Value>) {
    if parameter.get("key").is_some_and(|key| key == "env")
        && let Some(Value::String(variable)) = parameter.get_mut("value")
        && let Some((name, _)) = variable.split_once('=')
    {
        *variable = format!("{name}={HIDDEN}");
    }
}
