//! Lock files, which show whether a process is running, and its pid.
//!
//! These are POSIX record locks, because the kernel itself reports who holds one. So a pid that is read here belongs to
//! the current holder, and never to another process that got the same number later. The kernel frees the lock when the
//! process ends, however it ends.
//!
//! A process loses its record lock when it closes *any* descriptor of that file: the holder
//! must not ask [`holder`] about its own file.
//!
//! A process that waits for the holder to end gets the lock itself for a moment. So the file has two locked bytes: the
//! first identifies the holder, and others wait for the second. A waiting process is then never mistaken for a holder.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use nix::errno::Errno;
use nix::fcntl::{FcntlArg, fcntl};
use nix::libc;
use nix::unistd::Pid;

use crate::files::durable_file;

/// A lock, which is released when this value is dropped.
#[derive(Debug)]
pub(crate) struct Held {
    _file: File,
}

/// The offset of the byte that only the holder locks.
const HOLDER_BYTE: libc::off_t = 0;
/// The offset of the byte on which other processes wait. The holder locks it too, and each waiting process locks it
/// briefly after the holder has ended.
const WAIT_BYTE: libc::off_t = 1;

/// How long a killed process may keep its locks and ports. `kill -9` returns before the kernel has released them.
pub(crate) const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Like [`take`], but blocks for up to [`RELEASE_TIMEOUT`], in case the holder has just been killed.
pub(crate) fn take_when_released(path: &Path) -> io::Result<Option<Held>> {
    let deadline = Instant::now() + RELEASE_TIMEOUT;
    loop {
        let held = take(path)?;
        if held.is_some() || Instant::now() > deadline {
            return Ok(held);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Takes the lock; `None` if a running process holds it. The file then contains our pid, for people; programs use
/// [`holder`].
pub(crate) fn take(path: &Path) -> io::Result<Option<Held>> {
    let mut file = durable_file::open_or_create(OpenOptions::new().write(true), path)?;
    match fcntl(&file, FcntlArg::F_SETLK(&byte_lock(HOLDER_BYTE, libc::F_WRLCK))) {
        Ok(_) => {}
        Err(Errno::EACCES | Errno::EAGAIN) => return Ok(None),
        Err(error) => return Err(error.into()),
    }
    wait_for(&file, &byte_lock(WAIT_BYTE, libc::F_WRLCK))?;
    file.set_len(0)?;
    writeln!(file, "{}", std::process::id())?;
    Ok(Some(Held { _file: file }))
}

/// The process that holds the lock now.
pub(crate) fn holder(path: &Path) -> io::Result<Option<Pid>> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let mut lock = byte_lock(HOLDER_BYTE, libc::F_WRLCK);
    fcntl(&file, FcntlArg::F_GETLK(&mut lock))?;
    let free = lock.l_type == to_short(libc::F_UNLCK);
    Ok((!free).then(|| Pid::from_raw(lock.l_pid)))
}

/// Blocks until no process holds the lock.
pub(crate) fn wait_until_free(path: &Path) -> io::Result<()> {
    let file = File::open(path)?;
    wait_for(&file, &byte_lock(WAIT_BYTE, libc::F_RDLCK))
}

fn wait_for(file: &File, lock: &libc::flock) -> io::Result<()> {
    loop {
        match fcntl(file, FcntlArg::F_SETLKW(lock)) {
            Ok(_) => return Ok(()),
            Err(Errno::EINTR) => {}
            Err(error) => return Err(error.into()),
        }
    }
}

/// The constants of locks are small and fit; their types differ between systems.
fn to_short(constant: impl TryInto<libc::c_short>) -> libc::c_short {
    constant.try_into().unwrap_or_default()
}

fn byte_lock(offset: libc::off_t, kind: impl TryInto<libc::c_short>) -> libc::flock {
    libc::flock { l_type: to_short(kind), l_whence: to_short(libc::SEEK_SET), l_start: offset, l_len: 1, l_pid: 0 }
}

#[cfg(test)]
mod tests {
    use std::process::{Child, Command, Stdio};

    use super::*;

    #[test]
    fn unlocked_file_reports_no_lock_holder() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("node.pid");
        assert_eq!(holder(&path).expect("readable"), None);
        std::fs::write(&path, "1\n").expect("writable");
        assert_eq!(holder(&path).expect("readable"), None, "a stale pid is not believed");
    }

    /// Another process that has this lock. It runs the calling `test` too, and stays in this function.
    fn process_with_lock(test: &str, path: &Path, lock: &libc::flock) -> Child {
        const FILE: &str = "FILE_TO_LOCK";
        if let Some(of_parent) = std::env::var_os(FILE) {
            let file = File::options().read(true).write(true).open(of_parent);
            let file = file.expect("the parent has created it");
            wait_for(&file, lock).expect("it is free");
            io::stderr().write_all(b"locked\n").expect("piped");
            let _ = io::stdin().read_line(&mut String::new());
            std::process::exit(0);
        }
        // Nothing would remove its temporary files, so they go into the parent's folder.
        let mut child = Command::new(std::env::current_exe().expect("this program"))
            .arg(test)
            .env(FILE, path)
            .env("TMPDIR", path.parent().expect("a folder"))
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::piped())
            .spawn()
            .expect("it starts");
        let mut locked = [0; 7];
        std::io::Read::read_exact(child.stderr.as_mut().expect("piped"), &mut locked)
            .expect("the child says that it holds the lock");
        child
    }

    #[test]
    fn lock_is_released_when_its_process_dies() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("node.pid");
        std::fs::write(&path, "").expect("writable");
        let both = libc::flock { l_len: 2, ..byte_lock(HOLDER_BYTE, libc::F_WRLCK) };
        let mut child = process_with_lock("lock_is_released_when_its_process_dies", &path, &both);

        let pid = Pid::from_raw(i32::try_from(child.id()).expect("a pid"));
        assert_eq!(holder(&path).expect("readable"), Some(pid));
        assert!(take(&path).expect("writable").is_none());

        child.kill().expect("a living child");
        child.wait().expect("a child");
        wait_until_free(&path).expect("free");
        assert_eq!(holder(&path).expect("readable"), None);
        assert!(take(&path).expect("writable").is_some());
    }

    #[test]
    fn lock_of_a_killed_process_is_taken_without_waiting_for_its_end_first() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("node.pid");
        std::fs::write(&path, "").expect("writable");
        let test = "lock_of_a_killed_process_is_taken_without_waiting_for_its_end_first";
        let mut child = process_with_lock(test, &path, &byte_lock(HOLDER_BYTE, libc::F_WRLCK));
        let began = Instant::now();
        assert!(take_when_released(&path).expect("writable").is_none());
        assert!(began.elapsed() >= RELEASE_TIMEOUT);

        child.kill().expect("a living child");
        assert!(take_when_released(&path).expect("writable").is_some());
        child.wait().expect("a child");
    }

    #[test]
    fn process_that_waits_for_a_lock_is_not_reported_as_its_holder() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("up.pid");
        std::fs::write(&path, "").expect("writable");
        // What `wait_until_free` has for a moment.
        let test = "process_that_waits_for_a_lock_is_not_reported_as_its_holder";
        let mut child = process_with_lock(test, &path, &byte_lock(WAIT_BYTE, libc::F_RDLCK));
        assert_eq!(holder(&path).expect("readable"), None);
        let taking = std::thread::spawn(move || take(&path).expect("writable").is_some());
        child.kill().expect("a living child");
        child.wait().expect("a child");
        assert!(taking.join().expect("no panic"));
    }
}
