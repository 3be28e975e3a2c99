//! Access policies of topics, and the operations `AddPermission` and `RemovePermission`.

use zonemq_policy::{Kind, Policy, PolicyError};
use zonemq_queue::command::Command;
use zonemq_queue::topics::command::TopicCommand;
use zonemq_sqs::shared::RequestCaller;

use crate::answer::ResponseEncoder;
use crate::error::Error;
use crate::parameters::Parameters;
use crate::topics::{topic_command, topic_parameter};

/// The actions that a topic's policy can refer to.
const ACTIONS: [&str; 10] = [
    "*",
    "AddPermission",
    "DeleteTopic",
    "GetTopicAttributes",
    "ListSubscriptionsByTopic",
    "Publish",
    "Receive",
    "RemovePermission",
    "SetTopicAttributes",
    "Subscribe",
];
const LABEL_CHARACTERS: usize = 80;
const ACCOUNT_DIGITS: usize = 12;

/// Rejects policies with unsupported elements. Where policies apply, also rejects condition keys that AWS does
/// not have.
pub(crate) fn check_policy(text: &str, caller: &RequestCaller) -> Result<(), Error> {
    match Policy::read_new(Kind::Resource, text) {
        Ok(_) => Ok(()),
        Err(error @ PolicyError::ConditionKey { .. }) if caller.policies_apply => {
            Err(Error::invalid(format!("Policy Error: {error}")))
        }
        Err(PolicyError::ConditionKey { .. }) if Policy::parse(text).is_ok() => Ok(()),
        Err(_) => Err(Error::invalid("Policy Error: null")),
    }
}

fn label(input: &Parameters) -> Result<String, Error> {
    let label = input.given("Label").unwrap_or_default();
    let is_allowed = |letter: char| letter.is_ascii_alphanumeric() || "_-".contains(letter);
    let is_label = (1..=LABEL_CHARACTERS).contains(&label.len()) && label.chars().all(is_allowed);
    is_label.then(|| label.to_owned()).ok_or_else(|| Error::invalid("Label"))
}

pub(crate) fn add(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let accounts = input.texts("AWSAccountId");
    let actions = input.texts("ActionName");
    if !actions.iter().all(|it| ACTIONS.contains(&it.as_str())) {
        return Err(Error::invalid("Policy statement action out of service scope!"));
    }
    let is_account = |text: &String| text.len() == ACCOUNT_DIGITS && text.bytes().all(|byte| byte.is_ascii_digit());
    if accounts.is_empty() || actions.is_empty() || !accounts.iter().all(is_account) {
        return Err(Error::invalid("AWSAccountId, ActionName"));
    }
    let command =
        TopicCommand::AddPermission { topic: topic_parameter(input, caller)?, label: label(input)?, accounts, actions };
    Ok((topic_command(command), ResponseEncoder::done()))
}

pub(crate) fn remove(input: &Parameters, caller: &RequestCaller) -> Result<(Command, ResponseEncoder), Error> {
    let command = TopicCommand::RemovePermission { topic: topic_parameter(input, caller)?, label: label(input)? };
    Ok((topic_command(command), ResponseEncoder::done()))
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use http::Request;
    use zonemq_sqs::shared::caller_of;
    use zonemq_sqs::{Defaults, Identity};

    use super::*;

    #[test]
    fn unsupported_policies_are_rejected() {
        let request = Request::post("/").body(Bytes::new()).expect("a request");
        let refusal = |identity, statement: &str| {
            let caller = caller_of(&request, &Defaults::default(), &identity);
            let policy = format!(r#"{{"Statement": {{"Principal": "*", "Action": "*", {statement}}}}}"#);
            let checked = check_policy(&policy, &caller);
            checked.err().map(|error| error.to_string())
        };
        let unknown = r#""Effect": "Allow", "Condition": {"Bool": {"aws:Colour": "true"}}"#;
        // Without signatures, policies do not apply, so these condition keys are accepted.
        for (identity, statement, wanted) in [
            (Identity::Anonymous, r#""Effect": "Allow""#, None),
            (Identity::Anonymous, r#""Effect": "Deny", "Effect": "Allow""#, Some("Policy Error: null")),
            (Identity::Anonymous, unknown, Some("requests never have the key aws:Colour")),
            (Identity::Unverified, unknown, None),
        ] {
            let refusal = refusal(identity, statement);
            let is_wanted = match (&refusal, wanted) {
                (Some(refusal), Some(wanted)) => refusal.contains(wanted),
                (refusal, wanted) => refusal.is_none() && wanted.is_none(),
            };
            assert!(is_wanted, "{statement}: {refusal:?}");
        }
    }
}
