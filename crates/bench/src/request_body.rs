//! Creates request bodies. Message bodies differ only in their first digits, which contain the time of sending. Each
//! client reuses one buffer.

use std::fmt::Write;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use serde_json::Value;

use crate::connection::Action;
use crate::options::{Options, QueueKind};
use crate::response_body::ReceivedMessage;

/// Number of digits of the time of sending: microseconds since the start, in hexadecimal.
const STAMP_DIGITS: usize = 12;

/// Creates all requests of a client for one queue.
pub(crate) struct RequestBodies {
    /// The queue's URL, or the name of a topic.
    target: String,
    /// The start of each request to a queue.
    head: String,
    buffer: BytesMut,
    receive_up_to: usize,
    sends: Sends,
}

/// Content of messages.
struct Sends {
    body_bytes: usize,
    filler: String,
    fifo: Option<Fifo>,
}

/// The message groups of a client in a FIFO queue.
struct Fifo {
    groups: u64,
    /// The prefix of deduplication ids, followed by a number.
    prefix: String,
    first_group: u64,
    sent: u64,
}

impl RequestBodies {
    /// Creates the requests of this client for this queue.
    pub(crate) fn new(options: &Options, client: usize, queue_url: &str) -> RequestBodies {
        let fifo = match options.kind {
            QueueKind::Standard => None,
            QueueKind::Fifo { groups } => Some(Fifo {
                groups: u64::from(groups.max(1)),
                prefix: format!("{}-{client}", options.run),
                first_group: client as u64,
                sent: 0,
            }),
        };
        let filler = options.body_bytes.saturating_sub(STAMP_DIGITS);
        RequestBodies {
            target: queue_url.to_owned(),
            head: format!("{{\"QueueUrl\":{}", Value::from(queue_url)),
            buffer: BytesMut::new(),
            receive_up_to: options.receive_up_to,
            sends: Sends { body_bytes: options.body_bytes, filler: "x".repeat(filler), fifo },
        }
    }

    /// A request that sends the next message, or a batch.
    pub(crate) fn send(&mut self, batch: usize, since_epoch: Duration) -> (Action, Bytes) {
        self.write(|out, sends| {
            if batch == 1 {
                out.push_str(",");
                sends.message(out, since_epoch);
                return Action::SendMessage;
            }
            out.push_str(",\"Entries\":[");
            for entry in 0..batch {
                let comma = if entry == 0 { "" } else { "," };
                out.push(format_args!("{comma}{{\"Id\":\"{entry}\","));
                sends.message(out, since_epoch);
                out.push_str("}");
            }
            out.push_str("]");
            Action::SendMessageBatch
        })
    }

    /// A request that publishes the next message to a topic, whose name replaces the queue's.
    pub(crate) fn publish(&mut self, since_epoch: Duration) -> Bytes {
        let mut out = TextBuffer(&mut self.buffer);
        out.push(format_args!("Action=Publish&Version=2010-03-31&TopicArn={}&Message=", self.target));
        self.sends.body(&mut out, since_epoch);
        if let Some((group, id)) = self.sends.next_group_and_id() {
            out.push(format_args!("&MessageGroupId={group}&MessageDeduplicationId={id}"));
        }
        self.buffer.split().freeze()
    }

    /// A request that receives messages, up to the configured number.
    pub(crate) fn receive(&mut self, wait_seconds: u32) -> (Action, Bytes) {
        let most = self.receive_up_to;
        self.write(|out, _| {
            out.push(format_args!(",\"MaxNumberOfMessages\":{most},\"WaitTimeSeconds\":{wait_seconds}"));
            Action::ReceiveMessage
        })
    }

    /// A request that deletes the received messages.
    pub(crate) fn delete(&mut self, received: &[ReceivedMessage<'_>]) -> (Action, Bytes) {
        let one_by_one = self.receive_up_to == 1;
        self.write(|out, _| match received {
            [only] if one_by_one => {
                out.push_str(",");
                out.push_handle(only);
                Action::DeleteMessage
            }
            _ => {
                out.push_str(",\"Entries\":[");
                for (entry, message) in received.iter().enumerate() {
                    let comma = if entry == 0 { "" } else { "," };
                    out.push(format_args!("{comma}{{\"Id\":\"{entry}\","));
                    out.push_handle(message);
                    out.push_str("}");
                }
                out.push_str("]");
                Action::DeleteMessageBatch
            }
        })
    }

    fn write(&mut self, write: impl FnOnce(&mut TextBuffer<'_>, &mut Sends) -> Action) -> (Action, Bytes) {
        let mut out = TextBuffer(&mut self.buffer);
        out.push_str(&self.head);
        let action = write(&mut out, &mut self.sends);
        out.push_str("}");
        // The buffer is reused after the connection has released this request.
        (action, self.buffer.split().freeze())
    }
}

impl Sends {
    fn message(&mut self, out: &mut TextBuffer<'_>, since_epoch: Duration) {
        out.push_str("\"MessageBody\":\"");
        self.body(out, since_epoch);
        out.push_str("\"");
        if let Some((group, id)) = self.next_group_and_id() {
            out.push(format_args!(",\"MessageGroupId\":\"{group}\",\"MessageDeduplicationId\":\"{id}\""));
        }
    }

    fn body(&self, out: &mut TextBuffer<'_>, since_epoch: Duration) {
        if self.body_bytes >= STAMP_DIGITS {
            let micros = since_epoch.as_micros();
            out.push(format_args!("{micros:0STAMP_DIGITS$x}"));
            out.push_str(&self.filler);
        } else {
            out.push(format_args!("{:x>1$}", "", self.body_bytes));
        }
    }

    /// Group and deduplication id of the next message in a FIFO queue.
    fn next_group_and_id(&mut self) -> Option<(String, String)> {
        let fifo = self.fifo.as_mut()?;
        let group = (fifo.first_group + fifo.sent) % fifo.groups;
        let id = format!("{}-{}", fifo.prefix, fifo.sent);
        fifo.sent += 1;
        Some((format!("g{group}"), id))
    }
}

/// The time when a message was sent, if its body is long enough to contain it.
pub(crate) fn sent_at(body: &str) -> Option<Duration> {
    let micros = u64::from_str_radix(body.get(..STAMP_DIGITS)?, 16).ok()?;
    Some(Duration::from_micros(micros))
}

/// A text buffer. Writing to it cannot fail.
struct TextBuffer<'b>(&'b mut BytesMut);

impl TextBuffer<'_> {
    fn push_str(&mut self, text: &str) {
        self.0.extend_from_slice(text.as_bytes());
    }

    fn push(&mut self, text: std::fmt::Arguments<'_>) {
        // The buffer grows as needed.
        let _ = self.0.write_fmt(text);
    }

    /// Receipt handles are opaque, so they may need escapes.
    fn push_handle(&mut self, message: &ReceivedMessage<'_>) {
        let handle = Value::from(message.receipt_handle.as_ref());
        self.push(format_args!("\"ReceiptHandle\":{handle}"));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::tests::options;

    fn json(request: &(Action, Bytes)) -> Value {
        serde_json::from_slice(&request.1).expect("JSON")
    }

    #[test]
    fn body_has_the_configured_length_and_contains_its_send_time() {
        for body_bytes in [1, 11, 12, 13, 1024] {
            let options = Options { body_bytes, ..options() };
            let mut bodies = RequestBodies::new(&options, 0, "http://h/0/q");
            let at = Duration::from_micros(1_234_567);
            let request = bodies.send(1, at);
            assert_eq!(request.0, Action::SendMessage);
            let request = json(&request);
            let body = request["MessageBody"].as_str().expect("text");
            assert_eq!(body.len(), body_bytes);
            assert_eq!(request["QueueUrl"], "http://h/0/q");
            let expected = (body_bytes >= STAMP_DIGITS).then_some(at);
            assert_eq!(sent_at(body), expected);
        }
    }

    #[test]
    fn fifo_messages_rotate_through_all_groups_with_unique_deduplication_ids() {
        let options = Options { kind: QueueKind::Fifo { groups: 2 }, ..options() };
        let mut bodies = RequestBodies::new(&options, 5, "u");
        let request = bodies.send(3, Duration::ZERO);
        assert_eq!(request.0, Action::SendMessageBatch);
        let entries = json(&request)["Entries"].clone();
        let of = |name: &str| -> Vec<String> {
            let entries = entries.as_array().expect("entries").iter();
            let texts = entries.map(|entry| entry[name].as_str().expect("text").to_owned());
            texts.collect()
        };
        assert_eq!(of("MessageGroupId"), ["g1", "g0", "g1"]);
        assert_eq!(of("Id"), ["0", "1", "2"]);
        assert_eq!(of("MessageDeduplicationId"), ["test-5-0", "test-5-1", "test-5-2"]);
    }

    #[test]
    fn single_receives_use_delete_message_and_batch_receives_use_delete_message_batch() {
        let message = |handle: &'static str| ReceivedMessage { receipt_handle: handle.into(), body: "".into() };
        let mut single = RequestBodies::new(&options(), 0, "u");
        let request = single.delete(&[message("a\"b")]);
        assert_eq!(request.0, Action::DeleteMessage);
        assert_eq!(json(&request)["ReceiptHandle"], "a\"b");

        let batches = Options { receive_up_to: 10, ..options() };
        let mut batches = RequestBodies::new(&batches, 0, "u");
        let request = batches.delete(&[message("a"), message("b")]);
        assert_eq!(request.0, Action::DeleteMessageBatch);
        assert_eq!(json(&request)["Entries"][1]["ReceiptHandle"], "b");
        assert_eq!(json(&batches.receive(20))["MaxNumberOfMessages"], 10);
    }
}
