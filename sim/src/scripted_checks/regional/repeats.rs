//! Checks of the requests that the regional router repeats. The client never retries, so each duplicate is the router's.

use std::time::Duration;

use anyhow::{Context, ensure};
use rand::RngExt;
use serde_json::{Value, json};
use zonemq_admin::requests::KeyChange;
use zonemq_faults::{LinkRule, Passage};
use zonemq_operator::AdminRequest;
use zonemq_workload::CallError;

use super::{QUEUE, Region, SECOND};
use crate::script::Scripted;
use crate::scripted_checks::access_keys::{KEY, change_key, create_key, with_signatures};
use crate::scripted_checks::operator::{Operator, Pending, Request, sqs};
use crate::world::SimRandom;

/// A request outlasts its node and takes effect once, or else its client learns that it may have. Returns the violations.
pub(in crate::scripted_checks) fn check_repeats(seed: u64) -> anyhow::Result<Vec<String>> {
    let random = SimRandom::new(seed, "repeats");
    let delay = |max_millis| Duration::from_millis(random.draw(|rng| rng.random_range(0..max_millis)));
    let queue_groups = if seed.is_multiple_of(3) { 0 } else { 3 };
    let mut region = Region::start(Operator::in_three_zones(seed, 1, queue_groups)?, None)?;
    let mut result = region
        .lost_responses()
        .context("lost responses")
        .and_then(|()| region.lost_purge().context("lost purge"))
        .and_then(|()| region.cut_leader(delay(20)).context("cut leader"));
    if queue_groups > 0 {
        let spread = [delay(900), delay(900)];
        result = result
            .and_then(|()| region.spread_meanwhile(spread).context("being spread"))
            .and_then(|()| region.spread_meanwhile(spread).context("spread"));
    }
    let mut violations = region.operator.violations(result);
    drop(region);
    let mut region = Region::start(Operator::in_three_zones(seed, 1, 3)?, None)?;
    let result = region.late_attempt(delay(600)).context("late attempt");
    violations.extend(region.operator.violations(result));
    drop(region);
    let operator = Operator::in_three_zones(with_signatures(seed)?, 1, 0)?;
    let mut region = Region::start(operator, None)?;
    let result = region.refused_repeat().context("refused repeat");
    violations.extend(region.operator.violations(result));
    Ok(violations)
}

/// Whether the client has been told that its request may have taken effect.
fn is_undecided(response: &anyhow::Result<Value>) -> bool {
    let error = response.as_ref().err();
    error.is_some_and(|it| matches!(it.downcast_ref(), Some(CallError::Unknown(_))))
}

impl Region {
    fn begin(&self, action: &'static str, input: Value) -> Pending {
        self.operator.begin_at(self.router, sqs(action, QUEUE, input))
    }

    fn begin_send(&self, body: &str) -> Pending {
        self.begin("SendMessage", json!({"MessageBody": body}))
    }

    /// Leaves the router with idle connections, so that a request on HTTP reaches a node whose responses are held.
    fn open_connections(&mut self) -> anyhow::Result<()> {
        let reads = [(); 8].map(|()| self.begin("GetQueueAttributes", json!({})));
        reads.into_iter().try_for_each(|it| self.operator.finish(it)?.map(drop))
    }

    /// The node executes each kind of request, and none of its responses arrives.
    fn lost_responses(&mut self) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let publish = self.operator.subscribe("topic", QUEUE)? + "&Message=published";
        let mut handle_of = |body| -> anyhow::Result<Value> {
            self.send_directly(body)?;
            let input = json!({"VisibilityTimeout": 2, "WaitTimeSeconds": 1});
            Ok(self.sqs("ReceiveMessage", input)?["Messages"][0]["ReceiptHandle"].take())
        };
        let deleted = handle_of("deleted")?;
        let hidden = handle_of("hidden")?;
        self.open_connections()?;
        self.set_link(node, Passage::Open, Passage::Held);
        let entries = ["a", "b"].map(|it| json!({"Id": it, "MessageBody": it}));
        let change = json!({"ReceiptHandle": hidden, "VisibilityTimeout": 3_600});
        let calls = [
            self.begin_send("sent"),
            self.begin("SendMessageBatch", json!({"Entries": entries})),
            self.operator.begin_at(self.router, Request::Sns(publish)),
            self.begin("DeleteMessage", json!({"ReceiptHandle": deleted})),
            self.begin("ChangeMessageVisibility", change),
            self.begin("ListQueueTags", json!({})),
        ];
        for call in calls {
            self.operator.finish(call)??;
        }
        self.set_link(node, Passage::Open, Passage::Open);
        self.operator.pass(5 * SECOND)?;
        let stored = self.operator.receive_all(QUEUE)?;
        ensure!(stored == ["a", "b", "published", "sent"], "the queue has {stored:?}");
        Ok(())
    }

    /// A second purge would remove a message that was sent after the first one.
    fn lost_purge(&mut self) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        self.open_connections()?;
        self.set_link(node, Passage::Open, Passage::Held);
        let purge = self.begin("PurgeQueue", json!({}));
        self.operator.pass(SECOND / 5)?;
        self.send_directly("later")?;
        let response = self.operator.finish(purge)?;
        self.set_link(node, Passage::Open, Passage::Open);
        let stored = self.operator.receive_all(QUEUE)?;
        ensure!(
            is_undecided(&response) && stored == ["later"],
            "the purge got {response:?}, and the queue has {stored:?}"
        );
        Ok(())
    }

    /// The leader is cut off from the other nodes while sends are at all stages of their way.
    fn cut_leader(&mut self, pause: Duration) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let bodies: Vec<String> = (0..10).map(|it| it.to_string()).collect();
        let mut sends = Vec::new();
        for body in &bodies {
            if sends.len() == bodies.len() / 2 {
                self.operator.set_links(&[node], LinkRule::passing(Passage::Held));
            }
            sends.push(self.begin_send(body));
            self.operator.pass(pause)?;
        }
        for send in sends {
            self.operator.finish(send)??;
        }
        self.operator.set_links(&[node], LinkRule::default());
        self.routed_node()?;
        let stored = self.operator.receive_all(QUEUE)?;
        ensure!(stored == bodies, "the queue has {stored:?}");
        Ok(())
    }

    /// The router loses its node. After the time `spread`, the queue is spread. After the time `arrival`, the held
    /// sends reach that node.
    fn spread_meanwhile(&mut self, [spread, arrival]: [Duration; 2]) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        self.open_connections()?;
        self.set_link(node, Passage::Open, Passage::Held);
        let mut sends = vec![self.begin_send("0")];
        self.operator.pass(SECOND / 20)?;
        self.set_link(node, Passage::Held, Passage::Held);
        sends.extend(["1", "2", "3"].map(|it| self.begin_send(it)));
        let mut spreading = None;
        for step in (0..900).map(Duration::from_millis) {
            if step == spread {
                let request = Request::Admin(AdminRequest::spread(QUEUE, None, None));
                spreading = Some(self.operator.begin(self.operator.contact, request));
            }
            if step == arrival {
                self.set_link(node, Passage::Open, Passage::Held);
            }
            self.operator.pass(SECOND / 1_000)?;
        }
        let responses = sends.into_iter().map(|it| self.operator.finish(it));
        let responses = responses.collect::<anyhow::Result<Vec<_>>>()?;
        self.operator.finish(spreading.context("no time was drawn")?)??;
        self.set_link(node, Passage::Open, Passage::Open);
        self.routed_node()?;
        let stored = self.operator.receive_all(QUEUE)?;
        for (body, response) in responses.iter().enumerate() {
            let copies = stored.iter().filter(|it| **it == body.to_string()).count();
            ensure!(
                (copies == 1 && response.is_ok()) || (copies <= 1 && is_undecided(response)),
                "the send of {body} got {response:?}, and the queue has {stored:?}"
            );
        }
        Ok(())
    }

    /// The first attempt reaches its node under a valid lease, but only after the repeat is stored and the queue is
    /// spread.
    fn late_attempt(&mut self, phase: Duration) -> anyhow::Result<()> {
        let node = self.routed_node()?;
        let link = (self.router.ip(), self.operator.cluster.host(node).ip);
        let set_latency = |operator: &Operator, latency_millis| {
            let rule = LinkRule { latency_millis, ..LinkRule::default() };
            operator.cluster.fabric.set(link.0, link.1, rule);
        };
        self.open_connections()?;
        // Probes over a slow link lengthen the lease to 1.4 s.
        set_latency(&self.operator, 450);
        self.operator.pass(2 * SECOND + phase)?;
        set_latency(&self.operator, 1_300);
        let send = self.begin_send("once");
        self.operator.pass(SECOND / 100)?;
        // The node learns only much later that the router has given up.
        set_latency(&self.operator, 5_000);
        self.operator.finish(send)??;
        self.operator.spread(QUEUE)?;
        self.operator.pass(2 * SECOND)?;
        set_latency(&self.operator, 0);
        let stored = self.operator.receive_all(QUEUE)?;
        ensure!(stored == ["once"], "the queue has {stored:?}");
        Ok(())
    }

    /// The first attempt stores a message, and the next node refuses the send, whose access key is deleted by then.
    fn refused_repeat(&mut self) -> anyhow::Result<()> {
        let user = create_key(&mut self.operator)?;
        let node = self.routed_node()?;
        self.open_connections()?;
        self.set_link(node, Passage::Open, Passage::Held);
        let root = self.operator.credentials.replace(user);
        let send = self.begin_send("stored");
        self.operator.credentials = root;
        self.operator.pass(SECOND / 10)?;
        let id = KEY.to_owned();
        change_key(&mut self.operator, &KeyChange::Delete { id })?;
        let response = self.operator.finish(send)?;
        let stored = self.operator.receive_all(QUEUE)?;
        ensure!(
            is_undecided(&response) && stored == ["stored"],
            "the sender got {response:?}, and the queue has {stored:?}"
        );
        Ok(())
    }
}
