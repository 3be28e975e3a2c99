//! Why a subscription does not receive a message.

use std::fmt;

use zonemq_filter::{Mismatch, WrongType};

use crate::topics::subscription::FilterScope;

/// Why a subscription does not receive a message. It is displayed as a part of a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Omission {
    /// The HTTP endpoint has not confirmed the subscription.
    NotConfirmed,
    /// The endpoint is an e-mail address.
    Email,
    /// The filter policy applies to the body, which is not a JSON object.
    NoJson,
    /// The message fails these keys of the filter policy.
    Filtered(FilterScope, Vec<Mismatch>),
    /// With raw delivery, the message has more attributes than a queue accepts.
    TooManyAttributes,
}

impl Omission {
    /// Whether the message is rejected only for its form: its body is not JSON, or all failing keys have the wrong
    /// type. That suggests a mistake. A message that also has a non-matching value is probably meant for other
    /// subscribers.
    pub fn is_format_mismatch(&self) -> bool {
        match self {
            Omission::Filtered(_, keys) => !keys.is_empty() && keys.iter().all(|it| it.wrong_type.is_some()),
            other => *other == Omission::NoJson,
        }
    }
}

impl fmt::Display for Omission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Omission::NotConfirmed => f.write_str("the endpoint has not confirmed the subscription"),
            Omission::Email => f.write_str("zonemq sends no e-mail"),
            Omission::NoJson => f.write_str("the filter policy is about the body, which is not a JSON object"),
            Omission::TooManyAttributes => f.write_str("raw delivery allows at most 10 attributes"),
            Omission::Filtered(_, keys) if keys.is_empty() => {
                f.write_str("the message does not match the filter policy")
            }
            Omission::Filtered(scope, keys) => {
                let part = match scope {
                    FilterScope::MessageAttributes => "attribute",
                    FilterScope::MessageBody => "field",
                };
                let reasons = keys.iter().map(|Mismatch { key, is_missing, wrong_type }| {
                    if let Some(WrongType { found, needed }) = wrong_type {
                        return format!("the {part} {key} is a {found}, and the filter needs a {needed}");
                    }
                    let failure = if *is_missing { "is missing" } else { "does not match the filter policy" };
                    format!("the {part} {key} {failure}")
                });
                f.write_str(&reasons.collect::<Vec<_>>().join(", and "))
            }
        }
    }
}
