//! Interprets errors of the operating system: which ones are temporary, and which ones mean that a directory cannot be
//! synced.

use std::io;

use rustix::io::Errno;

/// Whether this process or the system has too many open files. This ends when one of them is closed.
pub(crate) fn is_lack_of_files(error: &io::Error) -> bool {
    is_any_of(error, &[Errno::MFILE, Errno::NFILE])
}

/// Whether the file system cannot sync directories. VirtualBox and old CIFS report an invalid argument, virtiofs a bad
/// descriptor, and others that it is not supported. Directories that can be written but not read cannot be synced
/// either.
pub(crate) fn has_no_folder_syncs(error: &io::Error) -> bool {
    let refusals = [
        Errno::INVAL,
        Errno::BADF,
        Errno::NOTSUP,
        // The same number on Linux, but not on macOS.
        Errno::OPNOTSUPP,
        Errno::NOSYS,
        Errno::ACCESS,
    ];
    is_any_of(error, &refusals)
}

fn is_any_of(error: &io::Error, numbers: &[Errno]) -> bool {
    let number = error.raw_os_error();
    numbers.iter().any(|known| number == Some(known.raw_os_error()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::is_lack_of_space;

    #[test]
    fn full_disk_errors_are_temporary_and_io_errors_are_not() {
        let error_of = |number: Errno| io::Error::from(number);
        assert!(is_lack_of_space(&error_of(Errno::NOSPC)));
        assert!(is_lack_of_space(&error_of(Errno::DQUOT)));
        assert!(is_lack_of_space(&io::ErrorKind::StorageFull.into()));
        assert!(is_lack_of_files(&error_of(Errno::MFILE)));
        assert!(has_no_folder_syncs(&error_of(Errno::INVAL)));
        for number in [Errno::IO, Errno::ROFS, Errno::NOENT] {
            let error = error_of(number);
            let passes = is_lack_of_space(&error) || is_lack_of_files(&error);
            assert!(!passes && !has_no_folder_syncs(&error), "{error}");
        }
    }
}
