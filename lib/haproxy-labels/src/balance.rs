//! How connections are spread over servers.

use super::{
    fault::InvalidValue,
    value::{shown, spaced},
};
use std::fmt;

/// A way to spread connections, with what HAProxy needs for it.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Balance {
    method: &'static str,
    /// The text after the method: `(2)`, ` user check_post`.
    arguments: String,
}

struct Method {
    name: &'static str,
    parameter: Parameter,
    /// Words that may follow, and whether a number follows each of them.
    options: &'static [(&'static str, bool)],
}

#[derive(Clone, Copy, PartialEq)]
enum Parameter {
    None,
    /// `random(2)`, `random`
    Number,
    /// `url_param name`
    Word,
    /// `hdr(name)`
    Name,
    /// `rdp-cookie(name)`, `rdp-cookie`
    MaybeName,
}

const fn method(name: &'static str, parameter: Parameter, options: &'static [(&'static str, bool)]) -> Method {
    Method { name, parameter, options }
}

const METHODS: [Method; 10] = [
    method("roundrobin", Parameter::None, &[]),
    method("static-rr", Parameter::None, &[]),
    method("leastconn", Parameter::None, &[]),
    method("first", Parameter::None, &[]),
    method("source", Parameter::None, &[]),
    method("uri", Parameter::None, &[("whole", false), ("path-only", false), ("len", true), ("depth", true)]),
    method("random", Parameter::Number, &[]),
    method("url_param", Parameter::Word, &[("check_post", false)]),
    method("hdr", Parameter::Name, &[("use_domain_only", false)]),
    method("rdp-cookie", Parameter::MaybeName, &[]),
];

impl Balance {
    pub const ROUND_ROBIN: Self = Self { method: "roundrobin", arguments: String::new() };

    pub(super) fn parse(text: &str) -> Result<Self, InvalidValue> {
        Self::read(text).ok_or_else(|| {
            let names: Vec<&str> = METHODS.iter().map(|method| method.name).collect();
            let why = format!("\"{}\" is not a balancing method", shown(text));
            InvalidValue::new(why, format!("write one of {}", names.join(", ")))
        })
    }

    fn read(text: &str) -> Option<Self> {
        let mut words = spaced(text);
        let first = words.next()?;
        let (name, inner) = match first.split_once('(') {
            None => (first, None),
            Some((name, rest)) => (name, Some(rest.strip_suffix(')')?)),
        };
        let name = name.to_ascii_lowercase();
        let method = METHODS.iter().find(|method| method.name == name)?;
        let mut arguments = match (method.parameter, inner) {
            (Parameter::None | Parameter::Number | Parameter::MaybeName, None) => String::new(),
            (Parameter::Number, Some(number)) => format!("({})", number.parse::<u8>().ok().filter(|draws| *draws > 0)?),
            (Parameter::Name | Parameter::MaybeName, Some(name)) if is_word(name) => format!("({name})"),
            (Parameter::Word, None) => format!(" {}", words.next().filter(|word| is_word(word))?),
            _ => return None,
        };
        while let Some(word) = words.next() {
            let (option, has_number) = method.options.iter().find(|(option, _)| *option == word)?;
            arguments.push_str(&format!(" {option}"));
            if *has_number {
                arguments.push_str(&format!(" {}", words.next()?.parse::<u16>().ok().filter(|number| *number > 0)?));
            }
        }
        Some(Self { method: method.name, arguments })
    }

    /// Whether HAProxy can take servers in and out while it runs. With `static-rr` it cannot.
    #[must_use]
    pub fn is_dynamic(&self) -> bool {
        self.method != "static-rr"
    }

    /// Whether the choice follows a hash, which must be a consistent one for servers to come and go.
    #[must_use]
    pub fn is_hash(&self) -> bool {
        matches!(self.method, "source" | "uri" | "url_param" | "hdr" | "rdp-cookie")
    }

    /// Whether it reads HTTP, so that it means nothing to plain TCP.
    #[must_use]
    pub fn needs_http(&self) -> bool {
        matches!(self.method, "uri" | "url_param" | "hdr")
    }
}

fn is_word(text: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'-' || byte == b'_';
    (1..=64).contains(&text.len()) && text.bytes().all(allowed)
}

impl fmt::Display for Balance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.method, self.arguments)
    }
}
