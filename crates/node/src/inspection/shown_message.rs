//! Messages as operators see them: state, attributes, and a body that is decrypted and, if it is long, truncated.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use zonemq_admin::messages::{PeekedMessage, ShownAttribute, ShownBody, ShownMessage};
use zonemq_queue::message::{AttributeContent, AttributeValue, Content, MessageAttributes};
use zonemq_queue::state::inspect::{InspectedMessage, MessageState};
use zonemq_queue::time::Millis;
use zonemq_sqs::shared::{Links, arn_of_topic, envelope};

/// Bodies are truncated to this many bytes.
const MAX_BODY_BYTES: usize = 256 << 10;

/// Describes a message as of `now`. A delay or visibility timeout that has ended counts as visible, even if the queue has
/// not recorded that yet.
pub(super) fn shown_at(now: Millis, message: &InspectedMessage) -> ShownMessage {
    let (state, until) = match message.state.at(now) {
        MessageState::DelayedUntil(until) => ("delayed", Some(until.0)),
        MessageState::InFlightUntil(until) => ("in_flight", Some(until.0)),
        MessageState::Visible => ("visible", None),
    };
    let sequence_number = message.sequence_number.as_ref();
    let source = message.dead_letter_source.as_ref();
    ShownMessage {
        id: message.id.to_string(),
        sent_at_millis: message.sent_at.0,
        receive_count: message.receive_count,
        state: state.to_owned(),
        until_millis: until,
        message_group: message.message_group.clone(),
        sequence_number: sequence_number.map(ToString::to_string),
        dead_letter_source: source.map(|queue| queue.name.clone()),
        topic_arn: message.notification.as_ref().map(|it| arn_of_topic(&it.topic)),
        group_locked_until_millis: message.group_locked_until.filter(|it| until.is_none() && *it > now).map(|it| it.0),
        log_index: message.content.index,
        log_offset: message.content.offset,
        log_bytes: message.content.length,
    }
}

fn shown_attribute(attribute: AttributeValue) -> ShownAttribute {
    ShownAttribute {
        data_type: attribute.data_type,
        value: match attribute.value {
            AttributeContent::Text(text) => text,
            AttributeContent::Binary(bytes) => STANDARD.encode(bytes),
        },
    }
}

fn shown_body(body: &Bytes) -> ShownBody {
    let mut end = body.len().min(MAX_BODY_BYTES);
    // Cut between characters: continuation bytes begin with the bits 10.
    while end > 0 && body.get(end).is_some_and(|byte| byte & 0xc0 == 0x80) {
        end -= 1;
    }
    ShownBody {
        body: Some(String::from_utf8_lossy(&body[..end]).into_owned()),
        body_bytes: Some(body.len()),
        body_is_truncated: end < body.len(),
        body_problem: None,
    }
}

fn missing_body(why: String) -> ShownBody {
    ShownBody { body_problem: Some(why), ..ShownBody::default() }
}

/// Describes a message with its content, or with the reason why that is missing. With `links`, a message from a topic is
/// also shown in its SNS envelope.
pub(super) fn with_content(
    now: Millis,
    message: &InspectedMessage,
    content: Result<Content, String>,
    links: Option<&Links>,
) -> PeekedMessage {
    // The envelope is not signed, because a cluster's first signature would write its key to the log.
    let envelope =
        links.and_then(|links| Some(envelope(message.notification.as_ref()?, content.as_ref().ok()?, links, None)));
    let (body, attributes, trace_header) = match content {
        Ok(content) => (shown_body(&content.body), content.attributes, content.trace_header),
        Err(why) => (missing_body(why), MessageAttributes::new(), None),
    };
    let attributes = attributes.into_iter();
    PeekedMessage {
        message: shown_at(now, message),
        body,
        message_attributes: attributes.map(|(name, it)| (name, shown_attribute(it))).collect(),
        trace_header,
        envelope,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_body_is_truncated_between_characters() {
        let long = Bytes::from("é".repeat(MAX_BODY_BYTES));
        let odd = Bytes::from(format!("x{}", "é".repeat(MAX_BODY_BYTES)));
        for (body, body_bytes_shown) in [(long, MAX_BODY_BYTES), (odd, MAX_BODY_BYTES - 1)] {
            let shown = shown_body(&body);
            let text = shown.body.unwrap();
            assert_eq!((text.len(), shown.body_is_truncated), (body_bytes_shown, true));
            assert_eq!(shown.body_bytes, Some(body.len()));
            assert!(!text.contains('\u{fffd}'));
        }
    }

    #[test]
    fn a_short_body_is_shown_in_full() {
        let shown = shown_body(&Bytes::from_static("grüezi".as_bytes()));
        assert_eq!(shown.body.as_deref(), Some("grüezi"));
        assert!(!shown.body_is_truncated);
    }
}
