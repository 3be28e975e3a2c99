//! SNS's delivery policies: retries and rate limits for deliveries to HTTP endpoints.

pub(crate) mod validation;

use std::num::NonZeroU32;
use std::time::Duration;

use serde_json::Value;

/// SNS's limit on retries.
const MAX_RETRIES: u32 = 100;
const MAX_DELAY_SECONDS: u64 = 3_600;
/// The maximum total time of all retries.
const MAX_TOTAL_DELAY: Duration = Duration::from_hours(1);

/// AWS's default delivery policy.
const DEFAULT: &str = r#"{"http":{"defaultHealthyRetryPolicy":{"minDelayTarget":20,"maxDelayTarget":20,"numRetries":3,"numMaxDelayRetries":0,"numNoDelayRetries":0,"numMinDelayRetries":0,"backoffFunction":"linear"},"disableSubscriptionOverrides":false,"defaultRequestPolicy":{"headerContentType":"text/plain; charset=UTF-8"}}}"#;

/// Retries, rate limit and content type for deliveries.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeliveryPolicy {
    no_delay_retries: u32,
    min_delay_retries: u32,
    max_delay_retries: u32,
    retries: u32,
    /// Whether further retries follow, each after the longest delay.
    is_endless: bool,
    min_delay: Duration,
    max_delay: Duration,
    backoff: Backoff,
    /// Maximum number of messages per second. Unlimited if absent.
    rate: Option<NonZeroU32>,
    /// The `Content-Type` of deliveries.
    pub content_type: String,
}

/// How the delay grows from the minimum to the maximum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Backoff {
    Linear,
    Arithmetic,
    Geometric,
    Exponential,
}

impl Backoff {
    fn from_name(name: &str) -> Option<Backoff> {
        match name.to_ascii_lowercase().as_str() {
            "linear" => Some(Backoff::Linear),
            "arithmetic" => Some(Backoff::Arithmetic),
            "geometric" => Some(Backoff::Geometric),
            "exponential" => Some(Backoff::Exponential),
            _ => None,
        }
    }

    /// The part of `span` by which the delay has grown after `step` of `steps`. AWS publishes no formulas, so these
    /// curves are fitted to measured delays.
    fn growth(self, span: Duration, step: u32, steps: u32) -> Duration {
        let share = f64::from(step) / f64::from(steps);
        match self {
            Backoff::Linear => span * step / steps,
            Backoff::Arithmetic => span * (step * (step + 1)) / (steps * (steps + 1)),
            Backoff::Geometric => span.mul_f64(share.powf(2.2)),
            Backoff::Exponential => {
                let seconds = (span.as_secs_f64() + 1.0).powf(share) - 1.0;
                Duration::try_from_secs_f64(seconds).unwrap_or_default().min(span)
            }
        }
    }
}

impl Default for DeliveryPolicy {
    /// Three retries, 20 seconds apart.
    fn default() -> DeliveryPolicy {
        DeliveryPolicy {
            no_delay_retries: 0,
            min_delay_retries: 0,
            max_delay_retries: 0,
            retries: 3,
            is_endless: false,
            min_delay: Duration::from_secs(20),
            max_delay: Duration::from_secs(20),
            backoff: Backoff::Linear,
            rate: None,
            content_type: "text/plain; charset=UTF-8".to_owned(),
        }
    }
}

impl DeliveryPolicy {
    /// The policy for a Lambda function, which subscribers cannot choose: delays that grow to 20 seconds, until the
    /// retention of the message ends. A delivery fails only while the server of the functions is unreachable.
    pub fn of_function() -> DeliveryPolicy {
        DeliveryPolicy {
            retries: 10,
            is_endless: true,
            min_delay: Duration::from_secs(1),
            backoff: Backoff::Exponential,
            ..DeliveryPolicy::default()
        }
    }

    /// Merges the policies of a topic and a subscription, which takes precedence. Defaults replace missing values, and
    /// also the invalid values that earlier releases stored.
    pub fn of(topic: Option<&str>, subscription: Option<&str>) -> DeliveryPolicy {
        let parsed =
            |text: Option<&str>| -> Value { text.and_then(|text| serde_json::from_str(text).ok()).unwrap_or_default() };
        let topic = &parsed(topic)["http"];
        let subscription = parsed(subscription);
        let mut policy = DeliveryPolicy::default();
        policy.override_with(
            &topic["defaultHealthyRetryPolicy"],
            &topic["defaultThrottlePolicy"],
            &topic["defaultRequestPolicy"],
        );
        if topic["disableSubscriptionOverrides"] != Value::Bool(true) {
            policy.override_with(
                &subscription["healthyRetryPolicy"],
                &subscription["throttlePolicy"],
                &subscription["requestPolicy"],
            );
        }
        policy
    }

    fn override_with(&mut self, retries: &Value, throttle: &Value, request: &Value) {
        let number = |name: &str| retries[name].as_u64();
        let count = |name: &str| {
            let count = number(name).map(|count| u32::try_from(count).unwrap_or(u32::MAX));
            count.map(|count| count.min(MAX_RETRIES))
        };
        let delay = |name: &str| {
            let delay = number(name).map(|delay| delay.min(MAX_DELAY_SECONDS));
            delay.map(Duration::from_secs)
        };
        self.retries = count("numRetries").unwrap_or(self.retries);
        self.no_delay_retries = count("numNoDelayRetries").unwrap_or(self.no_delay_retries);
        self.min_delay_retries = count("numMinDelayRetries").unwrap_or(self.min_delay_retries);
        self.max_delay_retries = count("numMaxDelayRetries").unwrap_or(self.max_delay_retries);
        self.min_delay = delay("minDelayTarget").unwrap_or(self.min_delay);
        self.max_delay = delay("maxDelayTarget").unwrap_or(self.max_delay);
        self.max_delay = self.max_delay.max(self.min_delay);
        let backoff = retries["backoffFunction"].as_str().and_then(Backoff::from_name);
        self.backoff = backoff.unwrap_or(self.backoff);
        if let Some(rate) = throttle["maxReceivesPerSecond"].as_u64() {
            self.rate = NonZeroU32::new(u32::try_from(rate).unwrap_or(u32::MAX));
        }
        if let Some(content_type) = request["headerContentType"].as_str() {
            content_type.clone_into(&mut self.content_type);
        }
    }

    /// Whether a message is never given up for its age.
    pub fn is_endless(&self) -> bool {
        self.is_endless
    }

    /// How many messages may be sent at once.
    pub fn max_concurrent(&self) -> usize {
        let rate = self.rate.map(|rate| usize::try_from(rate.get()));
        rate.and_then(Result::ok).unwrap_or(usize::MAX)
    }

    /// How long to pause after this many messages.
    pub fn pause_after(&self, messages: usize) -> Duration {
        let messages = u32::try_from(messages).unwrap_or(u32::MAX);
        let pause = |rate: NonZeroU32| Duration::from_secs(messages.into()) / rate.get();
        self.rate.map_or(Duration::ZERO, pause)
    }

    /// The delay after this many attempts, including the first one. Returns nothing after the last attempt, or if all
    /// attempts together would take longer than an hour.
    pub fn delay_after(&self, attempts: u32) -> Option<Duration> {
        if self.is_endless && attempts > self.retries {
            return Some(self.max_delay);
        }
        let retry = attempts.checked_sub(1).filter(|retry| *retry < self.retries)?;
        let total_delay: Duration = (0..=retry).map(|retry| self.delay_before(retry)).sum();
        (total_delay <= MAX_TOTAL_DELAY).then(|| self.delay_before(retry))
    }

    fn delay_before(&self, retry: u32) -> Duration {
        if retry < self.no_delay_retries {
            return Duration::ZERO;
        }
        let grows_from = self.no_delay_retries + self.min_delay_retries;
        let grows_until = self.retries.saturating_sub(self.max_delay_retries).max(grows_from);
        match retry {
            _ if retry < grows_from => self.min_delay,
            _ if retry >= grows_until => self.max_delay,
            _ => {
                let step = retry - grows_from;
                let steps = grows_until - grows_from;
                let span = self.max_delay.saturating_sub(self.min_delay);
                self.min_delay + self.backoff.growth(span, step, (steps - 1).max(1))
            }
        }
    }
}

/// The `EffectiveDeliveryPolicy` of a topic: its own policy, with AWS's defaults for missing members.
pub(crate) fn effective_policy(topic: Option<&str>) -> String {
    let own = topic.and_then(|text| serde_json::from_str(text).ok());
    match (own, serde_json::from_str(DEFAULT)) {
        (Some(own), Ok(mut policy)) => {
            merge(&mut policy, own);
            policy.to_string()
        }
        _ => DEFAULT.to_owned(),
    }
}

fn merge(into: &mut Value, from: Value) {
    match (into, from) {
        (Value::Object(into), Value::Object(from)) => {
            for (name, value) in from {
                merge(into.entry(name).or_insert(Value::Null), value);
            }
        }
        (into, from) => *into = from,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn delays(policy: &DeliveryPolicy) -> Vec<u64> {
        let delays = (1..).map_while(|attempts| policy.delay_after(attempts));
        delays.map(|delay| delay.as_secs()).collect()
    }

    #[test]
    fn deliveries_are_retried_three_times_by_default() {
        assert_eq!(delays(&DeliveryPolicy::of(None, None)), [20, 20, 20]);
        let topic = r#"{"http":{"defaultHealthyRetryPolicy":{"numRetries":1}}}"#;
        assert_eq!(delays(&DeliveryPolicy::of(Some(topic), None)), [20]);
        let own = r#"{"healthyRetryPolicy":{"numRetries":8,"numNoDelayRetries":1,"numMinDelayRetries":2,
            "numMaxDelayRetries":2,"minDelayTarget":1,"maxDelayTarget":9},
            "requestPolicy":{"headerContentType":"application/json"}}"#;
        let policy = DeliveryPolicy::of(Some(topic), Some(own));
        assert_eq!(delays(&policy), [0, 1, 1, 1, 5, 9, 9, 9]);
        assert_eq!(policy.content_type, "application/json");
        let strict = topic.replace("}}}", "},\"disableSubscriptionOverrides\":true}}");
        assert_eq!(delays(&DeliveryPolicy::of(Some(&strict), Some(own))), [20]);
    }

    #[test]
    fn retry_delays_follow_the_backoff_function() {
        for (function, expected) in [
            ("linear", [2, 10, 19, 28, 37, 46, 55, 64]),
            ("arithmetic", [2, 4, 8, 15, 24, 35, 48, 64]),
            ("geometric", [2, 2, 5, 11, 20, 31, 46, 64]),
            ("EXPONENTIAL", [2, 2, 4, 6, 11, 20, 35, 64]),
        ] {
            let own = format!(
                r#"{{"healthyRetryPolicy":{{"numRetries":8,"minDelayTarget":2,"maxDelayTarget":64,
                    "backoffFunction":"{function}"}}}}"#
            );
            assert_eq!(delays(&DeliveryPolicy::of(None, Some(&own))), expected, "{function}");
        }
    }

    #[test]
    fn effective_delivery_policy_uses_defaults_for_missing_fields() {
        assert_eq!(effective_policy(None), DEFAULT);
        let topic = r#"{"http":{"defaultHealthyRetryPolicy":{"numRetries":1}}}"#;
        let effective: Value = serde_json::from_str(&effective_policy(Some(topic))).expect("JSON");
        let retries = &effective["http"]["defaultHealthyRetryPolicy"];
        assert_eq!(retries["numRetries"], 1);
        assert_eq!(retries["minDelayTarget"], 20);
        assert_eq!(effective["http"]["disableSubscriptionOverrides"], false);
    }

    #[test]
    fn delivery_policy_throttle_limits_messages_per_second() {
        let topic = r#"{"http":{"defaultThrottlePolicy":{"maxReceivesPerSecond":4}}}"#;
        let own = r#"{"throttlePolicy":{"maxReceivesPerSecond":20}}"#;
        for (own, no_delay_retries, pause_after_ten) in [(None, 4, 2_500), (Some(own), 20, 500)] {
            let policy = DeliveryPolicy::of(Some(topic), own);
            assert_eq!(policy.max_concurrent(), no_delay_retries);
            let pause = Duration::from_millis(pause_after_ten);
            assert_eq!(policy.pause_after(10), pause);
        }
        assert_eq!(DeliveryPolicy::default().pause_after(10), Duration::ZERO);
    }

    #[test]
    fn out_of_range_delivery_policy_values_are_clamped() {
        let wild = r#"{"healthyRetryPolicy":{"numRetries":4000000000,"numMaxDelayRetries":99999,
            "minDelayTarget":99999999,"maxDelayTarget":-1}}"#;
        let delays = delays(&DeliveryPolicy::of(None, Some(wild)));
        assert_eq!(delays, [3_600]);
        assert_eq!(DeliveryPolicy::of(Some("{"), Some("7")), DeliveryPolicy::default());
    }

    #[test]
    fn delivery_to_a_function_is_never_given_up() {
        let delay = |attempts| DeliveryPolicy::of_function().delay_after(attempts);
        let seconds = [1, 10, 11, 200, u32::MAX].map(|it| delay(it).map(|it| it.as_secs()));
        assert_eq!(seconds, [1, 20, 20, 20, 20].map(Some));
    }
}
