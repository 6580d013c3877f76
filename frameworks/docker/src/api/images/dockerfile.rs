//! Lets a Dockerfile build on the private images of its user, by replacing their names in `FROM` and `COPY --from`.
//!
//! A name that is missed here means the shared image. That only does harm in a `FROM` with a platform, because the
//! builder then pulls over the shared image. So [`Platform::Checked`] writes those instructions anew.

use std::collections::{BTreeMap, BTreeSet};

/// Longer values of arguments cannot be part of a name.
const MAX_NAME: usize = 512;
/// The expansion of what only the builder can expand. No name of an image contains it.
const UNKNOWN: &str = "?";

/// How a build's `--platform` reaches the builder.
#[derive(Debug, Clone)]
pub(super) enum Platform {
    /// As the caller wrote it.
    Unchecked,
    /// Only in a `FROM` whose image is certain. The value is for each `FROM` that has no platform of its own.
    Checked(Option<String>),
}

#[derive(Debug, thiserror::Error)]
#[error(
    "without the permission privileged, a FROM with a platform must name its image plainly, or with $NAME, ${{NAME}} \
     or ${{NAME:-default}}; write it on one line"
)]
pub(super) struct UnclearBase;

/// `stored` is called for each image, and gives its private name if the user has one.
pub(super) fn with_private_names(
    dockerfile: &str,
    build_arguments: &BTreeMap<String, String>,
    platform: &Platform,
    stored: impl Fn(&str) -> Option<String>,
) -> Result<String, UnclearBase> {
    let mut arguments = BTreeMap::new();
    let mut stages = BTreeSet::new();
    let mut is_in_stage = false;
    let mut written_platforms = 0;
    let mut result = String::new();
    for instruction in instructions(dockerfile.trim_start_matches('\u{feff}')) {
        let lines = instruction.lines().filter(|line| !is_comment(line));
        let words: Vec<&str> =
            lines.flat_map(|line| line.trim_end().trim_end_matches('\\').split_whitespace()).collect();
        let operands: Vec<&str> = words.iter().skip(1).copied().filter(|word| !word.starts_with("--")).collect();
        let keyword = words.first().map(|word| word.to_ascii_uppercase()).unwrap_or_default();
        let image = match keyword.as_str() {
            "ARG" if !is_in_stage => {
                for operand in &operands {
                    let (name, default) = operand.split_once('=').unwrap_or((operand, ""));
                    let value = build_arguments.get(name).cloned().unwrap_or_else(|| expand(default, &arguments));
                    arguments.insert(name, value);
                }
                None
            }
            "FROM" => operands.first().copied(),
            "COPY" => words.iter().find_map(|word| word.strip_prefix("--from=")),
            _ => None,
        };
        let Some(written) = image else {
            result.push_str(instruction);
            continue;
        };
        let name = expand(written, &arguments);
        let is_stage = stages.contains(&name.to_ascii_lowercase());
        let private = (name != "scratch" && !is_stage).then(|| stored(&name)).flatten();
        if let Some(wanted) = platform.of(&words).filter(|_| keyword == "FROM") {
            // A stage already has its platform.
            let wanted = (!is_stage).then_some(wanted);
            written_platforms += usize::from(wanted.is_some());
            result += &plain_from(wanted, private.as_ref().unwrap_or(&name), &operands[1..])?;
            result.extend(instruction.matches('\n'));
        } else {
            // The word is a part of the instruction, so its address gives its position.
            let start = written.as_ptr().addr() - instruction.as_ptr().addr();
            let name = private.as_deref().unwrap_or(written);
            result.extend([&instruction[..start], name, &instruction[start + written.len()..]]);
        }
        if keyword == "FROM" {
            is_in_stage = true;
            stages.extend(operands.get(2).map(|stage| stage.to_ascii_lowercase()));
        }
    }
    let is_unclear = matches!(platform, Platform::Checked(_)) && possible_platforms(&result) != written_platforms;
    if is_unclear { Err(UnclearBase) } else { Ok(result) }
}

impl Platform {
    /// The platform to check in the `FROM` with these words.
    fn of<'a>(&'a self, words: &[&'a str]) -> Option<&'a str> {
        let Self::Checked(default) = self else { return None };
        words.iter().find_map(|word| word.strip_prefix("--platform=")).or(default.as_deref())
    }
}

/// A `FROM` that every version of the builder reads in the same way.
fn plain_from(platform: Option<&str>, image: &str, rest: &[&str]) -> Result<String, UnclearBase> {
    let is_plain = |word: &str, signs: &str| {
        !word.is_empty() && word.chars().all(|c| c.is_ascii_alphanumeric() || signs.contains(c))
    };
    let stage = match rest {
        [] => String::new(),
        [word, stage] if word.eq_ignore_ascii_case("as") && is_plain(stage, "._-") => format!(" AS {stage}"),
        _ => return Err(UnclearBase),
    };
    let flag = match platform.map(|platform| platform.replace(['"', '\''], "")) {
        None => String::new(),
        Some(platform) if is_plain(&platform, "._-/:${}") => format!("--platform={platform} "),
        Some(_) => return Err(UnclearBase),
    };
    is_plain(image, "._-/:@").then(|| format!("FROM {flag}{image}{stage}")).ok_or(UnclearBase)
}

/// Counts `FROM --platform` in every spelling: across lines, with quotes, and with either escape character.
fn possible_platforms(dockerfile: &str) -> usize {
    let text = dockerfile.split('\n').filter(|line| !is_comment(line)).flat_map(str::chars);
    let text: String = text.filter(|c| c.is_alphanumeric() || ['-', '='].contains(c)).collect();
    text.to_ascii_lowercase().matches("from--platform").count()
}

fn is_comment(line: &str) -> bool {
    line.trim_start().starts_with('#')
}

/// Splits the text after each line that is not continued.
fn instructions(text: &str) -> Vec<&str> {
    let mut found = Vec::new();
    let mut start = 0;
    let mut end = 0;
    let mut is_continued = false;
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
        let is_known_form = name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_') && !name.is_empty();
        let value = arguments.get(name).filter(|value| !value.is_empty()).map_or(default, String::as_str);
        let value = if is_known_form { value } else { UNKNOWN };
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

    fn rewritten_for(platform: &Platform, dockerfile: &str) -> Result<String, UnclearBase> {
        let given = BTreeMap::from([("GIVEN".to_owned(), "base".to_owned())]);
        with_private_names(dockerfile, &given, platform, |name| name.starts_with("base").then(|| format!("own/{name}")))
    }

    fn rewritten(dockerfile: &str) -> String {
        rewritten_for(&Platform::Unchecked, dockerfile).unwrap()
    }

    #[test]
    fn a_checked_platform_stands_only_beside_a_certain_image() {
        let written =
            "ARG V=7\nFROM redis:$V as one\r\nFROM --platform=\"$P\" \\\n base\nFROM one\nCOPY --from=redis a b";
        let expected = "ARG V=7\nFROM --platform=linux/s390x redis:7 AS one\nFROM --platform=$P own/base\n\nFROM one\n\
                        COPY --from=redis a b";
        assert_eq!(rewritten_for(&Platform::Checked(Some("linux/s390x".to_owned())), written).unwrap(), expected);
    }

    #[test]
    fn a_checked_platform_beside_an_unclear_image_is_refused() {
        for written in [
            "FROM --platform=x re\\\ndis",
            "ARG A=1\nFROM --platform=x ${A:+redis}",
            "ARG A=1\nARG B=${A:+redis}\nFROM --platform=x $B",
            "FROM --platform=x re\\dis",
            "FROM --plat\\\n# form\nform=x redis",
            "FROM --'platform'=x redis",
            "FR\\\nOM --platform=x redis",
            "# escape=`\nFROM --platform=x re`\ndis",
            "# escape=`\nFROM redis\nRUN a\\\nFROM --platform=x redis",
        ] {
            assert!(rewritten_for(&Platform::Checked(None), written).is_err(), "{written}");
        }
        let without_platform = "ARG A=1\nFROM ${A:+redis}\n# FROM --platform=x redis\nRUN pip download --platform=x";
        assert_eq!(rewritten_for(&Platform::Checked(None), without_platform).unwrap(), without_platform);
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
