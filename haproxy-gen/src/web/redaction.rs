//! Hides the secrets in HAProxy's configuration from viewers.

const HIDDEN: &str = "***";

/// Words after which a line goes on with a secret. Custom templates may use any of them.
const KEYWORDS: [&str; 5] =
    ["password", "insecure-password", "dynamic-cookie-key", "authorization", "proxy-authorization"];

/// The configuration without users, passwords and keys.
pub(crate) fn without_secrets(config: &str) -> String {
    let mut is_user_list = false;
    let mut shown = String::with_capacity(config.len());
    for line in config.lines() {
        let words: Vec<&str> = line.split_whitespace().collect();
        is_user_list = match words.first() {
            Some(&"userlist") => true,
            None | Some(&("user" | "group")) => is_user_list,
            Some(word) => is_user_list && word.starts_with('#'),
        };
        match harmless_words(&words, is_user_list) {
            Some(count) => shown.extend(["  ", &words[..count].join(" "), " ", HIDDEN]),
            None => shown.push_str(line),
        }
        shown.push('\n');
    }
    shown
}

/// How many words of a line come before a secret. None: it has none.
fn harmless_words(words: &[&str], is_user_list: bool) -> Option<usize> {
    match words {
        ["user" | "group", ..] if is_user_list => Some(1),
        ["stats", "auth", ..] => Some(2),
        _ => {
            let is_keyword = |word: &&str| KEYWORDS.contains(&word.to_ascii_lowercase().as_str());
            words.iter().position(is_keyword).map(|position| position + 1)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_secrets_are_hidden() {
        let harmless = "global\n  user haproxy\n\nbackend auth_10000\n  http-request auth realm x\nuserlist user_a\n";
        let config = format!(
            "{harmless}  user joe password $6$x\nlisten stats\n  stats auth a:b\n  http-request set-header Authorization c\n"
        );
        let expected = "  user ***\nlisten stats\n  stats auth ***\n  http-request set-header Authorization ***\n";
        assert_eq!(without_secrets(&config), format!("{harmless}{expected}"));
    }
}
