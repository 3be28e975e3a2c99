//! Builds histories for tests: calls are sequential, and each takes a millisecond.

use zonemq_history::event::{Accepted, Delivery, Event, EventKind, NewMessage, Operation, Outcome, Settings};
use zonemq_history::{History, Invariant, Summary, Verdict, judge};

pub(crate) struct HistoryBuilder {
    events: Vec<Event>,
    now: u64,
    calls: u64,
    handles: u64,
}

pub(crate) fn standard() -> Settings {
    Settings { visibility_millis: 30_000, ..Settings::default() }
}

pub(crate) fn fifo() -> Settings {
    Settings { fifo: true, ..standard() }
}

pub(crate) fn message(body: &str) -> NewMessage {
    NewMessage { body: body.to_owned(), ..NewMessage::default() }
}

impl HistoryBuilder {
    pub(crate) fn with(queue: &str, settings: Settings) -> HistoryBuilder {
        let mut builder = HistoryBuilder { events: Vec::new(), now: 0, calls: 0, handles: 0 };
        builder.create(queue, settings);
        builder
    }

    pub(crate) fn create(&mut self, queue: &str, settings: Settings) {
        let queue = queue.to_owned();
        self.call(Operation::CreateQueue { queue, settings }, Some(Outcome::Done));
    }

    pub(crate) fn now(&self) -> u64 {
        self.now
    }

    pub(crate) fn wait(&mut self, millis: u64) {
        self.now += millis * 1000;
    }

    pub(crate) fn event(&mut self, kind: EventKind) {
        self.now += 1000;
        self.events.push(Event { at: self.now, kind });
    }

    /// A call with its outcome; unknown where there is none.
    pub(crate) fn call(&mut self, operation: Operation, outcome: Option<Outcome>) {
        self.calls += 1;
        let call = self.calls;
        self.event(EventKind::Invoke { client: format!("c{call}"), call, operation });
        self.event(match outcome {
            Some(outcome) => EventKind::Ok { call, outcome },
            None => EventKind::Unknown { call, why: "time out".to_owned() },
        });
    }

    /// Sets the error that the last call, whose result is unknown, received instead of a response.
    pub(crate) fn got(&mut self, instead: &str) {
        if let Some(Event { kind: EventKind::Unknown { why, .. }, .. }) = self.events.last_mut() {
            instead.clone_into(why);
        }
    }

    pub(crate) fn send(&mut self, queue: &str, body: &str, id: &str) {
        self.send_message(queue, message(body), id, None);
    }

    pub(crate) fn send_message(&mut self, queue: &str, sent: NewMessage, id: &str, number: Option<u64>) {
        let accepted = Accepted { message_id: id.to_owned(), sequence_number: number.map(|number| number.to_string()) };
        let operation = Operation::Send { queue: queue.to_owned(), messages: vec![sent] };
        let messages = vec![Ok(accepted)];
        self.call(operation, Some(Outcome::Sent { messages }));
    }

    pub(crate) fn send_to_group(&mut self, queue: &str, group: &str, body: &str, number: u64) {
        let sent = NewMessage { group: Some(group.to_owned()), ..message(body) };
        self.send_message(queue, sent, body, Some(number));
    }

    pub(crate) fn try_to_send(&mut self, queue: &str, body: &str) {
        self.try_to_send_message(queue, message(body));
    }

    pub(crate) fn try_to_send_message(&mut self, queue: &str, sent: NewMessage) {
        let operation = Operation::Send { queue: queue.to_owned(), messages: vec![sent] };
        self.call(operation, None);
    }

    pub(crate) fn fail_to_send(&mut self, queue: &str, body: &str) {
        self.calls += 1;
        let call = self.calls;
        self.event(EventKind::Invoke {
            client: "c".to_owned(),
            call,
            operation: Operation::Send { queue: queue.to_owned(), messages: vec![message(body)] },
        });
        let code = "InvalidParameterValue".to_owned();
        self.event(EventKind::Failed { call, code });
    }

    pub(crate) fn deliver(&mut self, queue: &str, deliveries: Vec<Delivery>) -> Vec<String> {
        let handles = deliveries.iter().map(|d| d.handle.clone()).collect();
        let messages = deliveries;
        self.call(receive(queue), Some(Outcome::Received { messages }));
        handles
    }

    pub(crate) fn try_to_receive(&mut self, queue: &str) {
        self.call(receive(queue), None);
    }

    pub(crate) fn delivery(&mut self, body: &str, id: &str, count: u64) -> Delivery {
        self.handles += 1;
        Delivery {
            message_id: id.to_owned(),
            handle: format!("h{}", self.handles),
            body: body.to_owned(),
            receive_count: count,
            ..Delivery::default()
        }
    }

    pub(crate) fn receive(&mut self, queue: &str, body: &str, id: &str, count: u64) -> String {
        let delivery = self.delivery(body, id, count);
        self.deliver(queue, vec![delivery]).remove(0)
    }

    /// Receives a message and deletes it.
    pub(crate) fn consume(&mut self, queue: &str, body: &str, id: &str, count: u64) {
        let handle = self.receive(queue, body, id, count);
        self.delete(queue, &handle);
    }

    pub(crate) fn receive_with_handle(&mut self, queue: &str, body: &str, id: &str, handle: &str) {
        let mut delivery = self.delivery(body, id, 1);
        handle.clone_into(&mut delivery.handle);
        self.deliver(queue, vec![delivery]);
    }

    pub(crate) fn receive_dead_letter(
        &mut self,
        queue: &str,
        source: &str,
        body: &str,
        id: &str,
        count: u64,
    ) -> String {
        let mut delivery = self.delivery(body, id, count);
        delivery.dead_letter_source = Some(source.to_owned());
        self.deliver(queue, vec![delivery]).remove(0)
    }

    pub(crate) fn receive_from_group(&mut self, queue: &str, group: &str, bodies: &[(&str, u64)]) -> Vec<String> {
        let deliveries = bodies
            .iter()
            .map(|(body, number)| {
                let mut delivery = self.delivery(body, body, 1);
                delivery.group = Some(group.to_owned());
                delivery.sequence_number = Some(number.to_string());
                delivery
            })
            .collect();
        self.deliver(queue, deliveries)
    }

    /// Receives only this message, which has been delivered before.
    pub(crate) fn receive_again(&mut self, queue: &str, group: &str, body: &str, count: u64) -> String {
        let mut delivery = self.delivery(body, body, count);
        delivery.group = Some(group.to_owned());
        self.deliver(queue, vec![delivery]).remove(0)
    }

    pub(crate) fn delete(&mut self, queue: &str, handle: &str) {
        let refusals = vec![None];
        let outcome = Outcome::Deleted { refusals };
        self.call(delete(queue, handle), Some(outcome));
    }

    pub(crate) fn try_to_delete(&mut self, queue: &str, handle: &str) {
        self.call(delete(queue, handle), None);
    }

    pub(crate) fn change_visibility(&mut self, queue: &str, handle: &str, visibility_millis: u64) {
        let operation =
            Operation::ChangeVisibility { queue: queue.to_owned(), handle: handle.to_owned(), visibility_millis };
        self.call(operation, Some(Outcome::Done));
    }

    pub(crate) fn advance_clock(&mut self, millis: u64) {
        self.call(Operation::AdvanceClock { millis }, Some(Outcome::Done));
    }

    pub(crate) fn start_move(&mut self, source: &str) {
        let operation = Operation::StartMove { source: source.to_owned(), destination: None };
        self.call(operation, Some(Outcome::Done));
    }

    pub(crate) fn purge(&mut self, queue: &str) {
        let queue = queue.to_owned();
        self.call(Operation::Purge { queue }, Some(Outcome::Done));
    }

    pub(crate) fn inject_clock_fault(&mut self) {
        self.event(EventKind::ClocksErr);
    }

    pub(crate) fn queue_groups(&mut self) {
        self.event(EventKind::QueueGroups);
    }

    pub(crate) fn duplicates_allowed(&mut self) {
        self.event(EventKind::DuplicatesAllowed);
    }

    pub(crate) fn rules(&mut self, number: u16) {
        self.event(EventKind::Rules { number });
    }

    pub(crate) fn drained(&mut self, queue: &str) {
        let queue = queue.to_owned();
        self.event(EventKind::Drained { queue });
    }

    pub(crate) fn lines(&self) -> String {
        let lines = self.events.iter().map(serde_json::to_string);
        let lines: Result<Vec<String>, _> = lines.collect();
        lines.expect("JSON").join("\n")
    }

    pub(crate) fn build(&self) -> History {
        let mut history = History::default();
        for event in &self.events {
            history.push(event.clone()).expect("a history in order");
        }
        history
    }

    /// The counts in the verdict on this history.
    pub(crate) fn summary(&self) -> Summary {
        match judge(&self.build()) {
            Verdict::Pass(summary) | Verdict::Violated(summary, _) => summary,
            Verdict::Unknown(why) => panic!("{why}"),
        }
    }
}

fn receive(queue: &str) -> Operation {
    Operation::Receive { queue: queue.to_owned(), visibility_millis: None, attempt: None, wait_millis: None }
}

fn delete(queue: &str, handle: &str) -> Operation {
    Operation::Delete { queue: queue.to_owned(), handles: vec![handle.to_owned()] }
}

/// The invariants that the judge reports as violated.
pub(crate) fn violated(builder: &HistoryBuilder) -> Vec<Invariant> {
    match judge(&builder.build()) {
        Verdict::Pass(_) => Vec::new(),
        Verdict::Violated(_, violations) => violations.iter().map(|v| v.invariant).collect(),
        Verdict::Unknown(why) => panic!("{why}"),
    }
}

pub(crate) fn passes(builder: &HistoryBuilder) {
    assert_eq!(judge(&builder.build()), Verdict::Pass(builder.summary()));
}
