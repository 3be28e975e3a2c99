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
//!
//! # Glossary
//!
//! | term | meaning |
//! |---|---|
//! | batch | The payload of one Raft entry: several requests with one stamp ([`command::Batch`]). |
//! | stamp | The time, in milliseconds, that the leader wrote into a batch. The state has no other source of time. |
//! | queue time | The latest stamp, plus the total by which tests have advanced the clock. Delays and timeouts use it. |
//! | rules | The version of the state machine's behavior. "Since rules 8" means from [version](cluster::rules) 8 on. |
//! | dispatcher | The part of a node that gives a client's request an id, sends it to the leader and retries it. |
//! | work budget | The number of expired timeouts, messages and ids that one batch may still process. |
//! | dead letter | A message that was moved to a dead-letter queue after too many receives. Also *letter*. |
//! | notification | A message that a topic delivered to a queue, and that is received in the JSON envelope of SNS. |
//! | heading | The optional subject and sequence number of a notification. |
//! | outbox | The internal queue in which the messages for a subscribed HTTP endpoint wait. |
//! | message group | The messages with one `MessageGroupId` of SQS. It has nothing to do with Raft groups. |
//! | queue group | A Raft group, numbered from 1, with a share of the queues. Group 0 is *the cluster's own group*. |
//! | partition | The messages that one Raft group holds of a queue. In an ARN, the word has AWS's meaning: `aws-cn`. |
//! | spread queue | A queue with a partition in every queue group ([`spread`]). Other queues have one partition. |
//! | home | The Raft group that the name of a queue or topic selects ([`directory`]). It keeps the settings. |
//! | guest | A Raft group that holds a partition of a spread queue and is not its home. |
//! | owner | The queue group that the name of a message group selects, in a spread FIFO queue. |
//! | hand-over | The period in which the home of a spread FIFO queue may still know messages of other owners. |
//! | channel | An ordered, replicated list of items that wait for delivery to a Raft group ([`channels`]). |
//! | origin | The Raft group in which a message enters a channel: that of its topic, or of the queue that it leaves. |
//! | recovery | An operator's restart of a Raft group from one replica. It can *set the group back* to an older state. |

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

// Only the benchmarks use Criterion, but a development dependency cannot be optional.
#[cfg(feature = "benchmarks")]
use criterion as _;
