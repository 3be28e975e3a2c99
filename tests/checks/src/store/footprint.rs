//! Reads the memory and disk usage of nodes from the operating system.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use zonemq_tests::cluster::TestCluster;

/// The usage of one node at one moment.
#[derive(Clone, Copy, Debug)]
pub struct Footprint {
    pub id: u64,
    pub pid: i32,
    pub resident_bytes: u64,
    /// The peak since the process started.
    pub peak_bytes: u64,
    /// The allocated blocks of its folder.
    pub disk_bytes: u64,
}

/// The current usage of each living node.
pub fn of_each_node(cluster: &TestCluster) -> Vec<Footprint> {
    let status = cluster.status();
    let nodes = status.nodes.iter().filter_map(|node| {
        let pid = node.pid?;
        // The node may have been killed meanwhile.
        let actual = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
        Some(Footprint {
            id: node.id,
            pid,
            resident_bytes: kibibytes(&actual, "VmRSS:")?,
            peak_bytes: kibibytes(&actual, "VmHWM:")?,
            disk_bytes: disk_bytes(&cluster.node_folder(node.id)),
        })
    });
    nodes.collect()
}

/// The most resident memory that a process has had so far.
pub fn peak_bytes_of(pid: u32) -> Option<u64> {
    kibibytes(&std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?, "VmHWM:")
}

fn kibibytes(text: &str, name: &str) -> Option<u64> {
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    let number: u64 = line.trim().strip_suffix("kB")?.trim().parse().ok()?;
    Some(number * 1024)
}

/// The allocated blocks of all files below a folder. Files may be deleted concurrently.
fn disk_bytes(path: &Path) -> u64 {
    const BLOCK_BYTES: u64 = 512;
    let Ok(entry) = path.symlink_metadata() else {
        return 0;
    };
    let below = std::fs::read_dir(path).into_iter().flatten().flatten();
    let below: u64 = below.map(|entry| disk_bytes(&entry.path())).sum();
    entry.blocks() * BLOCK_BYTES + below
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn resident_memory_is_parsed_from_proc_status() {
        let actual = "Name:\tzonemq\nVmHWM:\t    2048 kB\nVmRSS:\t    1024 kB\n";
        assert_eq!(kibibytes(actual, "VmRSS:"), Some(1 << 20));
        assert_eq!(kibibytes(actual, "VmHWM:"), Some(2 << 20));
        assert_eq!(kibibytes(actual, "VmSwap:"), None);
    }

    #[test]
    fn disk_usage_counts_allocated_blocks_recursively() {
        let folder = tempfile::tempdir().expect("a folder");
        let empty = disk_bytes(folder.path());
        let below = folder.path().join("below");
        std::fs::create_dir(&below).expect("made");
        std::fs::write(below.join("file"), vec![1; 1 << 20]).expect("written");
        assert!(disk_bytes(folder.path()) >= empty + (1 << 20));
        assert_eq!(disk_bytes(&folder.path().join("gone")), 0);
    }
}
