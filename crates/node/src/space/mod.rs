//! Keeps disks and memory from filling up. `disk` and `memory` track the space of all nodes, `decision` and
//! `memory_levels` decide what a leader does about it, and `slowdown` delays sends before they have to be refused.

pub(crate) mod decision;
pub(crate) mod disk;
pub(crate) mod memory;
pub(crate) mod memory_levels;
pub(crate) mod slowdown;
