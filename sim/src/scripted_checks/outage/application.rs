//! A drawn application during an outage. Whatever the groups with a majority hold must survive the recovery of the
//! others: the messages in their queues and channels, and the settings of their partitions.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::ensure;
use rand::RngExt;
use rand::seq::IndexedRandom;
use serde_json::{Value, json};
use zonemq_history::event::NewMessage;
use zonemq_queue::ids::QueueKey;
use zonemq_queue::state::State;
use zonemq_raft::GroupId;
use zonemq_scenario::{DrawnQueue, Feature};
use zonemq_workload::{GUEST_ACCOUNT, Names};

use crate::cluster::HostIndex;
use crate::run::application;
use crate::script::Scripted;
use crate::scripted_checks::operator::{Operator, Pending, Request, arn, sqs};
use crate::world::SimRandom;

/// The maximum number of tags that the application adds to a queue, which stays below the limit of SQS.
const MAX_TAGS: usize = 45;
const DRAINED_WITHIN: Duration = Duration::from_mins(1);

/// The chain of a message, and its body. A chain is a queue with the dead-letter queues behind it.
pub(super) type Received = (String, String);

/// The data that the groups with a majority held after the last failure. All of it must still exist at the end.
#[derive(Default)]
struct Survivors {
    /// The number of messages in the queues of each chain.
    stored: BTreeMap<String, u64>,
    /// The chains and ids of messages that wait in channels.
    in_channels: BTreeSet<(String, String)>,
    /// The tags of spread queues, which stand for all their settings.
    tags: BTreeMap<String, BTreeSet<String>>,
}

pub(super) struct Application {
    queues: Vec<DrawnQueue>,
    random: SimRandom,
    requests: usize,
    /// The requests that are under way, each with the body of the message that it sends.
    pending: Vec<(String, Pending)>,
    /// The body of each id that a response has named.
    bodies: BTreeMap<String, String>,
    survivors: Survivors,
    /// The number of failures so far. Each has its own label for permissions.
    failures: usize,
    /// The attempts to add a permission to these spread queues, since the last failure.
    permissions: Vec<(QueueKey, Pending)>,
}

/// The body as it was sent or published.
fn body_of(message: &Value) -> String {
    let body = message["Body"].as_str().unwrap_or_default();
    let envelope: Value = serde_json::from_str(body).unwrap_or_default();
    envelope["Message"].as_str().unwrap_or(body).to_owned()
}

fn key_of(queue: &DrawnQueue) -> Option<QueueKey> {
    QueueKey::of_arn(&arn("sqs", &queue.name))
}

impl Application {
    pub(super) fn begin(operator: &mut Operator, seed: u64) -> anyhow::Result<Application> {
        let has_groups = operator.groups() != [GroupId::CLUSTER];
        let queues = application::draw(seed, has_groups, false).queues;
        let names = Names::default();
        for queue in &queues {
            let mut input = names.creation_of(&queue.name, &queue.settings);
            input["tags"] = json!({"created": "first"});
            operator.sqs("CreateQueue", &queue.name, input)?;
            for form in names.subscribing(queue) {
                operator.sns(&form)?;
            }
            if queue.has(Feature::Spread) {
                operator.spread(&queue.name)?;
            }
        }
        Ok(Application {
            queues,
            random: SimRandom::new(seed, "requests of the application"),
            requests: 0,
            pending: Vec::new(),
            bodies: BTreeMap::new(),
            survivors: Survivors::default(),
            failures: 0,
            permissions: Vec::new(),
        })
    }

    /// Begins a request. Nothing is deleted or purged, so all messages stay in their chains.
    pub(super) fn act(&mut self, operator: &Operator, host: HostIndex) {
        self.collect();
        self.requests += 1;
        let (queue, choice, group) =
            self.random.draw(|rng| (self.queues.choose(rng), rng.random_range(0..20), rng.random_range(0..12)));
        let Some(queue) = queue else { return };
        let name = &queue.name;
        let body = format!("a{}", self.requests);
        let message = NewMessage {
            group: queue.settings.fifo.then(|| format!("g{group}")),
            deduplication_id: queue.settings.fifo.then(|| body.clone()),
            body: body.clone(),
            ..NewMessage::default()
        };
        let request = match (choice, &queue.topic, &queue.moves_to) {
            (0, _, Some(to)) => {
                let input = json!({"SourceArn": arn("sqs", name), "DestinationArn": arn("sqs", to)});
                Request::Sqs("StartMessageMoveTask", input)
            }
            (1..=3, ..) => {
                let key = format!("change-{}", (self.requests / 8).min(MAX_TAGS));
                sqs("TagQueue", name, json!({"Tags": {key: "done"}}))
            }
            (4..=7, ..) if queue.has(Feature::DeadLettersOut) => {
                sqs("ReceiveMessage", name, json!({"VisibilityTimeout": 0}))
            }
            (8..=16, Some((topic, _)), _) => Request::Sns(Names::default().publication(topic, &message, 0)),
            _ if queue.settings.fifo => {
                let input =
                    json!({"MessageBody": body, "MessageGroupId": message.group, "MessageDeduplicationId": body});
                sqs("SendMessage", name, input)
            }
            _ => sqs("SendMessage", name, json!({"MessageBody": body})),
        };
        self.pending.push((body, operator.begin(host, request)));
    }

    /// Right after a failure: begins to add a permission to a spread queue, or repeats that as an SDK does.
    pub(super) fn add_permission(&mut self, operator: &Operator, host: HostIndex) {
        let queue = self.random.draw(|rng| self.queues.choose(rng).filter(|_| rng.random_bool(0.1)));
        if let Some(key) = queue.filter(|it| it.has(Feature::Spread)).and_then(key_of) {
            let input = json!({"Label": self.label(), "AWSAccountIds": [GUEST_ACCOUNT], "Actions": ["SendMessage"]});
            let pending = operator.begin(host, sqs("AddPermission", &key.name, input));
            self.permissions.push((key, pending));
        }
    }

    /// After a failure: a violation if a response has said that a permission is there, and a queue group lacks it.
    pub(super) fn check_permissions(&mut self, operator: &Operator) -> Option<String> {
        let label = self.label();
        let replicas = operator.cluster.replicas();
        self.failures += 1;
        let mut attempts = std::mem::take(&mut self.permissions).into_iter();
        attempts.find_map(|(key, mut pending)| {
            if pending.try_recv().ok()?.is_err_and(|it| !format!("{it:#}").contains("Already exists")) {
                return None;
            }
            let has_label = |state: &State| state.queue_policy(&key).flatten().is_some_and(|it| it.contains(&label));
            let mut groups = operator.groups().into_iter().filter(|it| *it != GroupId::CLUSTER);
            let group = groups.find(|group| !replicas.iter().any(|(_, it)| it.id() == *group && it.read(has_label)))?;
            Some(format!(
                "settings: a change of {} looked complete, although group {} did not have it",
                key.name, group.0
            ))
        })
    }

    fn label(&self) -> String {
        format!("failure-{}", self.failures)
    }

    /// Learns the ids in the responses that have arrived.
    fn collect(&mut self) {
        self.pending.retain_mut(|(body, pending)| {
            let Ok(response) = pending.try_recv() else {
                return true;
            };
            let response = response.unwrap_or_default();
            let published = response.as_str().and_then(|xml| xml.split("MessageId>").nth(1)?.strip_suffix("</"));
            let sent = published.or(response["MessageId"].as_str()).map(|id| (id, body.clone()));
            let received = response["Messages"].as_array().into_iter().flatten();
            let received = received.filter_map(|it| Some((it["MessageId"].as_str()?, body_of(it))));
            self.bodies.extend(received.chain(sent).map(|(id, body)| (id.to_owned(), body)));
            false
        });
    }

    /// After a failure: notes what the groups with a majority hold.
    pub(super) fn record_survivors(&mut self, operator: &Operator) {
        let cluster = &operator.cluster;
        let working = operator.groups().into_iter().filter_map(|group| {
            let leader = cluster.replica(cluster.leader_of(group)?, group)?;
            (leader.status().hears_majority == Some(true)).then(|| leader.read(State::clone))
        });
        let working: Vec<State> = working.collect();
        self.survivors = Survivors::default();
        for (queue, key) in self.queues.iter().filter_map(|it| Some((it, key_of(it)?))) {
            let survives = working.iter().any(|state| state.queue_tags(&key).is_some());
            for state in &working {
                *self.survivors.stored.entry(queue.chain.clone()).or_default() += state.messages_in(&key);
                // If this queue is gone, messages on their way to it return to their origin, so only those of the same
                // chain count.
                let waiting = state.in_channels().filter(|it| it.destinations().any(|to| *to == key));
                let waiting = waiting.filter(|it| survives || it.origin().starts_with(&queue.chain));
                let ids = waiting.map(|it| (queue.chain.clone(), it.id().to_string()));
                self.survivors.in_channels.extend(ids);
                if let Some(tags) = state.spread_of(&key).and(state.queue_tags(&key)) {
                    let known = self.survivors.tags.entry(queue.name.clone()).or_default();
                    known.extend(tags.keys().cloned());
                }
            }
        }
    }

    /// Like an application that starts: creates the queues that do not exist, and does not wait for anything.
    pub(super) fn restart(&mut self, operator: &Operator, host: HostIndex) {
        for queue in &self.queues {
            self.pending.push((String::new(), operator.begin(host, creation_of(queue))));
        }
    }

    /// The bodies of the messages that were acknowledged so far.
    pub(super) fn acknowledged(&mut self) -> BTreeSet<String> {
        self.collect();
        self.bodies.values().cloned().collect()
    }

    /// Drains the queues, and returns their messages and the violations.
    pub(super) fn check(&mut self, operator: &mut Operator) -> anyhow::Result<(Vec<Received>, Vec<String>)> {
        let mut violations = Vec::new();
        for queue in &self.queues {
            operator.until_served(|| creation_of(queue))?;
            let tags = operator.until_served(|| sqs("ListQueueTags", &queue.name, json!({})))?;
            let mut known = self.survivors.tags.get(&queue.name).into_iter().flatten();
            if let Some(lost) = known.find(|it| tags["Tags"][it].is_null()) {
                violations.push(format!(
                    "settings: {} has lost the tag {lost}, which a partition with a majority had",
                    queue.name
                ));
            }
        }
        let received = self.drain(operator)?;
        self.collect();
        for (chain, stored) in &self.survivors.stored {
            let count = received.iter().filter(|(message_chain, _)| message_chain == chain).count() as u64;
            if count < *stored {
                violations.push(format!(
                    "durability: groups with a majority had {stored} messages of {chain}, and {count} are left"
                ));
            }
        }
        for (chain, id) in &self.survivors.in_channels {
            let message = self.bodies.get(id).map(|body| (chain.clone(), body.clone()));
            if let Some((_, body)) = message.filter(|it| !received.contains(it)) {
                violations.push(format!(
                    "durability: {body} for {chain} is lost, although it waited in a group with a majority"
                ));
            }
        }
        Ok((received, violations))
    }

    /// Receives and deletes all messages.
    pub(super) fn drain(&self, operator: &mut Operator) -> anyhow::Result<Vec<Received>> {
        let end = operator.now() + DRAINED_WITHIN;
        let mut received = Vec::new();
        let keys: Vec<QueueKey> = self.queues.iter().filter_map(key_of).collect();
        let holds_any =
            |state: &State| state.messages_in_channels() > 0 || keys.iter().any(|key| state.messages_in(key) > 0);
        while operator.cluster.replicas().iter().any(|(_, it)| it.read(holds_any)) {
            ensure!(operator.now() < end, "the application's queues are not drained");
            for DrawnQueue { name, chain, .. } in &self.queues {
                let input = json!({"MaxNumberOfMessages": 10});
                let response = operator.until_served(|| sqs("ReceiveMessage", name, input.clone()))?;
                for message in response["Messages"].as_array().into_iter().flatten() {
                    let input = json!({"ReceiptHandle": message["ReceiptHandle"]});
                    operator.until_served(|| sqs("DeleteMessage", name, input.clone()))?;
                    received.push((chain.clone(), body_of(message)));
                }
            }
        }
        Ok(received)
    }
}

/// A `CreateQueue` with only the necessary attributes, so that it succeeds whether or not the queue exists.
fn creation_of(queue: &DrawnQueue) -> Request {
    let mut input = json!({});
    if queue.settings.fifo {
        input["Attributes"] = json!({"FifoQueue": "true"});
    }
    sqs("CreateQueue", &queue.name, input)
}
