//! Child processes that do not outlive this process, even if it is killed.
//!
//! A user's program cannot watch a lock as nodes do. So a *guard* stands beside it: a shell that waits for the end of a pipe
//! from this process, and then signals the program. The kernel closes the pipe however this process ends.

use std::io;
use std::os::unix::process::ExitStatusExt;
use std::process::{ExitStatus, Stdio};

use nix::sys::signal::{Signal, killpg};
use nix::unistd::Pid;
use tokio::process::{Child, Command};

/// Signals a process or a group when this process ends. Dropping the guard cancels that.
#[derive(Debug)]
pub(crate) struct Guard {
    _shell: Child,
}

impl Guard {
    /// Asks a process to stop.
    pub(crate) fn of_process(pid: Pid) -> io::Result<Guard> {
        Guard::start("TERM", pid.as_raw())
    }

    /// Kills all processes of a group.
    pub(crate) fn of_group(id: Pid) -> io::Result<Guard> {
        Guard::start("KILL", -id.as_raw())
    }

    fn start(signal: &str, target: i32) -> io::Result<Guard> {
        Command::new("/bin/sh")
            .args(["-c", &format!("read -r line; kill -s {signal} -- {target}")])
            .env_clear()
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            // Neither Ctrl-C nor a pause of the guarded group may reach it.
            .process_group(0)
            .kill_on_drop(true)
            .spawn()
            .map(|shell| Guard { _shell: shell })
    }
}

/// A program with all its children, which are killed when this value is dropped.
#[derive(Debug)]
pub(crate) struct ProcessGroup {
    leader: Child,
    id: Pid,
    _guard: Guard,
}

impl ProcessGroup {
    pub(crate) fn start(command: &mut Command) -> io::Result<ProcessGroup> {
        let leader = command.process_group(0).kill_on_drop(true).spawn()?;
        let id = pid_of(&leader).ok_or_else(|| io::Error::other("the process has no id"))?;
        Ok(ProcessGroup { leader, id, _guard: Guard::of_group(id)? })
    }

    pub(crate) fn id(&self) -> Pid {
        self.id
    }

    pub(crate) fn signal(&self, signal: Signal) {
        // An error means that all of its processes have ended.
        let _ = killpg(self.id, signal);
    }

    /// How the first process has ended, if it has.
    pub(crate) fn exit_status(&mut self) -> Option<ExitStatus> {
        self.leader.try_wait().ok().flatten()
    }

    pub(crate) fn is_empty(&mut self) -> bool {
        self.exit_status().is_some() && killpg(self.id, None).is_err()
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        self.signal(Signal::SIGKILL);
    }
}

pub(crate) fn pid_of(child: &Child) -> Option<Pid> {
    child.id().and_then(|pid| i32::try_from(pid).ok()).map(Pid::from_raw)
}

/// The exit code that a shell would return.
pub(crate) fn exit_code(ended: ExitStatus) -> u8 {
    /// Shells add the number of the signal that ended a command.
    const ENDED_BY_SIGNAL: i32 = 128;
    let by_signal = || ENDED_BY_SIGNAL + ended.signal().unwrap_or_default();
    let code = ended.code().unwrap_or_else(by_signal);
    u8::try_from(code).unwrap_or(u8::MAX)
}
