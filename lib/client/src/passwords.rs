//! Passwords in addresses, such as `zk://user:password@host/path`, and where nobody should see them.

use std::{env, ops::Range};

/// Replacement for passwords.
const HIDDEN: &str = "***";

/// How the address of a ZooKeeper begins. Its password may contain slashes and at-signs.
const ZOOKEEPER: &[u8] = b"zk";

/// The text without the secrets of the tokens and the passwords of the addresses in it, for messages and logs.
#[must_use]
pub fn hide(text: &str) -> String {
    let text = hide_ranges(text, passwords(text, |letter| letter.is_whitespace() || "'\"`".contains(letter)));
    hide_ranges(&text, secrets_of_tokens(&text))
}

fn hide_ranges(text: &str, ranges: impl Iterator<Item = Range<usize>>) -> String {
    let mut hidden = String::with_capacity(text.len());
    let mut rest = 0;
    for Range { start, end } in ranges {
        hidden.push_str(&text[rest..start]);
        hidden.push_str(HIDDEN);
        rest = end;
    }
    hidden.push_str(&text[rest..]);
    hidden
}

/// The address without its password and without the values of its query, which are often tokens.
#[must_use]
pub fn hide_in_address(address: &str) -> String {
    let (address, fragment) = address.split_once('#').map_or((address, None), |(address, rest)| (address, Some(rest)));
    let (address, query) = address.split_once('?').map_or((address, None), |(address, rest)| (address, Some(rest)));
    let mut hidden = hide(address);
    if let Some(query) = query {
        let pairs = query.split('&').map(|pair| match pair.split_once('=') {
            Some((name, _)) => format!("{name}={HIDDEN}"),
            None => HIDDEN.to_owned(),
        });
        hidden = format!("{hidden}?{}", pairs.collect::<Vec<_>>().join("&"));
    }
    if let Some(fragment) = fragment {
        hidden = format!("{hidden}#{fragment}");
    }
    hidden
}

/// Removes passwords from this process's argument list, which every user of the machine may read, for example with `ps`.
/// Call it after the arguments were read, and before there are other threads.
pub fn hide_in_arguments() {
    // Most commands have none, and need not read `/proc`.
    if !env::args_os().any(|argument| argument.to_str().is_some_and(|text| secrets_of_argument(text).next().is_some()))
    {
        return;
    }
    overwrite_arguments();
}

#[cfg(not(target_os = "macos"))]
fn overwrite_arguments() {
    let Some(arguments) = argument_list() else { return };
    let start = std::ptr::with_exposed_provenance_mut::<u8>(arguments.start);
    let length = arguments.len();
    // SAFETY: the kernel says that this is where the arguments of this process are, and what stands there was read through
    // the kernel a moment ago. Nobody else writes there, and only letters are replaced, so that all texts keep their ends.
    #[expect(unsafe_code, reason = "the argument list that others see is memory of this process")]
    let memory = unsafe { std::slice::from_raw_parts_mut(start, length) };
    if std::fs::read("/proc/self/cmdline").is_ok_and(|seen| seen[..] == *memory) {
        hide_in_list(memory);
    }
}

#[cfg(target_os = "macos")]
#[expect(unsafe_code, reason = "the argument list that others see is memory of this process")]
fn overwrite_arguments() {
    use std::ffi::{CStr, c_char};
    unsafe extern "C" {
        fn _NSGetArgv() -> *mut *mut *mut c_char;
    }
    // SAFETY: the list ends with a null pointer, and each argument with a zero, which stays. No other thread exists yet.
    unsafe {
        let mut argument = *_NSGetArgv();
        while !(*argument).is_null() {
            let length = CStr::from_ptr(*argument).count_bytes();
            hide_in_list(std::slice::from_raw_parts_mut((*argument).cast(), length));
            argument = argument.add(1);
        }
    }
}

/// Overwrites the passwords in a list of texts, each of which ends with a zero.
fn hide_in_list(list: &mut [u8]) {
    for argument in list.split_mut(|byte| *byte == 0) {
        let Ok(text) = std::str::from_utf8(argument) else { continue };
        let found: Vec<Range<usize>> = secrets_of_argument(text).collect();
        found.into_iter().for_each(|password| argument[password].fill(b'*'));
    }
}

fn secrets_of_argument(text: &str) -> impl Iterator<Item = Range<usize>> {
    passwords(text, |_| false).chain(secrets_of_tokens(text))
}

/// The addresses in memory of the first byte of the arguments and of the one after the last.
#[cfg(not(target_os = "macos"))]
fn argument_list() -> Option<Range<usize>> {
    let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
    // The fields are counted from the one behind the name in parentheses, which is the third.
    let mut fields = stat.rsplit_once(')')?.1.split_ascii_whitespace().skip(48 - 3);
    let range = fields.next()?.parse().ok()?..fields.next()?.parse().ok()?;
    (range.start > 0 && !range.is_empty()).then_some(range)
}

/// Where the secrets of tokens are in a text, also of tokens that are cut off: the digits behind a fingerprint and a dot.
fn secrets_of_tokens(text: &str) -> impl Iterator<Item = Range<usize>> {
    let bytes = text.as_bytes();
    text.match_indices('.').filter_map(move |(dot, _)| {
        let begin = dot.checked_sub(access::token::FINGERPRINT_DIGITS + 1)?;
        let is_token = b"._".contains(&bytes[begin]) && bytes[begin + 1..dot].iter().all(u8::is_ascii_hexdigit);
        let digits = || bytes[dot + 1..].iter().take_while(|digit| digit.is_ascii_hexdigit()).count();
        // The ending of a file, such as `.csv`, is none.
        is_token.then(|| dot + 1..dot + 1 + digits()).filter(|secret| secret.len() >= 8)
    })
}

/// Where the passwords of addresses are in a text. An address ends at a letter that `ends` it.
fn passwords(text: &str, ends: impl Fn(char) -> bool) -> impl Iterator<Item = Range<usize>> {
    // The end of the present address and its last at-sign are searched for once, however often it has `://` in it.
    let mut at = 0;
    let mut end = 0;
    let mut last_sign = None;
    std::iter::from_fn(move || {
        loop {
            let start = at + text[at..].find("://")? + 3;
            if start > end {
                end = text[start..].find(&ends).map_or(text.len(), |length| start + length);
                last_sign = text[start..end].rfind('@').map(|sign| start + sign);
            }
            at = start;
            let is_zookeeper = text.as_bytes()[..start - 3]
                .last_chunk::<2>()
                .is_some_and(|scheme| scheme.eq_ignore_ascii_case(ZOOKEEPER));
            let credentials = if is_zookeeper {
                last_sign.and_then(|sign| text.get(start..sign))
            } else {
                // libpq also takes `?` and `#` in a password.
                let is_postgres = ["postgres://", "postgresql://"].iter().any(|scheme| text[..start].ends_with(scheme));
                let ends: &[char] = if is_postgres { &['/'] } else { &['/', '?', '#'] };
                let authority = text[start..end].split(ends).next().unwrap_or_default();
                authority.rsplit_once('@').map(|(credentials, _)| credentials)
            };
            let Some(credentials) = credentials else { continue };
            // Messages explain the form of an address: `zk://[USER:PASSWORD@]HOST`.
            let Some((user, password)) = credentials.split_once(':').filter(|(user, _)| !user.starts_with('[')) else {
                continue;
            };
            let start = start + user.len() + 1;
            at = start + password.len();
            return Some(start..at);
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passwords_are_hidden_and_nothing_else() {
        for (text, hidden) in [
            ("zk://ann:s/e@c,r@a:1,b/p", "zk://ann:***@a:1,b/p"),
            (
                "invalid value 'zk://ann:secret@a' for '--master <HOST:PORT>'",
                "invalid value 'zk://ann:***@a' for '--master <HOST:PORT>'",
            ),
            ("see http://ann:secret@a/x and ZK://ann:secret@b/y", "see http://ann:***@a/x and ZK://ann:***@b/y"),
            ("http://a:80/b@c", "http://a:80/b@c"),
            ("http://ann@a/x zk://a:1/p", "http://ann@a/x zk://a:1/p"),
            ("ü://ü:ü@ü", "ü://ü:***@ü"),
            ("postgres://ann:a?b#c@db/d", "postgres://ann:***@db/d"),
            ("a://", "a://"),
            ("write zk://[USER:PASSWORD@]HOST/PATH", "write zk://[USER:PASSWORD@]HOST/PATH"),
        ] {
            assert_eq!(hide(text), hidden);
        }
        assert_eq!(hide_in_address("https://u:p@a/f.tgz?v=1&secret#x"), "https://u:***@a/f.tgz?v=***&***#x");
        assert_eq!(hide_in_address("/a/file"), "/a/file");
    }

    #[test]
    fn long_texts_take_no_longer_than_they_are() {
        for part in ["://", "zk://", "zk://["] {
            let text = part.repeat(200_000) + "@";
            assert_eq!(hide(&text).len(), if part == "zk://" { "zk://zk:***@".len() } else { text.len() }, "{part}");
        }
    }

    #[test]
    fn the_argument_list_keeps_its_form() {
        let mut list = b"proffer\0agent\0--master=zk://ann:a b'c@d:1/p\0--x\0".to_vec();
        hide_in_list(&mut list);
        assert_eq!(list, b"proffer\0agent\0--master=zk://ann:*****@d:1/p\0--x\0");
    }

    #[test]
    #[cfg(not(target_os = "macos"))]
    fn the_argument_list_is_found() {
        let list = argument_list().unwrap();
        assert_eq!(list.len(), std::fs::read("/proc/self/cmdline").unwrap().len());
        hide_in_arguments();
    }
}
