//! The metrics of queues in the API of CloudWatch: `ListMetrics`, `GetMetricStatistics` and `GetMetricData` for the
//! namespace `AWS/SQS`.
//!
//! [`decode`] turns a request into a [`Call`], which names the [`Sample`]s that it needs, and encodes its response from
//! them. `protocol` has the three protocols that SDKs use, `question` the inputs, and `series` the statistics.

mod call;
mod protocol;
mod question;
mod series;

pub use call::{Call, Failure, METRICS_PER_PAGE, decode};
pub use protocol::{SERVICE, is_cloudwatch_request};
pub use question::Question;
pub use series::{Depth, Flow, Sample, Samples};

#[cfg(test)]
mod tests;
