//! The tables of `sacct`, `sstat`, `sshare` and `sacctmgr`.

use super::{
    layout::{Width, without_bars},
    notation::{UNITS, Units},
};
use crate::{Failure, failure::print};
use clap::Args;

/// The least width of a field that stays empty.
const EMPTY_WIDTH: usize = 10;

/// Slurm's fields for the usage of a step, in the order of `sstat`. Those that Proffer does not measure stay empty.
pub(crate) const MEASURES: &str = "MaxVMSize,MaxVMSizeNode,MaxVMSizeTask,AveVMSize,MaxRSS,MaxRSSNode,MaxRSSTask,AveRSS,\
    MaxPages,MaxPagesNode,MaxPagesTask,AvePages,MinCPU,MinCPUNode,MinCPUTask,AveCPU,NTasks,AveCPUFreq,ReqCPUFreqMin,\
    ReqCPUFreqMax,ReqCPUFreqGov,ConsumedEnergy,MaxDiskRead,MaxDiskReadNode,MaxDiskReadTask,AveDiskRead,MaxDiskWrite,\
    MaxDiskWriteNode,MaxDiskWriteTask,AveDiskWrite,TRESUsageInAve,TRESUsageInMax,TRESUsageInMaxNode,TRESUsageInMaxTask,\
    TRESUsageInMin,TRESUsageInMinNode,TRESUsageInMinTask,TRESUsageInTot,TRESUsageOutAve,TRESUsageOutMax,\
    TRESUsageOutMaxNode,TRESUsageOutMaxTask,TRESUsageOutMin,TRESUsageOutMinNode,TRESUsageOutMinTask,TRESUsageOutTot";

/// The fields whose text users choose. Others keep a `--delimiter` in their notation, such as `:` in times.
const FREE_TEXTS: &str = "Account Comment Constraints Descr Group JobName Login Partition QOS Reservation StdErr StdIn \
    StdOut SystemComment User WCKey WorkDir";

/// A field: its name, its width, which is negative for left alignment, and its value.
pub(crate) type Field<T> = (&'static str, i16, fn(&T) -> String);

// The options for a table. A doc comment would replace the description in the command's help.
#[derive(Debug, Default, Args)]
pub(crate) struct Style {
    /// Fields with optional widths: JobID,State%20,NodeList%-30
    #[arg(short = 'o', long, alias = "fields")]
    pub(crate) format: Vec<String>,
    /// List the fields
    #[arg(short = 'e', long)]
    helpformat: bool,
    /// Print no header
    #[arg(short, long)]
    noheader: bool,
    /// End each field with |
    #[arg(short, long)]
    parsable: bool,
    /// Separate fields with |
    #[arg(short = 'P', long, overrides_with = "parsable")]
    parsable2: bool,
    /// Separator to use instead of |
    #[arg(long, allow_hyphen_values = true)]
    delimiter: Option<String>,
    /// Keep sizes in their original units
    #[arg(long)]
    noconvert: bool,
    /// Unit of sizes: K, M, G, T or P
    #[arg(long, value_parser = unit)]
    units: Option<usize>,
    #[arg(short = 'v', long = "verbose", hide = true)]
    _verbose: bool,
}

fn unit(text: &str) -> Result<usize, &'static str> {
    UNITS.iter().position(|unit| text.to_ascii_uppercase().starts_with(*unit)).ok_or("write K, M, G, T or P")
}

/// These fields and an empty one for each further name, in alphabetical order.
pub(crate) fn with_empty<T>(fields: &[Field<T>], names: &'static str) -> Vec<Field<T>> {
    let empty = |name: &'static str| -> Field<T> { (name, name.len().max(EMPTY_WIDTH) as i16, |_| String::new()) };
    let mut all: Vec<Field<T>> = fields.iter().copied().chain(names.split(',').map(empty)).collect();
    all.sort_by_cached_key(|(name, ..)| name.to_ascii_lowercase());
    all.dedup_by_key(|(name, ..)| *name);
    all
}

/// The chosen fields.
pub(crate) struct Table<'a, T> {
    pub(crate) fields: Vec<Field<T>>,
    style: &'a Style,
}

impl Style {
    pub(crate) fn units(&self) -> Units {
        self.units.map_or(Units::of(self.noconvert), Units::Fixed)
    }

    /// A table of fields that the caller has chosen.
    pub(crate) const fn of_fields<T>(&self, fields: Vec<Field<T>>) -> Table<'_, T> {
        Table { fields, style: self }
    }

    /// Chooses among fields in alphabetical order, by default the `usual` ones. `--helpformat` lists them and ends the command.
    pub(crate) fn table<T>(&self, known: &[Field<T>], usual: &str) -> Result<Table<'_, T>, Failure> {
        if self.helpformat {
            let line = |fields: &[Field<T>]| {
                fields.iter().map(|(name, ..)| format!("{name:19}")).collect::<Vec<_>>().join(" ") + "\n"
            };
            print(&known.chunks(4).map(line).collect::<String>())?;
            return Err(Failure::Exit(0));
        }
        let format = if self.format.is_empty() { usual.to_owned() } else { self.format.join(",") };
        let mut fields = Vec::new();
        for word in format.split([',', ' ', '\n']).filter(|word| !word.is_empty()) {
            let (start, width) = word.split_once('%').unwrap_or((word, ""));
            let resized = |&(name, usual, value): &Field<T>| (name, width.parse().unwrap_or(usual), value);
            match known
                .iter()
                .find(|(name, ..)| name.get(..start.len()).is_some_and(|one| one.eq_ignore_ascii_case(start)))
            {
                _ if start.eq_ignore_ascii_case("all") => fields.extend(known.iter().map(resized)),
                Some(field) => fields.push(resized(field)),
                None => return Err(Failure::Other(format!("Invalid field requested: \"{start}\""))),
            }
        }
        Ok(Table { fields, style: self })
    }
}

impl<T> Table<'_, T> {
    /// The header and the lines for these rows.
    pub(crate) fn render(&self, rows: impl IntoIterator<Item = T>) -> String {
        let mut output = String::new();
        if !self.style.noheader {
            self.write(&mut output, false, |(name, ..)| (*name).to_owned());
            if !self.is_parsable() {
                self.write(&mut output, false, |(_, width, _)| "-".repeat(width.unsigned_abs().into()));
            }
        }
        for row in rows {
            self.write(&mut output, true, |(name, _, value)| self.without_delimiter(name, value(&row)));
        }
        output
    }

    /// Keeps a value from adding fields to a parsable line.
    fn without_delimiter(&self, field: &str, value: String) -> String {
        match self.style.delimiter.as_deref() {
            _ if !self.is_parsable() => value,
            None | Some("|") => without_bars(value),
            Some(delimiter) if !delimiter.is_empty() && FREE_TEXTS.split(' ').any(|name| name == field) => {
                value.replace(delimiter, "\u{fffd}")
            }
            Some(_) => value,
        }
    }

    const fn is_parsable(&self) -> bool {
        self.style.parsable || self.style.parsable2
    }

    fn write(&self, output: &mut String, marks_cuts: bool, text: impl Fn(&Field<T>) -> String) {
        let separator = if self.is_parsable() { self.style.delimiter.as_deref().unwrap_or("|") } else { " " };
        for (position, field @ (_, width, _)) in self.fields.iter().enumerate() {
            let text = text(field);
            let characters = if self.is_parsable() { 0 } else { usize::from(width.unsigned_abs()) };
            Width { characters, is_right: *width > 0 }.write(output, &text);
            if marks_cuts && characters > 0 && text.chars().count() > characters {
                output.pop();
                output.push('+');
            }
            if !self.style.parsable2 || position + 1 < self.fields.len() {
                output.push_str(separator);
            }
        }
        output.push('\n');
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const FIELDS: &[Field<&str>] = &[("State", 10, |state| (*state).to_owned())];

    #[test]
    fn a_name_adds_no_line_and_no_field() {
        const NAMES: &[Field<&str>] = &[("JobName", -9, |name| (*name).to_owned())];
        let render = |parsable2, delimiter: Option<&str>| {
            let style =
                Style { parsable2, noheader: true, delimiter: delimiter.map(str::to_owned), ..Style::default() };
            style.table(NAMES, "jobname").unwrap().render(["a|b;\n\x1b[2J"])
        };
        assert_eq!(render(false, None), "a|b;␊␛[2J \n");
        assert_eq!(render(true, None), "a¦b;␊␛[2J\n");
        assert_eq!(render(true, Some(";")), "a|b\u{fffd}␊␛[2J\n");
    }

    #[test]
    fn only_aligned_tables_cut_values() {
        let render = |style: Style| style.table(FIELDS, "state%3,sta%-8").unwrap().render(["FAILED"]);
        assert_eq!(render(Style::default()), "Sta State    \n--- -------- \nFA+ FAILED   \n");
        assert_eq!(render(Style { parsable2: true, ..Style::default() }), "State|State\nFAILED|FAILED\n");
        assert_eq!(render(Style { parsable: true, noheader: true, ..Style::default() }), "FAILED|FAILED|\n");
    }
}
