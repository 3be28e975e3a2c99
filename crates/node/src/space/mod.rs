//! Keeps disks and memory from filling up: what is known of the space of all nodes, and what a leader decides from it.

pub(crate) mod decision;
pub(crate) mod disk;
pub(crate) mod memory;
pub(crate) mod memory_levels;
pub(crate) mod slowdown;
