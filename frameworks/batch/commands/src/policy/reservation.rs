//! The settings of a reservation, as `scontrol` writes them.

use super::setting::{Operator, Rejected, Setting, items};
use crate::options::begin::Begin;
use batch_api::policy::{Reservation, UtcTime};

const NAMES: [&str; 7] = ["StartTime", "EndTime", "Duration", "Nodes", "Users", "Accounts", "Flags"];

/// All but the first two describe what Proffer does anyway.
const FLAGS: [&str; 5] = ["MAINT", "MAINTENANCE", "IGNORE_JOBS", "SPEC_NODES", "ALL_NODES"];

/// Slurm's length of a reservation without an end.
const YEAR_SECONDS: u64 = 365 * 86_400;

/// Applies settings. A new start alone moves the reservation and keeps its length.
pub(crate) fn set_all(reservation: &mut Reservation, settings: &[Setting]) -> Result<(), Rejected> {
    let mut length_ms = reservation.end.0.saturating_sub(reservation.start.0);
    let mut end = None;
    for setting in settings {
        match setting.key(&NAMES)? {
            "StartTime" => reservation.start = moment(setting)?,
            "EndTime" => end = Some(moment(setting)?),
            "Duration" => length_ms = duration(setting, length_ms)?,
            "Nodes" => reservation.agents = setting.edit_hosts(&reservation.agents)?,
            "Users" => edit_names(&mut reservation.users, setting)?,
            "Accounts" => edit_names(&mut reservation.accounts, setting)?,
            _ => set_flags(reservation, setting)?,
        }
    }
    reservation.end = end.unwrap_or(UtcTime(reservation.start.0.saturating_add(length_ms)));
    Ok(())
}

/// As in Slurm, `Flags=` adds to the flags.
fn set_flags(reservation: &mut Reservation, setting: &Setting) -> Result<(), Rejected> {
    for flag in items(&setting.value) {
        let known = FLAGS.iter().find(|known| known.eq_ignore_ascii_case(flag));
        let known = known.ok_or_else(|| setting.unsupported(format!("the accepted flags are {}", FLAGS.join(", "))))?;
        if known.starts_with("MAINT") {
            reservation.maintenance = setting.operator != Operator::Remove;
        }
    }
    Ok(())
}

fn moment(setting: &Setting) -> Result<UtcTime, Rejected> {
    let Begin(at) = setting.text()?.parse().map_err(|why| setting.invalid(why))?;
    Ok(UtcTime(at - at % 1000))
}

fn duration(setting: &Setting, before_ms: u64) -> Result<u64, Rejected> {
    let given = Setting { operator: Operator::Set, ..setting.clone() };
    let usual = if given.is_unlimited() { YEAR_SECONDS } else { 0 };
    let given_ms = given.time()?.map_or(usual, |time| time.0).saturating_mul(1000);
    Ok(match setting.operator {
        Operator::Set => given_ms,
        Operator::Add => before_ms.saturating_add(given_ms),
        Operator::Remove => before_ms.saturating_sub(given_ms),
    })
}

fn edit_names(names: &mut Vec<String>, setting: &Setting) -> Result<(), Rejected> {
    if items(&setting.value).any(|name| name.starts_with('-')) {
        return Err(setting.unsupported("name those who may use the reservation, or remove a name with -="));
    }
    setting.edit_list(names);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_follows_the_start_and_the_duration() {
        let mut reservation = Reservation::default();
        let mut minutes = |line: &str| {
            let settings: Vec<Setting> = line.split(' ').map(|word| word.parse().unwrap()).collect();
            set_all(&mut reservation, &settings).unwrap();
            [reservation.start.0 / 60_000, reservation.end.0 / 60_000]
        };
        assert_eq!(minutes("duration=30 start=1970-01-01T01:00:00Z flags=maint"), [60, 90]);
        assert_eq!(minutes("StartTime=1970-01-01T02:00:00Z"), [120, 150]);
        assert_eq!(minutes("Duration+=1:00:00"), [120, 210]);
        assert_eq!(minutes("EndTime=1970-01-01T04:00:00Z"), [120, 240]);
    }
}
