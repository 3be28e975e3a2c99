//! The SQS protocol: HTTP requests become commands for the replicated state, and replies become responses.
//!
//! [`decode`] turns a complete HTTP request into a validated [`Call`], which holds the command and encodes the
//! response. Invalid requests are rejected here, with AWS's code, status and message, before they cost a log entry.
//! The crate uses no clock, socket, file or thread.
//!
//! Start with [`decode`], then read `operations` (one file for each operation: input, validation, output) and
//! `protocol` (the wire formats).

mod arn;
mod batch;
mod call;
mod caller;
mod caller_identity;
mod defaults;
mod endpoint;
mod envelope;
mod error;
pub mod error_text;
pub mod json_size;
mod limits;
mod md5;
mod message_attributes;
mod message_body;
mod named_operation;
mod operation_name;
mod operations;
mod other_service;
mod page;
mod peek;
mod protocol;
mod queue_address;
mod queue_attributes;
mod shapes;
pub mod shared;
mod tags;
mod topic_signatures;

pub use crate::md5::shared::SharedMd5;
pub use call::{Call, Denial, Failure, Unreadable, decode, decode_for, is_certainly_sqs_request, leaves_region_open};
pub use caller::Identity;
pub use caller_identity::CallerIdentity;
pub use defaults::{Defaults, QueueNames};
pub use endpoint::{RouterPort, transport};
pub use named_operation::{is_for_queues_or_topics, named_operation};
pub use operation_name::OperationName;
pub use other_service::OtherService;
pub use peek::Peek;
pub use protocol::OutcomeCode;

// Only the benchmarks use Criterion, but a development dependency cannot be optional.
#[cfg(feature = "benchmarks")]
use criterion as _;
