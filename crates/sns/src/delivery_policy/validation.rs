//! Validates new delivery policies, so that each policy can be followed as it is written. The errors are those of SNS.

use http::HeaderValue;
use serde_json::Value;

use super::{Backoff, DeliveryPolicy, MAX_DELAY_SECONDS, MAX_RETRIES, MAX_TOTAL_DELAY};

/// The type of a member. Each member may also be null.
#[derive(Clone, Copy)]
enum Shape {
    Object(&'static [(&'static str, Shape)]),
    Retries,
    Count,
    Delay,
    Rate,
    BackoffFunction,
    ContentType,
    Boolean,
}

const RETRIES: &[(&str, Shape)] = &[
    ("backoffFunction", Shape::BackoffFunction),
    ("maxDelayTarget", Shape::Delay),
    ("minDelayTarget", Shape::Delay),
    ("numMaxDelayRetries", Shape::Count),
    ("numMinDelayRetries", Shape::Count),
    ("numNoDelayRetries", Shape::Count),
    ("numRetries", Shape::Count),
];
const THROTTLE: Shape = Shape::Object(&[("maxReceivesPerSecond", Shape::Rate)]);
const REQUEST: Shape = Shape::Object(&[("headerContentType", Shape::ContentType)]);

/// `sicklyRetryPolicy` and `guaranteed` are deprecated, but SNS still accepts and returns them.
const SUBSCRIPTION_POLICY: Shape = Shape::Object(&[
    ("guaranteed", Shape::Boolean),
    ("healthyRetryPolicy", Shape::Retries),
    ("requestPolicy", REQUEST),
    ("sicklyRetryPolicy", Shape::Retries),
    ("throttlePolicy", THROTTLE),
]);
const TOPIC_POLICY: Shape = Shape::Object(&[(
    "http",
    Shape::Object(&[
        ("defaultHealthyRetryPolicy", Shape::Retries),
        ("defaultRequestPolicy", REQUEST),
        ("defaultSicklyRetryPolicy", Shape::Retries),
        ("defaultThrottlePolicy", THROTTLE),
        ("disableSubscriptionOverrides", Shape::Boolean),
    ]),
)]);

/// Checks the policy of a topic.
pub(crate) fn of_topic(policy: &Value) -> Result<(), String> {
    check(policy, TOPIC_POLICY, "")
}

/// Checks the policy of a subscription.
pub(crate) fn of_subscription(policy: &Value) -> Result<(), String> {
    check(policy, SUBSCRIPTION_POLICY, "")
}

/// `path` names the member, and is empty for the whole policy.
fn check(value: &Value, shape: Shape, path: &str) -> Result<(), String> {
    let mismatch = |expected: &str| {
        let received = match value {
            Value::String(_) => "a string",
            Value::Number(_) => "a number",
            Value::Array(_) => "an array",
            Value::Object(_) => "an object",
            Value::Bool(_) | Value::Null => "a boolean",
        };
        format!("{path} type mismatch, expecting {expected}, received {received}")
    };
    let integer = || value.as_i64().ok_or_else(|| mismatch("integer"));
    let at_most = |max: u64| match u64::try_from(integer()?) {
        Err(_) => Err(format!("{path} must be greater than or equal to 0")),
        Ok(number) if number > max => Err(format!("{path} must be less than or equal to {max}")),
        Ok(_) => Ok(()),
    };
    let text = || value.as_str().ok_or_else(|| mismatch("string"));
    match shape {
        _ if value.is_null() => Ok(()),
        Shape::Object(known) => {
            let members = value.as_object().ok_or_else(|| mismatch("object"))?;
            members.iter().try_for_each(|(name, value)| {
                let dot = if path.is_empty() { "" } else { "." };
                let path = format!("{path}{dot}{name}");
                match known.iter().find(|(known, _)| known == name) {
                    Some((_, shape)) => check(value, *shape, &path),
                    None => Err(format!("Unexpected JSON member: {path}")),
                }
            })
        }
        Shape::Retries => {
            check(value, Shape::Object(RETRIES), path)?;
            check_schedule(value, path)
        }
        Shape::Count => at_most(MAX_RETRIES.into()),
        Shape::Delay => at_most(MAX_DELAY_SECONDS),
        Shape::Rate if integer()? < 1 => Err(format!("{path} must be >= 1")),
        Shape::BackoffFunction if Backoff::from_name(text()?).is_none() => {
            Err(format!("Invalid JSON member value [{path}]: the value [{}] is not a valid backoff function", text()?))
        }
        Shape::ContentType if HeaderValue::from_str(text()?).is_err() => {
            Err(format!("{path} is not a valid Content-Type"))
        }
        Shape::Boolean if !value.is_boolean() => Err(mismatch("boolean")),
        Shape::Rate | Shape::BackoffFunction | Shape::ContentType | Shape::Boolean => Ok(()),
    }
}

/// Checks that the members of a retry policy fit together. A missing member is only required if its default does not
/// fit.
fn check_schedule(retries: &Value, path: &str) -> Result<(), String> {
    let mut policy = DeliveryPolicy::default();
    policy.override_with(retries, &Value::Null, &Value::Null);
    let error_for = |member: &str, error: &str| {
        Err(match retries[member] {
            Value::Null => format!("{path}.{member} must be specified"),
            _ => format!("{path}.{error}"),
        })
    };
    let max_delay = retries["maxDelayTarget"].as_u64();
    if max_delay.is_some_and(|max_delay| max_delay < policy.min_delay.as_secs()) {
        let error = "maxDelayTarget must be greater than or equal to minDelayTarget";
        return error_for("minDelayTarget", error);
    }
    if policy.no_delay_retries + policy.min_delay_retries + policy.max_delay_retries > policy.retries {
        let error = "numRetries must be greater than or equal to total of numMinDelayRetries, numNoDelayRetries and \
                     numMaxDelayRetries";
        return error_for("numRetries", error);
    }
    if policy.retries > 0 && policy.delay_after(policy.retries).is_none() {
        let seconds = MAX_TOTAL_DELAY.as_secs();
        return Err(format!("{path}: Total policy retry time cannot be greater than {seconds} seconds"));
    }
    Ok(())
}
