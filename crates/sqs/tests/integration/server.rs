//! A server without a network: decoder, encoder and the replicated state, with a manual clock.

use bytes::Bytes;
use http::{Request, Response};
use serde_json::{Value, json};
use zonemq_queue::cluster::rules::RulesVersion;
use zonemq_queue::command::{Batch, Command, Cooldown, Outcome, Reply};
use zonemq_queue::testing::{self, LoggedState};
use zonemq_queue::time::Millis;
use zonemq_sqs::{Call, Defaults, Failure, Identity, decode};

use crate::errors::{INVALID, send};
use crate::wire::{Answer, Protocol, Refused, read, request};

pub(crate) struct Server {
    pub(crate) protocol: Protocol,
    logged: LoggedState,
    now: Millis,
    sequence: u64,
    cooldown: Cooldown,
}

/// Runs a test over both protocols. The resulting state must survive a snapshot.
pub(crate) fn over_both(test: impl Fn(&mut Server)) {
    for protocol in [Protocol::Json, Protocol::Query] {
        eprintln!("over {protocol:?}");
        let mut server = Server::new(protocol);
        test(&mut server);
        server.logged.restore_from_snapshot();
    }
}

impl Server {
    pub(crate) fn new(protocol: Protocol) -> Server {
        Server {
            protocol,
            logged: LoggedState::new(RulesVersion::NEWEST),
            now: Millis(1_700_000_000_000),
            sequence: 0,
            cooldown: Cooldown::Off,
        }
    }

    pub(crate) fn with_cooldowns(&mut self) {
        self.cooldown = Cooldown::Minute;
    }

    pub(crate) fn after_seconds(&mut self, seconds: u64) {
        self.now = Millis(self.now.0 + seconds * 1000);
    }

    pub(crate) fn call(&mut self, operation: &str, input: &Value) -> Answer {
        self.send(operation, &request(self.protocol, operation, input))
    }

    pub(crate) fn send(&mut self, operation: &str, request: &Request<Bytes>) -> Answer {
        let response = match decode(request, &self.defaults(), &Identity::Unverified) {
            Ok(mut call) => {
                let reply = call.take_command().map(|command| self.carry_out(command));
                call.answer(reply, "request-1")
            }
            Err(failure) => failure.into_response("request-1"),
        };
        read(self.protocol, operation, &response)
    }

    /// Receives a message. Returns the predicted size of the escaped response, and its real size.
    pub(crate) fn sizes_of_receive(&mut self, queue: &str) -> (Option<u64>, u64) {
        let receive = request(self.protocol, "ReceiveMessage", &json!({"QueueUrl": queue}));
        let mut call = decoded(&receive).expect("a call");
        let reply = self.carry_out(call.take_command().expect("a command"));
        let predicted = call.escaped_bytes(reply.as_ref().expect("messages"));
        let response = call.answer(Some(reply), "request-1");
        (predicted, response.body().len() as u64)
    }

    fn defaults(&self) -> Defaults {
        Defaults { cooldown: self.cooldown, ..Defaults::default() }
    }

    /// The response to a call if the state returns this reply.
    pub(crate) fn respond_with(&self, operation: &str, input: &Value, reply: Reply) -> Answer {
        let request = request(self.protocol, operation, input);
        let call = decode(&request, &self.defaults(), &Identity::Unverified)
            .unwrap_or_else(|failure| panic!("{operation} {input}: {failure}"));
        read(self.protocol, operation, &call.answer(Some(reply), "request-1"))
    }

    fn carry_out(&mut self, command: Command) -> Reply {
        self.sequence += 1;
        let batch =
            Batch { nonce: u128::from(self.sequence) << 64, ..testing::batch(self.now, self.sequence, command) };
        let (mut replies, _) = self.logged.apply(&batch);
        replies.remove(0)
    }

    /// Advances all move tasks, as the leader does periodically.
    pub(crate) fn pump(&mut self) {
        let running: Vec<_> =
            self.logged.state.running_move_tasks().map(|(source, task)| (source.clone(), task)).collect();
        for (source, task) in running {
            let moved = self.carry_out(Command::MoveMessages { source, task });
            moved.expect("the task is running");
        }
    }

    /// Calls an operation that must succeed.
    pub(crate) fn ok(&mut self, operation: &str, input: &Value) -> Value {
        let answer = self.call(operation, input);
        answer.unwrap_or_else(|refused| panic!("{operation} {input}: {refused:?}"))
    }

    /// Calls an operation that must fail, and returns the error.
    pub(crate) fn refused(&mut self, operation: &str, input: &Value) -> Refused {
        match self.call(operation, input) {
            Ok(answer) => panic!("{operation} {input}: {answer}"),
            Err(refused) => refused,
        }
    }

    /// Checks that a call fails with this error.
    pub(crate) fn refuses(&mut self, operation: &str, input: &Value, (status, code, message): (u16, &str, &str)) {
        let expected = Refused { status, code: code.to_owned(), message: message.to_owned() };
        assert_eq!(self.refused(operation, input), expected, "{:?} {operation} {input}", self.protocol);
    }

    /// Checks that a call fails with `InvalidParameterValue` and this message.
    pub(crate) fn refuses_value(&mut self, operation: &str, input: &Value, message: &str) {
        self.refuses(operation, input, (400, INVALID, message));
    }

    /// Creates a queue and returns its URL.
    pub(crate) fn queue(&mut self, name: &str, attributes: &Value) -> String {
        let input = json!({"QueueName": name, "Attributes": attributes});
        let created = self.ok("CreateQueue", &input);
        created["QueueUrl"].as_str().expect("a URL").to_owned()
    }

    /// Creates a FIFO queue with these further attributes, and returns its URL.
    pub(crate) fn fifo(&mut self, name: &str, attributes: &Value) -> String {
        let mut attributes = attributes.clone();
        attributes["FifoQueue"] = json!("true");
        self.queue(&format!("{name}.fifo"), &attributes)
    }

    /// Sends the message `m`, with further members of the input.
    pub(crate) fn send_with(&mut self, queue: &str, more: &Value) -> Value {
        self.ok("SendMessage", &send(queue, more))
    }

    pub(crate) fn send_body(&mut self, queue: &str, body: &str) -> Value {
        self.send_with(queue, &json!({"MessageBody": body}))
    }

    pub(crate) fn send_to_group(&mut self, queue: &str, group: &str, body: &str) -> Value {
        self.send_with(queue, &json!({"MessageBody": body, "MessageGroupId": group}))
    }

    /// Deletes a received message.
    pub(crate) fn delete(&mut self, queue: &str, message: &Value) {
        let input = json!({"QueueUrl": queue, "ReceiptHandle": message["ReceiptHandle"]});
        self.ok("DeleteMessage", &input);
    }

    pub(crate) fn set_attributes(&mut self, queue: &str, attributes: &Value) {
        let input = json!({"QueueUrl": queue, "Attributes": attributes});
        self.ok("SetQueueAttributes", &input);
    }

    /// Receives messages with all their attributes.
    pub(crate) fn receive(&mut self, queue: &str, more: &Value) -> Vec<Value> {
        let mut input = json!({
            "QueueUrl": queue,
            "MaxNumberOfMessages": 10,
            "AttributeNames": ["All"],
            "MessageAttributeNames": ["All"],
        });
        for (name, value) in more.as_object().expect("an object") {
            input[name] = value.clone();
        }
        let mut answer = self.ok("ReceiveMessage", &input);
        match answer["Messages"].take() {
            Value::Array(messages) => {
                assert!(!messages.is_empty(), "an empty list is left out");
                messages
            }
            _ => Vec::new(),
        }
    }

    /// Receives messages and returns their bodies.
    pub(crate) fn bodies(&mut self, queue: &str) -> Vec<String> {
        self.receive(queue, &json!({}))
            .iter()
            .map(|message| message["Body"].as_str().expect("a body").to_owned())
            .collect()
    }

    pub(crate) fn attributes(&mut self, queue: &str) -> Value {
        let input = json!({"QueueUrl": queue, "AttributeNames": ["All"]});
        self.ok("GetQueueAttributes", &input)["Attributes"].take()
    }
}

/// Decodes a request with the default settings, and without verifying its signature.
pub(crate) fn decoded(request: &Request<Bytes>) -> Result<Call, Failure> {
    decode(request, &Defaults::default(), &Identity::Unverified)
}

/// The response to a request, assuming that its queue exists.
pub(crate) fn respond(request: &Request<Bytes>) -> Response<Bytes> {
    match decoded(request) {
        // The queue is looked up first.
        Ok(call) => call.answer(Some(Ok(Outcome::Exists)), "request-1"),
        Err(failure) => failure.into_response("request-1"),
    }
}

/// The ARN of a queue.
pub(crate) fn arn(name: &str) -> String {
    format!("arn:aws:sqs:us-east-1:000000000000:{name}")
}

/// The URL of a queue.
pub(crate) fn url(name: &str) -> String {
    format!("http://sqs.test:9324/000000000000/{name}")
}
