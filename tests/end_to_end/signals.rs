//! Servers under `nohup`, output to a closed terminal, and starts right after `kill -9`.
#![cfg(target_os = "linux")]

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Stdio};
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::sys::wait::{WaitPidFlag, waitpid};
use nix::unistd::Pid;
use tempfile::TempDir;
use tokio::net::TcpListener;
use tokio::time::timeout;
use zonemq_tests::binary::{self, words};
use zonemq_tests::cluster::Status;
use zonemq_tests::single_node::SingleNode;
use zonemq_tests::wait::until;

/// `zonemq up` in the foreground, which is killed when this is dropped. Its servers then stop by themselves.
struct Up(Child);

impl Up {
    /// `hangup` is the option of `env` that sets how SIGHUP is inherited.
    fn start(home: &TempDir, hangup: &str) -> Up {
        let mut command = binary::command_of("env");
        command.arg(hangup).arg(binary::path());
        command.args(words("up --json --zones a --port 0 --data data"));
        let started = command.current_dir(home).stdout(Stdio::piped()).spawn();
        Up(started.expect("zonemq can be started"))
    }

    fn wait_until_ready(&mut self) {
        let output = BufReader::new(self.0.stdout.take().expect("it is piped"));
        assert!(output.lines().next().is_some(), "{:?}", self.0.wait());
    }
}

impl Drop for Up {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

const NOHUP: &str = "--ignore-signal=HUP";
const TERMINAL: &str = "--default-signal=HUP";

fn pid_of(child: &Child) -> Pid {
    Pid::from_raw(i32::try_from(child.id()).expect("a pid"))
}

fn pid_in(lock: &Path) -> Option<Pid> {
    let text = fs::read_to_string(lock).ok()?;
    text.trim().parse().ok().map(Pid::from_raw)
}

/// The node and the router.
fn servers(home: &TempDir) -> [Pid; 2] {
    ["data/n1/node.pid", "data/router.pid"].map(|it| pid_in(&home.path().join(it)).expect(it))
}

/// Asks the kernel, because a test cannot wait for a signal to have no effect.
fn ignores_hangup(pid: Pid) -> bool {
    let status = fs::read_to_string(format!("/proc/{pid}/status")).expect("it runs");
    let mask = status.lines().find_map(|it| it.strip_prefix("SigIgn:"));
    u128::from_str_radix(mask.expect("a mask").trim(), 16).expect("a number") & 1 == 1
}

#[test]
fn sighup_stops_up_unless_it_was_ignored_and_sigterm_always_does() {
    let home = tempfile::tempdir().expect("a folder");
    for (hangup, stop) in [(NOHUP, Signal::SIGTERM), (TERMINAL, Signal::SIGHUP)] {
        let mut up = Up::start(&home, hangup);
        up.wait_until_ready();
        for pid in servers(&home).into_iter().chain([pid_of(&up.0)]) {
            assert_eq!(ignores_hangup(pid), hangup == NOHUP, "{hangup}");
        }
        kill(pid_of(&up.0), stop).expect("it runs");
        assert_eq!(up.0.wait().expect("a child").code(), Some(0));
    }
}

#[test]
fn closed_terminal_does_not_end_a_command_but_a_full_disk_does() {
    let terminal = nix::pty::openpty(None, None).expect("a terminal");
    drop(terminal.master);
    let succeeds = |output: Stdio| {
        let mut command = binary::command();
        let ended = command.arg("cluster-key").stdout(output).output();
        ended.expect("it runs").status.success()
    };
    assert!(succeeds(terminal.slave.into()));
    let full = fs::File::options().write(true).open("/dev/full");
    assert!(!succeeds(full.expect("a device").into()));
}

/// A killed process ends within milliseconds, so this test ends each obstacle only after `up` has met it.
#[tokio::test]
async fn up_waits_for_nodes_and_ports_that_are_about_to_be_released() {
    let home = tempfile::tempdir().expect("a folder");
    let printed = |line| {
        let mut command = binary::command();
        let ended = command.args(words(line)).current_dir(&home).output();
        ended.expect("it runs").stdout
    };
    printed("up --detach --zones a --port 0 --data data");
    let status = printed("status --json --data data");
    let status: Status = serde_json::from_slice(&status).expect("a status");
    let [node, _] = servers(&home);
    let stop = |mut up: Up| {
        up.wait_until_ready();
        kill(pid_of(&up.0), Signal::SIGTERM).expect("it runs");
        assert_eq!(up.0.wait().expect("a child").code(), Some(0));
    };

    let (up, lock) = (Up::start(&home, TERMINAL), home.path().join("data/up.pid"));
    until("it has its lock", async || pid_in(&lock) == Some(pid_of(&up.0))).await;
    kill(node, Signal::SIGKILL).expect("it runs");
    stop(up);

    let port = TcpListener::bind(status.nodes[0].api).await;
    let port = port.expect("it is free");
    let up = Up::start(&home, TERMINAL);
    let asked = timeout(Duration::from_mins(1), port.accept()).await;
    drop((port, asked.expect("`up` asks who has its port")));
    stop(up);
}

#[tokio::test]
async fn nodes_of_a_killed_up_stop_even_if_the_next_up_already_has_its_lock() {
    let home = tempfile::tempdir().expect("a folder");
    let mut first = Up::start(&home, TERMINAL);
    first.wait_until_ready();
    let lock = home.path().join("data/up.pid");
    let mut node = SingleNode::start(&["--stop-with", &lock.to_string_lossy()], &[]);
    until("it starts", async || node.count_in_log("started") > 0).await;
    // A paused node misses the moment in which the lock is free.
    let pid = pid_of(&node.process);
    kill(pid, Signal::SIGSTOP).expect("it runs");
    waitpid(pid, Some(WaitPidFlag::WUNTRACED)).expect("it pauses");
    drop(first);
    let mut next = Up::start(&home, TERMINAL);
    next.wait_until_ready();
    kill(pid, Signal::SIGCONT).expect("it runs");
    until("it stops", async || node.process.try_wait().expect("a child").is_some()).await;
    kill(pid_of(&next.0), Signal::SIGTERM).expect("it runs");
    assert_eq!(next.0.wait().expect("a child").code(), Some(0));
}
