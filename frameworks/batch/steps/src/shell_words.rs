//! Finds the names of files and programs in shell code, without running it. This is a guess, and no parser.

/// The words of all lines that are not comments. `value` replaces `$NAME` and `${NAME}`.
pub(crate) fn of(code: &str, value: impl Fn(&str) -> String) -> Vec<String> {
    let lines = code.lines().filter(|line| !line.trim_start().starts_with('#'));
    let words = lines.flat_map(|line| line.split(|one: char| one.is_whitespace() || ";&|<>()=`".contains(one)));
    words.map(|word| expanded(&word.replace(['"', '\''], ""), &value)).filter(|word| !word.is_empty()).collect()
}

fn expanded(word: &str, value: impl Fn(&str) -> String) -> String {
    let mut parts = word.split('$');
    let start = parts.next().unwrap_or_default().to_owned();
    parts.fold(start, |done, part| {
        let length = part.find(|one: char| !one.is_ascii_alphanumeric() && one != '_').unwrap_or(part.len());
        let braced = part.strip_prefix('{').and_then(|rest| rest.split_once('}'));
        let (name, rest) = braced.unwrap_or_else(|| part.split_at(length));
        done + &value(name) + rest
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_lose_their_quotes_and_get_their_variables() {
        let words = of("# no\r\nA=\"$B/é\"; cp ${B}x.$C '$'>out|(${", |name| name.to_lowercase());
        assert_eq!(words, ["A", "b/é", "cp", "bx.c", "out", "{"]);
    }
}
