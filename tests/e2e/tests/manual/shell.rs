//! Enough of the shell's syntax to find the commands in the manual's examples.

/// A line of a script.
#[derive(Default)]
pub(crate) struct Line {
    /// The line without its comment.
    pub(crate) code: String,
    pub(crate) comment: String,
    /// The words of each simple command, without quotes, leading assignments and redirections.
    pub(crate) commands: Vec<Vec<String>>,
}

impl Line {
    /// The lines of a script that have a command. A backslash at the end joins two lines.
    pub(crate) fn all(script: &str) -> Vec<Self> {
        script.replace("\\\n", " ").lines().map(Self::parse).filter(|line| !line.code.is_empty()).collect()
    }

    pub(crate) fn parse(text: &str) -> Self {
        let mut commands = Vec::new();
        let mut words = Vec::new();
        let mut word = String::new();
        let mut quote = None;
        let mut end = text.len();
        for (position, character) in text.char_indices() {
            match (quote, character) {
                (Some(open), _) if open == character => quote = None,
                (Some(_), _) => word.push(character),
                (None, '\'' | '"') => quote = Some(character),
                (None, '#') if word.is_empty() => {
                    end = position;
                    break;
                }
                (None, '&') if word.ends_with('>') => word.push(character),
                (None, ' ' | '\t') => words.push(std::mem::take(&mut word)),
                (None, '|' | ';' | '&' | '(' | ')') => {
                    words.push(std::mem::take(&mut word));
                    commands.push(command(std::mem::take(&mut words)));
                }
                (None, _) => word.push(character),
            }
        }
        words.push(word);
        commands.push(command(words));
        commands.retain(|words| !words.is_empty());
        Self { code: text[..end].trim().to_owned(), comment: text[end..].to_owned(), commands }
    }
}

fn command(words: Vec<String>) -> Vec<String> {
    let words = words.into_iter().filter(|word| !word.is_empty());
    let is_redirection = |word: &String| word.trim_start_matches('2').starts_with(['<', '>']);
    words.skip_while(|word| word.contains('=') || word == "$").take_while(|word| !is_redirection(word)).collect()
}

#[test]
fn a_line_is_split_into_commands() {
    let line = Line::parse("A=$(proffer whoami) proffer run -- sh -c 'a; b # c' 2>&1 | cat > file  # exits with 3");
    assert_eq!(
        line.commands,
        [&["proffer", "whoami"][..], &["proffer", "run", "--", "sh", "-c", "a; b # c"], &["cat"]]
    );
    assert_eq!(line.comment, "# exits with 3");
    assert!(line.code.ends_with("> file"));
}
