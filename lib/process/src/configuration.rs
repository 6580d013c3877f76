//! Layers of configuration: defaults, a TOML file, the environment, flags; the later wins.
//!
//! Flags and environment are clap's. A file is turned into flags that stand before those of the command line: what a
//! file may say is what flags may say, under the same names, checked by the same code.

use clap::{
    builder::FalseyValueParser,
    error::{ContextKind, ErrorKind},
};
use std::{
    ffi::{OsStr, OsString},
    path::{Path, PathBuf},
};
use toml::{Table, Value};

/// Why a file cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("--config: cannot read {}", path.display())]
    Read {
        path: PathBuf,
        #[source]
        source: std::io::Error,
    },
    #[error("--config: {} is not valid TOML", path.display())]
    Parse {
        path: PathBuf,
        #[source]
        source: toml::de::Error,
    },
    #[error("--config: {}: there is no setting {key:?}", path.display())]
    Unknown { path: PathBuf, key: String },
    /// A value is neither a text, a number, a yes or no, nor a list of such.
    #[error("--config: {}: {key} must be a string, a number, true, false or a list of them", path.display())]
    Kind { path: PathBuf, key: String },
    #[error("--config: {}: {key}: {why}", path.display())]
    Invalid { path: PathBuf, key: String, why: String },
}

/// Flags that ask for one action, which a variable would repeat at every start.
const ACTIONS: [&str; 3] = ["once", "dry-run", "check"];

/// Gives every option of a role's subcommand a variable, unless it has one: `PREFIX_GC_DELAY` for `--gc-delay`. A variable
/// for a flag without a value may be `true`, `1`, `false`, `0` and the like. An empty variable counts as not set: files of
/// variables often list settings that nobody has chosen. The variable of a flag's alias counts if its own is not set.
#[must_use]
pub fn with_variables(command: clap::Command, role: &'static str, prefix: &str) -> clap::Command {
    let is_empty = |name: &OsStr| std::env::var_os(name).is_some_and(|value| value.is_empty());
    let variable = |argument: clap::Arg| {
        if argument.get_env().is_some_and(is_empty) {
            return argument.env(None::<&'static str>);
        }
        let name = argument.get_long().filter(|name| !ACTIONS.contains(name) && !argument.is_hide_set());
        let Some(name) = name.filter(|_| argument.get_env().is_none()) else { return argument };
        let variable_of = |flag: &str| format!("{prefix}_{}", flag.to_uppercase().replace('-', "_"));
        let is_set = |name: &String| std::env::var_os(name).is_some_and(|value| !value.is_empty());
        let name = names(&argument).map(variable_of).find(is_set).unwrap_or_else(|| variable_of(name));
        // The command line lives as long as the process, and is made a few times at most.
        let name: &'static str = name.leak();
        if is_empty(OsStr::new(name)) {
            return argument;
        }
        let argument = argument.env(name);
        if argument.get_action().takes_values() { argument } else { argument.value_parser(FalseyValueParser::new()) }
    };
    command.mut_subcommand(role, |role| role.mut_args(variable))
}

/// Puts what the file of `--config FILE` says in front of the flags of `command`'s subcommand, where neither a flag nor
/// the environment says otherwise. Without `--config`, the arguments as they are.
pub fn layer(command: &clap::Command, arguments: Vec<OsString>) -> Result<Vec<OsString>, Error> {
    let Some((position, subcommand)) = find_subcommand(command, &arguments) else { return Ok(arguments) };
    let variable = subcommand.get_arguments().find(|argument| argument.get_long() == Some("config"));
    // It is for the role itself, not for its actions such as `agent drain`.
    let is_action = arguments[position + 1..].iter().any(|argument| subcommand.find_subcommand(argument).is_some());
    let named = || std::env::var_os(variable?.get_env()?).filter(|_| !is_action).map(PathBuf::from);
    let Some(path) = config_path(&arguments).or_else(named) else { return Ok(arguments) };
    let text = std::fs::read_to_string(&path).map_err(|source| Error::Read { path: path.clone(), source })?;
    let table: Table = text.parse().map_err(|source| Error::Parse { path: path.clone(), source })?;
    let mut flags = Vec::new();
    for (key, value) in table {
        let known =
            subcommand.get_arguments().find(|argument| names(argument).any(|name| name == key.replace('_', "-")));
        let Some(argument) = known else { return Err(Error::Unknown { path, key }) };
        if is_given(argument, &arguments) {
            continue;
        }
        flags.extend(flag(argument, &value).ok_or_else(|| Error::Kind { path: path.clone(), key })?);
    }
    check_values(subcommand, &flags, &path)?;
    let mut layered = arguments;
    layered.splice(position + 1..position + 1, flags);
    Ok(layered)
}

/// Refuses a wrong value with the name of its file. Later, clap could not tell it from a flag.
fn check_values(subcommand: &clap::Command, flags: &[OsString], path: &Path) -> Result<(), Error> {
    let Err(error) = subcommand.clone().no_binary_name(true).try_get_matches_from(flags) else { return Ok(()) };
    let named = error.get(ContextKind::InvalidArg).map(ToString::to_string).unwrap_or_default();
    let key = named.trim_start_matches('-').split([' ', '=', '[']).next().unwrap_or_default();
    let is_in_file = flags.iter().any(|flag| flag.to_string_lossy().starts_with(&format!("--{key}=")));
    // Other errors may depend on the command line, which is missing here.
    if !is_in_file || !matches!(error.kind(), ErrorKind::InvalidValue | ErrorKind::ValueValidation) {
        return Ok(());
    }
    let why = proffer_client::exit::one_line(&error.render().to_string());
    Err(Error::Invalid { path: path.to_owned(), key: key.to_owned(), why })
}

fn config_path(arguments: &[OsString]) -> Option<PathBuf> {
    let mut texts = own(arguments).map(|argument| argument.to_string_lossy());
    let given = texts.find(|argument| argument == "--config" || argument.starts_with("--config="))?;
    match given.strip_prefix("--config=") {
        Some(path) => Some(PathBuf::from(path)),
        None => texts.next().map(|path| PathBuf::from(path.as_ref())),
    }
}

/// The arguments that are ours: those behind `--` are of a command that we run.
fn own(arguments: &[OsString]) -> impl Iterator<Item = &OsString> {
    arguments.iter().take_while(|argument| *argument != "--")
}

fn find_subcommand<'a>(command: &'a clap::Command, arguments: &[OsString]) -> Option<(usize, &'a clap::Command)> {
    arguments
        .iter()
        .enumerate()
        .skip(1)
        .find_map(|(position, argument)| Some((position, command.find_subcommand(argument)?)))
}

/// A flag's name, and then its aliases. A renamed flag keeps its old name as an alias.
fn names(argument: &clap::Arg) -> impl Iterator<Item = &str> {
    argument.get_long().into_iter().chain(argument.get_all_aliases().unwrap_or_default())
}

fn is_given(argument: &clap::Arg, arguments: &[OsString]) -> bool {
    let short = argument.get_short().map(|letter| format!("-{letter}"));
    let named = |given: &OsString| {
        let given = given.to_string_lossy();
        let long = given.strip_prefix("--").and_then(|flag| flag.split('=').next());
        names(argument).any(|name| long == Some(name))
            || short.as_ref().is_some_and(|short| given.starts_with(short.as_str()))
    };
    own(arguments).any(named) || argument.get_env().is_some_and(|name| std::env::var_os(name).is_some())
}

/// The value as flags; none if it is of no kind that flags have.
fn flag(argument: &clap::Arg, value: &Value) -> Option<Vec<OsString>> {
    let long = format!("--{}", argument.get_long()?);
    let with = |text: String| vec![OsString::from(format!("{long}={text}"))];
    match value {
        Value::Boolean(yes) if !argument.get_action().takes_values() => {
            Some(if *yes { vec![OsString::from(long)] } else { Vec::new() })
        }
        Value::Array(values) => {
            let flags: Option<Vec<_>> = values.iter().map(|value| flag(argument, value)).collect();
            flags.map(|flags| flags.into_iter().flatten().collect())
        }
        Value::String(text) => Some(with(text.clone())),
        Value::Integer(_) | Value::Float(_) | Value::Boolean(_) => Some(with(value.to_string())),
        Value::Datetime(_) | Value::Table(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::{Arg, ArgAction};

    fn command() -> clap::Command {
        let agent = clap::Command::new("agent")
            .arg(Arg::new("master").long("master").short('m').action(ArgAction::Append))
            .arg(Arg::new("misses").long("ping-misses").alias("old-misses").value_parser(clap::value_parser!(u8)))
            .arg(Arg::new("home").long("home").env("HOME"))
            .arg(Arg::new("insecure").long("insecure").action(ArgAction::SetTrue))
            .arg(Arg::new("config").long("config"));
        clap::Command::new("proffer").subcommand(agent)
    }

    #[test]
    fn every_option_has_a_variable() {
        let command = with_variables(command(), "agent", "PROFFER_AGENT");
        let agent = command.find_subcommand("agent").unwrap();
        let variable = |name: &str| {
            let argument = agent.get_arguments().find(|argument| argument.get_long() == Some(name)).unwrap();
            argument.get_env().unwrap().to_str().unwrap().to_owned()
        };
        let names = ["ping-misses", "insecure", "config", "home"].map(variable);
        assert_eq!(names, ["PROFFER_AGENT_PING_MISSES", "PROFFER_AGENT_INSECURE", "PROFFER_AGENT_CONFIG", "HOME"]);
    }

    /// What stands between `agent` and the flag that names the file.
    fn layered(file: &str, arguments: &[&str]) -> Result<Vec<String>, Error> {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("proffer.toml");
        std::fs::write(&path, file).unwrap();
        let config = format!("--config={}", path.display());
        let all = ["proffer", "agent", &config].into_iter().chain(arguments.iter().copied());
        let flags = layer(&command(), all.map(OsString::from).collect())?;
        let flags = flags[2..].iter().map(|flag| flag.to_string_lossy().into_owned());
        Ok(flags.filter(|flag| *flag != config).collect())
    }

    const FILE: &str = "master = [\"a:1\", \"b:2\"]\nping-misses = 3\ninsecure = true\n";

    #[test]
    fn flags_win_over_the_file() {
        assert_eq!(layered(FILE, &[]).unwrap(), ["--insecure", "--master=a:1", "--master=b:2", "--ping-misses=3"]);
        for flags in [["--master", "c:3"], ["--master=c:3", "--insecure"], ["-m", "c:3"], ["-mc:3", "--insecure"]] {
            let given = layered(FILE, &flags).unwrap();
            assert!(given.contains(&"--ping-misses=3".to_owned()) && !given.contains(&"--master=a:1".to_owned()));
            assert!(given.ends_with(&flags.map(str::to_owned)), "{given:?}");
        }
    }

    #[test]
    fn the_environment_wins_over_the_file() {
        assert_eq!(layered("home = \"/nowhere\"\n", &[]).unwrap(), [""; 0]);
    }

    #[test]
    fn a_name_may_be_written_with_underscores() {
        assert_eq!(layered("ping_misses = 3\n", &[]).unwrap(), ["--ping-misses=3"]);
    }

    #[test]
    fn the_old_name_of_a_flag_works_in_the_file_and_wins_over_it() {
        assert_eq!(layered("old-misses = 3\n", &[]).unwrap(), ["--ping-misses=3"]);
        assert_eq!(layered("ping-misses = 3\n", &["--old-misses=4"]).unwrap(), ["--old-misses=4"]);
    }

    #[test]
    fn what_is_behind_two_dashes_is_not_ours() {
        let given = layered("ping-misses = 3\n", &["--", "sh", "--ping-misses=4", "--config=none"]).unwrap();
        assert_eq!(given, ["--ping-misses=3", "--", "sh", "--ping-misses=4", "--config=none"]);
        let others: Vec<OsString> = ["proffer", "agent", "--", "--config", "none"].map(OsString::from).into();
        assert_eq!(layer(&command(), others.clone()).unwrap(), others);
    }

    #[test]
    fn what_is_wrong_with_a_file_is_named() {
        let message = |file| proffer_client::exit::chain(&layered(file, &[]).unwrap_err());
        assert!(message("mater = \"a:1\"\n").ends_with("there is no setting \"mater\""));
        assert!(message("master = { a = 1 }\n").contains("master must be"));
        assert!(message("[agent]\nmaster = \"a:1\"\n").contains("there is no setting \"agent\""));
        assert!(message("ping-misses = \"many\"\n").contains("proffer.toml: ping-misses: invalid value 'many'"));
        assert!(message("master = \n").contains("is not valid TOML"));
        let missing: Vec<OsString> = ["proffer", "agent", "--config", "/nowhere.toml"].map(OsString::from).into();
        let error = layer(&command(), missing).unwrap_err();
        assert_eq!(error.to_string(), "--config: cannot read /nowhere.toml");
    }
}
