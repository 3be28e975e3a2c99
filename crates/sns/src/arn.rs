//! Amazon Resource Names of topics and subscriptions.

use zonemq_queue::ids::{SubscriptionId, TopicKey};
use zonemq_sqs::shared::{arn_of_topic, is_partition_of};

use crate::error::Error;

/// The number of colon-separated parts in the ARN of a topic.
const PARTS: usize = 6;

/// The topic whose ARN is in this parameter. It must be in the caller's region.
pub(crate) fn topic(arn: Option<&str>, parameter: &str, region: &str) -> Result<TopicKey, Error> {
    let arn = arn.unwrap_or_default();
    let parts: Vec<&str> = arn.split(':').collect();
    if parts.len() < PARTS {
        return Err(Error::invalid(format!(
            "{parameter} Reason: An ARN must have at least 6 elements, not {}",
            parts.len()
        )));
    }
    let topic = TopicKey { region: parts[3].to_owned(), account: parts[4].to_owned(), name: parts[5].to_owned() };
    let is_valid = matches!(parts[..], ["arn", partition, "sns", arn_region, _, _]
        if arn_region == region && is_partition_of(partition, region));
    is_valid.then_some(topic).ok_or_else(|| Error::invalid(parameter))
}

/// The subscription whose ARN is in this parameter, and its topic.
pub(crate) fn subscription(arn: Option<&str>, region: &str) -> Result<(TopicKey, SubscriptionId), Error> {
    let Some(arn) = arn else {
        return Err(Error::invalid("SubscriptionArn Reason: no value for required parameter"));
    };
    let id = arn.split(':').nth(PARTS);
    let Some(id) = id else {
        // Checks the rest of the ARN.
        topic(Some(arn), "SubscriptionArn", region)?;
        return Err(Error::invalid("SubscriptionId"));
    };
    let topic_arn = arn.strip_suffix(id).and_then(|rest| rest.strip_suffix(':'));
    let topic = topic(topic_arn, "SubscriptionArn", region)?;
    let digits = id.replace('-', "");
    let id = (digits.len() == 32).then(|| u128::from_str_radix(&digits, 16).ok()).flatten();
    let id = id.ok_or_else(|| Error::invalid("SubscriptionId"))?;
    Ok((topic, SubscriptionId(id)))
}

/// The ARN of a subscription.
pub fn arn_of_subscription(topic: &TopicKey, id: SubscriptionId) -> String {
    format!("{}:{id}", arn_of_topic(topic))
}
