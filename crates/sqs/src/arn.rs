//! Amazon Resource Names of queues and topics. The region determines the partition.

use zonemq_queue::ids::{AWS_PARTITION, QueueKey, TopicKey, partition_of};

use crate::limits;

/// The ARN of a queue.
pub fn arn_of(queue: &QueueKey) -> String {
    queue.arn()
}

/// The ARN of a topic.
pub fn arn_of_topic(topic: &TopicKey) -> String {
    topic.arn()
}

/// Whether the ARNs of a region may have this partition: its own, or the one that earlier releases gave out.
pub fn is_partition_of(partition: &str, region: &str) -> bool {
    let own = partition_of(region);
    partition == own || partition == AWS_PARTITION && !matches!(own, "aws-cn" | "aws-us-gov")
}

/// The queue with this ARN, whether or not it exists.
pub fn queue_of_arn(arn: &str) -> Option<QueueKey> {
    let partition = arn.split(':').nth(1)?;
    let queue = QueueKey::of_arn(arn)?;
    (is_account(&queue.account) && is_partition_of(partition, &queue.region)).then_some(queue)
}

/// Whether this is an account id: twelve digits.
pub(crate) fn is_account(text: &str) -> bool {
    text.len() == limits::ACCOUNT_DIGITS && text.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn arns_have_the_partition_of_their_region() {
        for arn in [
            "arn:aws:sqs:eu-central-1:000000000000:q",
            "arn:aws-cn:sqs:cn-north-1:000000000000:q",
            "arn:aws-us-gov:sqs:us-gov-west-1:000000000000:q",
            "arn:aws-eusc:sqs:eusc-de-east-1:000000000000:q",
            "arn:aws-iso:sqs:us-iso-east-1:000000000000:q",
            "arn:aws-iso-b:sqs:us-isob-east-1:000000000000:q",
            "arn:aws-iso-e:sqs:eu-isoe-west-1:000000000000:q",
            "arn:aws-iso-f:sqs:us-isof-south-1:000000000000:q",
        ] {
            let queue = queue_of_arn(arn).expect("a queue");
            assert_eq!(arn_of(&queue), arn);
        }
        for other in [
            "arn:aws:sqs:cn-north-1:000000000000:q",
            "arn:aws-iso:sqs:us-east-1:000000000000:q",
            "arn:aws:sns:eu-central-1:1:q",
            "arn:aws:sqs:eu-central-1:http:q",
            "q",
        ] {
            assert_eq!(queue_of_arn(other), None, "{other}");
        }
    }
}
