//! PATH: the beginnings of paths under which a port is reached, written as for HAProxy's `path_beg`.

use super::{
    fault::InvalidValue,
    value::{UrlPath, shown, spaced},
};

const MOST_PATHS: usize = 64;

/// The beginnings of paths under which a port is reached.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Paths {
    /// The paths, of which each stands for all below it. Empty: all paths.
    pub beginnings: Vec<UrlPath>,
    pub any_case: bool,
}

impl Paths {
    /// Reads flags and paths, divided by spaces: `/a`, `/a /b`, `-i /a /b`.
    pub(super) fn parse(text: &str) -> Result<Self, InvalidValue> {
        let remedy = "write paths such as /books, separated by spaces; put -i first to ignore case";
        let mut paths = Self::default();
        let mut words = spaced(text).peekable();
        while let Some(flag) = words.next_if(|word| word.starts_with('-')) {
            match flag {
                "-i" => paths.any_case = true,
                // Nothing but beginnings of paths can be looked for.
                "-m" if words.next_if_eq(&"beg").is_some() => {}
                "--" => break,
                _ => {
                    return Err(InvalidValue::new(
                        format!("\"{}\" is not a flag that labels may use", shown(flag)),
                        remedy,
                    ));
                }
            }
        }
        for word in words {
            let path = UrlPath::parse(word).map_err(|why| InvalidValue::new(why.to_string(), remedy))?;
            if !paths.beginnings.contains(&path) {
                paths.beginnings.push(path);
            }
        }
        if paths.beginnings.len() > MOST_PATHS {
            let why = format!("has {} paths, and the limit is {MOST_PATHS}", paths.beginnings.len());
            return Err(InvalidValue::new(why, "use their common prefix"));
        }
        // The path "/" matches every request.
        if paths.beginnings.iter().any(|path| path.as_str() == "/") {
            paths.beginnings.clear();
        }
        Ok(paths)
    }
}
