//! The usage of the whole machine, from `/proc`.

use super::{meter::Sample, processes::TICK_MS};
use proffer_os::memory::field;
use std::{fs, path::Path, time::Duration};

pub(super) fn sample() -> Sample {
    let read = |path| fs::read_to_string(path).unwrap_or_default();
    let has_device = |interface: &str| Path::new("/sys/class/net").join(interface).join("device").exists();
    Sample {
        cpu: busy_time(&read("/proc/stat")),
        memory_bytes: memory_bytes(&read("/proc/meminfo")),
        threads: threads(&read("/proc/loadavg")),
        network: traffic(&read("/proc/net/dev"), has_device),
    }
}

/// The time in user mode, in the kernel and in interrupts.
fn busy_time(stat: &str) -> Option<Duration> {
    let ticks: Vec<&str> = stat.lines().next()?.strip_prefix("cpu ")?.split_ascii_whitespace().collect();
    let busy: Option<u64> = [0, 1, 2, 5, 6].iter().map(|index| ticks.get(*index)?.parse::<u64>().ok()).sum();
    Some(Duration::from_millis(busy? * TICK_MS))
}

fn memory_bytes(meminfo: &str) -> Option<u64> {
    Some(field(meminfo, "MemTotal:")?.saturating_sub(field(meminfo, "MemAvailable:")?) * 1024)
}

fn threads(loadavg: &str) -> Option<u64> {
    loadavg.split_ascii_whitespace().nth(3)?.split_once('/')?.1.parse().ok()
}

/// The bytes received and sent. Bridges and tunnels repeat the traffic of devices, so they only count without any.
fn traffic(table: &str, has_device: impl Fn(&str) -> bool) -> Option<(u64, u64)> {
    let interfaces = table.lines().filter_map(|line| {
        let (name, numbers) = line.trim_start().split_once(':').filter(|(name, _)| *name != "lo")?;
        let mut numbers = numbers.split_ascii_whitespace();
        Some((has_device(name), numbers.next()?.parse::<u64>().ok()?, numbers.nth(7)?.parse::<u64>().ok()?))
    });
    let (devices, others): (Vec<_>, Vec<_>) = interfaces.partition(|(has_device, ..)| *has_device);
    let counted = if devices.is_empty() { others } else { devices };
    counted.into_iter().map(|(_, received, sent)| (received, sent)).reduce(|sum, one| (sum.0 + one.0, sum.1 + one.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn idle_time_and_file_cache_are_not_usage() {
        let stat = "cpu  100 20 30 90000 7000 4 6 500 0 0\ncpu0 1 2 3 4 5 6 7 8 0 0\n";
        assert_eq!((busy_time(stat), busy_time("cpu  1 2\n")), (Some(Duration::from_millis(1600)), None));
        assert_eq!(memory_bytes("MemTotal:  1000 kB\nMemFree:  100 kB\nMemAvailable:  700 kB\n"), Some(300 * 1024));
        assert_eq!((threads("0.52 0.58 0.59 2/431 12345\n"), threads("")), (Some(431), None));
    }

    #[test]
    fn traffic_is_counted_once() {
        let table = "Inter-|   Receive   |  Transmit\n face |bytes packets|bytes packets\n\
            \x20   lo: 900 1 0 0 0 0 0 0 900 1 0 0 0 0 0 0\n  eth0:100 1 0 0 0 0 0 0 200 1 0 0 0 0 0 0\n\
            docker0: 10 1 0 0 0 0 0 0 20 1 0 0 0 0 0 0\n";
        assert_eq!(traffic(table, |name| name == "eth0"), Some((100, 200)));
        assert_eq!(traffic(table, |_| false), Some((110, 220)));
    }
}
