//! Measures the resources of processes with `/proc`, so only on Linux.

use serde::{Deserialize, Serialize};

/// The unit of CPU times in `/proc/PID/stat`, which is the same on all Linux machines.
const TICKS_PER_SECOND: f64 = 100.0;

/// Resources that the servers used during the measurement.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServerUse {
    /// CPU time of all processes, in user and kernel mode.
    pub cpu_seconds: f64,
    /// Messages per second of CPU time.
    pub messages_per_cpu_second: f64,
    /// [Resident memory](resident_bytes) of all processes at the end.
    pub resident_bytes: u64,
}

/// CPU time of these processes; `None` if there are none, or one has ended.
pub fn cpu_seconds(pids: &[u32]) -> Option<f64> {
    let each = pids.iter().map(|pid| {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
        ticks(&stat)
    });
    let ticks: Option<f64> = each.sum();
    (!pids.is_empty()).then_some(ticks? / TICKS_PER_SECOND)
}

/// Resident memory of these processes; `None` if there are none, or one has ended. This is the proportional set size (PSS),
/// in which pages that they share, such as those of their program, count once.
pub fn resident_bytes(pids: &[u32]) -> Option<u64> {
    let each = pids.iter().map(|pid| {
        let rollup = std::fs::read_to_string(format!("/proc/{pid}/smaps_rollup")).ok()?;
        resident(&rollup)
    });
    let bytes: Option<u64> = each.sum();
    bytes.filter(|_| !pids.is_empty())
}

/// The user and system time in `/proc/PID/stat`, which are fields 14 and 15. Counting starts after the second field, a
/// name in parentheses, because that name can contain spaces.
fn ticks(stat: &str) -> Option<f64> {
    let mut fields = stat.get(stat.rfind(')')? + 1..)?.split_whitespace();
    let user: f64 = fields.nth(11)?.parse().ok()?;
    let system: f64 = fields.next()?.parse().ok()?;
    Some(user + system)
}

fn resident(rollup: &str) -> Option<u64> {
    let line = rollup.lines().find_map(|line| line.strip_prefix("Pss:"))?;
    let kibibytes: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(kibibytes * 1024)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cpu_time_and_memory_are_parsed_from_proc() {
        let stat = "7 (a ) name) S 1 7 7 0 -1 4194304 9 0 0 0 250 50 0 0 20 0 1 0 5 1 1";
        assert_eq!(ticks(stat), Some(300.0));
        assert_eq!(ticks("7 (x) S 1"), None);
        let rollup = "Rss:   2048 kB\nPss:   1024 kB\nPss_Anon:   512 kB\n";
        assert_eq!(resident(rollup), Some(1 << 20));
    }

    #[test]
    #[cfg(target_os = "linux")]
    fn exited_processes_report_no_resource_usage() {
        let this = std::process::id();
        assert!(cpu_seconds(&[this]).is_some());
        assert_eq!(cpu_seconds(&[this, u32::MAX]), None);
        assert_eq!(cpu_seconds(&[]), None);
        assert_eq!(resident_bytes(&[u32::MAX]), None);
    }
}
