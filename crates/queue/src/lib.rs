//! The replicated state of a zonemq cluster, as a pure function: commands and a time stamp go in, replies and events
//! come out.
//!
//! The crate uses no clock, socket, file, thread or random number. So replicas that apply the same commands hold the
//! same state, and the simulator runs the real code.
//!
//! Start with [`command`] (what clients and nodes can ask for), then [`state`] (how a batch of commands is applied).
//! Commands are implemented by subject:
//!
//! | module | contents |
//! |---|---|
//! | [`queues`] | names, attributes, tags and access policies of queues |
//! | [`messages`] | the messages of a queue: order, delays, visibility timeouts, deduplication, retention, dead letters |
//! | [`topics`] | topics, subscriptions, publishing |
//! | [`directory`], [`channels`] | which Raft group holds a queue, and how messages get to queues of other groups |
//! | [`spread`] | queues with a partition in every group |
//! | [`cluster`] | the cluster itself: nodes, access keys, secrets, rules versions |
//!
//! [`ids`], [`message`] and [`time`] hold the types that all of them use, and `collections` the maps and sets that make
//! snapshots cheap.

pub mod channels;
pub mod cluster;
mod collections;
pub mod command;
pub mod directory;
pub mod ids;
pub mod message;
pub mod messages;
pub mod queues;
pub mod spread;
pub mod state;
#[doc(hidden)]
pub mod testing;
pub mod time;
pub mod topics;
