//! Old messages that a task moves from one queue group to another while a backup is made.

use serde_json::{Value, json};
use zonemq_raft::GroupId;

use crate::cluster::HostIndex;
use crate::scripted_checks::operator::{Operator, Request, arn};

const BATCHES: usize = 15;
const PER_SECOND: usize = 40;

pub(super) struct MoveTask {
    group: GroupId,
    target_group: GroupId,
    source: String,
    target: String,
}

impl MoveTask {
    /// Creates both queues, and fills the source. Returns `None` unless there are at least two groups.
    pub(super) fn prepare(operator: &mut Operator) -> anyhow::Result<Option<MoveTask>> {
        let [group, other, ..] = operator.groups()[..] else {
            return Ok(None);
        };
        // The suffix `-dlq` does not change the group of a name.
        let (source, target) = (operator.name_in(group)? + "-dlq", operator.name_in(other)? + "-dlq");
        operator.sqs("CreateQueue", &source, json!({}))?;
        // Only a dead-letter queue can be the source of a task.
        let policy = json!({"deadLetterTargetArn": arn("sqs", &source), "maxReceiveCount": 1_000});
        operator.create_queue(&target, &json!({"RedrivePolicy": policy.to_string()}))?;
        for batch in 0..BATCHES {
            let entry = |at| json!({"Id": format!("m{at}"), "MessageBody": format!("{batch}-{at}")});
            let entries: Vec<Value> = (0..10).map(entry).collect();
            operator.sqs("SendMessageBatch", &source, json!({"Entries": entries}))?;
        }
        Ok(Some(MoveTask { group, target_group: other, source, target }))
    }

    /// The node that sends the messages.
    pub(super) fn leader(&self, operator: &Operator) -> Option<HostIndex> {
        operator.cluster.leader_of(self.group)
    }

    /// A node that neither sends nor takes the messages, if they travel between two others.
    pub(super) fn bystander(&self, operator: &Operator) -> Option<HostIndex> {
        let (from, to) = (self.leader(operator)?, operator.cluster.leader_of(self.target_group)?);
        let mut others = operator.cluster.others(from).into_iter();
        others.find(|it| *it != to).filter(|_| from != to)
    }

    /// Starts the task, unless it runs.
    pub(super) fn start(&self, operator: &Operator) {
        let (source, target) = (arn("sqs", &self.source), arn("sqs", &self.target));
        let input = json!({"SourceArn": source, "DestinationArn": target, "MaxNumberOfMessagesPerSecond": PER_SECOND});
        drop(operator.begin(operator.contact, Request::Sqs("StartMessageMoveTask", input)));
    }

    /// Returns a violation unless the two queues together have each message once.
    pub(super) fn check(&self, operator: &mut Operator) -> anyhow::Result<Option<String>> {
        let mut bodies = operator.receive_all(&self.source)?;
        bodies.extend(operator.receive_all(&self.target)?);
        let found = bodies.len();
        bodies.sort();
        bodies.dedup();
        let distinct = bodies.len();
        let sent = 10 * BATCHES;
        let violation = || {
            format!("backup: of {sent} messages that were being moved, it has {found}, and {distinct} different ones")
        };
        Ok((found != sent || distinct != sent).then(violation))
    }
}
