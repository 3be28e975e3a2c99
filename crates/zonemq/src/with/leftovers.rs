//! Finds the processes that a run of chaos has left behind, so that they do not disturb the next one.

use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill, killpg};
use nix::unistd::{Pid, getpgid};

use crate::terminal::output::print_error;

/// The time in which a process can clean up before it is killed.
const STOP_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A running process that a command has started.
struct Leftover {
    pid: Pid,
    name: String,
    /// Whether it has left the process group of the command, as a daemon of a build tool does.
    is_detached: bool,
}

/// The processes in a group, and those whose environment names the data folder of the run. Empty without `/proc`.
fn find(group: Pid, data: &Path) -> Vec<Leftover> {
    let mark = [b"ZONEMQ_DATA=", data.as_os_str().as_bytes()].concat();
    let folders = fs::read_dir("/proc").into_iter().flatten().flatten();
    let leftovers = folders.filter_map(|folder| {
        let pid = Pid::from_raw(folder.file_name().to_str()?.parse().ok()?);
        let read = |file| fs::read(folder.path().join(file)).unwrap_or_default();
        let is_detached = getpgid(Some(pid)).ok()? != group;
        let is_marked = || read("environ").split(|byte| *byte == 0).any(|variable| variable == mark);
        // A process that has ended has no command line.
        let is_leftover = (!is_detached || is_marked()) && !read("cmdline").is_empty();
        let name = is_leftover.then(|| String::from_utf8_lossy(&read("comm")).trim_end().to_owned())?;
        Some(Leftover { pid, name, is_detached })
    });
    leftovers.collect()
}

/// Names and stops what is left of a command with this process group. A detached process is stopped only if the next
/// cluster has the same port: otherwise it cannot reach that cluster.
pub(super) async fn stop(group: Pid, data: &Path, is_port_fixed: bool) {
    let should_stop = |it: &Leftover| !it.is_detached || is_port_fixed;
    for leftover in find(group, data) {
        let Leftover { pid, name, .. } = &leftover;
        let fate =
            if should_stop(&leftover) { "it is stopped" } else { "it goes on, but cannot reach the next cluster" };
        print_error!("the command has left {name} (process {pid}) running: {fate}");
    }
    let to_stop = || find(group, data).into_iter().filter(should_stop);
    // An error means that the process has ended.
    let signal_all = |signal: Signal| {
        let _ = killpg(group, signal);
        to_stop().filter(|it| it.is_detached).for_each(|it| _ = kill(it.pid, signal));
    };
    signal_all(Signal::SIGTERM);
    let end = Instant::now() + STOP_TIMEOUT;
    while to_stop().next().is_some() && Instant::now() < end {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    signal_all(Signal::SIGKILL);
}
