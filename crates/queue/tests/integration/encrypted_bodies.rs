//! Content-based deduplication recognizes a body whichever release has stored it: in plaintext, with a fingerprint,
//! or with its SHA-256.

use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Command, Outcome, Reply};
use zonemq_queue::ids::{QueueKey, TopicKey};
use zonemq_queue::message::{Content, NewMessage, SentMessage};
use zonemq_queue::messages::encrypted_body::{BodyDigests, BodyHeader, sha256};
use zonemq_queue::queues::attributes::{AttributeChanges, Tags};
use zonemq_queue::testing::{self, LoggedState};
use zonemq_queue::time::Seconds;
use zonemq_queue::topics::command::{Part, Publication, TopicCommand};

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
        NewMessage { content: self.content(), delay: None, message_group: Some("g".to_owned()) }
    }

    fn content(self) -> Content {
        let fingerprint = Some([7; 32]);
        let digests = match self {
            Form::Clear | Form::ExplicitId => None,
            Form::Fingerprint => Some(BodyDigests::V1 { fingerprint }),
            Form::Both => Some(BodyDigests::V2 { sha256: Some(sha256(TEXT)), fingerprint }),
            Form::Sha256 => Some(BodyDigests::V2 { sha256: Some(sha256(TEXT)), fingerprint: None }),
        };
        let body = digests.map(|digests| {
            let mut body = BodyHeader::new("", 1, 2, digests).write(TEXT.len());
            // The state cannot read the encrypted text, so any bytes will do.
            body.extend([0; TEXT.len() + 16]);
            body
        });
        Content {
            deduplication_id: (self == Form::ExplicitId).then(|| SHA256.to_owned()),
            ..testing::content(body.unwrap_or_else(|| TEXT.to_vec()))
        }
    }
}

fn topic() -> TopicKey {
    testing::topic_key("events.fifo")
}

fn queue() -> QueueKey {
    testing::queue_key("orders.fifo")
}

struct Fixture {
    logged: LoggedState,
}

impl Fixture {
    fn new() -> Fixture {
        let mut fixture = Fixture { logged: LoggedState::new(RulesVersion::NEWEST) };
        let created = fixture.execute(testing::create_queue_with(
            queue(),
            AttributeChanges { content_based_deduplication: Some(true), ..AttributeChanges::default() },
        ));
        created.expect("created");
        fixture
    }

    fn execute(&mut self, command: Command) -> Reply {
        let reply = self.logged.execute(command);
        self.logged.restore_from_snapshot();
        reply
    }

    fn send(&mut self, form: Form) -> SentMessage {
        let queue = queue();
        let messages = vec![form.message()];
        self.accepted(Command::SendMessages { queue, messages })
    }

    fn publish(&mut self, form: Form) -> SentMessage {
        let message = Publication { message: form.message(), part: Part::Message };
        let topic = Box::new(topic());
        let messages = vec![message];
        self.accepted(Command::Publish { topic, messages })
    }

    fn accepted(&mut self, command: Command) -> SentMessage {
        match self.execute(command) {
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
fn fifo_queue_deduplicates_encrypted_bodies() {
    for (first, then) in PAIRS {
        let mut fixture = Fixture::new();
        let original = fixture.send(first);
        fixture.logged.now = fixture.logged.now + Seconds(299);
        assert_eq!(fixture.send(then), original, "{first:?}, then {then:?}");
        fixture.logged.now = fixture.logged.now + Seconds(1);
        assert_ne!(fixture.send(then), original, "{first:?}, then {then:?}");
    }
}

#[test]
fn fifo_topic_deduplicates_encrypted_bodies() {
    for (first, then) in PAIRS {
        let mut fixture = Fixture::new();
        let create = TopicCommand::Create {
            topic: topic(),
            attributes: [("ContentBasedDeduplication", "true")]
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .into(),
            tags: Tags::new(),
        };
        let subscribe = TopicCommand::Subscribe { topic: topic(), queue: queue(), wanted: Box::default() };
        for command in [create, subscribe] {
            fixture.execute(Command::Topic(Box::new(command))).expect("done");
        }
        let original = fixture.publish(first);
        fixture.logged.now = fixture.logged.now + Seconds(299);
        assert_eq!(fixture.publish(then), original, "{first:?}, then {then:?}");
        // The queue recognizes the duplicate too.
        fixture.send(then);
        assert_eq!(fixture.logged.state.messages_in(&queue()), 1);
    }
}
