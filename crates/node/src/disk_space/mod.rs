//! Keeps disks from filling up: monitors free space, and decides when sends are rejected.

pub(crate) mod decision;
pub(crate) mod monitor;
