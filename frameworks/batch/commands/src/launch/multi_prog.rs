//! The file of `srun --multi-prog`: lines of ranks and their command, such as `1-3 worker %t`.

use crate::Failure;
use batch_core::spec::{Array, TASKS_MAX};

/// The command of each rank. `words` are the name of the file, and arguments for all commands.
pub(super) fn read(words: &[String], tasks: u32) -> Result<Vec<Vec<String>>, Failure> {
    let text = std::fs::read_to_string(&words[0]).map_err(|error| error.to_string());
    let commands = text.and_then(|text| parse(&text, tasks.min(TASKS_MAX)));
    let commands = commands.map_err(|why| Failure::Other(format!("--multi-prog: {}: {why}", words[0])))?;
    Ok(commands.into_iter().map(|command| [&command, &words[1..]].concat()).collect())
}

fn parse(text: &str, tasks: u32) -> Result<Vec<Vec<String>>, String> {
    let mut commands = vec![Vec::new(); tasks as usize];
    for (number, line) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
        let words = shlex::split(line).ok_or_else(|| format!("line {number}: a quote is not closed"))?;
        let Some((ranks, command)) = words.split_first() else { continue };
        let ranks = if ranks == "*" { format!("0-{tasks}") } else { ranks.clone() };
        let ranks: Array = ranks.parse().map_err(|_| format!("line {number}: write ranks such as 0, 1-3,7 or *"))?;
        for (offset, rank) in ranks.indices().take_while(|rank| *rank < tasks).enumerate() {
            if commands[rank as usize].is_empty() {
                let expand = |word: &String| word.replace("%t", &rank.to_string()).replace("%o", &offset.to_string());
                commands[rank as usize] = command.iter().map(expand).collect();
            }
        }
    }
    commands.iter().position(Vec::is_empty).map_or(Ok(commands), |rank| Err(format!("rank {rank} has no command")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_rank_gets_the_first_line_that_names_it() {
        let commands = parse("# ranks\r\n1-2 work %t:%o\r\n\r\n* lead 'a b'", 3).unwrap();
        assert_eq!(commands, [["lead", "a b"], ["work", "1:0"], ["work", "2:1"]]);
        assert_eq!(parse("0 a", 2).unwrap_err(), "rank 1 has no command");
    }
}
