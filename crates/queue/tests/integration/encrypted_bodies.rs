//! Content-based deduplication recognises a body whichever release has stored it: in plaintext, with a fingerprint,
//! or with its SHA-256.

use std::collections::BTreeMap;

use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, Cooldown, Outcome, Reply, Request};
use zonemq_queue::ids::{QueueKey, RequestId, SessionId, TopicKey};
use zonemq_queue::message::{Content, NewMessage, SentMessage};
use zonemq_queue::messages::encrypted_body::{BodyDigests, BodyHeader, sha256};
use zonemq_queue::queues::attributes::{AttributeChanges, Tags};
use zonemq_queue::time::{Millis, Seconds};
use zonemq_queue::topics::command::{Part, Publication, TopicCommand};

use crate::log::Logged;

/// How a body is stored in the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Form {
    /// Format 1, and queues whose bodies are not encrypted.
    Clear,
    /// Rules 6 and 7.
    Fingerprint,
    /// The first minutes of rules 8.
    Both,
    /// Later under rules 8.
    Sha256,
    /// In plaintext, with an explicit id that equals the SHA-256 of the body.
    ExplicitId,
}

const TEXT: &[u8] = b"x";
/// From `printf x | sha256sum`.
const SHA256: &str = "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881";

impl Form {
    fn message(self) -> NewMessage {
        NewMessage {
            content: self.content(),
            delay: None,
            message_group: Some("g".to_owned()),
        }
    }

    fn content(self) -> Content {
        let fingerprint = Some([7; 32]);
        let digests = match self {
            Form::Clear | Form::ExplicitId => None,
            Form::Fingerprint => Some(BodyDigests::V1 { fingerprint }),
            Form::Both => Some(BodyDigests::V2 {
                sha256: Some(sha256(TEXT)),
                fingerprint,
            }),
            Form::Sha256 => Some(BodyDigests::V2 {
                sha256: Some(sha256(TEXT)),
                fingerprint: None,
            }),
        };
        let body = digests.map(|digests| {
            let mut body = BodyHeader::new("", 1, 2, digests).write(TEXT.len());
            // The state cannot read it: what stands here does not matter.
            body.extend([0; TEXT.len() + 16]);
            body
        });
        Content {
            body: body.unwrap_or_else(|| TEXT.to_vec()).into(),
            attributes: BTreeMap::new(),
            trace_header: None,
            sender_id: "000000000000".to_owned(),
            deduplication_id: (self == Form::ExplicitId).then(|| SHA256.to_owned()),
        }
    }
}

fn topic() -> TopicKey {
    TopicKey {
        account: "000000000000".to_owned(),
        region: "eu-central-1".to_owned(),
        name: "events.fifo".to_owned(),
    }
}

fn queue() -> QueueKey {
    QueueKey {
        account: "000000000000".to_owned(),
        region: "eu-central-1".to_owned(),
        name: "orders.fifo".to_owned(),
    }
}

struct Story {
    logged: Logged,
    now: Millis,
    sequence: u64,
}

impl Story {
    fn begin() -> Story {
        let mut story = Story {
            logged: Logged::by(RulesVersion::NEWEST),
            now: Millis(0),
            sequence: 0,
        };
        let created = story.ask(Command::CreateQueue {
            queue: queue(),
            attributes: Box::new(AttributeChanges {
                content_based_deduplication: Some(true),
                ..AttributeChanges::default()
            }),
            tags: Tags::new(),
            cooldown: Cooldown::Off,
        });
        created.expect("created");
        story
    }

    fn ask(&mut self, command: Command) -> Reply {
        self.sequence += 1;
        let id = RequestId {
            session: SessionId(1),
            sequence: self.sequence,
        };
        let batch = Batch {
            stamp: self.now,
            nonce: self.sequence.into(),
            requests: vec![Request {
                id,
                finished_below: self.sequence,
                requester: None,
                command,
            }],
        };
        let (mut replies, _) = self.logged.apply(&batch);
        self.logged.restore_from_snapshot();
        replies.pop().expect("one request, one reply")
    }

    fn send(&mut self, form: Form) -> SentMessage {
        let (queue, messages) = (queue(), vec![form.message()]);
        self.accepted(Command::SendMessages { queue, messages })
    }

    fn publish(&mut self, form: Form) -> SentMessage {
        let message = Publication {
            message: form.message(),
            part: Part::Message,
        };
        let (topic, messages) = (Box::new(topic()), vec![message]);
        self.accepted(Command::Publish { topic, messages })
    }

    fn accepted(&mut self, command: Command) -> SentMessage {
        match self.ask(command) {
            Ok(Outcome::Sent(mut sent)) => sent.remove(0).expect("accepted"),
            reply => panic!("not accepted: {reply:?}"),
        }
    }
}

/// How the body is stored first, and how its duplicate is stored.
const PAIRS: [(Form, Form); 9] = [
    (Form::Clear, Form::Both),
    (Form::Clear, Form::Sha256),
    (Form::Fingerprint, Form::Fingerprint),
    (Form::Fingerprint, Form::Both),
    (Form::Both, Form::Sha256),
    (Form::Both, Form::Clear),
    (Form::Sha256, Form::Clear),
    (Form::Sha256, Form::ExplicitId),
    (Form::ExplicitId, Form::Both),
];

#[test]
fn encrypted_duplicates_are_detected() {
    for (first, then) in PAIRS {
        let mut story = Story::begin();
        let original = story.send(first);
        story.now = story.now + Seconds(299);
        assert_eq!(story.send(then), original, "{first:?}, then {then:?}");
        story.now = story.now + Seconds(1);
        assert_ne!(story.send(then), original, "{first:?}, then {then:?}");
    }
}

#[test]
fn encrypted_duplicates_are_detected_by_topics() {
    for (first, then) in PAIRS {
        let mut story = Story::begin();
        let create = TopicCommand::Create {
            topic: topic(),
            attributes: [("ContentBasedDeduplication", "true")]
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
            tags: Tags::new(),
        };
        let subscribe = TopicCommand::Subscribe {
            topic: topic(),
            queue: queue(),
            wanted: Box::default(),
        };
        for command in [create, subscribe] {
            story.ask(Command::Topic(Box::new(command))).expect("done");
        }
        let original = story.publish(first);
        story.now = story.now + Seconds(299);
        assert_eq!(story.publish(then), original, "{first:?}, then {then:?}");
        // The queue knows it, too.
        story.send(then);
        assert_eq!(story.logged.state.messages_in(&queue()), 1);
    }
}
