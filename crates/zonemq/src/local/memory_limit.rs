//! Finds the memory that a server may use, from its own limits and those of its container and its machine.

use std::num::NonZero;
use std::path::Path;

use rustix::process::{Resource, getrlimit};
use zonemq_edge::memory_budget::MemoryBudget;

use crate::failure::Failure;

/// The budget if no limit can be found. It is too large to have an effect.
const UNKNOWN_BYTES: u64 = 1 << 40;
/// The minimum of unused memory that still counts towards `ulimit -d`: stacks, and pages that the allocator has freed.
const UNUSED_DATA_BYTES: u64 = 38 << 20;
/// The part of `ulimit -d` that a thread needs for its stack and for its own pages of the allocator.
const BYTES_OF_THREAD: u64 = 64 << 20;

/// The `given` budget, but no more than the limits allow. Fails if they are too low for any server, which would abort under load.
pub(crate) fn budget(given: Option<u64>, nodes: NonZero<u64>) -> Result<MemoryBudget, Failure> {
    let found = default_budget(nodes);
    if found.0 >= MemoryBudget::SMALLEST.0 {
        return Ok(given.map_or(found, |it| MemoryBudget(it.min(found.0))));
    }
    let recipient = match nodes.get() {
        1 => "this process".to_owned(),
        nodes => format!("each of {nodes} nodes"),
    };
    Err(Failure::Usage(format!(
        "the memory limits leave {} MiB to {recipient}, which is too little: it needs 90 MiB in a container, and at \
         least 128 MiB of `ulimit -d`",
        found.0 >> 20
    )))
}

/// The budget of one of this many nodes on this machine. The nodes share the limits of the container and the machine,
/// but not those of a process.
pub(crate) fn default_budget(nodes: NonZero<u64>) -> MemoryBudget {
    let read = |path: &Path| std::fs::read_to_string(path).ok();
    let shared = [cgroup_limit(read), machine_memory(read)].into_iter().flatten().map(|it| it / nodes);
    // `ulimit -d` and `-v` also count memory that is reserved but never used, so only a part of each is available.
    let process_limits = [
        getrlimit(Resource::Data).current.map(|it| (it / 10 * 9).min(it.saturating_sub(UNUSED_DATA_BYTES))),
        getrlimit(Resource::As).current.map(|it| it / 2),
    ];
    MemoryBudget(process_limits.into_iter().flatten().chain(shared).min().unwrap_or(UNKNOWN_BYTES))
}

/// The number of cores, but no more than `ulimit -d` has room for.
pub(crate) fn usable_cores() -> usize {
    let cores = std::thread::available_parallelism().map_or(1, NonZero::get);
    let limit = getrlimit(Resource::Data).current;
    let fitting = limit.and_then(|it| usize::try_from(it / BYTES_OF_THREAD).ok());
    fitting.map_or(cores, |it| it.clamp(1, cores))
}

/// The lowest limit of the control groups of this process and their parents, in both versions. A container may see its
/// own group as the root.
fn cgroup_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let mut limits = Vec::new();
    for line in read(Path::new("/proc/self/cgroup"))?.lines() {
        let (controllers, group) = line.split_once(':')?.1.split_once(':')?;
        let (root, files) = match controllers {
            "" => ("/sys/fs/cgroup", &["memory.max", "memory.high"][..]),
            _ if controllers.split(',').any(|it| it == "memory") => {
                ("/sys/fs/cgroup/memory", &["memory.limit_in_bytes", "memory.stat"][..])
            }
            _ => continue,
        };
        for group in Path::new(group.trim_start_matches('/')).ancestors() {
            let texts = files.iter().filter_map(|file| read(&Path::new(root).join(group).join(file)));
            limits.extend(texts.filter_map(|it| limit_in(&it)));
        }
    }
    limits.into_iter().min()
}

/// The limit in a file of a control group, which has a single number or `max`. `memory.stat` is read too, because only
/// it has the limit of parents that a container cannot see.
fn limit_in(file: &str) -> Option<u64> {
    let mut lines = file.lines();
    lines.find_map(|it| it.trim_start_matches("hierarchical_memory_limit").trim().parse().ok())
}

fn machine_memory(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    if cfg!(target_os = "macos") {
        let answer = std::process::Command::new("/usr/sbin/sysctl").args(["-n", "hw.memsize"]).output();
        return String::from_utf8(answer.ok()?.stdout).ok()?.trim().parse().ok();
    }
    let text = read(Path::new("/proc/meminfo"))?;
    let total = text.lines().find_map(|line| line.strip_prefix("MemTotal:"))?;
    Some(total.split_whitespace().next()?.parse::<u64>().ok()? << 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(groups: &str, files: &[(&str, &str)]) -> Option<u64> {
        cgroup_limit(|path| match path.strip_prefix("/sys/fs/cgroup") {
            Ok(path) => files.iter().find(|(name, _)| Path::new(name) == path).map(|(_, it)| format!("{it}\n")),
            Err(_) => Some(groups.to_owned()),
        })
    }

    #[test]
    fn lowest_limit_of_a_control_group_and_its_parents_counts() {
        let pod = [("pod/memory.max", "500"), ("pod/main/memory.max", "max"), ("other/memory.max", "1")];
        assert_eq!(limit("0::/pod/main\n", &pod), Some(500));
        assert_eq!(limit("0::/\n", &[("memory.max", "300"), ("memory.high", "200")]), Some(200));
        assert_eq!(limit("0::/\n", &[("memory.max", "max")]), None);
        let task =
            [("memory/memory.limit_in_bytes", "900"), ("memory/memory.stat", "cache 1\nhierarchical_memory_limit 600")];
        assert_eq!(limit("4:memory:/ecs/task/1f\n", &task), Some(600));
        let first_version = [("memory/memory.limit_in_bytes", "700")];
        assert_eq!(limit("5:cpu:/x\n4:memory:/docker/1f\n0::/\n", &first_version), Some(700));
    }
}
