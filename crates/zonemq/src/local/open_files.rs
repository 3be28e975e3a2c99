//! The limit of open files, which include connections.

use nix::sys::resource::{RLIM_INFINITY, Resource, getrlimit, rlim_t, setrlimit};
use zonemq_edge::file_descriptors::FileDescriptors;

use crate::failure::Failure;

/// The limit that macOS always allows (`OPEN_MAX`). Its hard limit is infinite by default, or more than it grants.
const MACOS_OPEN_MAX: rlim_t = 10_240;

/// Raises the limit as far as allowed, and returns it. Shells and service managers set 1,024 for the sake of old
/// programs, but allow far more.
pub(crate) fn raise_limit() -> Result<usize, Failure> {
    let limit = getrlimit(Resource::RLIMIT_NOFILE)
        .map(|(soft, hard)| raised(soft, hard, |limit| setrlimit(Resource::RLIMIT_NOFILE, limit, hard).is_ok()));
    // If the limit is unknown, assume the usual one.
    let limit = limit.map_or(1024, |limit| usize::try_from(limit).unwrap_or(usize::MAX));
    if limit < FileDescriptors::MIN_OPEN_FILES {
        return Err(Failure::Usage(format!(
            "this process can open only {limit} files and connections, and a node needs {}: raise the hard \
             limit with `ulimit -Hn`, or with LimitNOFILE= in the systemd unit",
            FileDescriptors::MIN_OPEN_FILES
        )));
    }
    Ok(limit)
}

/// The highest finite limit that `set` accepts. It is never lower than before.
fn raised(soft: rlim_t, hard: rlim_t, set: impl Fn(rlim_t) -> bool) -> rlim_t {
    if soft == RLIM_INFINITY {
        return MACOS_OPEN_MAX;
    }
    [hard, hard.min(MACOS_OPEN_MAX)]
        .into_iter()
        .find(|&limit| limit != RLIM_INFINITY && limit > soft && set(limit))
        .unwrap_or(soft)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn open_file_limit_is_raised_to_a_finite_allowed_value() {
        assert_eq!(raised(1024, 524_288, |_| true), 524_288);
        assert_eq!(raised(1024, 4096, |_| false), 1024);
        let like_macos = |limit| limit <= 24_576;
        assert_eq!(raised(256, RLIM_INFINITY, like_macos), 10_240);
        assert_eq!(raised(256, 200_000, like_macos), 10_240);
        assert_eq!(raised(20_000, RLIM_INFINITY, like_macos), 20_000);
        assert_eq!(raised(256, RLIM_INFINITY, |_| true), 10_240);
        assert_eq!(raised(RLIM_INFINITY, RLIM_INFINITY, |_| true), 10_240);
    }
}
