//! A server without a network: decoder, encoder and the replicated state.

use std::fmt::Write as _;

use bytes::Bytes;
use http::Request;
use roxmltree::{Document, Node};
use serde_json::{Value, json};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, Reply};
use zonemq_queue::testing::{self, LoggedState};
use zonemq_queue::time::Millis;
use zonemq_sqs::{Defaults, Identity};

pub(crate) struct Server {
    pub(crate) logged: LoggedState,
    pub(crate) defaults: Defaults,
    pub(crate) now: Millis,
    requests: u64,
}

/// The elements of the result by name, or status, code and message of an error.
pub(crate) type Answer = Result<String, (u16, String, String)>;

impl Server {
    pub(crate) fn new() -> Server {
        Server {
            logged: LoggedState::new(RulesVersion::NEWEST),
            defaults: Defaults::default(),
            now: Millis(1_700_000_000_000),
            requests: 0,
        }
    }

    pub(crate) fn carry_out(&mut self, command: Command) -> Reply {
        self.requests += 1;
        let mut batch =
            Batch { nonce: u128::from(self.requests) << 64, ..testing::batch(self.now, self.requests, command) };
        self.logged.evaluate_filters(&mut batch.requests[0]);
        self.logged.apply(&batch).0.remove(0)
    }

    /// Calls an operation of SNS with these form parameters.
    pub(crate) fn call(&mut self, operation: &str, parameters: &[(&str, &str)]) -> Answer {
        let mut form = format!("Action={operation}&Version=2010-03-31");
        for (name, value) in parameters {
            let _ = write!(form, "&{name}=");
            for byte in value.bytes() {
                let _ = write!(form, "%{byte:02X}");
            }
        }
        let request = Request::post("/")
            .header("host", "zonemq.test")
            .header("content-type", "application/x-www-form-urlencoded; charset=utf-8")
            .body(Bytes::from(form))
            .expect("a request");
        assert!(zonemq_sns::is_sns_request(&request));
        let response = match zonemq_sns::decode(&request, &self.defaults, &Identity::Unverified) {
            Ok(mut call) => {
                let command = call.take_command().expect("a command");
                let reply = self.carry_out(command);
                call.answer(reply, "request-1")
            }
            Err(failure) => failure.into_response("request-1"),
        };
        let text = std::str::from_utf8(response.body()).expect("UTF-8");
        let document = Document::parse(text).expect("XML");
        let root = document.root_element();
        if response.status() == 200 {
            assert_eq!(root.tag_name().name(), format!("{operation}Response"));
            let result = child(root, &format!("{operation}Result"));
            return Ok(result.map_or(String::new(), flatten));
        }
        let error = child(root, "Error").expect("an error");
        let text = |name| child(error, name).and_then(|it| it.text()).unwrap_or_default();
        Err((response.status().as_u16(), text("Code").to_owned(), text("Message").to_owned()))
    }

    pub(crate) fn ok(&mut self, operation: &str, parameters: &[(&str, &str)]) -> String {
        let answer = self.call(operation, parameters);
        answer.unwrap_or_else(|refused| panic!("{operation} {parameters:?}: {refused:?}"))
    }

    pub(crate) fn refuses(
        &mut self,
        operation: &str,
        parameters: &[(&str, &str)],
        (status, code, message): (u16, &str, &str),
    ) {
        let expected = Err((status, code.to_owned(), message.to_owned()));
        let answer = self.call(operation, parameters);
        assert_eq!(answer, expected, "{operation} {parameters:?}");
    }

    /// Calls an operation of SQS.
    pub(crate) fn queues(&mut self, operation: &str, input: &Value) -> Value {
        let request = Request::post("/")
            .header("host", "zonemq.test")
            .header("content-type", "application/x-amz-json-1.0")
            .header("x-amz-target", format!("AmazonSQS.{operation}"))
            .body(Bytes::from(input.to_string()))
            .expect("a request");
        let mut call = zonemq_sqs::decode(&request, &self.defaults, &Identity::Unverified).expect("a call");
        let reply = call.take_command().map(|command| self.carry_out(command));
        let response = call.answer(reply, "request-1");
        assert_eq!(response.status(), 200, "{response:?}");
        serde_json::from_slice(response.body()).expect("JSON")
    }

    pub(crate) fn queue(&mut self, name: &str) -> String {
        let mut input = json!({"QueueName": name});
        if name.strip_suffix(".fifo").is_some() {
            input["Attributes"] = json!({"FifoQueue": "true"});
        }
        self.queues("CreateQueue", &input);
        format!("arn:aws:sqs:us-east-1:000000000000:{name}")
    }

    pub(crate) fn receive(&mut self, name: &str) -> Vec<Value> {
        let input = json!({
            "QueueUrl": format!("http://zonemq.test/000000000000/{name}"),
            "MaxNumberOfMessages": 10,
            "MessageAttributeNames": ["All"],
            "MessageSystemAttributeNames": ["All"],
        });
        let mut answer = self.queues("ReceiveMessage", &input);
        match answer["Messages"].take() {
            Value::Array(messages) => messages,
            _ => Vec::new(),
        }
    }

    pub(crate) fn bodies(&mut self, name: &str) -> Vec<String> {
        let messages = self.receive(name).into_iter();
        messages.map(|it| it["Body"].as_str().expect("a body").to_owned()).collect()
    }

    /// Subscribes a new queue to the topic.
    pub(crate) fn subscribed(&mut self, name: &str, attributes: &[(&str, &str)]) -> String {
        let queue = self.queue(name);
        self.subscribe(TOPIC, "sqs", &queue, attributes)
    }

    pub(crate) fn subscribe(
        &mut self,
        topic: &str,
        protocol: &str,
        endpoint: &str,
        attributes: &[(&str, &str)],
    ) -> String {
        let mut entries = Vec::new();
        for (number, (name, value)) in (1..).zip(attributes) {
            entries.push((format!("Attributes.entry.{number}.key"), *name));
            entries.push((format!("Attributes.entry.{number}.value"), *value));
        }
        let mut parameters = vec![("TopicArn", topic), ("Protocol", protocol), ("Endpoint", endpoint)];
        parameters.extend(entries.iter().map(|(name, value)| (name.as_str(), *value)));
        let response = self.ok("Subscribe", &parameters);
        response.trim_start_matches("SubscriptionArn=").to_owned()
    }
}

pub(crate) const TOPIC: &str = "arn:aws:sns:us-east-1:000000000000:orders";

pub(crate) fn child<'a, 'i>(node: Node<'a, 'i>, name: &str) -> Option<Node<'a, 'i>> {
    node.children().find(|child| child.tag_name().name() == name)
}

/// Formats XML as `a=1 b=[c=2, c=3]`.
pub(crate) fn flatten(node: Node<'_, '_>) -> String {
    let elements = node.children().filter(Node::is_element).map(|element| {
        let name = element.tag_name().name();
        if element.children().any(|child| child.is_element()) {
            format!("{name}=[{}]", flatten(element))
        } else {
            format!("{name}={}", element.text().unwrap_or_default())
        }
    });
    elements.collect::<Vec<_>>().join(" ")
}

pub(crate) fn server_with_a_topic() -> Server {
    let mut server = Server::new();
    let created = server.ok("CreateTopic", &[("Name", "orders")]);
    assert_eq!(created, format!("TopicArn={TOPIC}"));
    server
}
