//! Reserves the ports of a test cluster, so that no other test takes them while a node is down.

use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;

/// The first ports of all blocks. They are below the range of `--port 0`, which takes any port that is free at the
/// moment, and below the default port.
const FIRST_PORTS: Range<u16> = 2_021..8_700;
const BLOCK_SIZE: usize = 200;
/// The distances from the first port, as `zonemq up` and `zonemq member add` choose them.
const API_OFFSETS: Range<u16> = 0..20;
const PEER_OFFSETS: Range<u16> = 100..120;
/// It lies in a later block, at a place that no node uses.
const REGIONAL_OFFSET: u16 = 555;
const LOCK_OFFSET: u16 = 50;

/// A block of ports. Tests run in separate processes, so the lock is a socket on one of its ports.
pub(crate) struct PortBlock {
    pub(crate) first: u16,
    _lock: TcpListener,
}

impl PortBlock {
    /// Reserves a block whose ports are free, until this value is dropped.
    pub(crate) fn reserve() -> PortBlock {
        let mut firsts: Vec<u16> = FIRST_PORTS.step_by(BLOCK_SIZE).collect();
        // Tests begin at different blocks, because one that was just released may still get requests.
        let start = std::process::id() as usize % firsts.len();
        firsts.rotate_left(start);
        let block = firsts.into_iter().find_map(PortBlock::at);
        block.expect("a block of ports is free: run fewer tests at a time")
    }

    fn at(first: u16) -> Option<PortBlock> {
        let bind = |offset| TcpListener::bind((Ipv4Addr::LOCALHOST, first + offset)).ok();
        // Only the holder of the lock may probe, because a probe occupies the port for a moment.
        let lock = bind(LOCK_OFFSET)?;
        let mut offsets = API_OFFSETS.chain(PEER_OFFSETS).chain([REGIONAL_OFFSET]);
        let is_free = offsets.all(|offset| bind(offset).is_some());
        is_free.then_some(PortBlock { first, _lock: lock })
    }
}
