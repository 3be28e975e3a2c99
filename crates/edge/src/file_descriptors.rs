//! Divides the file descriptors of the process. The system hands them out first come, first served, so clients are limited
//! to a share, and the log, snapshots and peers never run out. For example, of 1,024 descriptors, 32 are reserved, 256 go
//! to peers, 128 to log segments, and the remaining 608 to clients.

/// The descriptors that are set aside for listeners, locks, the runtime, the active log segments and snapshots.
const RESERVED: usize = 32;
/// Connections with peers get the process's limit divided by this, up to [`MAX_PEER_CONNECTIONS`]. A node has four
/// connections to each peer and four from it. When a peer becomes unreachable, its old connections can stay open for
/// another minute.
const PEERS_DIVISOR: usize = 4;
const MAX_PEER_CONNECTIONS: usize = 1024;
/// Full log segments that are open for reading get the process's limit divided by this, up to [`MAX_SEGMENTS`].
const SEGMENTS_DIVISOR: usize = 8;
const MAX_SEGMENTS: usize = 1024;
/// The upper bound for client connections, since each one needs memory as well.
const MAX_CLIENTS: usize = 20_000;

/// Limits of open files for each purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FileDescriptors {
    /// The limit of client connections. Further clients wait in the listen backlog.
    pub clients: usize,
    /// The limit of connections to and from other nodes.
    pub peers: usize,
    /// The limit of full log segments that are open at once.
    pub segments: usize,
}

impl FileDescriptors {
    /// The lowest usable limit of open files. With fewer, the log and the peers leave no room for clients.
    pub const MIN_OPEN_FILES: usize = 64;

    /// Divides the limit of the process.
    pub fn of(open_files: usize) -> FileDescriptors {
        let peers = (open_files / PEERS_DIVISOR).min(MAX_PEER_CONNECTIONS);
        let segments = (open_files / SEGMENTS_DIVISOR).min(MAX_SEGMENTS);
        let rest = open_files.saturating_sub(RESERVED + peers + segments);
        // At least one client can connect, so that the node can report its health.
        let clients = rest.clamp(1, MAX_CLIENTS);
        debug_assert!(
            open_files < Self::MIN_OPEN_FILES || RESERVED + peers + segments + clients <= open_files,
            "the shares fit into every usable limit of open files"
        );
        FileDescriptors { clients, peers, segments }
    }

    /// The limit of client connections of a regional router. Each needs a second descriptor for its connection to a node.
    /// The limit also stays a tenth below that of a node with as many open files, which leaves room for probes there.
    pub(crate) fn clients_of_router(open_files: usize) -> usize {
        let node_clients = FileDescriptors::of(open_files).clients;
        (open_files.saturating_sub(RESERVED) / 2).min(node_clients - node_clients / 10).max(1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limits(open_files: usize) -> (usize, usize, usize) {
        let limits = FileDescriptors::of(open_files);
        (limits.clients, limits.peers, limits.segments)
    }

    #[test]
    fn clients_get_the_file_descriptors_not_reserved_for_log_and_peers() {
        assert_eq!(limits(FileDescriptors::MIN_OPEN_FILES), (8, 16, 8));
        assert_eq!(limits(256), (128, 64, 32));
        assert_eq!(limits(1_024), (608, 256, 128));
        assert_eq!(limits(1 << 20), (20_000, 1_024, 1_024));
        assert_eq!(limits(usize::MAX), (20_000, 1_024, 1_024));
    }
}
