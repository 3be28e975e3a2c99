//! Why a subscription does not receive a message.

use std::fmt;

use zonemq_filter::Mismatch;

use crate::topics::subscription::FilterScope;

/// The reason, which is displayed as a part of a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Omission {
    /// The HTTP endpoint has not confirmed the subscription.
    NotConfirmed,
    /// The filter policy is about the body, which is no JSON object.
    NoJson,
    /// The message fails these keys of the filter policy.
    Filtered(FilterScope, Vec<Mismatch>),
    /// With raw delivery, the message has more attributes than a queue accepts.
    TooManyAttributes,
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Omission::NotConfirmed => {
                f.write_str("the endpoint has not confirmed the subscription")
            }
            Omission::NoJson => {
                f.write_str("the filter policy is about the body, which is not a JSON object")
            }
            Omission::TooManyAttributes => f.write_str("raw delivery allows at most 10 attributes"),
            Omission::Filtered(_, keys) if keys.is_empty() => {
                f.write_str("the message does not match the filter policy")
            }
            Omission::Filtered(scope, keys) => {
                let part = match scope {
                    FilterScope::MessageAttributes => "attribute",
                    FilterScope::MessageBody => "field",
                };
                let each = keys.iter().map(|Mismatch { key, is_missing }| {
                    let fails = if *is_missing {
                        "is missing"
                    } else {
                        "does not match the filter policy"
                    };
                    format!("the {part} {key} {fails}")
                });
                f.write_str(&each.collect::<Vec<_>>().join(", and "))
            }
        }
    }
}
