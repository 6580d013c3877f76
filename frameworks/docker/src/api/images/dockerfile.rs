//! Lets a Dockerfile build on the private images of its user, by replacing their names in `FROM` and `COPY --from`.
//!
//! This is a convenience and no check: a name that is missed here means the shared image.

use std::collections::{BTreeMap, BTreeSet};

/// Longer values of arguments cannot be part of a name.
const MAX_NAME: usize = 512;

/// `stored` is called for each image, and gives its private name if the user has one.
pub(super) fn with_private_names(
    dockerfile: &str,
    build_arguments: &BTreeMap<String, String>,
    stored: impl Fn(&str) -> Option<String>,
) -> String {
    let mut arguments = BTreeMap::new();
    let mut stages = BTreeSet::new();
    let mut is_in_stage = false;
    let mut result = String::new();
    for instruction in instructions(dockerfile.trim_start_matches('\u{feff}')) {
        let lines = instruction.lines().filter(|line| !is_comment(line));
        let words: Vec<&str> =
            lines.flat_map(|line| line.trim_end().trim_end_matches('\\').split_whitespace()).collect();
        let mut operands = words.iter().skip(1).copied().filter(|word| !word.starts_with("--"));
        let mut stage = None;
        let image = match words.first().map(|word| word.to_ascii_uppercase()).as_deref() {
            Some("ARG") if !is_in_stage => {
                for operand in operands {
                    let (name, default) = operand.split_once('=').unwrap_or((operand, ""));
                    let value = build_arguments.get(name).cloned().unwrap_or_else(|| expand(default, &arguments));
                    arguments.insert(name, value);
                }
                None
            }
            Some("FROM") => {
                is_in_stage = true;
                let image = operands.next();
                stage = operands.nth(1).map(str::to_ascii_lowercase);
                image
            }
            Some("COPY") => words.iter().find_map(|word| word.strip_prefix("--from=")),
            _ => None,
        };
        let private = image.and_then(|written| {
            let name = expand(written, &arguments);
            let is_image = name != "scratch" && !stages.contains(&name.to_ascii_lowercase());
            Some((written, is_image.then(|| stored(&name))??))
        });
        match private {
            Some((written, private)) => {
                // The word is a part of the instruction, so its address gives its position.
                let start = written.as_ptr().addr() - instruction.as_ptr().addr();
                result.extend([&instruction[..start], &private, &instruction[start + written.len()..]]);
            }
            None => result.push_str(instruction),
        }
        stages.extend(stage);
    }
    result
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

/// Splits the text after each line that is not continued.
fn instructions(text: &str) -> Vec<&str> {
    let (mut found, mut start, mut end, mut is_continued) = (Vec::new(), 0, 0, false);
    for line in text.split_inclusive('\n') {
        end += line.len();
        if !is_comment(line) && !line.trim().is_empty() {
            is_continued = line.trim_end().ends_with('\\');
        }
        if !is_continued || end == text.len() {
            found.push(&text[start..end]);
            start = end;
        }
    }
    found
}

/// Replaces `$NAME`, `${NAME}` and `${NAME:-default}`, and drops quotes.
fn expand(word: &str, arguments: &BTreeMap<&str, String>) -> String {
    let word = word.replace(['"', '\''], "");
    let mut pieces = word.split('$');
    let mut result = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let end = piece.find(|c: char| !c.is_ascii_alphanumeric() && c != '_').unwrap_or(piece.len());
        let braced = piece.strip_prefix('{').and_then(|piece| piece.split_once('}'));
        let (variable, rest) = braced.unwrap_or(piece.split_at(end));
        let (name, default) = variable.split_once(":-").unwrap_or((variable, ""));
        let value = arguments.get(name).filter(|value| !value.is_empty()).map_or(default, String::as_str);
        if result.len() + value.len() > MAX_NAME {
            return String::new();
        }
        result.extend([value, rest]);
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn rewritten(dockerfile: &str) -> String {
        let given = BTreeMap::from([("GIVEN".to_owned(), "base".to_owned())]);
        with_private_names(dockerfile, &given, |name| name.starts_with("base").then(|| format!("own/{name}")))
    }

    #[test]
    fn private_images_get_their_stored_names() {
        for (written, expected) in [
            ("\u{feff}from base:1\r\nRUN echo base\r\n", "from own/base:1\r\nRUN echo base\r\n"),
            ("FROM --platform=base \\\n# base\n\n base AS b", "FROM --platform=base \\\n# base\n\n own/base AS b"),
            ("FROM redis\nCOPY --from=base:2 base /\n", "FROM redis\nCOPY --from=own/base:2 base /\n"),
            (
                "FROM base AS base\nFROM base\nCOPY --from=base a b",
                "FROM own/base AS base\nFROM base\nCOPY --from=base a b",
            ),
            ("ARG GIVEN=x\nARG V=\"3\"\nFROM $GIVEN:${V}${W:-a}", "ARG GIVEN=x\nARG V=\"3\"\nFROM own/base:3a"),
        ] {
            assert_eq!(rewritten(written), expected);
        }
    }

    #[test]
    fn everything_else_stays() {
        for written in ["FROM $GIVEN\n", "# FROM base\nFROM scratch", "FROM redis\nRUN echo \\\nFROM base\n", "FROM \\"]
        {
            assert_eq!(rewritten(written), written);
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: prop::test_runner::RngSeed::Fixed(1), ..Default::default() })]

        #[test]
        fn any_text_keeps_its_lines(text in "(FROM |ARG |COPY --from=|base|[ =$é{}:#\\\\\r\n-]){0,30}") {
            prop_assert_eq!(rewritten(&text).matches('\n').count(), text.matches('\n').count());
        }
    }
}
