//! Bootstrap: how a cluster is created, and how a node with an empty disk rejoins its cluster.
//!
//! Runs when a node starts without data, or with a disk that was rolled back. It never creates a cluster while any node may
//! have data, and never lets a node without data count towards a majority.

pub(crate) mod discovery;
