//! Starts server processes, and kills them with all their descendants when they are dropped.

use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use zonemq_bench::cpu_seconds;

/// Three Erlang nodes on a busy machine need most of this to form a cluster.
const READY_WITHIN: Duration = Duration::from_mins(2);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// The time for a killed process to exit.
const GONE_WITHIN: Duration = Duration::from_secs(10);

/// A server process. It is killed when this is dropped, because its data is not needed.
pub(crate) struct Server {
    command: Command,
    process: Child,
    log: PathBuf,
}

impl Server {
    /// Starts the server in its own process group, so that Ctrl-C reaches only this program. Its output goes to the
    /// log.
    pub(crate) fn start(mut command: Command, log: &Path) -> anyhow::Result<Server> {
        Ok(Server { process: spawn(&mut command, log)?, command, log: log.to_owned() })
    }

    /// Starts it again if it has exited, with a new log.
    pub(crate) fn restart(&mut self) -> anyhow::Result<()> {
        if self.process.try_wait()?.is_some() {
            self.process = spawn(&mut self.command, &self.log)?;
        }
        Ok(())
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.id()
    }

    /// Waits until it has printed this.
    pub(crate) async fn prints(&mut self, text: &str) -> anyhow::Result<()> {
        let deadline = Instant::now() + READY_WITHIN;
        loop {
            let log = fs::read(&self.log).unwrap_or_default();
            let log = String::from_utf8_lossy(&log);
            if log.contains(text) {
                return Ok(());
            }
            let lines: Vec<&str> = log.lines().collect();
            let end = lines[lines.len().saturating_sub(10)..].join("\n  ");
            if let Some(status) = self.process.try_wait()? {
                bail!("a server ended with {status}; its last words:\n  {end}");
            }
            if Instant::now() > deadline {
                bail!("a server is not ready in time; its last words:\n  {end}");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Kills it and its descendants, and waits until they have exited. Returns the time of the signals.
    pub(crate) fn kill(&mut self) -> Instant {
        // Its id may belong to another process by now.
        if matches!(self.process.try_wait(), Ok(Some(_))) {
            return Instant::now();
        }
        // After the kill, its children would have another parent.
        let mut all = descendants(self.pid());
        all.push(self.pid());
        for pid in &all {
            signal(*pid);
        }
        let killed = Instant::now();
        let _ = self.process.wait();
        let deadline = killed + GONE_WITHIN;
        while all.iter().any(|pid| parent(*pid).is_some()) && Instant::now() < deadline {
            std::thread::sleep(Duration::from_millis(5));
        }
        killed
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

fn spawn(command: &mut Command, log: &Path) -> anyhow::Result<Child> {
    let out = File::create(log).with_context(|| format!("{} cannot be made", log.display()))?;
    command
        .stdin(Stdio::null())
        .stdout(out.try_clone()?)
        .stderr(out)
        .process_group(0)
        .spawn()
        .with_context(|| format!("{} cannot be started", command.get_program().display()))
}

/// Waits until these servers are idle, so that background work of one load does not affect the next.
pub(crate) async fn until_idle(pids: &[u32]) {
    const MAX_WAIT: Duration = Duration::from_secs(30);
    const POLL_INTERVAL: Duration = Duration::from_millis(500);
    /// A share of one core. Twelve idle servers use less.
    const BUSY: f64 = 0.2;
    let deadline = Instant::now() + MAX_WAIT;
    while Instant::now() < deadline {
        let before = cpu_seconds(pids);
        tokio::time::sleep(POLL_INTERVAL).await;
        // If a server has died, the next load fails.
        let (Some(before), Some(after)) = (before, cpu_seconds(pids)) else {
            return;
        };
        if after - before < BUSY * POLL_INTERVAL.as_secs_f64() {
            return;
        }
    }
    eprintln!("the servers are still busy with what was before");
}

/// A port that is free now, and that nobody else is likely to take before it is used.
pub(crate) fn free_port() -> anyhow::Result<u16> {
    let listener = TcpListener::bind("127.0.0.1:0").context("no port is free")?;
    Ok(listener.local_addr()?.port())
}

/// Sends SIGKILL.
pub(crate) fn signal(pid: u32) {
    if let Ok(pid) = i32::try_from(pid) {
        // It may have exited already.
        let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
    }
}

/// All descendants of a process.
fn descendants(of: u32) -> Vec<u32> {
    let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    let parents: Vec<(u32, u32)> = pids.filter_map(|pid| Some((pid, parent(pid)?))).collect();
    let mut found = vec![of];
    let mut next = 0;
    while let Some(&above) = found.get(next) {
        found.extend(parents.iter().filter(|(_, parent)| *parent == above).map(|(pid, _)| pid));
        next += 1;
    }
    found.split_off(1)
}

/// The parent of a living process: field 4 of `/proc/PID/stat`. Field 2, a name in parentheses, may contain spaces.
fn parent(pid: u32) -> Option<u32> {
    let stat = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    let mut fields = stat.get(stat.rfind(')')? + 1..)?.split_whitespace();
    // A zombie is dead, even if its parent has not reaped it yet.
    let is_dead = fields.next()? == "Z";
    fields.next()?.parse().ok().filter(|_| !is_dead)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dropping_a_server_kills_it_and_its_child_processes() {
        let folder = tempfile::tempdir().expect("a folder");
        let mut command = Command::new("sh");
        command.args(["-c", "sleep 600 & setsid sleep 600 & echo ready; wait"]);
        let server = Server::start(command, &folder.path().join("log")).expect("started");
        let deadline = Instant::now() + GONE_WITHIN;
        while descendants(server.pid()).len() < 2 {
            assert!(Instant::now() < deadline, "it starts its own");
            std::thread::sleep(Duration::from_millis(5));
        }
        let mut all = descendants(server.pid());
        all.push(server.pid());
        drop(server);
        let left: Vec<&u32> = all.iter().filter(|pid| parent(**pid).is_some()).collect();
        assert!(left.is_empty(), "{left:?}");
    }
}
