//! Flags that describe the framework and not one machine. A given flag is stored, and a missing one keeps its value.
//!
//! They are stored as the operator wrote them, so the command line's own parser and defaults apply.

use crate::{Defaults, Error, Options, StoredSettings};
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, parser::ValueSource};
use std::collections::BTreeMap;

const RESET: &str = "reset-setting";
const NAME: &str = "framework-name";
const FLAGS: &str = "flags";

/// The flags of `T`, and `--reset-setting`. Each flag of `T` must take one value.
#[derive(Debug, Clone)]
pub struct StoredFlags<T> {
    own: T,
    given: BTreeMap<String, String>,
    reset: Vec<String>,
}

impl<T: Args> StoredFlags<T> {
    /// The values of this command line alone.
    pub const fn own(&self) -> &T {
        &self.own
    }

    /// Puts the given flags among the stored ones, and returns the result.
    pub fn resolve(&self, settings: &mut StoredSettings) -> Result<T, Error> {
        let mut flags: BTreeMap<String, String> = settings.get(FLAGS)?.unwrap_or_default();
        flags.retain(|name, _| !self.reset.contains(name));
        for (name, value) in flags.iter().filter(|(name, _)| !self.given.contains_key(*name)) {
            tracing::info!("using the stored setting --{name} {value}");
        }
        for (name, value) in &self.given {
            if let Some(stored) = flags.insert(name.clone(), value.clone()).filter(|stored| stored != value) {
                tracing::warn!("--{name} {value} replaces the stored setting {stored}");
            }
        }
        settings.set(FLAGS, &flags)?;
        parse(&flags).map_err(|error| Error::Stored(error.into()))
    }

    /// Stores the framework's name. An instance needs its name before it can read the state, so a missing
    /// `--framework-name` is refused and not replaced.
    pub fn check_name<D: Defaults>(&self, options: &Options<D>, settings: &mut StoredSettings) -> Result<(), Error> {
        let is_missing = options.framework_name == D::NAME && !self.reset.iter().any(|name| name == NAME);
        match settings.get::<String>(NAME)? {
            Some(stored) if is_missing && stored != D::NAME => Err(Error::OtherName(stored)),
            _ => settings.set(NAME, &options.framework_name),
        }
    }
}

/// Variables are left out, because they count as given flags.
fn command<T: Args>() -> Command {
    T::augment_args(Command::new("settings")).no_binary_name(true).mut_args(|flag| flag.env(None::<&'static str>))
}

fn names<T: Args>() -> Vec<String> {
    command::<T>().get_arguments().filter_map(Arg::get_long).map(str::to_owned).collect()
}

/// Skips the flags that only a later release knows.
fn parse<T: Args>(flags: &BTreeMap<String, String>) -> Result<T, clap::Error> {
    let words = names::<T>().into_iter().filter_map(|name| Some(format!("--{name}={}", flags.get(&name)?)));
    T::from_arg_matches(&command::<T>().try_get_matches_from(words)?)
}

fn known_name<T: Args>(name: &str) -> Result<String, String> {
    let mut names = names::<T>();
    names.push(NAME.to_owned());
    names.iter().find(|known| *known == name).cloned().ok_or_else(|| format!("write one of: {}", names.join(", ")))
}

impl<T: Args> FromArgMatches for StoredFlags<T> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let given = |flag: &Arg| {
            let id = flag.get_id().as_str();
            matches.value_source(id).filter(|source| *source != ValueSource::DefaultValue)?;
            Some((flag.get_long()?.to_owned(), matches.get_raw(id)?.next_back()?.to_string_lossy().into_owned()))
        };
        let given = command::<T>().get_arguments().filter_map(given).collect();
        let reset = matches.get_many::<String>(RESET).into_iter().flatten().cloned().collect();
        Ok(Self { own: T::from_arg_matches(matches)?, given, reset })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl<T: Args + 'static> Args for StoredFlags<T> {
    fn augment_args(command: Command) -> Command {
        let reset = Arg::new(RESET).long(RESET).value_name("FLAG").action(ArgAction::Append).value_delimiter(',');
        let reset = reset.value_parser(known_name::<T>).help(
            "Return a stored setting to its default, such as failover-timeout. Leaving its flag out keeps its value",
        );
        T::augment_args(command.next_help_heading("Stored settings")).arg(reset).next_help_heading(None::<&'static str>)
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;
    use std::time::Duration;

    #[derive(Debug, Clone, Args)]
    struct Settings {
        #[arg(long, default_value_t = 7)]
        keep_days: u32,
        #[arg(long)]
        user: Option<String>,
    }

    #[derive(Debug, Clone)]
    struct Sample;

    impl Defaults for Sample {
        const NAME: &str = "sample";
        const LISTEN: &str = "127.0.0.1:0";
        const DIRECTORY: &str = "sample";
        const SESSION_TIMEOUT_MIN: Duration = Duration::ZERO;
    }

    #[derive(Parser)]
    struct Line {
        #[command(flatten)]
        instance: Options<Sample>,
        #[command(flatten)]
        settings: StoredFlags<Settings>,
    }

    fn begin_term(state: &mut StoredSettings, flags: &str) -> Result<String, Box<dyn std::error::Error>> {
        let line = Line::try_parse_from(["sample"].into_iter().chain(flags.split_whitespace()))?;
        line.settings.check_name(&line.instance, state)?;
        let Settings { keep_days, user } = line.settings.resolve(state)?;
        Ok(format!("{keep_days} {}", user.unwrap_or_default()))
    }

    #[test]
    fn a_missing_flag_keeps_its_value_until_it_is_reset() {
        let mut state = StoredSettings::default();
        state.set(FLAGS, &BTreeMap::from([("of-a-later-release", "1")])).unwrap();
        for (flags, expected) in [
            ("", "7 "),
            ("--keep-days 30 --user=-a=b", "30 -a=b"),
            ("", "30 -a=b"),
            ("--reset-setting user", "30 "),
            ("--keep-days 7", "7 "),
            ("", "7 "),
        ] {
            assert_eq!(begin_term(&mut state, flags).unwrap(), expected, "{flags}");
        }
        assert!(begin_term(&mut state, "--reset-setting listen").unwrap_err().to_string().contains("keep-days, user"));
        assert_eq!(state.get::<BTreeMap<String, String>>(FLAGS).unwrap().unwrap()["of-a-later-release"], "1");
    }

    #[test]
    fn a_missing_name_is_refused() {
        let mut state = StoredSettings::default();
        begin_term(&mut state, "--framework-name second").unwrap();
        assert!(begin_term(&mut state, "").unwrap_err().to_string().contains("pass --framework-name second"));
        begin_term(&mut state, "--reset-setting framework-name").unwrap();
        begin_term(&mut state, "").unwrap();
    }
}
