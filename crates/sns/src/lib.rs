//! The SNS protocol, for topics with queues and HTTP endpoints as subscribers.
//!
//! Structured like `zonemq-sqs`, with which it shares code: [`decode`] turns a complete HTTP request into a validated
//! [`Call`] or an error with AWS's message. SNS only has the query protocol.
//!
//! Start with [`decode`], then read `operation` (the list of operations), `topics`, `subscriptions`, `permissions` and
//! `publish` (their input and validation), and `answer` (responses). [`http_delivery`] builds the requests that
//! subscribed HTTP endpoints receive.

mod answer;
mod arn;
mod call;
mod contract;
mod delivery_policy;
mod endpoint;
mod endpoint_url;
mod error;
pub mod http_delivery;
mod message;
mod operation;
mod parameters;
mod permissions;
mod publish;
mod subscriptions;
mod topics;

pub use arn::arn_of_subscription;
pub use call::{Call, Failure, decode, is_sns_request, needs_no_topic};
pub use contract::{ContractViolation, Contracts};
pub use delivery_policy::DeliveryPolicy;
pub use endpoint_url::EndpointUrl;
pub use error::HasOtherAttributes;
pub use operation::Operation;
