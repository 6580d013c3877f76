//! The file of `srun --multi-prog`: lines of ranks and their command, such as `1-3 worker %t`.

use crate::Failure;
use batch_api::spec::{Array, InvalidArray, TASKS_MAX};

#[derive(Debug, thiserror::Error)]
enum InvalidFile {
    #[error(transparent)]
    Unreadable(#[from] std::io::Error),
    #[error("line {0}: a quote is not closed")]
    Quote(u32),
    #[error("line {0}: write ranks such as 0, 1-3,7 or *")]
    Ranks(u32, #[source] InvalidArray),
    #[error("rank {0} has no command")]
    NoCommand(usize),
}

/// The command of each rank. `words` are the name of the file, and arguments for all commands.
pub(super) fn read(words: &[String], tasks: u32) -> Result<Vec<Vec<String>>, Failure> {
    let text = std::fs::read_to_string(&words[0]).map_err(InvalidFile::from);
    let commands = text.and_then(|text| parse(&text, tasks.min(TASKS_MAX)));
    let commands = commands.map_err(|why| Failure::Other(format!("--multi-prog: {}: {why}", words[0])))?;
    Ok(commands.into_iter().map(|command| [&command, &words[1..]].concat()).collect())
}

fn parse(text: &str, tasks: u32) -> Result<Vec<Vec<String>>, InvalidFile> {
    let mut commands = vec![Vec::new(); tasks as usize];
    for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
        let words = shlex::split(line).ok_or(InvalidFile::Quote(number))?;
        let Some((ranks, command)) = words.split_first() else { continue };
        let ranks = if ranks == "*" { format!("0-{tasks}") } else { ranks.clone() };
        let ranks: Array = ranks.parse().map_err(|error| InvalidFile::Ranks(number, error))?;
        for (offset, rank) in ranks.indices().take_while(|rank| *rank < tasks).enumerate() {
            if commands[rank as usize].is_empty() {
                let expand = |word: &String| word.replace("%t", &rank.to_string()).replace("%o", &offset.to_string());
                commands[rank as usize] = command.iter().map(expand).collect();
            }
        }
    }
    commands.iter().position(Vec::is_empty).map_or(Ok(commands), |rank| Err(InvalidFile::NoCommand(rank)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rank_gets_the_first_line_that_names_it() {
        let commands = parse("# ranks\r\n1-2 work %t:%o\r\n\r\n* lead 'a b'", 3).unwrap();
        assert_eq!(commands, [["lead", "a b"], ["work", "1:0"], ["work", "2:1"]]);
        assert_eq!(parse("0 a", 2).unwrap_err().to_string(), "rank 1 has no command");
    }
}
