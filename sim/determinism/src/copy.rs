//! Forks the process, so that independent trials continue from exactly the same state.

use std::io::{self, BufRead, BufReader, PipeReader, PipeWriter};
use std::panic::{AssertUnwindSafe, catch_unwind};

/// The exit code of a copy that panicked.
const PANICKED: i32 = 101;

/// A running fork of this process, whose output can be read line by line.
#[derive(Debug)]
pub struct ProcessCopy {
    id: libc::pid_t,
    reader: BufReader<PipeReader>,
}

impl ProcessCopy {
    /// Forks this process, which must be single-threaded. The child runs `work` and exits. It also exits if the parent
    /// dies.
    pub fn begin(work: impl FnOnce(&mut PipeWriter)) -> io::Result<ProcessCopy> {
        // The child has one thread, so locks of other threads would never be released.
        if std::fs::read_dir("/proc/self/task")?.count() != 1 {
            let problem = "a process with several threads cannot be copied";
            return Err(io::Error::other(problem));
        }
        let (reader, mut writer) = io::pipe()?;
        // SAFETY: there is no other thread, so whatever the copy finds in memory is consistent.
        match unsafe { libc::fork() } {
            -1 => Err(io::Error::last_os_error()),
            0 => {
                // SAFETY: a call into the kernel that touches no memory of ours.
                #[cfg(target_os = "linux")]
                unsafe {
                    libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
                }
                drop(reader);
                let worked = catch_unwind(AssertUnwindSafe(|| work(&mut writer)));
                let code = if worked.is_ok() { 0 } else { PANICKED };
                // SAFETY: ends the copy at once. What the original has not yet written to its own
                // streams is the original's to write.
                unsafe { libc::_exit(code) }
            }
            id => Ok(ProcessCopy { id, reader: BufReader::new(reader) }),
        }
    }

    /// The next line of the child's output, or `None` at its end.
    pub fn next_line(&mut self) -> io::Result<Option<String>> {
        let mut line = String::new();
        let length = self.reader.read_line(&mut line)?;
        Ok((length > 0).then(|| line.trim_end_matches('\n').to_owned()))
    }

    /// Waits for the child, which must exit with code 0.
    pub fn finish(self) -> io::Result<()> {
        let mut status = 0;
        loop {
            // SAFETY: `status` outlives the call; the process is a child of this one, and nobody
            // else waits for it.
            if unsafe { libc::waitpid(self.id, &raw mut status, 0) } == self.id {
                break;
            }
            let error = io::Error::last_os_error();
            if error.kind() != io::ErrorKind::Interrupted {
                return Err(error);
            }
        }
        if libc::WIFEXITED(status) && libc::WEXITSTATUS(status) == 0 {
            return Ok(());
        }
        let problem = format!("a copy of the process ended badly, with status {status:#x}");
        Err(io::Error::other(problem))
    }
}
