//! `Publish` and `PublishBatch`.

use std::collections::BTreeSet;

use zonemq_queue::command::{Command, Outcome};
use zonemq_queue::ids::TopicKey;
use zonemq_queue::message::SentMessage;
use zonemq_queue::topics::command::Publication;
use zonemq_sqs::error_text::shortened;
use zonemq_sqs::shared::RequestCaller;

use crate::answer::{ResponseEncoder, ResultXml};
use crate::arn;
use crate::error::{Error, Kind, refused};
use crate::message::publications;
use crate::operation::Operation;
use crate::parameters::Parameters;

const MAX_ENTRIES: usize = 10;
const ID_CHARACTERS: usize = 80;

fn topic(input: &Parameters, caller: &RequestCaller) -> Result<TopicKey, Error> {
    if input.given("PhoneNumber").is_some() {
        return Err(Error::invalid(
            "PhoneNumber Reason: SMS is not supported, only topics with queues and HTTP endpoints as subscribers",
        ));
    }
    match input.given("TargetArn") {
        Some(target) if is_mobile_endpoint(target) => {
            Err(Error::invalid("TargetArn Reason: No endpoint found for the target arn specified"))
        }
        Some(target) => arn::topic(Some(target), "TargetArn", &caller.region),
        None => {
            let is_named = |name: &&str| input.text(name).is_some();
            let named = ["TopicArn", "TargetArn"].into_iter().find(is_named);
            let named = named.unwrap_or("TopicArn");
            arn::topic(input.text(named), named, &caller.region)
        }
    }
}

/// Whether an ARN names an endpoint of mobile push. Some emulators derive such an ARN from the ARN of the endpoint's
/// application.
pub(crate) fn is_mobile_endpoint(arn: &str) -> bool {
    arn.contains(":endpoint/") || arn.contains(":app/")
}

fn command(topic: TopicKey, messages: Vec<Publication>) -> Command {
    let topic = Box::new(topic);
    Command::Publish { topic, messages }
}

/// Adds the message id of a published message to a result, and its sequence number if it has one.
fn with_message_id(result_xml: ResultXml, sent: &SentMessage) -> ResultXml {
    let result_xml = result_xml.text("MessageId", &sent.id.to_string());
    match sent.sequence_number {
        Some(number) => result_xml.text("SequenceNumber", &number.to_string()),
        None => result_xml,
    }
}

pub(crate) fn single(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let targets = ["PhoneNumber", "TargetArn", "TopicArn"];
    if targets.iter().all(|name| input.text(name).is_none()) {
        return Err(Error::invalid("TopicArn or TargetArn Reason: no value for required parameter"));
    }
    let topic = topic(input, caller)?;
    let publications = publications(input, "", &topic, caller)?;
    let answer = ResponseEncoder::of(|outcome| match outcome {
        Outcome::Sent(results) => match results.into_iter().next() {
            Some(Ok(accepted)) => Ok(with_message_id(ResultXml::new(), &accepted)),
            _ => Err(Error::unexpected_reply()),
        },
        _ => Err(Error::unexpected_reply()),
    });
    Ok((command(topic, publications), answer))
}

pub(crate) fn batch(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let topic = topic(input, caller)?;
    let entries = input.list("PublishBatchRequestEntries");
    let refuse = |kind, message: &str| Err(Error::new(kind, message));
    if entries.is_empty() {
        return refuse(Kind::EmptyBatchRequest, "The batch request doesn't contain any entries.");
    }
    if entries.len() > MAX_ENTRIES {
        return refuse(Kind::TooManyEntriesInBatchRequest, "The batch request contains more entries than permissible.");
    }
    let mut ids = Vec::new();
    for entry in &entries {
        let id = entry.text("Id").unwrap_or_default();
        check_id(id)?;
        ids.push(id.to_owned());
    }
    if ids.iter().collect::<BTreeSet<_>>().len() < ids.len() {
        return refuse(Kind::BatchEntryIdsNotDistinct, "Two or more batch entries in the request have the same Id.");
    }
    let paths = (1..).map(|number| format!("publishBatchRequestEntries.{number}.member."));
    let messages = entries.iter().zip(paths);
    let messages = messages.map(|(entry, path)| publications(entry, &path, &topic, caller));
    let messages = messages.collect::<Result<Vec<_>, _>>()?.concat();
    let answer = ResponseEncoder::of(move |outcome| {
        let Outcome::Sent(results) = outcome else {
            return Err(Error::unexpected_reply());
        };
        let mut successful = Vec::new();
        let mut failed = Vec::new();
        for (id, result) in ids.iter().zip(results) {
            let entry = ResultXml::new().text("Id", id);
            match result.map_err(|error| refused(error, Operation::PublishBatch)) {
                Ok(accepted) => successful.push(with_message_id(entry, &accepted)),
                Err(error) => {
                    let entry = entry.text("Code", error.code()).text("Message", &shortened(&error.message));
                    failed.push(entry.text("SenderFault", &error.status().is_client_error().to_string()));
                }
            }
        }
        Ok(ResultXml::new().list("Successful", successful).list("Failed", failed))
    });
    Ok((command(topic, messages), answer))
}

fn check_id(id: &str) -> Result<(), Error> {
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-".contains(letter);
    let problem = if id.is_empty() || !id.chars().all(is_allowed) {
        "contains an impermissible character"
    } else if id.len() > ID_CHARACTERS {
        "is too long"
    } else {
        return Ok(());
    };
    let message = format!("The Id of a batch entry in the batch request {problem}: {id}");
    Err(Error::new(Kind::InvalidBatchEntryId, message))
}
