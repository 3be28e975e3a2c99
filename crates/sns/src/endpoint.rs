//! Reads the protocol and the endpoint of a new subscription.

use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::topics::endpoint::{EmailProtocol, Endpoint, EndpointAddress};
use zonemq_sqs::shared::{RequestCaller, name_in_emulator_url, queue_of_arn};

use crate::endpoint_url::EndpointUrl;
use crate::error::Error;
use crate::parameters::Parameters;

/// The maximum length of an e-mail address in SMTP.
const EMAIL_ADDRESS_BYTES: usize = 254;
const FUNCTION_ARN_BYTES: usize = 512;

pub(crate) fn endpoint(input: &Parameters, topic: &TopicKey, caller: &RequestCaller) -> Result<Endpoint, Error> {
    let endpoint_text = input.text("Endpoint").unwrap_or_default();
    let refuse = |why: String| Err(Error::invalid(why));
    match input.text("Protocol").unwrap_or_default() {
        "sqs" => {
            let by_url = || {
                let name = name_in_emulator_url(endpoint_text)?;
                let is_url = caller.is_for_tests && endpoint_text.starts_with("http");
                is_url.then(|| QueueKey {
                    account: topic.account.clone(),
                    region: topic.region.clone(),
                    name: name.to_owned(),
                })
            };
            // LocalStack ignores the service in an ARN, so many init scripts have this mistake.
            let by_sns_arn =
                || queue_of_arn(&endpoint_text.replacen(":sns:", ":sqs:", 1)).filter(|_| caller.is_for_tests);
            let queue = queue_of_arn(endpoint_text).or_else(by_url).or_else(by_sns_arn);
            let queue = queue.ok_or_else(|| Error::invalid("SQS endpoint ARN"))?;
            if queue.is_fifo() && !topic.is_fifo() {
                return refuse(
                    "Invalid parameter: Endpoint Reason: FIFO SQS Queues can not be subscribed to standard SNS \
                     topics"
                        .to_owned(),
                );
            }
            Ok(Endpoint::Queue(queue))
        }
        "http" | "https" if topic.is_fifo() => Err(fifo_needs_queue_error()),
        protocol @ ("http" | "https") => {
            let url = EndpointUrl::parse(endpoint_text).filter(|url| url.scheme.as_str() == protocol);
            let no_url = || Error::invalid("Endpoint must match the specified protocol");
            url.ok_or_else(no_url).map(|_| Endpoint::Http(endpoint_text.into()))
        }
        "lambda" if caller.has_functions => function(endpoint_text, topic),
        "email" if caller.is_for_development => email(EmailProtocol::Text, endpoint_text, topic),
        "email-json" if caller.is_for_development => email(EmailProtocol::Json, endpoint_text, topic),
        known @ ("email" | "email-json" | "sms" | "application" | "lambda" | "firehose") => {
            let advice = match known {
                "lambda" => {
                    ". To call a function, add --other-services ministack, or name the topic under [functions] in the \
                     file of --queues"
                }
                _ => "",
            };
            refuse(format!(
                "Protocol Reason: {known} is not supported, only queues (sqs) and HTTP endpoints (http, https){advice}"
            ))
        }
        other => refuse(format!("Amazon SNS does not support this protocol string: {other}")),
    }
}

fn fifo_needs_queue_error() -> Error {
    Error::invalid("Protocol Reason: FIFO topics only deliver to queues")
}

/// Reads the ARN of a Lambda function, which need not exist yet.
fn function(arn: &str, topic: &TopicKey) -> Result<Endpoint, Error> {
    let is_allowed = |it: u8| it.is_ascii_alphanumeric() || b":-_.$".contains(&it);
    match arn.split(':').collect::<Vec<_>>()[..] {
        _ if topic.is_fifo() => Err(fifo_needs_queue_error()),
        ["arn", _, "lambda", _, _, "function", _, ..]
            if arn.len() <= FUNCTION_ARN_BYTES && arn.bytes().all(is_allowed) =>
        {
            Ok(Endpoint::Http(EndpointAddress::of_function(arn)))
        }
        _ => Err(Error::invalid("Lambda endpoint ARN")),
    }
}

/// Reads an e-mail address. Only its basic form is checked, since nothing is sent to it.
fn email(protocol: EmailProtocol, address: &str, topic: &TopicKey) -> Result<Endpoint, Error> {
    if topic.is_fifo() {
        return Err(fifo_needs_queue_error());
    }
    let is_allowed = |it: char| !it.is_whitespace() && !it.is_control() && !"@:,;<>".contains(it);
    let is_part = |part: &str| !part.is_empty() && part.chars().all(is_allowed);
    let parts = address.split_once('@').filter(|_| address.len() <= EMAIL_ADDRESS_BYTES);
    match parts {
        Some((user, host)) if is_part(user) && is_part(host) => Ok(Endpoint::Email(protocol, address.into())),
        _ => Err(Error::invalid("Email address")),
    }
}
